// ClientWrite: few bytes go into the log, with the mutation that makes them part of the file. Otherwise places for the
// chunks are asked for, the chunks are stored in parallel, and one mutation makes them part of the file. How long
// chunks are to be the leader says with the places. A chunk whose store failed is sent again: once more to the same
// place when it is not known whether it is there, else to a new one; it keeps its id as long as the new place is on the
// same nodes, so that trying again fills no disk. Long chunks go in parts, one after the other, where the leader says
// so: then no node ever holds a whole one in its memory. Full disks are told after a few places. Nothing is visible
// before the mutation, so giving up until then leaves the file as it was, and what was stored for nothing is given
// back.
//
// Where the leader answers with an erasure coding instead of places, each chunk is stored as a stripe. A stripe needs
// all of its nodes. After a failure a scheme that narrows is tried on the other nodes. Otherwise the write continues
// with replicas, which the Coder encodes later.
#include <algorithm>
#include <set>

#include "actors/fs/file_coding.h"
#include "actors/stripe/stripe_allocation.h"
#include "client/checksums.h"
#include "client/operation.h"
#include "client/replica_order.h"
#include "client/result.h"
#include "client/stripe_write.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

class WriteOperation final : public Operation {
 public:
    WriteOperation(uint64_t id, ReplyTo asker, uint64_t until_us, pb::ClientWrite write, Payload bytes)
        : Operation(id, std::move(asker), until_us), write_(std::move(write)), bytes_(std::move(bytes)) {}

    void start(Work& work) override;
    void on_call_ended(CallEnd end, Work& work) override;
    void on_turn(Work& work) override {
        if (std::exchange(waits_for_turn_, false)) commit(work);
    }
    uint64_t bytes_held() const override { return bytes_.size(); }

 private:
    enum class Step : uint8_t {
        kStat,
        kAllocate,
        kAllocateAgain,
        kPut,
        kCommit,
        kCreate,
        kSetMode,
        kPlaceStripe,
        kPutFragment
    };
    enum class PieceState : uint8_t { kPlaceless, kWaiting, kStoring, kStored };

    struct Piece {
        uint64_t offset = 0;  // In the payload.
        uint64_t length = 0;
        pb::ChunkPlace place;
        pb::ChunkChecksums checksums;
        PieceState state = PieceState::kPlaceless;
        bool id_is_spent = false;  // Other bytes have it, or damaged ones: a new place needs a new id.
        uint64_t sent = 0;         // At this place, and answered: parts of it, in order.
        uint64_t part = 0;         // Bytes of the part that is under way.
        uint64_t part_bytes = 0;   // As the leader said with the place. 0: the chunk goes whole.
        unsigned failures = 0;
        unsigned tries_here = 0;           // At this place.
        std::vector<std::string> holders;  // Likewise: replicas that have the bytes, though too few do.
        unsigned full_places = 0;
        std::optional<StripeWrite> stripe;  // Instead of `place`.
        unsigned stripe_attempts = 0;
    };

    // A call's tag: the round it belongs to, the fragment, the step, and the piece, or the first one.
    uint64_t tag(Step step, size_t piece = 0, uint64_t fragment = 0) const {
        return (static_cast<uint64_t>(round_) << 32) | (fragment << 24) | (static_cast<uint64_t>(step) << 16) | piece;
    }

    void store_in_chunks(Work& work);
    void store_uncommitted(Work& work);
    void split(uint64_t chunk_bytes_max);
    void allocate(size_t first, Work& work, uint64_t delay_us = 0);
    size_t allocated_with(size_t first) const;
    pb::AllocateChunks places_for(size_t chunks, uint64_t chunk_bytes) const;
    bool learn_chunk_size(const pb::AllocateChunksReply& reply, Work& work);
    void on_places(size_t first, CallEnd end, Work& work);
    void on_new_place(size_t index, CallEnd end, Work& work);
    void store_waiting(Work& work);
    bool can_store_stripes() const;
    const pb::At* coded_like() const;
    void replace_stripe(size_t index, Work& work);
    void place_piece(size_t index, Work& work);
    void on_stripe_placed(size_t index, CallEnd end, Work& work);
    void on_fragment_stored(size_t index, int fragment, const CallEnd& end, Work& work);
    void note_stored(size_t index, Work& work);
    void store(size_t index, Work& work);
    void send(size_t index, Work& work);
    static bool goes_in_parts(const Piece& piece) { return piece.part_bytes > 0 && piece.length > piece.part_bytes; }
    void on_stored(size_t index, CallEnd end, Work& work);
    void store_again(size_t index, bool elsewhere, const std::string& why, Work& work);
    uint64_t longest_piece() const;
    void give_back(Piece* piece);
    void give_back(const pb::ChunkPlace& place);
    bool ranges_fit() const;
    void add_extents(uint64_t offset, uint64_t begin, uint64_t length, pb::CommitExtents* commit) const;
    void commit(Work& work);
    void on_committed(CallEnd end, Work& work);
    void create_apart(Work& work);
    void set_mode_apart(Work& work);
    void finish(pb::ClientWriteReply reply, Work& work);
    void fail(pb::Status status, Work& work);
    pb::Status before_commit(const pb::Status& status) const;

