#include "actors/mount/mount_part.h"

#include "runtime/text.h"

namespace sandstore {

bool is_temporary(const pb::Status& status) {
    return status.code() == pb::STATUS_UNAVAILABLE || status.code() == pb::STATUS_DEADLINE_EXCEEDED ||
           status.code() == pb::STATUS_RESOURCE_EXHAUSTED || status.code() == pb::STATUS_SESSION_EXPIRED;
}

pb::At at_inode(uint64_t inode) {
    pb::At at;
    at.set_inode(inode);
    return at;
}

EntryName name_of(const pb::At& at) {
    return {at.inode(), at.path()};
}

pb::Status status_of_answer(const Message& reply) {
    switch (reply->body_case()) {
        case pb::Envelope::kMutationResult:
            return reply->mutation_result().status();
        case pb::Envelope::kQueryResult:
            return reply->query_result().status();
        case pb::Envelope::kClientWriteReply:
            return reply->client_write_reply().status();
        case pb::Envelope::kClientReadReply:
            return reply->client_read_reply().status();
        case pb::Envelope::kRequestFailed:
            return reply->request_failed().status();
        default:
            return make_status(pb::STATUS_INTERNAL, str_cat("unexpected response type: ", body_name(reply.envelope())));
    }
}

}  // namespace sandstore
