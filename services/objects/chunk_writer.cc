#include "services/objects/chunk_writer.h"

#include <algorithm>
#include <bit>

#include "actors/fs/limits.h"
#include "actors/objects/object_keys.h"
#include "actors/objects/stored_blob.h"
#include "actors/stripe/erasure_code.h"
#include "actors/stripe/stripe_allocation.h"
#include "runtime/io_pool.h"
#include "runtime/message_of.h"
#include "services/objects/object_store.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kPlacesPerRequestMax = 32;
constexpr uint64_t kPlacedBytesPerRequestMax = uint64_t{8} << 20;
constexpr uint64_t kPlacesPrefetched = 8;
constexpr uint64_t kPrefetchedBytes = 256 << 10;

void add_chunk(Message reply, pb::StoredBlob* stored) {
    pb::ChunkPlace& chunk = *stored->add_chunks() = std::move(*reply->mutable_client_write_reply()->mutable_place());
    chunk.clear_addresses();
    chunk.clear_acknowledgements_needed();
}

}  // namespace

ChunkWriter::ChunkWriter(ObjectStore& store, std::string_view table)
    : TaskOwner("ChunkWriter"), router_(store.router()), directory_(blob_directory(table)) {}

Task<std::optional<ChunkWriter::Place>> ChunkWriter::take_place(uint64_t bytes, pb::Acknowledge acknowledge) {
    // Between distant nodes, small chunks of any size share the prefetched placements.
    const bool is_distant = router_.world().dispatcher.peers().distance_us() != 0;
    const uint64_t rounded = std::bit_ceil(is_distant ? std::max(bytes, kPrefetchedBytes) : bytes);
    std::vector<Place>& spare = spare_places_[{rounded, acknowledge}];
    ++chunks_;
    if (!spare.empty()) {
        Place place = std::move(spare.back());
        spare.pop_back();
        co_return place;
    }
    const uint64_t count =
        std::clamp<uint64_t>(std::min(chunks_, kPlacedBytesPerRequestMax / rounded), 1, kPlacesPerRequestMax);
    pb::AllocateChunks request;
    request.set_count(static_cast<uint32_t>(count));
    request.set_chunk_bytes(rounded);
    request.set_path(directory_);
    request.set_acknowledge(acknowledge);
    Message reply = co_await router_.ask_root(message_of(std::move(request)), pb::STATUS_ENOSPC);
    pb::AllocateChunksReply& given = *reply->mutable_allocate_chunks_reply();
    std::optional<Place> last;
    if (bytes > given.chunk_bytes_max()) co_return last;
    for (pb::ChunkPlace& place : *given.mutable_places()) {
        if (last && rounded <= given.chunk_bytes_max()) spare.push_back(std::move(*last));
        last.emplace().set_part_bytes(given.part_bytes());
        *last->mutable_place() = std::move(place);
    }
    co_return last;
}

Task<> ChunkWriter::prefetch_places() {
    chunks_ += kPlacesPrefetched;
    co_await take_place(kPrefetchedBytes, pb::ACKNOWLEDGE_QUORUM);
}

Task<Message> ChunkWriter::put(Place place, Payload bytes, pb::Acknowledge acknowledge) {
    Message request;
    pb::ClientWrite& write = *request->mutable_client_write();
    write.mutable_at()->set_path(directory_);
    write.set_acknowledge(acknowledge);
    *write.mutable_uncommitted() = std::move(place);
    request.payload = std::move(bytes);
    return router_.ask_group(pb::Group::default_instance(), std::move(request));
}

Task<std::optional<pb::StoredBlob>> ChunkWriter::store_replicas(Payload bytes, pb::Acknowledge acknowledge) {
    std::optional<Place> place = co_await take_place(bytes.size(), acknowledge);
    if (!place) co_return std::nullopt;
    pb::StoredBlob stored;
    stored.set_length(bytes.size());
    Message reply = co_await put(std::move(*place), std::move(bytes), acknowledge);
    cluster::demand(status_of(reply));
    add_chunk(std::move(reply), &stored);
    co_return stored;
}