    static constexpr uint32_t kRoundsMax = 3;
    static constexpr int kRangesMax = 1000;  // One commit names them all, and where chunks begin between them.
    static constexpr unsigned kSplitsMax = 3;
    static constexpr unsigned kRefusalsMax = 2;
    static constexpr unsigned kFullPlacesMax = 3;
    static constexpr unsigned kTriesPerPlaceMax = 2;
    static constexpr uint64_t kCodedInPlaceBytesMin = 1 << 20;  // Shorter writes are likely to be overwritten soon.
    static constexpr uint64_t kStorePauseMaxUs = 2'000'000;

    pb::ClientWrite write_;
    const Payload bytes_;
    bool in_log_ = false;          // The bytes go with the mutation.
    bool created_apart_ = false;   // By a mutation of its own, on a cluster of feature level 0.
    bool waits_for_turn_ = false;  // Earlier writes of its stream have yet to commit.
    std::vector<Piece> pieces_;
    std::vector<pb::AbandonChunks::Chunk> given_back_;  // Places that may hold bytes for nothing.
    pb::Coding coding_;                   // Of the pieces that have no place yet. Empty: they are replicated.
    std::set<std::string> failed_nodes_;  // Further stripes avoid them.
    unsigned splits_ = 0;
    uint32_t round_ = 0;  // Rises when everything is done again; ends of earlier rounds are ignored.
    size_t storing_ = 0;
    size_t stored_ = 0;
    std::string last_error_;
};

void WriteOperation::start(Work& work) {
    work.streams.add(write_.stream(), id());
    if (bytes_.size() > kTransferBytesMax) {
        fail(make_status(pb::STATUS_INVALID_ARGUMENT,
                         str_cat("a single write is limited to ", kTransferBytesMax, " bytes")),
             work);
    } else if (write_.offset() > kFileOffsetMax) {
        fail(make_status(pb::STATUS_EINVAL, "negative offset"), work);
    } else if (bytes_.size() > kFileOffsetMax - write_.offset()) {
        fail(make_status(pb::STATUS_EFBIG, "the file would be too large"), work);
    } else if (!ranges_fit()) {
        fail(make_status(pb::STATUS_INVALID_ARGUMENT,
                         "the ranges are out of order, or their total length differs from the data"),
             work);
    } else if (bytes_.empty() && !write_.truncate() && !write_.create()) {
        // Changes nothing, but says whether the file is there.
        pb::Query query;
        *query.mutable_stat()->mutable_at() = write_.at();
        call_leader(tag(Step::kStat), message_of(std::move(query)), work);
    } else if (bytes_.empty()) {
        commit(work);
    } else if (write_.has_uncommitted()) {
        store_uncommitted(work);
    } else if (write_.acknowledge() != pb::ACKNOWLEDGE_ALL &&  // The log has it on a majority only.
               work.mutations.inline_limit().takes(bytes_.size(), work.context.now_us())) {
        in_log_ = true;
        commit(work);
    } else {
        store_in_chunks(work);
    }
}

void WriteOperation::store_in_chunks(Work& work) {
    in_log_ = false;
    split(work.chunk_bytes_max);
    if (pieces_.size() != 1 || !place_is_usable(write_.placed().place())) return allocate(0, work);
    pieces_.front().place = write_.placed().place();
    pieces_.front().part_bytes = write_.placed().part_bytes();
    store(0, work);
}

