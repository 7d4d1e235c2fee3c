#include "services/access/audit_subject.h"

#include "actors/keyspace/write_summary.h"
#include "runtime/text.h"
#include "services/access/needs.h"

namespace sandstore {
namespace {

constexpr int kMembershipChangesNamedMax = 8;
constexpr size_t kSubjectBytesMax = 2048;

std::string membership_subject(const pb::ChangeMembership& request) {
    if (request.raise_feature_level() != 0) return str_cat("feature level ", request.raise_feature_level());
    if (request.has_key_rotation()) return str_cat("key rotation ", request.key_rotation().attempt());
    if (const pb::UnfinishedCommand& command = request.unfinished_command(); request.has_unfinished_command())
        return str_cat(command.what().empty() ? "end of " : "begin of ", command.id());
    if (request.tolerate() != 0) return str_cat("tolerate ", request.tolerate());
    std::string text;
    for (int i = 0; i < std::min(request.changes_size(), kMembershipChangesNamedMax); ++i) {
        const pb::ChangeMembership::Change& change = request.changes(i);
        str_append(&text, i == 0 ? "" : ", ", pb::ChangeMembership::Change::Kind_Name(change.kind()), " ",
                   change.node_id());
    }
    for (int i = 0; i < std::min(request.remove_when_drained_size(), kMembershipChangesNamedMax); ++i)
        str_append(&text, text.empty() ? "" : ", ", "REMOVE_WHEN_DRAINED ", request.remove_when_drained(i).node_id());
    for (int i = 0; i < std::min(request.cancel_removals_size(), kMembershipChangesNamedMax); ++i)
        str_append(&text, text.empty() ? "" : ", ", "CANCEL_REMOVAL ", request.cancel_removals(i));
    return text;
}

std::string chunk_subject(const pb::ChunkId& id) {
    return str_cat("chunk ", id.term(), ".", id.number());
}

std::string rows_subject(const pb::KeyRange& range) {
    return str_cat("[", range.from(), ", ", range.to(), ")");
}

std::string mutation_subject(const pb::Mutation& mutation) {
    switch (mutation.operation_case()) {
        case pb::Mutation::kMakeTable:
            return mutation.make_table().name();
        case pb::Mutation::kRemoveTable:
            return mutation.remove_table().name();
        case pb::Mutation::kLeaseRows:
            return str_cat("lease ", mutation.lease_rows().lease_id());
        case pb::Mutation::kChangeKeyspace:
            if (mutation.change_keyspace().has_import_step()) return "import from etcd";
            return keyspace::describe_writes(mutation.change_keyspace().txn(), nullptr);
        case pb::Mutation::kStartJob:
            return pb::JobKind_Name(mutation.start_job().kind());
        case pb::Mutation::kEndJob:
            return str_cat("job ", mutation.end_job().job_id());
        case pb::Mutation::kRecoverGroup:
            return str_cat("group ", mutation.recover_group().id());
        case pb::Mutation::kReleaseHold:
            return str_cat("hold ", mutation.release_hold().hold_id());
        default:
            return "";
    }
}

std::string pathless_subject(const pb::Envelope& request) {
    switch (request.body_case()) {
        case pb::Envelope::kMutation:
            return mutation_subject(request.mutation());
        case pb::Envelope::kQuery:
            if (request.query().has_read_rows()) return rows_subject(request.query().read_rows().range());
            if (request.query().has_watch_rows()) return rows_subject(request.query().watch_rows().range());
            return request.query().list_groups().table();
        case pb::Envelope::kShardCall:
            return str_cat(pb::ShardCall::Kind_Name(request.shard_call().kind()), " group ",
                           request.shard_call().group());
        case pb::Envelope::kChunkGet:
            return chunk_subject(request.chunk_get().id());
        case pb::Envelope::kChunkPut:
            return chunk_subject(request.chunk_put().place().id());
        case pb::Envelope::kChangeMembership:
            return membership_subject(request.change_membership());
        case pb::Envelope::kTransferLeadership:
            return request.transfer_leadership().node_id();
        case pb::Envelope::kRequestSnapshot:
            return request.request_snapshot().node_id();
        case pb::Envelope::kAllowDeletions:
            return request.allow_deletions().node_id();
        case pb::Envelope::kRunRepair:
            return request.run_repair().node_id();
        default:
            return "";
    }
}

}  // namespace

std::string audit_subject_of(const pb::Envelope& request) {
    std::string paths = subject_of(request);
    return paths.empty() ? pathless_subject(request).substr(0, kSubjectBytesMax) : paths;
}

// Every reply that can fail has a field for it, by the same name.
const pb::Status& outcome_of_reply(const pb::Envelope& reply) {
    if (reply.has_query_result()) return reply.query_result().status();
    if (reply.has_mutation_result()) return reply.mutation_result().status();
    const auto* body = pb::Envelope::descriptor()->FindFieldByNumber(reply.body_case());
    const auto* field = body == nullptr ? nullptr : body->message_type()->FindFieldByName("status");
    if (field == nullptr || field->message_type() != pb::Status::descriptor()) return pb::Status::default_instance();
    const google::protobuf::Message& inner = reply.GetReflection()->GetMessage(reply, body);
    return static_cast<const pb::Status&>(inner.GetReflection()->GetMessage(inner, field));
}

}  // namespace sandstore
