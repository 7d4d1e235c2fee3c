// Content that is too long for its row. A blob is a file in the bucket's directory, written once under a name that
// never comes again: so its chunks are placed, repaired, scrubbed, coded and collected as those of any file are.
// Who may delete it when, its row says (actors/objects/object_rows.h).
#pragma once

#include "services/objects/object_store.h"

namespace sandstore::s3 {

// Takes bytes in any pieces, and stores one piece while the next one comes. What is not committed is given back.
class BlobWriter {
 public:
    BlobWriter(ObjectStore& store, BucketPointer bucket, std::string key, pb::Acknowledge acknowledge);
    ~BlobWriter();

    const std::string& id() const { return id_; }
    uint64_t size() const { return stored_ + piece_.size(); }
    Task<> write(std::string_view bytes);
    // A put or a put_part, which gets the content and its size here, once all of it is durable. Throws refusals too.
    Task<pb::ObjectChanged> commit(pb::ChangeObject step);
    // The same in two halves, for who sends the step along with others in between.
    Task<> attach(pb::ChangeObject* step);
    // After REFUSAL_INLINE_FULL: moves the content that attach() put into `step` to a blob, unless it is tiny.
    Task<> move_to_blob(pb::ChangeObject* step);
    void note_committed() { reserved_us_.reset(); }

 private:
    Task<> store_as(pb::ObjectPart* part);
    Task<> keep_reserved();
    Task<> store_piece();
    Task<> await_stored();

    ObjectStore& store_;
    const ObjectStore::Transfer transfer_;
    const BucketPointer bucket_;
    const std::string key_;
    const pb::Acknowledge acknowledge_;
    const std::string id_;
    std::string piece_;
    uint64_t stored_ = 0;
    std::optional<uint64_t> reserved_us_;
    std::optional<Task<Message>> storing_;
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
    Task<Piece> next();

 private:
    Task<Piece> fetch();
    Task<Payload> read(const std::string& blob, uint64_t offset, uint64_t length);

    ObjectStore& store_;
    const ObjectStore::Transfer transfer_;
    const BucketPointer bucket_;
    const pb::ObjectVersion& object_;
    int part_ = 0;
    uint64_t offset_;  // From the beginning of that part.
    uint64_t left_;
    pb::Consistency level_;
    std::optional<Task<Piece>> ahead_;
};

}  // namespace sandstore::s3