void WriteOperation::store_uncommitted(Work& work) {
    if (!place_is_usable(write_.uncommitted().place()))
        return fail(make_status(pb::STATUS_INVALID_ARGUMENT, "the chunk's placement is invalid"), work);
    Piece& piece = pieces_.emplace_back();
    piece.length = bytes_.size();
    piece.checksums = chunk_checksums(bytes_);
    piece.place = write_.uncommitted().place();
    piece.part_bytes = write_.uncommitted().part_bytes();
    store(0, work);
}

// At multiples of the chunk size in the file, so that rewriting a whole aligned run replaces whole chunks. Chunks are
// longer than they should be where one commit could not name them all.
void WriteOperation::split(uint64_t chunk_bytes_max) {
    ++splits_;
    pieces_.clear();
    const auto gaps = static_cast<uint64_t>(std::max(write_.ranges_size(), 1) - 1);  // Each adds an extent.
    while (bytes_.size() / chunk_bytes_max + 2 + gaps > kChunksPerWriteMax) chunk_bytes_max *= 2;
    const uint64_t start = write_.append() || !write_.ranges().empty() ? 0 : write_.offset();
    for (uint64_t done = 0; done < bytes_.size();) {
        const uint64_t to_boundary = chunk_bytes_max - (start + done) % chunk_bytes_max;
        Piece piece;
        piece.offset = done;
        piece.length = std::min<uint64_t>(to_boundary, bytes_.size() - done);
        piece.checksums = chunk_checksums(bytes_.slice(piece.offset, piece.length));
        done += piece.length;
        pieces_.push_back(std::move(piece));
    }
}

bool WriteOperation::ranges_fit() const {
    if (write_.ranges().empty()) return true;
    uint64_t at = 0;
    uint64_t bytes = 0;
    for (const pb::FileRange& range : write_.ranges()) {
        if (range.offset() < at || range.length() == 0 || range.length() > kTransferBytesMax) return false;
        if (range.offset() > kFileOffsetMax - kTransferBytesMax) return false;
        at = range.offset() + range.length();
        bytes += range.length();
    }
    return bytes == bytes_.size() && !write_.append() && write_.ranges_size() <= kRangesMax;
}

uint64_t WriteOperation::longest_piece() const {
    uint64_t longest = 0;
    for (const Piece& piece : pieces_) longest = std::max(longest, piece.length);
    return longest;
}

size_t WriteOperation::allocated_with(size_t first) const {
    return std::min<size_t>(kChunksPerAllocationMax, pieces_.size() - first);
}

// For this file, which may have a number of copies of its own.
pb::AllocateChunks WriteOperation::places_for(size_t chunks, uint64_t chunk_bytes) const {
    pb::AllocateChunks allocate;
    allocate.set_count(static_cast<uint32_t>(chunks));
    allocate.set_chunk_bytes(chunk_bytes);
    allocate.set_inode(write_.at().inode());
    allocate.set_path(write_.at().path());
    allocate.set_acknowledge(write_.acknowledge());
    return allocate;
}

void WriteOperation::allocate(size_t first, Work& work, uint64_t delay_us) {
    pb::AllocateChunks request = places_for(allocated_with(first), longest_piece());
    if (const pb::At* file = first == 0 ? coded_like() : nullptr) {
        request.mutable_coded_like()->set_inode(file->inode());
        request.mutable_coded_like()->set_path(file->path());
    } else if (first == 0 && can_store_stripes() && longest_piece() >= kCodedInPlaceBytesMin) {
        request.set_may_code(true);
    }
    request.set_narrows(request.has_coded_like() || request.may_code());
    call_leader(tag(Step::kAllocate, first), message_of(std::move(request)), work, delay_us);
}

bool WriteOperation::can_store_stripes() const {
    const uint64_t extents = pieces_.size() * kCodedDataMax + static_cast<uint64_t>(write_.ranges_size());
    return longest_piece() >= kCodedDataMin * kCodedPartBytesMin && extents <= kChunksPerWriteMax;
}

// Null unless this is an upload. Other writes, such as a mount's, are coded only if the scheme narrows.
const pb::At* WriteOperation::coded_like() const {
    if (!can_store_stripes()) return nullptr;
    if (write_.has_coded_like()) return &write_.coded_like();
    const bool is_whole_file = write_.has_object() || (write_.create() && write_.truncate());
    return is_whole_file && !write_.has_deferred() ? &write_.at() : nullptr;
}

