// What the operations share that make an object or a part, from a body, a form or another object, and those that tell
// of one.
#pragma once

#include "services/objects/blobs.h"
#include "services/s3/call.h"
#include "services/s3/protocol/customer_key.h"

namespace sandstore::s3 {

inline constexpr uint64_t kPutBytesMax = uint64_t{5} << 30;
// The web console uploads and restores a whole object in one request, as MinIO's clients may.
inline uint64_t put_bytes_max(const Call& call) {
    return call.exchange.console_caller() == nullptr && !follows_minio(*call.bucket) ? kPutBytesMax : uint64_t{5} << 40;
}

CustomerKey customer_key(const Call& call, std::string_view prefix = CustomerKey::kOwn);
void demand_object_lock(const Call& call);
void demand_encrypted_disks(const Call& call);

// All that the request's headers say of a new object, with the rights that this takes.
pb::ObjectVersion describe_new(Call& call);
// A put of it, with the request's conditions.
pb::ChangeObject put_step(Call& call, pb::ObjectVersion object);

// The If- headers that begin so, in the order of RFC 9110, 13.2.2. Throws PreconditionFailed. False: not modified.
bool is_wanted(const Request& request, std::string_view prefix, const pb::ObjectVersion& object);

struct CopySource {
    BucketPointer bucket;
    std::string key;
    uint64_t version = kCurrentVersion;
    pb::ObjectVersion object;
};
Task<CopySource> open_copy_source(Call& call);  // With its rights, conditions and key.

// Bytes on their way into the store: summed, encrypted and written as they come.
class Intake {
 public:
    // `claims`: the headers that say what they must be. `kept`: as in ContentCheck.
    Intake(Call& call, const Fields& claims, pb::ChecksumKind kept);

    Task<> add(std::string bytes);
    Task<> add_body();
    Task<> add_copy(const CopySource& source, uint64_t offset, uint64_t length);
    uint64_t size() const { return writer_.size(); }
    const ContentCheck& check() const { return check_; }
    void keep_sent_checksum() { keeps_sent_checksum_ = true; }  // In the part: see ObjectPart.sent_checksum.

    BlobWriter& finish(pb::ChangeObject* step);  // A put or put_part gets ETag, checksum and size,
    Task<pb::ObjectChanged> commit(pb::ChangeObject* step) { return finish(step).commit(*step); }  // and is taken.

 private:
    Task<> expect_size(uint64_t bytes);
    void absorb(std::span<char> bytes);  // They are at the front of the writer's space. For any thread.

    Call& call_;
    const CustomerKey key_;
    ContentCheck check_;
    Fields trailers_;
    bool keeps_sent_checksum_ = false;
    BlobWriter writer_;
};

std::string in_quotes(std::string_view etag);
std::string checksum_text(const pb::ObjectVersion& object);
std::string_view checksum_type(const pb::ObjectVersion& object);
void add_checksum(const pb::ObjectVersion& object, XmlWriter* xml);
void add_upload(const pb::ObjectVersion& upload, XmlWriter* xml);
std::string location_of(const Call& call);  // The URL of its object.
void add_encryption_headers(Call& call);
void add_expiry_header(Call& call, const pb::ObjectVersion& object);
void add_headers_of_new(Call& call, pb::ObjectVersion* object, const pb::ObjectChanged& changed);

}  // namespace sandstore::s3
