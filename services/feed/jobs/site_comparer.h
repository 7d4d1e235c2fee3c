// Compares the source of a replication rule with its target, and changes neither. Keys are relative to the rule's
// prefixes. Tasks throw std::runtime_error.
#pragma once

#include "services/feed/jobs/remote_bucket.h"
#include "services/feed/jobs/verified_pairs.h"

namespace sandstore::feed {

// One key. The target is read before the source, so a write on condition that the replica is unchanged cannot undo a
// later write, however late it arrives.
struct KeyState {
    std::optional<Replica> replica;
    std::optional<SourceObject> object;
};

struct ObjectDifference {
    enum class Kind : uint8_t { kNone, kMetadata, kData, kUnknown };

    enum class Ancestor : uint8_t { kUnknown, kSource, kTarget };

    Kind kind = Kind::kNone;
    Ancestor ancestor = Ancestor::kUnknown;  // The object that the other one is known to have replaced.
    bool is_written_later = false;  // The target's object is the later one by their times, which two clocks have given.
    // By ancestry, or by the times if that is unknown. Never for a replica of this generation.
    bool is_target_newer = false;
    bool loses_metadata = false;  // The target has another value for some of the source's metadata.
    bool has_read_data = false;
    bool is_rewritten = false;  // The target's object has the stamp of this source object, but other data.
};

// The keys in a range, from both listings.
struct ListedPage {
    struct Pair {
        std::optional<ListedObject> source;
        std::optional<ListedObject> target;
    };

    std::map<std::string, Pair> keys;
    std::vector<pb::ObjectsRead::Skipped> skipped;
    std::optional<std::string> last;  // Of the range; a skipped name need not be UTF-8. Nothing: it reaches the end.
};

class SiteComparer {
 public:
    // All must outlive it.
    SiteComparer(Site& site, const std::string& name, const ReplicationRule& rule, RemoteBucket& target);

    const VerifiedPairs& verified() const { return verified_; }

    Task<ListedPage> list_source(std::string below, std::string after);
    Task<ListedPage> list_both(std::string after);

    Task<std::optional<SourceObject>> read_source(std::string key);
    Task<std::optional<Replica>> read_target(std::string key);
    Task<KeyState> read_both(std::string key);
    // Returns the replica's file if it lives on under another name, while `successor` has taken its key.
    Task<std::optional<pb::Attributes>> find_moved_file(const Replica& replica, const SourceObject& successor);
    // These read the data if nothing else decides. The result is unknown if that is more than `read_bytes_max`.
    Task<ObjectDifference> compare(const SourceObject& object, const Replica& replica, uint64_t read_bytes_max);
    Task<std::optional<bool>> has_same_data(const SourceObject& object, const Replica& replica,
                                            uint64_t read_bytes_max);
    Task<std::string> compute_md5(const SourceObject& object);  // In hex. Empty: the data has changed or is unreadable.
    // The ETag that S3 gives an object above kReplicaPartBytes in a replica's parts. It may read the data.
    Task<std::string> multipart_etag(const SourceObject& object);
    // compare() leaves this out if the stamp is current.
    Task<> compare_metadata(const SourceObject& object, const Replica& replica, ObjectDifference* difference);
    // Whether the target's object may have been written after `time_us`.
    Task<bool> is_written_after(const Replica& replica, uint64_t time_us);

 private:
    Task<> compare_age(const SourceObject& object, const Replica& replica, ObjectDifference* difference);
    // As has_same_data(), but throws if the source changes.
    Task<std::optional<bool>> compare_data(const SourceObject& object, const Replica& replica, uint64_t read_bytes_max);
    Task<std::string> compute_etag(const SourceObject& object, bool in_parts);
    Task<bool> has_same_bytes(const SourceObject& object, const Replica& replica);

    Site& site_;
    const ReplicationRule& rule_;
    RemoteBucket& target_;
    const s3::BucketPointer source_;
    const VerifiedPairs verified_;
};

}  // namespace sandstore::feed
