// What a write does in the end when it made a stripe of the file crowded: small extents that lie beside each other are
// read, written as one chunk and put in their place, unless they have changed meanwhile. So a file stays in few pieces,
// however small the writes are, and whoever makes the pieces pays for that. The write is done already: whatever fails
// here is left to the next one.
#include <algorithm>
#include <map>

#include "actors/chunk/chunk_key.h"
#include "actors/fs/extent_digest.h"
#include "client/checksums.h"
#include "client/operation.h"
#include "client/zeros.h"

namespace sandstore {

namespace {

class MergeOperation final : public Operation {
 public:
    MergeOperation(uint64_t id, ReplyTo asker, uint64_t until_us, pb::At file, pb::FileRange crowded,
                   pb::ClientWriteReply reply)
        : Operation(id, std::move(asker), until_us),
          file_(std::move(file)),
          crowded_(std::move(crowded)),
          reply_(std::move(reply)) {}

    void start(Work& work) override;
    void on_call_ended(CallEnd end, Work& work) override;
    uint64_t bytes_held() const override { return crowded_.length(); }
    std::optional<FilePlace> keeps_as_it_is() const override {
        return FilePlace{reply_.attributes().inode(), crowded_.offset(), crowded_.offset() + crowded_.length()};
    }

 private:
    // Not among the tags of the write, whose number this operation goes on under.
    enum class Step : uint8_t { kExtents = 0x80, kGet, kAllocate, kPut, kReplace };

    struct Piece {
        FileExtent extent;
        Payload bytes;
    };
    // A range of one chunk, with what several pieces need of it: what was written together stands there together.
    struct Fetch {
        ChunkKey chunk;
        uint64_t begin = 0;
        uint64_t end = 0;
        std::vector<std::string> addresses;
        std::string ticket;
        size_t tried = 0;
        std::vector<size_t> pieces;
    };

    static uint64_t tag(Step step, size_t piece = 0) { return (static_cast<uint64_t>(step) << 56) | piece; }

    void ask_extents(uint64_t from, Work& work);
    void on_extents(const pb::QueryResult& result, Work& work);
    bool choose(uint64_t length_max);
    void plan_fetch(size_t index, const pb::ChunkPlace& place);
    void fetch_more(Work& work);
    void fetch(size_t index, Work& work);
    void on_bytes(size_t index, CallEnd end, Work& work);
    void ask_place(Work& work);
    void put_together();
    void on_place(const pb::AllocateChunksReply& allocated, Work& work);
    void replace(Work& work);
    void finish(Work& work) { answer(message_of(std::move(reply_)), work); }

    static constexpr uint64_t kSmallShare = 32;  // An extent is small that is shorter than this part of a stripe.
    static constexpr size_t kMergedMin = 16;     // Fewer are not worth the trouble.
    static constexpr int kExtentsMax = 4096;     // More nobody replaces at once.
    static constexpr uint64_t kFetchedInBetweenMax = 64 * 1024;  // Bytes that nobody needs.