Task<std::optional<pb::StoredBlob>> ChunkWriter::store_stripe(Payload bytes, pb::Coding coding) {
    std::set<std::string> failed_nodes;
    for (unsigned attempt = 1;; ++attempt) {
        const size_t failed_before = failed_nodes.size();
        std::optional<pb::StoredBlob> stored = co_await try_stripe(bytes, coding, &failed_nodes);
        if (!coding.narrows() || failed_nodes.size() == failed_before || attempt == kStripeAttemptsMax)
            co_return stored;
    }
}

// Avoids `failed_nodes`, and adds those that fail now.
Task<std::optional<pb::StoredBlob>> ChunkWriter::try_stripe(Payload bytes, pb::Coding coding,
                                                            std::set<std::string>* failed_nodes) {
    std::optional<pb::AllocateChunks> request = stripe_allocation(coding, bytes.size(), *failed_nodes);
    if (!request) co_return std::nullopt;
    request->set_path(directory_);
    const Message placed = co_await router_.ask_root(message_of(std::move(*request)), pb::STATUS_ENOSPC);
    const auto& places = placed->allocate_chunks_reply().places();
    const uint32_t data = placed_data_fragments(coding, placed->allocate_chunks_reply());
    if (data == 0 || bytes.size() > placed->allocate_chunks_reply().chunk_bytes_max()) co_return std::nullopt;
    std::vector<Payload> fragments;
    const std::function<void()> encode = [&] { fragments = fragments_of(bytes, data, coding.parity()); };
    co_await run_byte_work(bytes.size(), encode);
    std::vector<Task<Message>> puts;
    for (Payload& fragment : fragments) {
        Place place;
        *place.mutable_place() = places[static_cast<int>(puts.size())];
        place.set_fixed(true);
        puts.push_back(put(std::move(place), std::move(fragment), pb::ACKNOWLEDGE_ALL));
    }
    pb::StoredBlob stored;
    stored.set_length(bytes.size());
    stored.set_data_fragments(data);
    for (int i = 0; i < places.size(); ++i) {
        const Task<Message>& one = puts[static_cast<size_t>(i)];
        Message reply = co_await one;
        if (status_of(reply).code() == pb::STATUS_OK) {
            add_chunk(std::move(reply), &stored);
        } else {
            failed_nodes->insert(places[i].replicas().begin(), places[i].replicas().end());
        }
    }
    if (stored.chunks_size() == places.size()) co_return stored;
    std::vector<pb::ChunkPlace> useless(stored.chunks().begin(), stored.chunks().end());
    co_await abandon_chunks(router_, std::move(useless));
    co_return std::nullopt;
}

Task<> abandon_chunks(Router& router, std::vector<pb::ChunkPlace> chunks) {
    while (!chunks.empty()) {
        Message request;
        pb::AbandonChunks& batch = *request->mutable_mutation()->mutable_abandon_chunks();
        for (; !chunks.empty() && batch.chunks_size() < kAbandonedPerCommandMax; chunks.pop_back()) {
            pb::AbandonChunks::Chunk& chunk = *batch.add_chunks();
            *chunk.mutable_id() = chunks.back().id();
            chunk.set_allocated_at_us(chunks.back().allocated_at_us());
        }
        co_await router.ask_group(pb::Group::default_instance(), std::move(request));
    }
}

pb::QueryResult hint_for(const World& world, const pb::StoredBlob& stored) {
    pb::QueryResult hint;
    hint.mutable_attributes()->set_size(stored.length());
    *hint.mutable_extents() = extents_of(stored);
    pb::Stripe stripe;
    for (pb::Extent& extent : *hint.mutable_extents()) {
        pb::ChunkPlace& chunk = *extent.mutable_chunk();
        for (const std::string& node : chunk.replicas()) {
            const auto known = world.nodes.find(node);
            chunk.add_addresses(known == world.nodes.end() ? "" : known->second);
        }
        pb::Stripe::Part& part = *stripe.add_parts();
        *part.mutable_nodes() = chunk.replicas();
        *part.mutable_addresses() = chunk.addresses();
    }
    if (stored.data_fragments() == 0) return hint;
    *stripe.mutable_first() = stored.chunks(0).id();
    stripe.set_data(stored.data_fragments());
    for (pb::Extent& extent : *hint.mutable_extents()) *extent.mutable_chunk()->mutable_stripe() = stripe;
    return hint;
}

}  // namespace sandstore::s3
