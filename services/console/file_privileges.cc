#include "services/console/file_privileges.h"

#include "actors/fs/limits.h"
#include "services/console/conditions.h"
#include "services/console/handlers.h"

namespace sandstore::console {
namespace {

constexpr const char* kCapabilities = "security.capability";

Task<> change_before(Call& call, const pb::Attributes& file, Message request, pb::FileCondition* condition) {
    const bool is_guarded = condition != nullptr && condition->has_change_time_us();
    if (is_guarded) co_await add_condition(call, *condition, &request);
    co_await ask_conditionally(call, std::move(request));
    if (!is_guarded) co_return;
    Message question;
    question->mutable_query()->mutable_stat()->mutable_at()->set_inode(file.inode());
    const Message reply = co_await call.router.ask_group(pb::Group::default_instance(), std::move(question));
    demand_ok(cluster::status_of(reply));
    // After a write by another client, the condition must go on failing.
    const pb::Attributes& now = reply->query_result().attributes();
    if (now.modify_time_us() == file.modify_time_us()) condition->set_change_time_us(now.change_time_us());
}

Task<bool> has_capabilities(Call& call, uint64_t inode) {
    Message question;
    question->mutable_query()->mutable_get_extended_attribute()->mutable_at()->set_inode(inode);
    question->mutable_query()->mutable_get_extended_attribute()->set_name(kCapabilities);
    const Message reply = co_await call.router.ask_group(pb::Group::default_instance(), std::move(question));
    if (cluster::status_of(reply).code() == pb::STATUS_ENODATA) co_return false;
    demand_ok(cluster::status_of(reply));
    co_return true;
}

}  // namespace

Task<> drop_privileges(Call& call, pb::Attributes file, bool drops_set_id, pb::FileCondition* condition) {
    if (file.type() != pb::FILE_TYPE_REGULAR) co_return;
    bool removes = file.extended();
    if (removes) removes = co_await has_capabilities(call, file.inode());
    if (removes) {
        Message request;
        pb::SetExtendedAttribute& remove = *request->mutable_mutation()->mutable_set_extended_attribute();
        remove.mutable_at()->set_inode(file.inode());
        remove.set_name(kCapabilities);
        co_await change_before(call, file, std::move(request), condition);
    }
    if (!drops_set_id || (file.mode() & (kSetUserBit | kSetGroupBit)) == 0) co_return;
    Message request;
    request->mutable_mutation()->mutable_set_attributes()->mutable_at()->set_inode(file.inode());
    request->mutable_mutation()->mutable_set_attributes()->set_drop_set_id(true);
    co_await change_before(call, file, std::move(request), condition);
}

}  // namespace sandstore::console
