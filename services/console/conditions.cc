#include "services/console/conditions.h"

#include "services/console/handlers.h"

namespace sandstore::console {

Task<bool> add_condition(Call& call, pb::FileCondition condition, Message* request) {
    const bool is_supported = co_await call.api.gateway.store().directories().has_level(feature::kFileConditions);
    if (is_supported) *(*request)->mutable_mutation()->mutable_condition() = std::move(condition);
    co_return is_supported;
}

Task<Message> ask_conditionally(Call& call, Message request) {
    Message reply = co_await call.ask(std::move(request), pb::STATUS_ECANCELED);
    const pb::Status& status = cluster::status_of(reply);
    if (status.code() == pb::STATUS_ECANCELED) fail(s3::kPreconditionFailed, status.message());
    co_return reply;
}

}  // namespace sandstore::console
