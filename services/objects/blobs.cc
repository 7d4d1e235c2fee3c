#include "services/objects/blobs.h"

#include <bit>

#include "actors/fs/limits.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/chunk_writer.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kRenewalsPerDelay = 4;
constexpr uint64_t kUploadBufferBytes = 1 << 20;
constexpr uint64_t kChunksPlacedAheadMax = 4;
constexpr uint64_t kPlacesKeptUs = 5'000'000;  // Older ones may ignore a node that has failed or filled up.
constexpr uint64_t kHintedBytesMax = 64 << 20;

}  // namespace

// --- Writing

BlobReservation::BlobReservation(ObjectStore& store, BucketPointer bucket, std::string key)
    : store_(store),
      bucket_(std::move(bucket)),
      key_(std::move(key)),
      id_(store.router().world().random(kBlobIdBytes)) {}

// Also after a commit whose outcome is not known: whichever of the two comes second does nothing.
BlobReservation::~BlobReservation() {
    if (!reserved_us_) return;
    pb::ChangeObject step;
    step.set_release(id_);
    store_.change_later(bucket_, key_, std::move(step));
}

Task<> BlobReservation::keep() {
    const uint64_t now_us = store_.router().now_us();
    if (reserved_us_ && now_us < *reserved_us_ + store_.options().abandon_delay_us / kRenewalsPerDelay) co_return;
    pb::ChangeObject step;
    reserved_us_ ? step.set_renew(id_) : step.set_reserve(id_);
    reserved_us_ = now_us;
    const pb::ObjectChanged changed = co_await store_.change(bucket_, key_, std::move(step));
    demand(changed.refusal());
}

BlobWriter::BlobWriter(ObjectStore& store, BucketPointer bucket, std::string key, pb::Acknowledge acknowledge)
    : store_(store),
      bucket_(std::move(bucket)),
      key_(std::move(key)),
      acknowledge_(acknowledge),
      reservation_(store, bucket_, key_) {}

Task<> BlobWriter::write(std::string_view bytes) {
    while (!bytes.empty()) {
        const std::span<char> free = co_await space(bytes.size());
        const size_t copied = bytes.copy(free.data(), free.size());
        note_filled(copied);
        bytes.remove_prefix(copied);
    }
}

Task<std::span<char>> BlobWriter::space(uint64_t coming_bytes) {
    const uint64_t known_end = std::max(expected_bytes_, size() + coming_bytes);
    if (memory_.bytes() == 0 && known_end > kSmallTransferBytes)
        co_await reserve_or_slow_down(&memory_, WriteMemory::kUploadBytes);
    if (reservation_.is_reserved()) co_await reservation_.keep();
    while (buffer_.space().empty()) {
        const uint64_t in_piece = std::max(grant_.bytes(), WriteMemory::kFreeBytes) - buffered().size();
        const uint64_t in_chunk = chunk_begin_ + store_.write_memory().chunk_bytes() - size();
        if (in_chunk == 0) {
            co_await store_chunk();
        } else if (in_piece == 0) {
            co_await make_room();
        } else {
            // Content of unknown length gets doubling buffers, which end at the borders of checksum blocks.
            const uint64_t end = known_end == expected_bytes_ || size() == 0 ? known_end : std::bit_ceil(known_end);
            buffer_ = ChecksummedBuffer(
                std::min({in_piece, in_chunk, end - size(), kUploadBufferBytes - size() % kUploadBufferBytes}));
        }
    }
    co_return buffer_.space();
}

Payload& BlobWriter::buffered() {
    piece_.append(buffer_.take());
    return piece_;
}

// The piece is full, but its chunk is not.
Task<> BlobWriter::make_room() {
    if (stored_ == chunk_begin_) {
        uint64_t wanted = store_.write_memory().chunk_bytes();
        if (expected_bytes_ > size()) wanted = std::min(wanted, expected_bytes_ - chunk_begin_);
        const bool has_grown = co_await store_.write_memory().grow_to_fill(&grant_, wanted, size());
        if (has_grown) co_return;
    }
    co_await store_piece(false);
}