void WriteOperation::on_call_ended(CallEnd end, Work& work) {
    if (end.owner.tag >> 32 != round_) return;
    const auto step = static_cast<Step>(end.owner.tag >> 16 & 0xff);
    const size_t index = end.owner.tag & 0xffff;
    switch (step) {
        case Step::kStat: {
            if (end.status.code() != pb::STATUS_OK) return fail(std::move(end.status), work);
            pb::ClientWriteReply reply;
            *reply.mutable_attributes() = end.reply->query_result().attributes();
            const bool is_directory = reply.attributes().type() == pb::FILE_TYPE_DIRECTORY;
            if (is_directory) return fail(make_status(pb::STATUS_EISDIR, "Is a directory"), work);
            reply.set_offset(write_.append() ? reply.attributes().size() : write_.offset());
            return finish(std::move(reply), work);
        }
        case Step::kAllocate:
            return on_places(index, std::move(end), work);
        case Step::kAllocateAgain:
            return on_new_place(index, std::move(end), work);
        case Step::kPut:
            return on_stored(index, std::move(end), work);
        case Step::kPlaceStripe:
            return on_stripe_placed(index, std::move(end), work);
        case Step::kPutFragment:
            return on_fragment_stored(index, static_cast<int>(end.owner.tag >> 24 & 0xff), end, work);
        case Step::kCommit:
        case Step::kSetMode:
            return on_committed(std::move(end), work);
        case Step::kCreate:
            if (end.status.code() != pb::STATUS_OK) return fail(mutation_status(end), work);
            created_apart_ = true;
            // An existing file keeps its mode until its content is replaced.
            if (end.reply->mutation_result().attributes().mode() == write_.mode()) write_.clear_mode();
            return commit(work);
    }
}

// Whether the bytes are to be split anew.
bool WriteOperation::learn_chunk_size(const pb::AllocateChunksReply& reply, Work& work) {
    if (reply.chunk_bytes_max() == 0) return false;  // Of a server that does not say.
    work.chunk_bytes_max = std::clamp(reply.chunk_bytes_max(), kChunkBytesMin, work.settings.chunk_bytes_max);
    if (splits_ >= kSplitsMax || longest_piece() <= work.chunk_bytes_max) return false;
    const uint64_t longest = longest_piece();
    split(work.chunk_bytes_max);
    return longest_piece() < longest;
}

void WriteOperation::on_places(size_t first, CallEnd end, Work& work) {
    if (end.status.code() != pb::STATUS_OK) return fail(before_commit(end.status), work);
    if (first == 0 && learn_chunk_size(end.reply->allocate_chunks_reply(), work)) return allocate(0, work);
    if (const pb::Coding& coding = end.reply->allocate_chunks_reply().coding();
        first == 0 && is_coded(coding_of(coding))) {
        coding_ = coding;
        for (Piece& piece : pieces_) {
            piece.place.Clear();
            piece.state = PieceState::kWaiting;
        }
        return store_waiting(work);
    }
    auto& places = *end.reply->mutable_allocate_chunks_reply()->mutable_places();
    const bool usable =
        places.size() == static_cast<int>(allocated_with(first)) && std::ranges::all_of(places, place_is_usable);
    if (!usable) return fail(make_status(pb::STATUS_INTERNAL, "the server returned invalid chunk placements"), work);
    size_t next = first;
    for (pb::ChunkPlace& place : places) {
        Piece& piece = pieces_[next++];
        piece.place = std::move(place);
        piece.part_bytes = end.reply->allocate_chunks_reply().part_bytes();
        piece.state = PieceState::kWaiting;
        piece.tries_here = 0;
    }
    if (next < pieces_.size()) allocate(next, work);
    store_waiting(work);
}

void WriteOperation::store_waiting(Work& work) {
    for (size_t i = 0; i < pieces_.size() && storing_ < kPutsInParallel; ++i) {
        if (pieces_[i].state == PieceState::kWaiting) store(i, work);
    }
}

void WriteOperation::store(size_t index, Work& work) {
    Piece& piece = pieces_[index];
    piece.state = PieceState::kStoring;
    ++storing_;
    if (!piece.place.has_id()) return place_piece(index, work);
    ++piece.tries_here;
    put_trusted_first(&piece.place, work.calls, work.context.now_us());
    piece.sent = 0;
    send(index, work);
}

