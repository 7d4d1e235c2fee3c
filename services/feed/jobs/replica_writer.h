// Writes and deletes replicas, while the job holds its lease, and on condition that the target's object is unchanged.
// Tasks throw std::runtime_error.
#pragma once

#include "services/feed/jobs/rule_history.h"
#include "services/feed/jobs/running_rule.h"
#include "services/feed/jobs/site_comparer.h"

namespace sandstore::feed {

inline constexpr uint64_t kSmallReplicaBytes = 256 << 10;

uint64_t rule_buffer_bytes();  // That one rule's uploads may hold in memory.

class ReplicaWriter {
 public:
    ReplicaWriter(const RunningRule& running, SiteComparer& comparer, const RuleHistory& history);

    Task<> upload(std::string key, SourceObject object, const std::optional<Replica>& replaced);
    // Has the target copy the data from `equal`, which may be the replaced object, and adds `kept_headers`. Uploads the
    // data if the target cannot copy.
    Task<> copy_there(std::string key, SourceObject object, const std::optional<Replica>& replaced,
                      const Replica& equal, Fields kept_headers);
    // Copies the replica to the new key `spare`, through this node if the target cannot copy.
    Task<> copy_to_spare(const Replica& replica, std::string spare);
    Task<> remove(const Replica& replica);

 private:
    // Stores one part, and returns its ETag.
    using PartWriter = std::function<Task<std::string>(RemoteRequest request, uint64_t offset, uint64_t length)>;
    using PartReader = std::function<Task<>(uint64_t offset, uint64_t length, std::string* bytes)>;

    Task<RemoteRequest> request_for(std::string key, const SourceObject& object, const Replica* equal);
    Task<> note_written(const RemoteRequest& request, const SourceObject& object, std::string etag,
                        const std::optional<Replica>& replaced);
    // These return the new object's ETag. The first returns nothing if the target cannot copy.
    Task<std::optional<std::string>> try_copy(RemoteRequest request, Fields condition, const Replica& from);
    Task<std::string> write_object(RemoteRequest request, uint64_t size, Fields condition, PartWriter write_part);
    Task<std::string> write_in_parts(RemoteRequest create, uint64_t size, Fields condition, PartWriter write_part);
    Task<> read_source(const SourceObject* object, uint64_t offset, uint64_t length, std::string* bytes);
    Task<> read_target(const Replica* replica, uint64_t offset, uint64_t length, std::string* bytes);
    Task<std::string> send_bytes(PartReader read, RemoteRequest request, uint64_t offset, uint64_t length);
    Task<std::string> copy_bytes(const Replica* equal, RemoteRequest request, uint64_t offset, uint64_t length);
    Task<ServiceResponse> write(RemoteRequest request);

    const RunningRule& running_;
    SiteComparer& comparer_;
    const RuleHistory& history_;
    const s3::BucketPointer source_;
    Semaphore buffers_;  // Bytes of large objects.
};

}  // namespace sandstore::feed