// Stores the bytes from `chunk_begin_` on as one chunk, which replaces any temporary ones.
Task<> BlobWriter::store_chunk() {
    if (stored_ == chunk_begin_) {
        co_await store_piece(true);
        chunk_begin_ = stored_;
        co_return;
    }
    co_await await_stored();
    const WriteMemory::Grant grant = co_await store_.write_memory().grant_to_merge(size() - chunk_begin_);
    co_await reservation_.keep();
    Message request;
    pb::ClientRead& wanted = *request->mutable_client_read();
    wanted.mutable_at()->set_path(reservation_.path());
    wanted.set_offset(chunk_begin_);
    wanted.set_length(stored_ - chunk_begin_);
    Message reply = co_await store_.router().ask_root(std::move(request), pb::STATUS_ENOENT);
    if (reply.payload.size() != stored_ - chunk_begin_) co_await fail_without_file();
    stored_ += buffered().size();
    reply.payload.append(std::exchange(buffered(), {}));
    co_await write_at(chunk_begin_, std::move(reply.payload), WriteMemory::Grant(), true);
    chunk_begin_ = stored_;
}

Task<> BlobWriter::store_piece(bool is_whole_chunk) {
    const WriteMemory::Grant storing = store_.write_memory().note_storing(grant_);
    co_await await_stored();
    co_await reservation_.keep();
    const uint64_t offset = std::exchange(stored_, size());
    storing_.emplace(write_at(offset, std::exchange(buffered(), {}), std::move(grant_), is_whole_chunk));
}

Task<> BlobWriter::write_at(uint64_t offset, Payload bytes, WriteMemory::Grant grant, bool is_whole_chunk) {
    // A coroutine's parameters live until its task is destroyed, which a slow client can delay.
    const WriteMemory::Grant held = std::move(grant);
    const WriteMemory::Grant storing = store_.write_memory().note_storing(held);
    Payload content = std::exchange(bytes, {});
    const Semaphore::Permit turn = co_await store_.write_memory().turn_to_store(held);
    if (is_whole_chunk) {
        co_await allocate_places(offset, content.size());
        const bool is_written = co_await write_stripe(offset, content);
        if (is_written) co_return;
        if (bucket_->is_directory() && !coding_) co_await learn_coding_of_file();
    }
    Message request;
    pb::ClientWrite& write = *request->mutable_client_write();
    write.mutable_at()->set_path(reservation_.path());
    write.set_offset(offset);
    write.set_acknowledge(acknowledge_);
    if (is_whole_chunk && bucket_->is_directory()) *write.mutable_coded_like() = served_file();
    if (is_whole_chunk && !places_.places().empty() && content.size() <= places_.chunk_bytes_max()) {
        write.mutable_placed()->set_part_bytes(places_.part_bytes());
        *write.mutable_placed()->mutable_place() = places_.places(0);
        places_.mutable_places()->DeleteSubrange(0, 1);
    }
    if (!std::exchange(has_file_, true)) {
        write.set_create(true);
        write.set_mode(kBlobMode);
    }
    request.payload = std::move(content);
    const Message reply = co_await store_.router().ask_root(std::move(request), pb::STATUS_ENOENT);
    if (status_of(reply).code() != pb::STATUS_OK) co_await fail_without_file();
}

// One request to the root group places several chunks, or reveals that the bucket is erasure-coded.
Task<> BlobWriter::allocate_places(uint64_t offset, uint64_t chunk_bytes) {
    Router& router = store_.router();
    if (router.now_us() > placed_us_ + kPlacesKeptUs) places_.clear_places();
    if (bucket_->is_directory() || router.world().is_outside || chunk_bytes < kCodedDataMin * kCodedPartBytesMin)
        co_return;
    if (!places_.places().empty() || (coding_ && coding_->data() != 0)) co_return;
    const uint64_t chunks = (std::max(expected_bytes_, offset + 1) - offset + chunk_bytes - 1) / chunk_bytes;
    Message request;
    pb::AllocateChunks& wanted = *request->mutable_allocate_chunks();
    wanted.set_count(static_cast<uint32_t>(std::min(chunks, kChunksPlacedAheadMax)));
    wanted.set_chunk_bytes(chunk_bytes);
    wanted.set_path(reservation_.path());
    wanted.set_acknowledge(acknowledge_);
    if (!coding_) wanted.mutable_coded_like()->set_path(reservation_.path());
    wanted.set_may_code(coding_.has_value());  // A stripe may fit again.
    wanted.set_narrows(true);
    const Message reply = co_await router.ask_root(std::move(request), pb::STATUS_ENOSPC);
    places_ = reply->allocate_chunks_reply();
    placed_us_ = router.now_us();
    if (places_.has_coding() || places_.checked_coding()) coding_ = places_.coding();
}