void WriteOperation::place_piece(size_t index, Work& work) {
    const uint64_t bytes = pieces_[index].length;
    std::optional<pb::AllocateChunks> stripe = stripe_allocation(coding_, bytes, failed_nodes_);
    if (!stripe) return call_leader(tag(Step::kAllocateAgain, index), message_of(places_for(1, bytes)), work);
    stripe->mutable_coded_like();
    call_leader(tag(Step::kPlaceStripe, index), message_of(std::move(*stripe)), work);
}

void WriteOperation::on_stripe_placed(size_t index, CallEnd end, Work& work) {
    const uint32_t data = placed_data_fragments(coding_, end.reply->allocate_chunks_reply());
    auto& places = *end.reply->mutable_allocate_chunks_reply()->mutable_places();
    if (data == 0 || !std::ranges::all_of(places, place_is_usable)) {
        coding_.Clear();
        return place_piece(index, work);
    }
    bool is_trusted = true;
    for (const pb::ChunkPlace& place : places) {
        if (!work.calls.distrusted(place.addresses(0), work.context.now_us())) continue;
        failed_nodes_.insert(place.replicas(0));
        is_trusted = false;
    }
    if (!is_trusted) return replace_stripe(index, work);
    Piece& piece = pieces_[index];
    const StripeWrite& stripe = piece.stripe.emplace(data, piece.length, std::move(places));
    uint64_t fragment = 0;
    for (Message& put : stripe.make_puts(bytes_.slice(piece.offset, piece.length))) {
        const std::string server = put->chunk_put().place().addresses(0);
        call_chunks(tag(Step::kPutFragment, index, fragment++), server, std::move(put), piece.length / data, work);
    }
}

void WriteOperation::on_fragment_stored(size_t index, int fragment, const CallEnd& end, Work& work) {
    StripeWrite& stripe = pieces_[index].stripe.value();
    const bool is_stored = end.status.code() == pb::STATUS_OK && !end.reply->chunk_put_reply().stored_on().empty();
    if (!is_stored) {
        last_error_ = end.status.message();
        failed_nodes_.insert(stripe.places()[fragment].replicas(0));
    }
    if (!stripe.end_put(is_stored)) return;
    if (stripe.is_stored()) return note_stored(index, work);
    give_back(&pieces_[index]);
    work.context.warn(coding_.narrows() ? "Cannot store a stripe; retrying on other nodes"
                                        : "Cannot store a stripe; storing replicas instead",
                      {{"why", last_error_}});
    replace_stripe(index, work);
}

void WriteOperation::replace_stripe(size_t index, Work& work) {
    if (!coding_.narrows() || ++pieces_[index].stripe_attempts >= kStripeAttemptsMax) coding_.Clear();
    place_piece(index, work);
}

void WriteOperation::note_stored(size_t index, Work& work) {
    pieces_[index].state = PieceState::kStored;
    --storing_;
    if (++stored_ == pieces_.size()) return commit(work);
    store_waiting(work);
}

// All of the chunk; or its next part, and behind the last one what makes a chunk of them.
void WriteOperation::send(size_t index, Work& work) {
    Piece& piece = pieces_[index];
    pb::ChunkPut put;
    *put.mutable_place() = piece.place;
    put.set_forward(true);
    piece.part = piece.length - piece.sent;
    if (goes_in_parts(piece)) {
        piece.part = std::min(piece.part, piece.part_bytes);
        put.mutable_part()->set_chunk_length(piece.length);
        put.mutable_part()->set_offset(piece.sent);
    }
    if (piece.part == 0 || piece.part == piece.length) *put.mutable_checksums() = piece.checksums;
    call_chunks(tag(Step::kPut, index), piece.place.addresses(0),
                message_of(std::move(put), bytes_.slice(piece.offset + piece.sent, piece.part)), piece.part, work);
}

