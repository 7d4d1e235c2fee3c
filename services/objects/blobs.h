// Content that is too long for its row. A blob is a file in the bucket's directory, written once under a name that
// never comes again: so its chunks are placed, repaired, scrubbed, coded and collected as those of any file are.
// Who may delete it when, its row says (actors/objects/object_rows.h).
#pragma once

#include "actors/objects/stored_blob.h"
#include "runtime/block_crcs.h"
#include "services/objects/file_version.h"
#include "services/objects/object_store.h"

namespace sandstore::s3 {

// The id of a new blob, and its reservation in the key's range. Destruction releases a blob that was not committed.
class BlobReservation {
 public:
    BlobReservation(ObjectStore& store, BucketPointer bucket, std::string key);
    BlobReservation(const BlobReservation&) = delete;
    BlobReservation& operator=(const BlobReservation&) = delete;
    ~BlobReservation();

    const std::string& id() const { return id_; }
    std::string path() const { return blob_path(bucket_->table(), id_); }
    bool is_reserved() const { return reserved_us_.has_value(); }
    // Reserves the blob, or renews the reservation when that is due. Must precede each write to the file. Throws Error.
    Task<> keep();
    void note_committed() { reserved_us_.reset(); }

 private:
    ObjectStore& store_;
    const BucketPointer bucket_;
    const std::string key_;
    const std::string id_;
    std::optional<uint64_t> reserved_us_;
};

// Takes bytes in any pieces, and stores one chunk while the next one comes. What is not committed is given back.
class BlobWriter {
 public:
    BlobWriter(ObjectStore& store, BucketPointer bucket, std::string key, pb::Acknowledge acknowledge);

    // Of a part, or an object that the client's key encrypts. Other objects may get a blob of a block (blob_blocks.h).
    const std::string& id() const { return reservation_.id(); }
    // A hint at the final size, so that a short blob takes less memory than a whole chunk.
    void expect_size(uint64_t bytes) { expected_bytes_ = bytes; }
    uint64_t size() const { return stored_ + piece_.size() + buffer_.size(); }
    Task<> write(std::string_view bytes);
    // Writes without a copy. space() returns memory for at least one of the `coming_bytes`, and note_filled() appends
    // the first `bytes` of it. An I/O job may call the latter, and id() and size().
    Task<std::span<char>> space(uint64_t coming_bytes);
    void note_filled(size_t bytes) { buffer_.note_filled(bytes); }
    // A put or a put_part, which gets the content and its size here, once all of it is durable. Throws refusals too.
    Task<pb::ObjectChanged> commit(pb::ChangeObject step);
    // The same in two halves, for who sends the step along with others in between.
    Task<> attach(pb::ChangeObject* step);
    // After REFUSAL_INLINE_FULL: moves the content that attach() put into `step` to a blob, unless it is tiny.
    Task<> move_to_blob(pb::ChangeObject* step);
    void note_committed() { reservation_.note_committed(); }

 private:
    Task<> store_as(pb::ObjectPart* part);
    Task<pb::ObjectChanged> put_as_file(pb::ChangeObject step);
    bool takes_inline(pb::ObjectVersion* object);
    Task<std::optional<pb::ObjectChanged>> put_in_block(const pb::ChangeObject& step);
    Payload& buffered();  // The bytes from `stored_` on.
    Task<> make_room();
    Task<> store_chunk();
    Task<> store_piece(bool is_whole_chunk);
    Task<> write_at(uint64_t offset, Payload bytes, WriteMemory::Grant grant, bool is_whole_chunk);
    Task<> allocate_places(uint64_t offset, uint64_t chunk_bytes);
    Task<bool> write_stripe(uint64_t offset, Payload bytes);
    pb::At served_file() const;
    Task<> learn_coding_of_file();
    Task<> await_stored();
    Task<> fail_without_file();

    ObjectStore& store_;
    const BucketPointer bucket_;
    const std::string key_;
    const pb::Acknowledge acknowledge_;
    BlobReservation reservation_;
    uint64_t expected_bytes_ = 0;
    MemoryReservation memory_{MemoryUse::kTransfers};  // For the pieces that have no grant.
    Payload piece_;                                    // The bytes from `stored_` on,
    ChecksummedBuffer buffer_;                         // and those that follow them.
    WriteMemory::Grant grant_;                         // For both.
    uint64_t stored_ = 0;
    uint64_t chunk_begin_ = 0;  // The bytes from here to `stored_` are in temporary chunks.
    bool has_file_ = false;
    std::optional<pb::Coding> coding_;  // Once it is needed. Empty: chunks are replicated.
    pb::AllocateChunksReply places_;    // For the next replicated chunks.
    uint64_t placed_us_ = 0;
    std::optional<Task<>> storing_;
};

// A range of an object, piece by piece; the next one is on its way meanwhile.
class BlobReader {
 public:
    struct Piece {
        Payload bytes;          // None: the range is over.
        std::string_view blob;  // Where they stand. Empty: in the row.
        uint64_t offset = 0;
    };

    // The object must outlive it, and the range lie within that.
    BlobReader(ObjectStore& store, BucketPointer bucket, const pb::ObjectVersion& object, uint64_t offset,
               uint64_t length, pb::Consistency level = pb::CONSISTENCY_QUORUM);

    bool is_done() const { return left_ == 0 && !ahead_; }
    uint64_t reserved_bytes() const { return transfer_.reserved_bytes(); }
    Task<Piece> next();  // Throws kObjectChanged if a file no longer has the bytes of this version.

 private:
    const pb::ObjectPart& seek_part();
    Task<Piece> fetch();
    Task<> ask_voter(std::string path, uint64_t offset, uint64_t length);
    Task<Payload> read(const std::string& blob, uint64_t offset, uint64_t length);

    ObjectStore& store_;
    Transfer transfer_;
    const BucketPointer bucket_;
    const pb::ObjectVersion& object_;
    FileVersion file_;           // In a directory bucket.
    pb::ObjectPart whole_file_;  // Likewise. Its `blob` names the version in the cache.
    int part_ = 0;
    uint64_t offset_;  // From the beginning of that part.
    uint64_t left_;
    pb::Consistency level_;
    pb::QueryResult hint_;  // The extents of the current part, from the last read up to `hint_end_`.
    uint64_t hint_end_ = 0;
    std::optional<Task<Piece>> ahead_;
};

}  // namespace sandstore::s3