pb::At BlobWriter::served_file() const {
    pb::At at;
    at.set_inode(bucket_->settings.directory().inode());
    at.set_path(key_);
    return at;
}

// In a directory bucket a blob is stored as its file will be. Its own directory must not ask for more parity than that,
// or each fragment would get replicas.
Task<> BlobWriter::learn_coding_of_file() {
    Router& router = store_.router();
    Message query;
    *query->mutable_query()->mutable_copies_at()->mutable_coded_like() = served_file();
    const Message of_file = co_await router.ask_group(pb::Group::default_instance(), std::move(query));
    const pb::Coding wanted = coding_.emplace(of_file->query_result().coding());
    if (wanted.data() == 0) co_return;
    Message stat;
    stat->mutable_query()->mutable_stat()->mutable_at()->set_path(blob_directory(bucket_->table()));
    const Message of_blobs = co_await router.ask_root(std::move(stat), pb::STATUS_ENOENT);
    const uint32_t parity = of_blobs->query_result().attributes().coding().parity();
    if (parity != 0 && parity <= wanted.parity()) co_return;
    Message change;
    pb::SetAttributes& set = *change->mutable_mutation()->mutable_set_attributes();
    set.mutable_at()->set_path(blob_directory(bucket_->table()));
    *set.mutable_coding() = wanted;
    co_await router.ask_root(std::move(change), pb::STATUS_ENOENT);
}

// Returns false if the bytes are to be replicated. The Coder then encodes them later, if the bucket asks for that.
Task<bool> BlobWriter::write_stripe(uint64_t offset, Payload bytes) {
    if (bucket_->is_directory() || bytes.size() < kCodedDataMin * kCodedPartBytesMin) co_return false;
    Router& router = store_.router();
    if (!coding_) {
        Message query;
        query->mutable_query()->mutable_copies_at()->mutable_at()->set_path(blob_directory(bucket_->table()));
        const Message reply = co_await router.ask_root(std::move(query));
        coding_ = reply->query_result().coding();
    }
    ChunkWriter writer(store_, bucket_->table());
    std::optional<pb::StoredBlob> stored = co_await writer.store_stripe(std::move(bytes), *coding_);
    if (!stored) {
        if (!coding_->narrows()) coding_->Clear();
        co_return false;
    }
    stored->set_blob(id());
    stored->set_offset(offset);
    Message request;
    request->mutable_mutation()->mutable_change_blobs()->set_table(bucket_->table());
    *request->mutable_mutation()->mutable_change_blobs()->mutable_written() = *stored;
    const Message reply = co_await router.ask_group(pb::Group::default_instance(), std::move(request));
    const pb::StatusCode code = status_of(reply).code();
    if (code == pb::STATUS_OK) {
        has_file_ = true;
        co_return true;
    }
    if (code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_DEADLINE_EXCEEDED) cluster::demand(status_of(reply));
    std::vector<pb::ChunkPlace> refused(stored->chunks().begin(), stored->chunks().end());
    co_await abandon_chunks(router, std::move(refused));
    co_return false;
}

Task<> BlobWriter::await_stored() {
    if (!storing_) co_return;
    const Task<> storing = std::move(*storing_);
    storing_.reset();
    co_await storing;
}

Task<> BlobWriter::fail_without_file() {
    co_await store_.buckets().reread(bucket_);  // The likely reason.
    fail(kInternalError, str_cat(reservation_.path(), " or its directory was removed"));
}

// Sets the object's size, and its content if that fits its row. What a client's key encrypts is bound to its blob.
bool BlobWriter::takes_inline(pb::ObjectVersion* object) {
    object->set_size(size());
    if (stored_ != 0 || !object->key_check().empty() || size() > store_.inline_bytes_max(bucket_, key_)) return false;
    object->set_data(buffered().to_string());
    return true;
}

Task<> BlobWriter::attach(pb::ChangeObject* step) {
    pb::ObjectVersion* object = step->has_put() ? step->mutable_put()->mutable_object() : nullptr;
    if ((object == nullptr || !takes_inline(object)) && size() != 0) {
        pb::ObjectPart* part = object != nullptr ? object->add_parts() : step->mutable_put_part()->mutable_part();
        co_await store_as(part);
    }
}