void WriteOperation::on_stored(size_t index, CallEnd end, Work& work) {
    Piece& piece = pieces_[index];
    if (end.status.code() == pb::STATUS_OK) {
        const pb::ChunkPutReply& reply = end.reply->chunk_put_reply();
        if (static_cast<uint32_t>(reply.stored_on_size()) >= piece.place.acknowledgements_needed()) {
            if (piece.part > 0 && goes_in_parts(piece)) {
                piece.sent += piece.part;
                return send(index, work);
            }
            return note_stored(index, work);
        }
        end.status = make_status(pb::STATUS_UNAVAILABLE, "too few replicas stored the data");
    }
    if (write_.uncommitted().fixed()) return fail(std::move(end.status), work);
    const std::string why = str_cat(piece.place.addresses(0), ": ", end.status.message());
    // A node that refused says more than one that cannot be reached.
    if (last_error_.empty() || end.reply->body_case() != pb::Envelope::kRequestFailed) last_error_ = why;
    const pb::StatusCode code = end.status.code();
    if (code == pb::STATUS_EACCES && end.reply->has_request_failed()) return fail(std::move(end.status), work);
    if (code == pb::STATUS_ENOSPC && ++piece.full_places >= kFullPlacesMax) return fail(std::move(end.status), work);
    // Another node may answer at the address by now, so one refusal is no proof that the chunk is at fault.
    const bool refused = code == pb::STATUS_INVALID_ARGUMENT;
    piece.id_is_spent = code == pb::STATUS_EEXIST || code == pb::STATUS_CORRUPTED;
    if (refused && piece.failures >= kRefusalsMax) return fail(std::move(end.status), work);
    const auto& stored_on = end.reply->chunk_put_reply().stored_on();
    if (!stored_on.empty()) piece.holders.assign(stored_on.begin(), stored_on.end());
    // Where some have it, the others were asked in vain.
    const bool may_be_there =
        stored_on.empty() && (code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_DEADLINE_EXCEEDED);
    store_again(index, !may_be_there || piece.tries_here >= kTriesPerPlaceMax, why, work);
}

// At the same place, another replica is asked first: what is there already costs no room again. A new place may be on
// better nodes.
void WriteOperation::store_again(size_t index, bool elsewhere, const std::string& why, Work& work) {
    Piece& piece = pieces_[index];
    const unsigned failures = piece.failures++;
    work.context.warn("Cannot store a chunk; retrying",
                      {{"attempt", failures + 2}, {"elsewhere", elsewhere}, {"why", why}});
    if (!elsewhere && time_left(work)) {
        ask_next_replica(&piece.place);
        --storing_;
        return store(index, work);
    }
    pb::AllocateChunks allocate = places_for(1, piece.length);
    std::ranges::copy_if(piece.place.replicas(), google::protobuf::RepeatedFieldBackInserter(allocate.mutable_avoid()),
                         [&](const std::string& replica) { return std::ranges::count(piece.holders, replica) == 0; });
    call_leader(tag(Step::kAllocateAgain, index), message_of(allocate), work,
                failures == 0 ? 0 : work.calls.backoff_us(failures, work.context, kStorePauseMaxUs));
}

void WriteOperation::on_new_place(size_t index, CallEnd end, Work& work) {
    if (end.status.code() != pb::STATUS_OK) return fail(before_commit(end.status), work);
    auto& places = *end.reply->mutable_allocate_chunks_reply()->mutable_places();
    if (places.size() != 1 || !place_is_usable(places[0])) {
        return fail(make_status(pb::STATUS_INTERNAL, "the server returned invalid chunk placements"), work);
    }
    Piece& piece = pieces_[index];
    pb::ChunkPlace& place = places[0];
    if (!piece.id_is_spent && on_the_same_nodes(place, piece.place)) {
        *place.mutable_id() = piece.place.id();
        place.set_allocated_at_us(piece.place.allocated_at_us());
        place.set_ticket(piece.place.ticket());
    } else {
        give_back(&piece);
    }
    // One that could not pass the bytes on may be cut off from the others, and not from here.
    if (piece.place.has_id() && place.addresses(0) == piece.place.addresses(0)) ask_next_replica(&place);
    piece.place = std::move(place);
    piece.part_bytes = end.reply->allocate_chunks_reply().part_bytes();
    piece.id_is_spent = false;
    piece.tries_here = 0;
    piece.holders.clear();
    --storing_;
    store(index, work);
}

// From now on nothing commits what is at this place. An id that other bytes have may be somebody else's.
void WriteOperation::give_back(Piece* piece) {
    if (const std::optional<StripeWrite> stripe = std::exchange(piece->stripe, std::nullopt)) {
        for (const pb::ChunkPlace& place : stripe->places()) give_back(place);
    }
    if (piece->tries_here == 0 || piece->id_is_spent) return;
    give_back(piece->place);
    piece->tries_here = 0;
}

