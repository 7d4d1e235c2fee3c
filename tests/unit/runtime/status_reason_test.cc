// The cause of a failure, from its reason or from the words of an earlier release.
#include "runtime/status_reason.h"

#include <gtest/gtest.h>

#include <string_view>
#include <utility>

#include "actors/state/level_0.h"
#include "runtime/message.h"

namespace sandstore {
namespace {

// As release 0.6 sends them. These never change.
constexpr std::pair<StatusReason, std::string_view> kReleasedTexts[] = {
    {pb::Status::LOG_DIVERGED, "batch 7 of the log does not follow the 3 batches in shards/9"},
    {pb::Status::NO_MAJORITY, "the shard has no majority (timeout)"},
    {pb::Status::NO_MAJORITY, "the replica is starting, or has no majority"},
    {pb::Status::RATE_LIMITED, "no response before the timeout (last error: a:1: rate limit exceeded for user:ada)"},
    {pb::Status::NO_SUCH_ACTOR, "this node has no actor requests"},
    {pb::Status::NO_SUCH_ACTOR, "no such Raft group"},
    {pb::Status::NEEDS_RAFT,
     "this operation requires a higher feature level, and so Raft: a node with --replicator=noop serves only basic "
     "file operations"},
    {pb::Status::NEEDS_LEVEL, "this operation requires a higher feature level; run `sandstore cluster raise-features`"},
    {pb::Status::NEEDS_LEVEL, kNotAtLevel0},
    {pb::Status::AT_LEVEL_0, kNotAtLevel0},
    {pb::Status::REPLICA_NOT_READY, "the replica is starting, or is behind its leader"},
    {pb::Status::REPLICA_NOT_READY, "the replica has stopped on this node"},
    {pb::Status::REPLICA_NOT_READY, "the replica was rebuilt during the request"},
    {pb::Status::REPLICA_NOT_READY, "the shard is not open"},
    {pb::Status::NO_DATA_NODE, "cannot create the table: the cluster has no data node; start a node with --roles=data"},
    {pb::Status::GROUP_LIMIT, "too many Raft groups (limit 10000); remove unused tables or buckets"},
    {pb::Status::GROUP_LIMIT, "no node can take another shard: node-1 has reached --max-shards=2"},
    {pb::Status::NODES_FULL, "no node can take another shard: node-1 is out of memory or disk space"},
};

TEST(StatusReason, texts_of_earlier_releases_are_understood) {
    for (const auto& [reason, text] : kReleasedTexts) {
        EXPECT_TRUE(has_reason(make_status(pb::STATUS_UNAVAILABLE, text), reason)) << text;
        EXPECT_FALSE(has_reason(make_status(pb::STATUS_UNAVAILABLE, "another failure"), reason)) << text;
    }
}

TEST(StatusReason, a_reason_decides_whatever_the_text_says) {
    for (const auto& [reason, text] : kReleasedTexts) {
        EXPECT_TRUE(has_reason(make_status(pb::STATUS_UNAVAILABLE, reason, "reworded"), reason)) << text;
        EXPECT_FALSE(has_reason(make_status(pb::STATUS_UNAVAILABLE, pb::Status::HANDSHAKE_REFUSED, text), reason))
            << text;
    }
    for (const StatusReason special : {pb::Status::NEEDS_RAFT, pb::Status::AT_LEVEL_0}) {
        EXPECT_TRUE(has_reason(special, "", pb::Status::NEEDS_LEVEL));
        EXPECT_FALSE(has_reason(pb::Status::NEEDS_LEVEL, "", special));
    }
}

}  // namespace
}  // namespace sandstore