Task<> BlobWriter::store_as(pb::ObjectPart* part) {
    part->set_size(size());
    part->set_blob(id());
    co_await store_chunk();
    co_await await_stored();
}

Task<> BlobWriter::move_to_blob(pb::ChangeObject* step) {
    if (step->put().object().data().size() <= kAlwaysInlineBytes) co_return;
    pb::ObjectVersion* object = step->mutable_put()->mutable_object();
    object->clear_data();
    co_await store_as(object->add_parts());
}

// Content of at most one chunk needs no blob.
Task<pb::ObjectChanged> BlobWriter::put_as_file(pb::ChangeObject step) {
    const WriteMemory::Grant storing = store_.write_memory().note_storing(grant_);
    const Semaphore::Permit turn = co_await store_.write_memory().turn_to_store(grant_);
    stored_ = buffered().size();
    step.set_key(key_);
    step.mutable_put()->mutable_object()->set_size(stored_);
    Payload content = std::exchange(buffered(), {});
    const pb::ObjectChanged changed =
        co_await store_.directories().put(bucket_, std::move(step), std::move(content), acknowledge_);
    grant_ = {};
    demand(changed.refusal());
    co_return changed;
}

Task<pb::ObjectChanged> BlobWriter::commit(pb::ChangeObject step) {
    if (bucket_->is_directory() && step.has_put() && stored_ == 0) co_return co_await put_as_file(std::move(step));
    std::optional<pb::ObjectChanged> changed;
    if (step.has_put() && stored_ == 0 && step.put().object().key_check().empty()) {
        pb::ObjectVersion* object = step.mutable_put()->mutable_object();
        if (takes_inline(object)) changed = co_await store_.change(bucket_, key_, step);
        if (!changed || changed->refusal() == pb::REFUSAL_INLINE_FULL) {
            object->clear_data();
            changed = co_await put_in_block(step);
        }
        if (!changed) co_await store_as(object->add_parts());
    } else {
        co_await attach(&step);
    }
    if (!changed) changed = co_await store_.change(bucket_, key_, std::move(step));
    demand(changed->refusal());
    note_committed();
    co_return std::move(*changed);
}

Task<std::optional<pb::ObjectChanged>> BlobWriter::put_in_block(const pb::ChangeObject& step) {
    const WriteMemory::Grant storing = store_.write_memory().note_storing(grant_);
    const Semaphore::Permit turn = co_await store_.write_memory().turn_to_store(grant_);
    const Payload content = std::exchange(buffered(), {});
    std::optional<pb::ObjectChanged> changed = co_await store_.blocks().put(bucket_, key_, step, content, acknowledge_);
    if (changed) {
        stored_ = content.size();
        grant_ = {};
    } else {
        piece_ = content;
    }
    co_return changed;
}

// --- Reading

BlobReader::BlobReader(ObjectStore& store, BucketPointer bucket, const pb::ObjectVersion& object, uint64_t offset,
                       uint64_t length, pb::Consistency level)
    : store_(store),
      transfer_(store),
      bucket_(std::move(bucket)),
      object_(object),
      file_(store.router(), object.file()),
      offset_(offset - object.bytes_before()),
      left_(length),
      level_(level) {
    if (!object.has_file()) return;
    whole_file_.set_size(object.size());
    whole_file_.set_blob(str_cat("file ", object.file().inode(), " ", object.file().change_time_us()));
}

Task<BlobReader::Piece> BlobReader::next() {
    if (!ahead_) {
        if (left_ > kSmallTransferBytes) co_await transfer_.admit(left_);
        ahead_.emplace(fetch());
    }
    const Task<Piece> asked = std::move(*ahead_);
    ahead_.reset();
    Piece piece = co_await asked;
    co_await bucket_.confirm();
    if (left_ != 0) ahead_.emplace(fetch());
    co_return piece;
}

const pb::ObjectPart& BlobReader::seek_part() {
    while (part_ < object_.parts_size() && offset_ >= object_.parts(part_).size()) {
        offset_ -= object_.parts(part_++).size();
        hint_end_ = 0;
    }
    if (part_ == object_.parts_size()) fail(kInternalError, "The object's size exceeds the total size of its parts");
    return object_.parts(part_);
}

