#include "apps/salvage/damaged_pages.h"

#include <optional>

#include "actors/state/page_codec.h"
#include "client/calls.h"
#include "runtime/message_of.h"

namespace sandstore {

DamagedPages::DamagedPages(const pb::Checkpoint& checkpoint, Read read)
    : root_(root_of(checkpoint)), read_(std::move(read)) {
    cache_.read_with([this](uint64_t page) { return page == 0 ? "" : read_(page); });
}

bool DamagedPages::open(ReplicatedState* state) {
    const std::string bytes = read_(root_.id);
    const std::optional<PageView> head = parse_page(root_, bytes);
    if (!head) return false;
    PageDecoder decoder(*head, &cache_);
    state->persist(decoder);
    if (!decoder.is_complete())
        throw ClientStatus(pb::STATUS_INVALID_ARGUMENT,
                           "the state was written by a newer version; upgrade this program");
    return true;
}

void DamagedPages::trim() {
    constexpr uint64_t kCacheBytes = uint64_t{32} << 20;
    cache_.begin_attempt(0, false);
    while (cache_.evict(kCacheBytes)) continue;
}

ClientStatus with_exported_pages(Client& client, const std::function<void(DamagedPages&)>& use) {
    constexpr uint64_t kPollUs = 20'000;
    pb::Query query;
    pb::ExportState& wanted = *query.mutable_export_state();
    wanted.set_as_pages(true);
    const auto ask = [&] {
        Message reply = ask_cluster(client, message_of(query));
        if (status_of_reply(reply).code() != pb::STATUS_OK) throw ClientStatus(status_of_reply(reply));
        return reply;
    };
    ClientStatus status;
    try {
        pb::Checkpoint checkpoint;
        while (checkpoint.page() == 0) {
            const Message reply = ask();
            wanted.set_export_id(reply->query_result().export_id());
            wanted.set_piece(1);
            if (!reply.payload.empty() || !checkpoint.ParseFromString(reply->query_result().value()))
                return ClientStatus(
                    pb::STATUS_EIO,
                    "the state is damaged, and the node's version cannot export the rest; upgrade the node");
            client.run_until([&] { return checkpoint.page() != 0; }, kPollUs);
        }
        wanted.add_pages(0);
        DamagedPages pages(checkpoint, [&](uint64_t page) {
            wanted.set_pages(0, page);
            const std::string frames = ask().payload.to_string();
            std::string_view rest = frames;
            return std::string(take_frame(&rest));
        });
        use(pages);
    } catch (const ClientStatus& failure) {
        status = failure;
    }
    if (wanted.pages().empty()) return status;
    wanted.set_pages(0, 0);
    ask_cluster(client, message_of(query));  // If this fails, the export expires.
    return status;
}

Message ask_cluster(Client& client, Message request) {
    const auto answer = std::make_shared<std::optional<Message>>();
    client.submit(std::move(request), [answer](Message reply) { *answer = std::move(reply); });
    client.run_until([&answer] { return answer->has_value(); }, client.options().timeout_us + 1'000'000);
    if (answer->has_value()) return std::move(**answer);
    return request_failed(pb::STATUS_INTERNAL, "the request did not complete within the client's timeout");
}

}  // namespace sandstore
