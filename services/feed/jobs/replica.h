// An object of the target, and the stamp in its metadata that makes it a rule's replica.
#pragma once

#include "net/curl/service_client.h"
#include "services/objects/object_store.h"
#include "services/s3/protocol/signature.h"

namespace sandstore::feed {

inline constexpr const char* kStampHeader = "x-amz-meta-sandstore-replica";
inline constexpr const char* kTaggingHeader = "x-amz-tagging";
inline constexpr const char* kVersionIdHeader = "x-amz-version-id";
// A larger object is sent in parts. The simulator lowers it, so that objects of a few bytes have several.
#ifdef SANDSTORE_PLANTED_FAULTS
inline uint64_t simulated_part_bytes = 8 << 20;
[[maybe_unused]] static const uint64_t& kReplicaPartBytes = simulated_part_bytes;
#else
inline constexpr uint64_t kReplicaPartBytes = 8 << 20;
#endif
inline constexpr size_t kStampMd5Digits = 8;

// RULE-GENERATION-FINGERPRINT[.KEY_HASH[.INODE]]-CHANGED_US-SIZE-MARK[-START_OF_ETAG[.PARTS]]
//
// The last field describes the data, by the ETag that S3 gives it: an MD5, or with PARTS that of a multipart upload. A
// client that rewrites or copies a replica may keep its metadata, so only that field ties a stamp to an object.
struct Stamp {
    // Returns an empty stamp if the text does not fit the object's key and size.
    static Stamp parse(std::string_view text, std::string_view key, uint64_t size);
    static std::string etag_suffix(std::string_view etag);        // Empty if the ETag is no hash.
    std::string text(std::string_view key, uint64_t size) const;  // Without that suffix.

    bool names_etag(std::string_view etag) const;
    // Proves the stamp if it names the object's ETag, and empties it if that ETag shows another writer. `is_hash` is
    // false for an encrypted object whose ETag only looks like a hash.
    void check_against(std::string_view etag, uint64_t size, bool is_hash);

    std::string rule;  // rule_id_of(). Empty: the object is no replica.
    std::string generation;
    std::string fingerprint;
    uint64_t changed_us = 0;      // Of the source object.
    uint64_t mark = 0;            // See rule_history.h.
    uint64_t inode = 0;           // Of the source file. 0: unknown.
    std::string etag_field = {};  // Only from parse(). Releases 0.5 and 0.6 leave it out above kReplicaPartBytes.
    bool is_proven = false;       // The object has the data that was stamped.
};

// What is known of an object's data without reading it.
struct DataTraits {
    bool may_equal(const DataTraits& other) const {
        if (size != other.size) return false;
        if (!md5.empty() && !other.md5.empty()) return md5 == other.md5;
        if (!(md5.empty() || md5.starts_with(other.md5_start)) ||
            !(other.md5.empty() || other.md5.starts_with(md5_start)))
            return false;
        return !file_time_us || !other.file_time_us || file_time_us == other.file_time_us;
    }

    uint64_t size = 0;
    std::string md5;                       // In hex. Empty: unknown.
    std::optional<uint64_t> file_time_us;  // The modification time of a file, which a rename keeps.
    std::string md5_start = {};            // From a stamp, for targets whose ETags are no MD5.
};

struct Replica {
    Replica(std::string own_key, ServiceHeaders head);  // From the response to HeadObject.

    std::string_view header(std::string_view name) const;
    // The target's server attests that a client has replaced a replica by this object, whatever its stamp says.
    bool is_cleared() const { return !lineage.has_origin() && !lineage.seen().empty(); }
    void prove_stamp();  // Also one that its ETag does not fit.
    void drop_stamp();

    std::string key;
    Fields headers;
    std::string etag;  // In lower case, without quotes.
    DataTraits data;
    Stamp stamp;
    uint64_t written_us = 0;        // In whole seconds.
    uint64_t read_us = 0;           // When the response came, by the source's wall clock.
    bool has_verified_row = false;  // See verified_pairs.h.
    std::string equal_source_etag;  // From that row: the ETag of a source object with this data. Empty: none is known.
    std::string equal_in_generation;     // The generation of the rule that has stored that row.
    std::string old_version_id;          // Not empty: the object is this noncurrent version of its key.
    pb::Lineage lineage;                 // Empty unless a Sandstore cluster has recorded one.
    std::optional<pb::SiteWrite> write;  // The write that made the object, if the target is a Sandstore cluster.

 private:
    void set_stamp(Stamp checked);
};

struct SourceObject {
    SourceObject(std::string_view key, pb::ObjectVersion read);

    std::string fingerprint(std::string_view etag) const;  // Of that ETag, the size and `headers`.
    std::string fingerprint() const;
    uint64_t changed_us() const;
    bool is_source_of(const Replica& replica) const;    // By the replica's stamp, which may be unproven.
    bool is_replica_of(const Replica& original) const;  // By its own stamp, likewise.
    // The client's write that the object goes back to. `site` is for one that was made here.
    pb::SiteWrite write(uint64_t site = 0) const;
    bool has_seen(const Replica& replica) const;  // By its lineage, it is or has replaced a replica of that object.

    pb::ObjectVersion version;
    Fields headers;         // Those that a replica gets, with its tags, but without these two:
    Stamp stamp;            // It has one if it is itself a replica.
    std::string ownership;  // See actors/objects/file_ownership.h.
    DataTraits data;
};

std::string rule_id_of(std::string_view rule_name);
std::string md5_in(std::string_view etag);  // Empty if the ETag cannot be one.
uint64_t part_bytes_for(uint64_t object_bytes);
bool has_replica_part_count(std::string_view etag, uint64_t object_bytes);  // False for an object without parts.
void append_tag(std::string* tagging, std::string_view name, std::string_view value);

}  // namespace sandstore::feed
