#include "services/objects/blobs.h"

#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kOnlyRoot = 0600;
constexpr uint64_t kRenewalsPerDelay = 4;

}  // namespace

// --- Writing

BlobWriter::BlobWriter(ObjectStore& store, BucketPointer bucket, std::string key, pb::Acknowledge acknowledge)
    : store_(store),
      transfer_(store),
      bucket_(std::move(bucket)),
      key_(std::move(key)),
      acknowledge_(acknowledge),
      id_(store.router().world().random(kBlobIdBytes)) {}

// Also after a commit whose outcome is not known: whichever of the two comes second does nothing.
BlobWriter::~BlobWriter() {
    if (!reserved_us_) return;
    pb::ChangeObject step;
    step.set_release(id_);
    store_.change_later(bucket_, key_, std::move(step));
}

Task<> BlobWriter::write(std::string_view bytes) {
    if (reserved_us_) co_await keep_reserved();
    while (!bytes.empty()) {
        const size_t full = transfer_.piece_bytes();
        if (piece_.size() >= full) co_await store_piece();
        if (stored_ != 0) piece_.reserve(full);
        const std::string_view taken = bytes.substr(0, full - piece_.size());
        piece_ += taken;
        bytes.remove_prefix(taken.size());
    }
}

Task<> BlobWriter::keep_reserved() {
    const uint64_t now_us = store_.router().now_us();
    if (reserved_us_ && now_us < *reserved_us_ + store_.options().abandon_delay_us / kRenewalsPerDelay) co_return;
    pb::ChangeObject step;
    reserved_us_ ? step.set_renew(id_) : step.set_reserve(id_);
    reserved_us_ = now_us;
    const pb::ObjectChanged changed = co_await store_.change(bucket_, key_, std::move(step));
    demand(changed.refusal());
}

Task<> BlobWriter::store_piece() {
    co_await await_stored();
    co_await keep_reserved();
    Message request;
    pb::ClientWrite& write = *request->mutable_client_write();
    write.mutable_at()->set_path(blob_path(bucket_->table(), id_));
    write.set_offset(stored_);
    write.set_acknowledge(acknowledge_);
    if (stored_ == 0) {
        write.set_create(true);
        write.set_mode(kOnlyRoot);
    }
    stored_ += piece_.size();
    request.payload = Payload(std::exchange(piece_, {}));
    storing_.emplace(store_.router().ask_root(std::move(request), pb::STATUS_ENOENT));
}

Task<> BlobWriter::await_stored() {
    if (!storing_) co_return;
    const Task<Message> storing = std::move(*storing_);
    storing_.reset();
    const Message reply = co_await storing;
    if (status_of(reply).code() == pb::STATUS_OK) co_return;
    co_await store_.buckets().reread(bucket_);  // The likely reason.
    fail(kInternalError, str_cat(blob_path(bucket_->table(), id_), " or its directory was removed"));
}

Task<> BlobWriter::attach(pb::ChangeObject* step) {
    pb::ObjectVersion* object = step->has_put() ? step->mutable_put()->mutable_object() : nullptr;
    if (object != nullptr) object->set_size(size());
    // What a client's key encrypts is bound to its blob.
    if (object != nullptr && stored_ == 0 && object->key_check().empty() &&
        size() <= store_.inline_bytes_max(bucket_, key_)) {
        object->set_data(piece_);
    } else if (size() != 0) {
        pb::ObjectPart* part = object != nullptr ? object->add_parts() : step->mutable_put_part()->mutable_part();
        co_await store_as(part);
    }
}

Task<> BlobWriter::store_as(pb::ObjectPart* part) {
    part->set_size(size());
    part->set_blob(id_);
    co_await store_piece();
    co_await await_stored();
}

Task<> BlobWriter::move_to_blob(pb::ChangeObject* step) {
    if (step->put().object().data().size() <= kAlwaysInlineBytes) co_return;
    pb::ObjectVersion* object = step->mutable_put()->mutable_object();
    object->clear_data();
    co_await store_as(object->add_parts());
}

Task<pb::ObjectChanged> BlobWriter::commit(pb::ChangeObject step) {
    co_await attach(&step);
    pb::ObjectChanged changed = co_await store_.change(bucket_, key_, step);
    if (changed.refusal() == pb::REFUSAL_INLINE_FULL) {
        co_await move_to_blob(&step);
        changed = co_await store_.change(bucket_, key_, std::move(step));
    }
    demand(changed.refusal());
    note_committed();
    co_return changed;
}

// --- Reading

BlobReader::BlobReader(ObjectStore& store, BucketPointer bucket, const pb::ObjectVersion& object, uint64_t offset,
                       uint64_t length, pb::Consistency level)
    : store_(store),
      transfer_(store),
      bucket_(std::move(bucket)),
      object_(object),
      offset_(offset),
      left_(length),
      level_(level) {}

Task<BlobReader::Piece> BlobReader::next() {
    if (!ahead_) ahead_.emplace(fetch());
    const Task<Piece> asked = std::move(*ahead_);
    ahead_.reset();
    Piece piece = co_await asked;
    if (left_ != 0) ahead_.emplace(fetch());
    co_return piece;
}

Task<BlobReader::Piece> BlobReader::fetch() {
    Piece piece;
    if (left_ == 0) co_return piece;
    if (object_.parts().empty()) {
        piece.bytes = Payload(object_.data().substr(offset_, std::exchange(left_, 0)));
        co_return piece;
    }
    while (part_ < object_.parts_size() && offset_ >= object_.parts(part_).size())
        offset_ -= object_.parts(part_++).size();
    if (part_ == object_.parts_size()) fail(kInternalError, "The object's size exceeds the total size of its parts");
    const pb::ObjectPart& part = object_.parts(part_);
    const uint64_t length = std::min(std::min(left_, part.size() - offset_), transfer_.piece_bytes());
    piece.blob = part.blob();
    piece.offset = offset_;
    offset_ += length;
    left_ -= length;
    const bool is_small = level_ != pb::CONSISTENCY_ALL && store_.cache().is_for(part.size());
    if (const Payload* kept = is_small ? store_.cache().find(part.blob()) : nullptr) {
        piece.bytes = kept->slice(piece.offset, length);
        co_return piece;
    }
    piece.bytes = co_await read(part.blob(), piece.offset, length);
    if (is_small && length == part.size()) store_.cache().add(part.blob(), piece.bytes);
    co_return piece;
}

Task<Payload> BlobReader::read(const std::string& blob, uint64_t offset, uint64_t length) {
    const std::string path = blob_path(bucket_->table(), blob);
    while (true) {
        Message request;
        pb::ClientRead& wanted = *request->mutable_client_read();
        wanted.mutable_at()->set_path(path);
        wanted.set_offset(offset);
        wanted.set_length(length);
        wanted.set_stale(level_ == pb::CONSISTENCY_ONE);
        wanted.set_every_copy(level_ == pb::CONSISTENCY_ALL);
        Message reply = co_await store_.router().ask_root(std::move(request), pb::STATUS_ENOENT);
        if (reply->client_read_reply().bad_copies() != 0) store_.repair_soon();
        if (reply.payload.size() == length) co_return std::move(reply.payload);
        if (level_ != pb::CONSISTENCY_ONE) break;
        level_ = pb::CONSISTENCY_QUORUM;  // The row was newer than what that replica knows of files.
    }
    fail(kInternalError, str_cat("The object's data file ", path,
                                 " is missing: the object was overwritten during the read, or the file was deleted"));
}

}  // namespace sandstore::s3
