#include "services/access/needs.h"

#include "actors/fs/limits.h"
#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/bucket_name.h"
#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "runtime/message.h"
#include "runtime/text.h"
#include "services/access/keyspace_needs.h"
#include "services/policy/etcd_keys.h"
#include "services/policy/roles.h"

namespace sandstore {
namespace {

constexpr int kKeysNamedMax = 4;

Need looks(std::string action, std::string resource = "*") {
    return {{{std::move(action), std::move(resource)}}, false};
}

Need changes(std::string action, std::string resource = "*") {
    return {{{std::move(action), std::move(resource)}}, true};
}

Need unnamed() {
    return changes(std::string(kInternalAction));
}

std::string table_arn(std::string_view name) {
    return str_cat("arn:aws:kv:::", name);
}

std::string node_arn(std::string_view id) {
    return id.empty() ? "*" : str_cat("arn:aws:cluster:::node/", id);
}

// Direct access to a bucket's table must not get around a Deny of the same access by its usual name.
Need need_in_object_table(std::string_view table, const char* kv_action) {
    Need need = unnamed();
    need.not_denied = {{kv_action, table_arn(table)}};
    if (!is_bucket_table(table)) return need;
    const std::string objects = str_cat("arn:aws:s3:::", bucket_of_table(table), "/*");
    if (std::string_view(kv_action) == "kv:Read") {
        need.not_denied.push_back({"s3:GetObject", objects});
    } else {
        for (const char* action : {"s3:PutObject", "s3:DeleteObject", "s3:DeleteObjectVersion"})
            need.not_denied.push_back({action, objects});
    }
    return need;
}

Need need_in_table(const pb::Envelope& request, const std::string& table) {
    if (request.query().has_export_state()) return looks("cluster:Backup");
    if (table == kSearchCatalogTable && request.has_query()) return looks("cluster:Backup");
    if (is_search_table(table)) return unnamed();  // Its rows would bypass the permissions of the indices.
    if (is_object_table(table)) return need_in_object_table(table, request.has_query() ? "kv:Read" : "kv:Write");
    if (table == keyspace::kTable) {
        if (Need need = need_in_keyspace(request); !need.rights.empty()) return need;
    }
    if (request.mutation().has_change_object()) return unnamed();    // Only through S3.
    if (request.mutation().has_change_keyspace()) return unnamed();  // Only through the etcd gateway.
    if (request.has_query()) return looks("kv:Read", table_arn(table));
    const pb::Mutation& mutation = request.mutation();
    Need need = looks("kv:Write", table_arn(table));
    need.changes = mutation.has_change_rows() || mutation.has_lease_rows();  // Rows go with a lease that is cut short.
    // A condition that fails tells the row.
    if (!mutation.change_rows().conditions().empty()) need.rights.push_back({"kv:Read", table_arn(table)});
    return need;
}

Need need_of(const pb::Mutation& mutation) {
    if (mutation.commit_extents().has_object()) return unnamed();  // Only through S3.
    if (is_search_table(mutation.make_table().name()) || is_search_table(mutation.remove_table().name()))
        return unnamed();
    if (is_object_table(mutation.make_table().name()))
        return need_in_object_table(mutation.make_table().name(), "kv:CreateTable");
    if (is_object_table(mutation.remove_table().name()))
        return need_in_object_table(mutation.remove_table().name(), "kv:DeleteTable");
    switch (mutation.operation_case()) {
        case pb::Mutation::kOpenSession:
        case pb::Mutation::kCloseSession:
            return {};
        case pb::Mutation::kLeaseFile:
            if (mutation.lease_file().has_copy_of()) return {{{"fs:Write"}, {"fs:Read"}}};
            return looks(mutation.lease_file().upload() ? "fs:Write" : "fs:Read");
        case pb::Mutation::kEndLease:
        case pb::Mutation::kKeepFiles:
        case pb::Mutation::kLockFile:
            return looks("fs:Read");
        case pb::Mutation::kCloneRange:
            return {{{"fs:Write"}, {"fs:Read"}}, true};
        case pb::Mutation::kAbandonChunks:
            return looks("fs:Write");
        case pb::Mutation::kSetExtendedAttribute:
            return changes(mutation.set_extended_attribute().name().starts_with("sandstore.quota.") ? "cluster:SetQuota"
                                                                                                    : "fs:Write");
        case pb::Mutation::kMakeDirectory:
        case pb::Mutation::kCreateFile:
        case pb::Mutation::kRemoveFile:
        case pb::Mutation::kRemoveDirectory:
        case pb::Mutation::kRename:
        case pb::Mutation::kSetAttributes:
        case pb::Mutation::kCommitExtents:
        case pb::Mutation::kReplaceExtents:
        case pb::Mutation::kPublishFile:
        case pb::Mutation::kMakeNode:
        case pb::Mutation::kLinkFile:
        case pb::Mutation::kChangeRange:
        case pb::Mutation::kRemoveTree:
        case pb::Mutation::kCopyTree:
        case pb::Mutation::kSnapshotDirectory:
            return changes("fs:Write");
        case pb::Mutation::kHoldChunks:
        case pb::Mutation::kReleaseHold:
            return changes("cluster:Backup");
        case pb::Mutation::kStartJob:
        case pb::Mutation::kEndJob:
            return changes("cluster:Rebalance");
        case pb::Mutation::kMakeTable:
            return changes("kv:CreateTable", table_arn(mutation.make_table().name()));
        case pb::Mutation::kRemoveTable:
            return changes("kv:DeleteTable", table_arn(mutation.remove_table().name()));
        case pb::Mutation::kEvictMount:
            return changes("cluster:EvictMount");
        case pb::Mutation::kRecoverGroup:
            return changes("cluster:RecoverTables");
        default:
            return unnamed();
    }
}

Need need_of(const pb::Query& query) {
    switch (query.operation_case()) {
        case pb::Query::kStatFileSystem:  // The first right that is there counts, and this one holds for any directory.
            return {{{"cluster:GetQuota"}, {"fs:Read"}}, false, true};
        case pb::Query::kStat:
        case pb::Query::kListDirectory:
        case pb::Query::kReadExtents:
        case pb::Query::kCopiesAt:
        case pb::Query::kReadLink:
        case pb::Query::kGetExtendedAttribute:
        case pb::Query::kListExtendedAttributes:
        case pb::Query::kTestLock:
        case pb::Query::kWatchChanges:
            return looks("fs:Read");
        case pb::Query::kChunksOfNode:
            if (const pb::ChunksOfNode& asked = query.chunks_of_node();
                asked.only_blocks() && !asked.has_mismatches_from())
                return {{{"cluster:Backup"}, {"cluster:GetChunks"}}, false, true};
            return looks("cluster:GetChunks");
        case pb::Query::kListMounts:  // It shows paths, so it is not among the reader's cluster:Get*.
            return looks("cluster:ListMounts");
        case pb::Query::kExportState:
            return looks("cluster:Backup");
        case pb::Query::kListGroups: {
            if (query.list_groups().table().empty()) return looks("cluster:GetGroups");
            std::string table = table_arn(query.list_groups().table());
            if (table == kEveryEtcdKey) table = kAnyEtcdKey;
            return {{{"kv:Write", table}, {"cluster:GetGroups"}, {"kv:Read", table}}, false, true};
        }
        default:
            return unnamed();
    }
}

const char* action_of(pb::ChangeMembership::Change::Kind kind) {
    using Change = pb::ChangeMembership::Change;
    switch (kind) {
        case Change::ADD_LEARNER:
        case Change::ADD_HOST:
        case Change::SET_PROFILE:
        case Change::JOIN:
            return "cluster:AddNode";
        case Change::PROMOTE:
        case Change::NOMINATE:
        case Change::RECRUIT:
            return "cluster:PromoteNode";
        case Change::DEMOTE:
        case Change::MAKE_HOST:
            return "cluster:DemoteNode";
        case Change::LEAVE:
        case Change::STAY:
            return "cluster:DrainNode";
        case Change::REJOIN:
            return "cluster:RejoinNode";
        default:
            return "cluster:RemoveNode";
    }
}

Need need_of(const pb::ChangeMembership& membership) {
    constexpr int kChangesMax = 64;
    const int named = membership.changes_size() + membership.cancel_removals_size();
    if (named > kChangesMax || membership.has_key_rotation()) return unnamed();
    if (membership.remove_when_drained_size() > kChangesMax) return unnamed();
    Need need{{}, true};
    const bool declares_size = !membership.expected_nodes().empty();
    for (const auto& change : membership.changes()) {
        need.rights.push_back({action_of(change.kind()), node_arn(change.node_id())});
        const bool may_get_vote = change.kind() == pb::ChangeMembership::Change::JOIN;
        if (may_get_vote) need.rights.push_back({"cluster:PromoteNode", node_arn(change.node_id())});
        if (declares_size) need.rights.push_back({"cluster:RemoveNode", node_arn(change.node_id())});
    }
    for (const pb::PendingRemoval& removal : membership.remove_when_drained()) {
        need.rights.push_back({"cluster:RemoveNode", node_arn(removal.node_id())});
        if (!removal.successor().empty()) need.rights.push_back({"cluster:PromoteNode", node_arn(removal.successor())});
    }
    for (const std::string& node : membership.cancel_removals())
        need.rights.push_back({"cluster:RemoveNode", node_arn(node)});
    if (membership.has_unfinished_command()) need.rights.push_back({"cluster:Repair"});
    // Like a smaller size, a lower tolerance gives up redundancy.
    if ((declares_size && need.rights.empty()) || membership.tolerate() != 0)
        need.rights.push_back({"cluster:RemoveNode"});
    if (membership.raise_feature_level() != 0 || need.rights.empty()) need.rights.push_back({"cluster:RaiseFeatures"});
    return need;
}

// The Mutation or Query, and which of its operations it is. Null: none.
std::pair<const google::protobuf::Message*, const google::protobuf::FieldDescriptor*> operation_in(
    const pb::Envelope& request) {
    if (request.has_mutation()) {
        return {&request.mutation(),
                pb::Mutation::descriptor()->FindFieldByNumber(request.mutation().operation_case())};
    }
    return {&request.query(), pb::Query::descriptor()->FindFieldByNumber(request.query().operation_case())};
}

std::string keys_in(const pb::ChangeRows& rows) {
    std::string text;
    for (int i = 0; i < std::min(rows.changes_size(), kKeysNamedMax); ++i) {
        const pb::ChangeRows::Change& change = rows.changes(i);
        str_append(&text, i == 0 ? "" : ", ",
                   change.has_put() ? str_cat("put ", change.put().key())
                                    : str_cat("remove [", change.remove().from(), ", ", change.remove().to(), ")"));
    }
    if (rows.changes_size() > kKeysNamedMax) str_append(&text, " and ", rows.changes_size() - kKeysNamedMax, " more");
    return text;
}

}  // namespace

std::string_view Need::api() const {
    if (rights.empty()) return door;
    const std::string_view action = rights.back().action;
    return action.substr(0, action.find(':'));
}

bool Need::only_looks_at_cluster() const {
    return rights.size() == 1 && rights[0].action == "cluster:GetStatus";
}

// The payload is a ShardRequest (search/shard/operations.h). The kinds other than these two change the shard, and so
// does an index definition in any request.
Need need_of(const pb::ShardCall& call, const Payload& payload) {
    constexpr std::string_view kVerifyWithoutDefinition("\6\0\0", 3);
    constexpr std::string_view kExportWithoutDefinition("\7\0\0", 3);
    if (call.group() == 0) return looks("cluster:GetStatus");  // A ping: the root group is no shard.
    if (call.kind() == pb::ShardCall::VERIFY || call.kind() == pb::ShardCall::INSPECT ||
        call.kind() == pb::ShardCall::RECOVER) {
        return changes("cluster:RecoverTables");
    }
    const std::string head = payload.slice(0, std::min(payload.size(), kExportWithoutDefinition.size())).to_string();
    const bool only_reads = (call.kind() == pb::ShardCall::MAINTAIN && head == kVerifyWithoutDefinition) ||
                            (call.kind() == pb::ShardCall::GET && head == kExportWithoutDefinition);
    return only_reads ? changes("cluster:Backup") : unnamed();
}

Need need_of(const pb::Envelope& request, const std::string* table) {
    if (table != nullptr && !request.has_check_pages())
        return request.has_mutation() || request.has_query() ? need_in_table(request, *table) : unnamed();
    switch (request.body_case()) {
        case pb::Envelope::kMutation:
            return need_of(request.mutation());
        case pb::Envelope::kQuery:
            return need_of(request.query());
        case pb::Envelope::kAllocateChunks:
        case pb::Envelope::kChunkPut:
            return looks("fs:Write");  // Nothing has changed before the commit.
        case pb::Envelope::kChunkGet:
            return looks(request.chunk_get().ticket().empty() ? "cluster:Backup" : "fs:Read");
        case pb::Envelope::kCheckPages:
        case pb::Envelope::kChunkList:
            return looks("cluster:GetChunks");
        case pb::Envelope::kClusterStatusRequest:
            return looks("cluster:GetStatus");
        case pb::Envelope::kAccessCall:  // The Gatekeeper takes those that are not for the request log.
            return looks("cluster:ListRequests");
        case pb::Envelope::kChangeMembership:
            return need_of(request.change_membership());
        case pb::Envelope::kTransferLeadership:
            return changes("cluster:TransferLeadership", node_arn(request.transfer_leadership().node_id()));
        case pb::Envelope::kRequestSnapshot:
            return changes("cluster:TakeSnapshot");
        case pb::Envelope::kAllowDeletions:
            return changes("cluster:AllowDeletions", node_arn(request.allow_deletions().node_id()));
        case pb::Envelope::kRunRepair:
            return changes("cluster:Repair", node_arn(request.run_repair().node_id()));
        default:
            return unnamed();
    }
}

std::string operation_name(const pb::Envelope& request) {
    if (request.mutation().commit_extents().has_deferred()) return "create_file";  // With the file's first content.
    const auto* field = operation_in(request).second;
    return field == nullptr ? std::string(body_name(request)) : field->name();
}

// Every operation on files names its places as At: so a new one is covered without a line here.
std::string subject_of(const pb::Envelope& request) {
    const auto [outer, field] = operation_in(request);
    if (field == nullptr) return "";
    std::string text = keys_in(request.mutation().change_rows());
    const google::protobuf::Message& operation = outer->GetReflection()->GetMessage(*outer, field);
    for (int i = 0; i < field->message_type()->field_count(); ++i) {
        const auto* inner = field->message_type()->field(i);
        if (inner->message_type() != pb::At::descriptor() || inner->is_repeated()) continue;
        const auto& at = static_cast<const pb::At&>(operation.GetReflection()->GetMessage(operation, inner));
        if (!text.empty()) text += " -> ";
        if (at.inode() != 0) str_append(&text, "inode ", at.inode(), at.path().empty() ? "" : "/");
        text += at.path();
    }
    return text.substr(0, 2 * kPathBytesMax + 100);
}

}  // namespace sandstore