Task<BlobReader::Piece> BlobReader::fetch() {
    Piece piece;
    if (left_ == 0) co_return piece;
    if (!object_.data().empty()) {
        piece.bytes = Payload(object_.data().substr(offset_, std::exchange(left_, 0)));
        co_return piece;
    }
    const pb::ObjectPart& part = object_.has_file() ? whole_file_ : seek_part();
    const uint64_t length = transfer_.next_piece_bytes(std::min(left_, part.size() - offset_));
    piece.blob = part.blob();
    piece.offset = offset_;
    offset_ += length;
    left_ -= length;
    const bool is_small = level_ != pb::CONSISTENCY_ALL && store_.cache().is_for(part.size());
    if (const Payload* kept = is_small ? store_.cache().find(part.blob()) : nullptr) {
        piece.bytes = kept->slice(piece.offset, length);
        co_return piece;
    }
    piece.bytes = co_await transfer_.fetch(read(part.blob(), piece.offset, length), length);
    if (is_small && length == part.size()) store_.cache().add(part.blob(), piece.bytes);
    co_return piece;
}

// Keeps what a voter knows of the extents as the hint for the next reads.
Task<> BlobReader::ask_voter(std::string path, uint64_t offset, uint64_t length) {
    std::optional<pb::QueryResult> found = co_await store_.locator().find_extents(std::move(path), offset, length);
    if (!found) co_return;
    hint_ = std::move(*found);
    hint_end_ = planted("stale-blob-read-without-fallback") ? offset + length : covered_end(hint_, offset);
}

Task<Payload> BlobReader::read(const std::string& blob, uint64_t offset, uint64_t length) {
    const bool is_file = object_.has_file();
    const std::string path = is_file ? "" : blob_path(bucket_->table(), blob);
    const pb::StatusCode gone = is_file ? pb::STATUS_ESTALE : pb::STATUS_ENOENT;
    // A blob never changes. If its chunks have moved, the read asks for the extents again.
    const bool keeps_extents = !is_file && level_ != pb::CONSISTENCY_ALL && !store_.router().world().is_outside;
    const uint64_t ahead = keeps_extents && left_ != 0 ? std::min(length + left_, kHintedBytesMax) : 0;
    if (keeps_extents && !bucket_->is_directory() && !object_.has_unregistered() && offset + length > hint_end_)
        co_await ask_voter(path, offset, std::max(length, ahead));
    while (true) {
        Message request;
        pb::ClientRead& wanted = *request->mutable_client_read();
        wanted.mutable_at()->set_path(path);
        if (is_file) file_.address(&wanted);
        // Outside a node, a chunk is read with a ticket, which only comes with its extent.
        if (object_.has_unregistered() && !store_.router().world().is_outside)
            *wanted.mutable_hint() = hint_for(store_.router().world(), object_.unregistered());
        const bool checks_for_gaps = !is_file && level_ == pb::CONSISTENCY_ONE;  // See blob_locator.h.
        const uint64_t hint_length = checks_for_gaps ? std::max(length, ahead) : ahead;
        if (offset + length <= hint_end_) *wanted.mutable_hint() = hint_;
        wanted.set_hint_length(hint_length);
        wanted.set_offset(offset);
        wanted.set_length(length);
        wanted.set_stale(level_ == pb::CONSISTENCY_ONE);
        wanted.set_every_copy(level_ == pb::CONSISTENCY_ALL);
        Message reply = co_await store_.router().ask_root(std::move(request), gone);
        const pb::ClientReadReply& found = reply->client_read_reply();
        if (found.bad_copies() != 0) store_.repair_soon();
        bool is_read = reply.payload.size() == length;
        if (is_read && is_file) is_read = co_await file_.has_given(found.attributes(), found.changed());
        if (found.has_hint()) {
            hint_ = found.hint();
            hint_end_ = checks_for_gaps ? covered_end(hint_, offset) : offset + hint_length;
            is_read = is_read && offset + length <= hint_end_;
            if (!keeps_extents) hint_end_ = 0;
        }
        if (is_read) co_return std::move(reply.payload);
        hint_end_ = 0;
        if (level_ != pb::CONSISTENCY_ONE) break;
        level_ = pb::CONSISTENCY_QUORUM;  // The row was newer than what that replica knows of files.
    }
    if (is_file) fail(kObjectChanged, "The object's file was changed during the read. Try again.");
    fail(kInternalError, str_cat("The object's data file ", path,
                                 " is missing: the object was overwritten during the read, or the file was deleted"));
}

}  // namespace sandstore::s3
