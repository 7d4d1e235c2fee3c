#include "apps/common/await_registration.h"

#include <memory>
#include <optional>

#include "client/calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

ClientStatus await_registration(Client& client) {
    constexpr uint64_t kPollUs = 100'000;
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->set_only_blocks(true);
    query.mutable_chunks_of_node()->set_limit(1);
    uint64_t newest = 0;
    for (uint64_t waited_us = 0;; waited_us += kPollUs) {
        const auto reply = std::make_shared<std::optional<Message>>();
        client.submit(message_of(query), [reply](Message given) { *reply = std::move(given); });
        client.run_until([&reply] { return reply->has_value(); }, 2 * client.options().timeout_us);
        if (!reply->has_value()) return ClientStatus(pb::STATUS_DEADLINE_EXCEEDED);
        const pb::Status status = status_of_reply(**reply);
        // Earlier releases, which have no blocks, may not know or allow the query.
        if (status.code() == pb::STATUS_INVALID_ARGUMENT || status.code() == pb::STATUS_EACCES) return {};
        const auto& blocks = (**reply)->query_result().blocks();
        if (blocks.empty()) return ClientStatus(status);
        if (newest == 0) newest = blocks.rbegin()->id();
        if (blocks[0].id() > newest) return {};
        if (waited_us >= client.options().timeout_us) {
            return ClientStatus{pb::STATUS_DEADLINE_EXCEEDED,
                                str_cat("the content of new objects in table ", blocks[0].table(),
                                        " is not registered yet, which needs a majority in each of its ranges")};
        }
        client.run_until([] { return false; }, kPollUs);
    }
}

}  // namespace sandstore