void WriteOperation::give_back(const pb::ChunkPlace& place) {
    pb::AbandonChunks::Chunk& chunk = given_back_.emplace_back();
    *chunk.mutable_id() = place.id();
    chunk.set_allocated_at_us(place.allocated_at_us());
    chunk.set_ticket(place.ticket());
}

// Those bytes of the payload, at `offset` from where the commit begins.
void WriteOperation::add_extents(uint64_t offset, uint64_t begin, uint64_t length, pb::CommitExtents* commit) const {
    if (in_log_) {
        pb::Extent& extent = *commit->add_extents();
        extent.set_offset(offset);
        extent.set_length(length);
        extent.set_data(bytes_.slice(begin, length).to_string());
        return;
    }
    for (const Piece& piece : pieces_) {
        const uint64_t from = std::max(begin, piece.offset);
        const uint64_t until = std::min(begin + length, piece.offset + piece.length);
        if (from >= until) continue;
        if (piece.stripe) {
            piece.stripe->add_extents(offset + (from - begin), from - piece.offset, until - from, commit);
            continue;
        }
        pb::Extent& extent = *commit->add_extents();
        extent.set_offset(offset + (from - begin));
        extent.set_length(until - from);
        extent.set_chunk_offset(from - piece.offset);
        extent.set_chunk_length(piece.length);
        *extent.mutable_chunk() = piece.place;
        extent.mutable_chunk()->clear_addresses();  // Node ids last; addresses are looked up when they are needed.
    }
}

void WriteOperation::commit(Work& work) {
    if (write_.has_uncommitted() && !pieces_.empty()) {
        pb::ClientWriteReply reply;
        *reply.mutable_place() = std::move(pieces_.front().place);
        return finish(std::move(reply), work);
    }
    waits_for_turn_ = !work.streams.is_first(write_.stream(), id());
    if (waits_for_turn_) return;
    if (work.streams.has_failed(write_.stream())) {
        return fail(failure_without_effect(pb::STATUS_ECANCELED, {}, "an earlier write failed"), work);
    }
    pb::Mutation mutation;
    mutation.set_fenced(write_.fenced());
    mutation.set_uid(work.settings.uid);
    mutation.set_gid(work.settings.gid);
    pb::CommitExtents& commit = *mutation.mutable_commit_extents();
    *commit.mutable_at() = write_.at();
    commit.set_offset(write_.append() ? 0 : write_.offset());
    commit.set_append(write_.append());
    commit.set_truncate(write_.truncate());
    commit.set_create(write_.create() && !created_apart_);
    if (write_.has_mode() && !created_apart_) commit.set_mode(write_.mode());
    if (write_.has_then()) *commit.mutable_then() = write_.then();
    if (write_.has_object()) *commit.mutable_object() = write_.object();
    if (write_.has_delegation()) *mutation.mutable_delegation() = write_.delegation();
    if (write_.has_deferred()) *commit.mutable_deferred() = write_.deferred();
    if (write_.deferred().uid() != 0) mutation.set_uid(write_.deferred().uid());
    if (write_.deferred().gid() != 0) mutation.set_gid(write_.deferred().gid());
    if (write_.ranges().empty()) {
        add_extents(0, 0, bytes_.size(), &commit);
    } else {
        commit.set_offset(0);
        uint64_t done = 0;
        for (const pb::FileRange& range : write_.ranges()) {
            add_extents(range.offset(), done, range.length(), &commit);
            done += range.length();
        }
    }
    work.mutations.begin(std::move(mutation), owner(tag(Step::kCommit)), until_us(), work.calls, work.context);
}

// Feature level 0 has no commit that creates a file or sets its mode: each is a mutation of its own.
void WriteOperation::create_apart(Work& work) {
    pb::Mutation mutation;
    mutation.set_uid(work.settings.uid);
    mutation.set_gid(work.settings.gid);
    *mutation.mutable_create_file()->mutable_at() = write_.at();
    mutation.mutable_create_file()->set_mode(write_.has_mode() ? write_.mode() : 0644);
    work.mutations.begin(std::move(mutation), owner(tag(Step::kCreate)), until_us(), work.calls, work.context);
}