    const pb::At file_;  // As the writer named it.
    const pb::FileRange crowded_;
    pb::ClientWriteReply reply_;
    google::protobuf::RepeatedPtrField<pb::Extent> extents_;  // There.
    std::vector<Piece> pieces_;                               // By offset.
    std::vector<Fetch> fetches_;
    std::map<ChunkKey, size_t> last_fetch_;  // Of a chunk.
    size_t next_ = 0;
    size_t under_way_ = 0;
    ExtentDigest digest_;
    Payload bytes_;
    pb::ChunkPlace place_;
};

void MergeOperation::start(Work& work) {
    ask_extents(crowded_.offset(), work);
}

void MergeOperation::ask_extents(uint64_t from, Work& work) {
    pb::Query query;
    query.mutable_read_extents()->mutable_at()->set_inode(reply_.attributes().inode());
    query.mutable_read_extents()->set_offset(from);
    query.mutable_read_extents()->set_length(crowded_.offset() + crowded_.length() - from);
    call_leader(tag(Step::kExtents), message_of(std::move(query)), work);
}

void MergeOperation::on_call_ended(CallEnd end, Work& work) {
    const auto step = static_cast<Step>(end.owner.tag >> 56);
    if (step == Step::kGet) return on_bytes(end.owner.tag & 0xffffffff, std::move(end), work);
    if (end.status.code() != pb::STATUS_OK) return finish(work);
    switch (step) {
        case Step::kExtents:
            return on_extents(end.reply->query_result(), work);
        case Step::kAllocate:
            return on_place(end.reply->allocate_chunks_reply(), work);
        case Step::kPut: {
            const auto stored = static_cast<uint32_t>(end.reply->chunk_put_reply().stored_on_size());
            return stored >= place_.acknowledgements_needed() ? replace(work) : finish(work);
        }
        default:
            return finish(work);
    }
}

// Those that have their bytes with them come in several answers.
void MergeOperation::on_extents(const pb::QueryResult& result, Work& work) {
    extents_.MergeFrom(result.extents());
    if (result.more()) {
        const uint64_t end = extents_.empty() ? 0 : extents_.rbegin()->offset() + extents_.rbegin()->length();
        const bool goes_on = end > crowded_.offset() && end < crowded_.offset() + crowded_.length();
        if (!goes_on || result.extents().empty() || extents_.size() >= kExtentsMax) return finish(work);
        return ask_extents(end, work);
    }
    if (!choose(std::min(work.chunk_bytes_max, crowded_.length()))) return finish(work);
    for (const Piece& piece : pieces_) digest_.add(piece.extent);
    fetch_more(work);
}

// From a small extent to the last small one that fits into one chunk with it. Longer ones in between come along.
bool MergeOperation::choose(uint64_t length_max) {
    size_t wanted = 0;
    for (const pb::Extent& extent : extents_) {
        const bool small = extent.length() <= std::min(crowded_.length() / kSmallShare, length_max);
        if (!pieces_.empty()) {
            const FileExtent& first = pieces_.front().extent;
            if (extent.offset() < pieces_.back().extent.end()) return false;  // No answer of a sane server.
            if (extent.offset() + extent.length() - first.offset > length_max) {
                if (wanted >= kMergedMin) break;
                pieces_.clear();
                wanted = 0;
            }
        }
        if (pieces_.empty() && !small) continue;
        Piece piece;
        piece.extent = {extent.offset(), extent.length(), key_of(extent.chunk().id()), extent.chunk_offset()};
        if (extent.data().size() == extent.length()) piece.bytes = Payload::copy_of(extent.data());
        pieces_.push_back(std::move(piece));
        if (small) wanted = pieces_.size();
    }
    pieces_.resize(wanted);
    if (wanted < kMergedMin) return false;
    const uint64_t first = pieces_.front().extent.offset;
    size_t index = 0;
    for (const pb::Extent& extent : extents_) {
        if (extent.offset() < first || index == pieces_.size()) continue;
        if (pieces_[index].bytes.empty()) plan_fetch(index, extent.chunk());
        ++index;
    }
    extents_.Clear();
    return true;
}

void MergeOperation::plan_fetch(size_t index, const pb::ChunkPlace& place) {
    const FileExtent& extent = pieces_[index].extent;
    const auto [last, is_new] = last_fetch_.try_emplace(extent.chunk, fetches_.size());
    if (!is_new) {
        Fetch& fetch = fetches_[last->second];
        if (extent.chunk_offset >= fetch.end && extent.chunk_offset - fetch.end <= kFetchedInBetweenMax) {
            fetch.end = extent.chunk_offset + extent.length;
            fetch.pieces.push_back(index);
            return;
        }
        last->second = fetches_.size();
    }
    Fetch& fetch = fetches_.emplace_back();
    fetch.chunk = extent.chunk;
    fetch.begin = extent.chunk_offset;
    fetch.end = extent.chunk_offset + extent.length;
    fetch.pieces = {index};
    fetch.ticket = place.ticket();
    for (const std::string& address : place.addresses()) {
        if (is_server_address(address)) fetch.addresses.push_back(address);
    }
}

void MergeOperation::fetch_more(Work& work) {
    for (; !finished() && next_ < fetches_.size() && under_way_ < kGetsInParallel; ++next_) {
        ++under_way_;
        fetch(next_, work);
    }
    if (!finished() && next_ == fetches_.size() && under_way_ == 0) ask_place(work);
}

void MergeOperation::fetch(size_t index, Work& work) {
    Fetch& fetch = fetches_[index];
    if (fetch.tried >= fetch.addresses.size()) return finish(work);
    const uint64_t length = fetch.end - fetch.begin;
    pb::ChunkGet get;
    *get.mutable_id() = id_of(fetch.chunk);
    get.set_ticket(fetch.ticket);
    get.set_offset(fetch.begin);
    get.set_length(length);
    call_chunks(tag(Step::kGet, index), fetch.addresses[fetch.tried++], message_of(std::move(get)), length, work);
}

void MergeOperation::on_bytes(size_t index, CallEnd end, Work& work) {
    const Fetch& done = fetches_[index];
    const bool intact = end.status.code() == pb::STATUS_OK && end.reply.payload.size() == done.end - done.begin &&
                        crc32c(end.reply.payload) == end.reply->chunk_get_reply().payload_crc32c();
    if (!intact) return fetch(index, work);
    for (const size_t piece : done.pieces) {
        const FileExtent& extent = pieces_[piece].extent;
        pieces_[piece].bytes = end.reply.payload.slice(extent.chunk_offset - done.begin, extent.length);
    }
    --under_way_;
    fetch_more(work);
}

void MergeOperation::ask_place(Work& work) {
    put_together();
    pb::AllocateChunks allocate;
    allocate.set_count(1);
    allocate.set_chunk_bytes(bytes_.size());
    allocate.set_inode(file_.inode());
    allocate.set_path(file_.path());
    call_leader(tag(Step::kAllocate), message_of(allocate), work);
}

// What no extent covers reads as zeros, and becomes some.
void MergeOperation::put_together() {
    uint64_t at = pieces_.front().extent.offset;
    for (Piece& piece : pieces_) {
        append_zeros(&bytes_, piece.extent.offset - at);
        bytes_.append(std::move(piece.bytes));
        at = piece.extent.end();
    }
}

void MergeOperation::on_place(const pb::AllocateChunksReply& allocated, Work& work) {
    if (allocated.places_size() != 1) return finish(work);
    place_ = allocated.places(0);
    if (place_.addresses_size() == 0 || !is_server_address(place_.addresses(0))) return finish(work);
    pb::ChunkPut put;
    *put.mutable_place() = place_;
    *put.mutable_checksums() = chunk_checksums(bytes_);
    put.set_forward(true);
    call_chunks(tag(Step::kPut), place_.addresses(0), message_of(std::move(put), bytes_), bytes_.size(), work);
}

void MergeOperation::replace(Work& work) {
    pb::Mutation mutation;
    mutation.set_uid(work.settings.uid);
    mutation.set_gid(work.settings.gid);
    pb::ReplaceExtents& request = *mutation.mutable_replace_extents();
    request.mutable_at()->set_inode(reply_.attributes().inode());
    request.set_digest(digest_.value());
    pb::Extent& extent = *request.mutable_extent();
    extent.set_offset(pieces_.front().extent.offset);
    extent.set_length(bytes_.size());
    extent.set_chunk_length(bytes_.size());
    *extent.mutable_chunk() = place_;
    extent.mutable_chunk()->clear_addresses();
    work.mutations.begin(std::move(mutation), owner(tag(Step::kReplace)), until_us(), work.calls, work.context);
}

}  // namespace

std::unique_ptr<Operation> make_merge_operation(uint64_t id, ReplyTo asker, uint64_t until_us, pb::At file,
                                                pb::FileRange crowded, pb::ClientWriteReply reply) {
    return std::make_unique<MergeOperation>(id, std::move(asker), until_us, std::move(file), std::move(crowded),
                                            std::move(reply));
}

}  // namespace sandstore
