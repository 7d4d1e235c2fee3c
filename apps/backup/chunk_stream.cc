#include "apps/backup/chunk_stream.h"

#include <algorithm>

#include "apps/common/files.h"
#include "client/calls.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kStreamLookUpUs = 200'000;  // How often the hold and Ctrl-C are thought of.
// Waiting in full for each chunk of a node that is down would keep the backup from finishing for days.
constexpr uint64_t kUnreachableTimeoutUs = 5'000'000;

}  // namespace

// Nodes come, go and move while a long backup runs.
ClientStatus ChunkStream::learn_addresses() {
    const Result<pb::ClusterStatus> status = client_.cluster_status();
    if (!status.ok()) return status.status();
    for (auto& [node, address] : node_addresses(*status)) addresses_[node] = address;
    return {};
}

// As the cluster has it now, with addresses: chunks move while a long backup runs.
std::optional<pb::ChunkPlace> ChunkStream::current_place(size_t number) {
    const pb::ChunkId id = walk_.chunks()[number].id();
    pb::Query query;
    pb::ChunksOfNode& chunks = *query.mutable_chunks_of_node();
    chunks.set_every_node(true);
    *chunks.mutable_after() = id;
    chunks.mutable_after()->set_number(id.number() - 1);
    chunks.set_limit(1);
    const auto answer = std::make_shared<std::optional<Message>>();
    client_.submit(message_of(std::move(query)), [answer](Message reply) { *answer = std::move(reply); });
    client_.run_until([&answer] { return answer->has_value(); }, client_.options().timeout_us);
    if (!answer->has_value()) return std::nullopt;
    for (const pb::ChunkPlace& place : (**answer)->query_result().chunks()) {
        if (key_of(place.id()) == key_of(id)) return place;
    }
    return std::nullopt;
}

bool ChunkStream::is_on_unreachable_nodes(size_t number) const {
    if (unreachable_.empty() || walk_.bytes_of(number)) return false;
    const pb::ChunkPlace place = walk_.place_of(number);
    // The other nodes of a stripe can compute a fragment, which takes time.
    return place.stripe().parts().empty() &&
           std::ranges::all_of(place.replicas(), [this](const auto& node) { return unreachable_.contains(node); });
}

void ChunkStream::note_result(size_t number, const ClientStatus& status) {
    if (status.ok() && is_on_unreachable_nodes(number)) unreachable_.clear();  // One of them is back.
    if (status.code != pb::STATUS_UNAVAILABLE && status.code != pb::STATUS_DEADLINE_EXCEEDED) return;
    const pb::ChunkPlace place = walk_.place_of(number);
    unreachable_.insert(place.replicas().begin(), place.replicas().end());
}

void ChunkStream::ask(Fetch* fetch) {
    fetch->reply = std::make_shared<std::optional<Message>>();
    if (std::optional<Payload> known = walk_.bytes_of(fetch->number); known) {
        *fetch->reply = message_of(pb::ClientReadChunkReply(), std::move(*known));
        return;
    }
    const pb::BackupChunk& chunk = walk_.chunks()[fetch->number];
    pb::ClientReadChunk read;
    read.set_length(chunk.length());
    pb::ChunkPlace& place = *read.mutable_place();
    place = walk_.place_of(fetch->number);
    const auto add_addresses = [this](const auto& nodes, auto* to) {
        for (const std::string& node : nodes) {
            if (const auto found = addresses_.find(node); found != addresses_.end()) to->add_addresses(found->second);
        }
    };
    add_addresses(place.replicas(), &place);
    for (pb::Stripe::Part& part : *place.mutable_stripe()->mutable_parts()) add_addresses(part.nodes(), &part);
    if (fetch->attempts > 0) place = current_place(fetch->number).value_or(std::move(place));
    ++fetch->attempts;
    client_.submit(
        message_of(std::move(read)), [reply = fetch->reply](Message answer) { *reply = std::move(answer); },
        is_on_unreachable_nodes(fetch->number) ? kUnreachableTimeoutUs : 0);
}

void ChunkStream::ask_more() {
    while (asked_ < order_.size() && under_way_.size() < kChunksAhead) {
        const uint64_t length = walk_.chunks()[order_[asked_]].length();
        if (!under_way_.empty() && bytes_under_way_ + length > kBytesAhead) return;
        Fetch fetch;
        fetch.number = order_[asked_++];
        ask(&fetch);
        bytes_under_way_ += length;
        under_way_.push_back(std::move(fetch));
    }
}

Result<Payload> ChunkStream::next() {
    SANDSTORE_CHECK(!at_end(), "no chunk is left");
    if (addresses_.empty()) {
        if (ClientStatus status = learn_addresses(); !status.ok()) {
            broken_ = true;
            return status;
        }
    }
    ask_more();
    while (true) {
        Fetch& fetch = under_way_.front();
        client_.run_until([&fetch] { return fetch.reply->has_value(); }, kStreamLookUpUs);
        ClientStatus status = interrupted() ? ClientStatus(pb::STATUS_UNAVAILABLE, "interrupted") : hold_.keep();
        if (!status.ok()) {
            broken_ = true;
            return status;
        }
        if (!fetch.reply->has_value()) continue;
        Message reply = std::move(**fetch.reply);
        status = ClientStatus(status_of_reply(reply));
        if (!status.ok() && fetch.attempts < kAttemptsMax && !is_on_unreachable_nodes(fetch.number)) {
            (void)learn_addresses();
            ask(&fetch);
            continue;
        }
        note_result(fetch.number, status);
        bytes_under_way_ -= walk_.chunks()[fetch.number].length();
        under_way_.pop_front();
        ++taken_;
        ask_more();
        if (!status.ok()) return status;
        return std::move(reply.payload);
    }
}

}  // namespace sandstore
