#include "services/objects/file_version.h"

#include "actors/fs/limits.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kFileLeaseRenewalUs = kLeaseUs / 4;

Message renewal_of(uint64_t lease_id) {
    Message request;
    request->mutable_mutation()->mutable_lease_file()->set_lease_id(lease_id);
    return request;
}

}  // namespace

Task<> FileLease::keep_renewing() {
    while (true) {
        co_await store_.router().sleep(kFileLeaseRenewalUs);
        const Message reply = co_await store_.router().ask_group(pb::Group::default_instance(), renewal_of(id_));
        if (status_of(reply).code() == pb::STATUS_ENOENT) co_return;
    }
}

Task<bool> FileVersion::has_given(const pb::Attributes& seen, bool changed_during_read) {
    if (seen.change_time_us() == change_time_us_ && !changed_during_read) co_return true;
    if (file_.lease_id() == 0) co_return false;
    const Message reply = co_await router_.ask_root(renewal_of(file_.lease_id()), pb::STATUS_ENOENT);
    if (status_of(reply).code() != pb::STATUS_OK) co_return false;
    change_time_us_ = seen.change_time_us();
    co_return true;
}

}  // namespace sandstore::s3
