// StripeService: a range of a file becomes a stripe. Its bytes are read, cut and coded, the parts are stored, and then
// each is read back, before anybody relies on them.
#include <algorithm>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/chunk_file.h"
#include "actors/stripe/erasure_code.h"
#include "actors/stripe/stripe_checks.h"
#include "actors/stripe/stripe_service.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

void StripeService::on_stripe_write(const Message& message, Context& context) {
    const auto refuse = [&](pb::StatusCode code, std::string why) {
        pb::StatusReply answer;
        *answer.mutable_status() = status_of(code, std::move(why));
        context.reply(reply_to(message), message_of(std::move(answer)));
    };
    if (std::string why = check_stripe_write(message->stripe_write()); !why.empty()) {
        return refuse(pb::STATUS_INVALID_ARGUMENT, std::move(why));
    }
    if (node_id_.empty()) return refuse(pb::STATUS_UNAVAILABLE, "the node is still starting");
    if (is_full()) return refuse(pb::STATUS_RESOURCE_EXHAUSTED, "too many stripes are being written");
    const uint64_t number = next_number_++;
    Write& write = writes_[number];
    write.reply = reply_to(message);
    write.request = message->stripe_write();
    const auto sources = static_cast<size_t>(write.request.sources_size());
    write.sources.resize(sources);
    write.tried.resize(sources);
    write.outstanding = sources;
    for (const pb::StripeWrite::Source& source : write.request.sources()) bytes_ += source.length();
    for (uint32_t i = 0; i < sources; ++i) read_source(number, i, context);
}

// From this node first, when it has the chunk.
void StripeService::read_source(uint64_t number, uint32_t index, Context& context) {
    Write& write = writes_.at(number);
    const pb::StripeWrite::Source& source = write.request.sources(static_cast<int>(index));
    const auto& replicas = source.chunk().replicas();
    const auto here = std::max<ptrdiff_t>(0, std::ranges::find(replicas, node_id_) - replicas.begin());
    const auto node = static_cast<int>((here + write.tried[index]++) % replicas.size());
    pb::ChunkGet get;
    *get.mutable_id() = source.chunk().id();
    get.set_offset(source.offset());
    get.set_length(source.length());
    ask(replicas.at(node), message_of(std::move(get)), kPartTimeoutUs, {Step::kSource, number, index}, context);
}

void StripeService::on_source(uint64_t number, uint32_t index, const Message& message, const pb::Status& status,
                              Context& context) {
    Write& write = writes_.at(number);
    const pb::StripeWrite::Source& source = write.request.sources(static_cast<int>(index));
    const bool intact = is_ok(status) && message.payload.size() == source.length() &&
                        crc32c(message.payload) == message->chunk_get_reply().payload_crc32c();
    if (!intact) {
        if (write.tried[index] < source.chunk().replicas_size()) return read_source(number, index, context);
        return end_write(number,
                         status_of(pb::STATUS_UNAVAILABLE, str_cat("cannot read a source chunk: ", status.message())),
                         context);
    }
    write.sources[index] = message.payload;
    if (--write.outstanding == 0) put_parts(number, context);
}

void StripeService::put_parts(uint64_t number, Context& context) {
    Write& write = writes_.at(number);
    Payload bytes;
    for (Payload& source : std::exchange(write.sources, {})) bytes.append(std::move(source));
    const auto parts = static_cast<uint32_t>(write.request.parts_size());
    write.parts = fragments_of(bytes, write.request.data(), parts - write.request.data());
    write.outstanding = parts;
    for (uint32_t i = 0; i < parts; ++i) {
        pb::ChunkPut put;
        *put.mutable_place() = write.request.parts(static_cast<int>(i));
        put.mutable_place()->clear_addresses();
        for (const uint32_t crc : block_checksums(write.parts[i])) put.mutable_checksums()->add_block_crc32c(crc);
        const std::string node = put.place().replicas(0);
        ask(node, message_of(std::move(put), write.parts[i]), kPartTimeoutUs, {Step::kPut, number, i}, context);
    }
}

void StripeService::on_put(uint64_t number, uint32_t part, const pb::Status& status, Context& context) {
    Write& write = writes_.at(number);
    const std::string& node = write.request.parts(static_cast<int>(part)).replicas(0);
    if (!is_ok(status) && !planted("lost-part-ignored")) {
        return end_write(number,
                         status_of(status.code(), str_cat(node, " did not store its fragment: ", status.message())),
                         context);
    }
    if (--write.outstanding > 0) return;
    write.outstanding = write.parts.size();
    for (uint32_t i = 0; i < write.parts.size(); ++i) {
        const pb::ChunkPlace& place = write.request.parts(static_cast<int>(i));
        pb::ChunkGet get;
        *get.mutable_id() = place.id();
        get.set_length(write.parts[i].size());
        ask(place.replicas(0), message_of(std::move(get)), kPartTimeoutUs, {Step::kVerify, number, i}, context);
    }
}

void StripeService::on_read_back(uint64_t number, uint32_t part, const Message& message, const pb::Status& status,
                                 Context& context) {
    Write& write = writes_.at(number);
    const bool same = is_ok(status) && message.payload == write.parts[part];
    if (!same && !planted("lost-part-ignored")) {
        return end_write(
            number, status_of(pb::STATUS_UNAVAILABLE, str_cat("cannot verify a stored fragment: ", status.message())),
            context);
    }
    if (--write.outstanding == 0) end_write(number, {}, context);
}

void StripeService::end_write(uint64_t number, pb::Status status, Context& context) {
    const auto found = writes_.extract(number);
    for (const pb::StripeWrite::Source& source : found.mapped().request.sources()) bytes_ -= source.length();
    pb::StatusReply answer;
    *answer.mutable_status() = std::move(status);
    context.reply(found.mapped().reply, message_of(std::move(answer)));
}

}  // namespace sandstore