void WriteOperation::set_mode_apart(Work& work) {
    pb::Mutation mutation;
    *mutation.mutable_set_attributes()->mutable_at() = write_.at();
    mutation.mutable_set_attributes()->set_mode(write_.mode());
    write_.clear_mode();
    pieces_.clear();  // They are in the file, whatever happens now.
    work.mutations.begin(std::move(mutation), owner(tag(Step::kSetMode)), until_us(), work.calls, work.context);
}

void WriteOperation::on_committed(CallEnd end, Work& work) {
    if (has_reason(end.status, pb::Status::AT_LEVEL_0) && write_.create() && !write_.has_then() && !created_apart_) {
        return create_apart(work);
    }
    if (end.status.code() == pb::STATUS_OK && created_apart_ && write_.has_mode()) {
        if (write_.append()) write_.set_offset(end.reply->mutation_result().offset());
        write_.set_append(false);
        return set_mode_apart(work);
    }
    if (in_log_ && end.status.code() == pb::STATUS_ESTALE) {
        // No place for content in the log. Also when an earlier attempt was not answered: that had none either, or this
        // would have been its result.
        work.mutations.inline_limit().refused(work.context.now_us());
        return store_in_chunks(work);
    }
    if (end.status.code() == pb::STATUS_ESTALE && !pieces_.empty() && round_ + 1 < kRoundsMax && time_left(work)) {
        // The places grew too old on the way. Refused before it had an effect: once more from the start.
        ++round_;
        storing_ = 0;
        stored_ = 0;
        for (Piece& piece : pieces_) {
            give_back(&piece);
            piece.state = PieceState::kPlaceless;
        }
        return allocate(0, work, work.calls.backoff_us(round_, work.context));
    }
    if (end.status.code() != pb::STATUS_OK) {
        // What may be in the file yet is not given back.
        if (end.outcome_unknown) pieces_.clear();
        return fail(mutation_status(end), work);
    }
    const pb::MutationResult& result = end.reply->mutation_result();
    if (write_.at().path().empty()) {
        work.extents.note_change(result.attributes().inode(), work.context.now_us());
    } else {  // Extents that are cached under this name may be those of the file that had it before.
        work.extents.note_change(work.context.now_us());
    }
    pb::ClientWriteReply reply;
    *reply.mutable_status() = result.status();
    *reply.mutable_attributes() = result.attributes();
    reply.set_offset(write_.append() ? result.offset() : write_.offset());
    reply.set_overwrote(result.object().overwrote());
    if (result.has_delegation()) *reply.mutable_delegation() = result.delegation();
    if (result.has_read_lease()) *reply.mutable_read_lease() = result.read_lease();
    if (result.has_crowded() && given_back_.empty()) {
        work.streams.end(write_.stream(), id(), true);
        return put_extents_together(write_.at(), result.crowded(), std::move(reply), work);
    }
    finish(std::move(reply), work);
}

void WriteOperation::finish(pb::ClientWriteReply reply, Work& work) {
    work.streams.end(write_.stream(), id(), reply.status().code() == pb::STATUS_OK);
    answer(message_of(std::move(reply)), work);
    if (!given_back_.empty()) abandon(std::move(given_back_), work);
}

// Until the mutation is sent the file is as it was, and the writer should know.
pb::Status WriteOperation::before_commit(const pb::Status& status) const {
    if (status.code() != pb::STATUS_DEADLINE_EXCEEDED) return status;
    const std::string why = last_error_.empty()
                                ? status.message()
                                : str_cat("no response before the timeout (last error: ", last_error_, ")");
    return failure_without_effect(status.code(), status.reason(), why);
}

void WriteOperation::fail(pb::Status status, Work& work) {
    work.extents.note_change(work.context.now_us());  // Whoever is told that a file is gone does not read it again.
    pb::ClientWriteReply reply;
    *reply.mutable_status() = std::move(status);
    for (Piece& piece : pieces_) give_back(&piece);
    finish(std::move(reply), work);
}

}  // namespace

std::unique_ptr<Operation> make_write_operation(uint64_t id, ReplyTo asker, uint64_t until_us, pb::ClientWrite write,
                                                Payload bytes) {
    return std::make_unique<WriteOperation>(id, std::move(asker), until_us, std::move(write), std::move(bytes));
}

}  // namespace sandstore
