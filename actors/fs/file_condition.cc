#include "actors/fs/file_condition.h"

#include "runtime/check.h"

namespace sandstore {

namespace {

bool has_expected_attributes(const pb::FileCondition& expected, const pb::Attributes& file) {
    return expected.inode() == file.inode() &&
           (!expected.has_change_time_us() || expected.change_time_us() == file.change_time_us()) &&
           (!expected.has_uid() || expected.uid() == file.uid()) &&
           (!expected.has_gid() || expected.gid() == file.gid()) &&
           (!expected.has_mode() || expected.mode() == file.mode());
}

bool has_expected_quota(const pb::FileCondition& expected, const Namespace& files) {
    if (!expected.has_quota_bytes() && !expected.has_quota_inodes()) return true;
    pb::StatFileSystem query;
    query.mutable_at()->set_inode(expected.inode());
    pb::QueryResult found;
    if (!files.stat_file_system(query, &found).ok() || found.quotas().empty()) return false;
    const pb::Quota& quota = found.quotas(0);
    return (!expected.has_quota_bytes() || expected.quota_bytes() == quota.bytes_max()) &&
           (!expected.has_quota_inodes() || expected.quota_inodes() == quota.inodes_max());
}

}  // namespace

const pb::At* conditional_target(const pb::Mutation& mutation) {
    if (mutation.has_publish_file()) return &mutation.publish_file().at();
    if (mutation.has_set_attributes()) return &mutation.set_attributes().at();
    return mutation.has_set_extended_attribute() ? &mutation.set_extended_attribute().at() : nullptr;
}

Outcome check_condition(const pb::Mutation& mutation, const Namespace& files) {
    const pb::At* target = conditional_target(mutation);
    SANDSTORE_CHECK(target != nullptr, "operation ", mutation.operation_case(), " cannot have a condition");
    const pb::FileCondition& expected = mutation.condition();
    pb::Stat query;
    *query.mutable_at() = *target;
    if (expected.inode() == 0) query.mutable_at()->set_no_follow(true);
    pb::QueryResult found;
    const bool exists = files.stat(query, &found).ok();
    if (expected.inode() == 0) return exists ? Outcome(pb::STATUS_ECANCELED, "the file already exists") : Outcome();
    if (exists && has_expected_attributes(expected, found.attributes()) && has_expected_quota(expected, files))
        return {};
    return {pb::STATUS_ECANCELED, "the file has changed"};
}

}  // namespace sandstore
