#include "actors/stripe/stripe_service.h"

#include <algorithm>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/chunk_file.h"
#include "actors/stripe/erasure_code.h"
#include "actors/stripe/stripe_checks.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

void StripeService::receive(Message message, Context& context) {
    using Body = pb::Envelope;
    switch (message->body_case()) {
        case Body::kStartStripes:
            node_id_ = message->start_stripes().node_id();
            if (message->start_stripes().memory_bytes() != 0) bytes_max_ = message->start_stripes().memory_bytes();
            return;
        case Body::kPeerView:
            return peers_.set(message->peer_view());
        case Body::kChunkGet:
            return on_chunk_get(message, context);
        case Body::kStripeWrite:
            return on_stripe_write(message, context);
        case Body::kChunkGetReply:
            return on_answer(message, message->chunk_get_reply().status(), context);
        case Body::kChunkPutReply:
            return on_answer(message, message->chunk_put_reply().status(), context);
        case Body::kRequestFailed:
            return on_answer(message, message->request_failed().status(), context);
        default:
            return context.unexpected(message);
    }
}

void StripeService::ask(const std::string& node, Message message, uint64_t timeout_us, Asked asked, Context& context) {
    const Address address(node == node_id_ ? "" : node, pb::ACTOR_CHUNKS);
    asked_.emplace(context.ask(address, std::move(message), timeout_us), asked);
}

void StripeService::on_answer(const Message& message, const pb::Status& status, Context& context) {
    const auto found = asked_.extract(message->reply_to());
    if (found.empty()) return;
    const Asked asked = found.mapped();
    if (asked.step == Step::kRead) {
        if (reads_.contains(asked.number)) on_part(asked.number, asked.index, message, status, context);
        return;
    }
    if (!writes_.contains(asked.number)) return;  // It has failed already.
    switch (asked.step) {
        case Step::kSource:
            return on_source(asked.number, asked.index, message, status, context);
        case Step::kPut:
            return on_put(asked.number, asked.index, status, context);
        default:
            return on_read_back(asked.number, asked.index, message, status, context);
    }
}

// --- A part from the others ------------------------------------------------------------------------------------------

void StripeService::on_chunk_get(const Message& message, Context& context) {
    const auto refuse = [&](pb::StatusCode code, std::string why) {
        pb::ChunkGetReply answer;
        *answer.mutable_status() = status_of(code, std::move(why));
        context.reply(reply_to(message), message_of(std::move(answer)));
    };
    std::string why;
    const uint32_t wanted = wanted_part(message->chunk_get(), &why);
    if (!why.empty()) return refuse(pb::STATUS_INVALID_ARGUMENT, std::move(why));
    if (node_id_.empty()) return refuse(pb::STATUS_UNAVAILABLE, "the node is still starting");
    if (is_full()) return refuse(pb::STATUS_RESOURCE_EXHAUSTED, "too many fragment reconstructions are in progress");
    const uint64_t number = next_number_++;
    Read& read = reads_[number];
    read.reply = reply_to(message);
    read.get = message->chunk_get();
    // No part is longer.
    read.get.set_length(std::min(read.get.length(), part_bytes(kChunkBytesStored, read.get.stripe().data())));
    bytes_ += bytes_of(read.get);
    read.part = wanted;
    // Those behind the wanted one first: so that the nodes share the work.
    const auto parts = static_cast<uint32_t>(read.get.stripe().parts_size());
    for (uint32_t i = parts - 1; i > 0; --i) {
        const uint32_t part = (wanted + i) % parts;
        const auto& nodes = read.get.stripe().parts(static_cast<int>(part)).nodes();
        for (auto node = nodes.rbegin(); node != nodes.rend(); ++node) read.untried.emplace_back(part, *node);
    }
    std::ranges::stable_sort(read.untried, std::greater<>(),
                             [this](const auto& source) { return peers_.rank_for_chunks(source.second); });
    read_more(number, context);
}

void StripeService::read_more(uint64_t number, Context& context) {
    Read& read = reads_.at(number);
    const uint32_t needed = read.get.stripe().data();
    while (read.known.size() + read.under_way < needed && !read.untried.empty()) {
        const auto [part, node] = std::move(read.untried.back());
        read.untried.pop_back();
        if (read.known.contains(part)) continue;  // Somebody else had it.
        pb::ChunkGet get;
        *get.mutable_id() = read.get.stripe().first();
        get.mutable_id()->set_number(get.id().number() + part);
        get.set_offset(read.get.offset());
        get.set_length(read.get.length());
        ++read.under_way;
        const uint64_t timeout_us = kReplaceableTimeoutUs + get.length() / kReplaceableBytesPerUs;
        ask(node, message_of(std::move(get)), timeout_us, {Step::kRead, number, part}, context);
    }
    if (read.known.size() == needed) return end_read(number, {}, context);
    if (read.under_way > 0) return;
    end_read(
        number,
        status_of(pb::STATUS_UNAVAILABLE, str_cat("only ", read.known.size(), " of ", needed,
                                                  " required fragments of the stripe are readable", read.failures)),
        context);
}

void StripeService::on_part(uint64_t number, uint32_t part, const Message& message, const pb::Status& status,
                            Context& context) {
    Read& read = reads_.at(number);
    --read.under_way;
    std::string problem;
    if (!is_ok(status)) {
        problem = str_cat(code_name(status.code()), " ", status.message());
    } else {
        const pb::ChunkGetReply& answer = message->chunk_get_reply();
        const uint64_t offset = read.get.offset();
        const uint64_t length = answer.chunk_length();
        if (read.part_bytes == 0) read.part_bytes = length;
        const uint64_t expected = std::min(read.get.length(), length - std::min(length, offset));
        if (length != read.part_bytes || message.payload.size() != expected || expected == 0) {
            problem = "length mismatch";
        } else if (crc32c(message.payload) != answer.payload_crc32c()) {
            problem = "checksum mismatch";
        }
    }
    if (problem.empty()) {
        read.known.emplace(part, message.payload.flat());
    } else {
        str_append(&read.failures, "; fragment ", part, ": ", problem);
    }
    read_more(number, context);
}

void StripeService::end_read(uint64_t number, pb::Status status, Context& context) {
    const auto found = reads_.extract(number);
    const Read& read = found.mapped();
    pb::ChunkGetReply answer;
    Payload bytes;
    if (is_ok(status)) {
        std::map<uint32_t, std::string_view> known;
        for (const auto& [part, payload] : read.known) known.emplace(part, payload.flat_view());
        const pb::Stripe& stripe = read.get.stripe();
        const auto parts = static_cast<uint32_t>(stripe.parts_size());
        bytes = Payload(rebuild_part(read.part, stripe.data(), parts, known));
        answer.set_chunk_length(read.part_bytes);
        answer.set_payload_crc32c(crc32c(bytes));
        if (bytes.size() == read.part_bytes) answer.set_table_crc32c(table_checksum(block_checksums(bytes)));
    }
    bytes_ -= bytes_of(read.get);
    *answer.mutable_status() = std::move(status);
    context.reply(read.reply, message_of(std::move(answer), std::move(bytes)));
}

}  // namespace sandstore
