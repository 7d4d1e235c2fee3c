// Sends the versions and tags of a paired bucket to the other site, with their ancestry. That site's state machine
// decides what becomes current, so requests need no conditions, and may be repeated or arrive late. Tasks throw
// std::runtime_error.
#pragma once

#include <cstdint>
#include <string>

#include "runtime/async/waiting.h"
#include "services/feed/jobs/running_rule.h"
#include "services/s3/protocol/pair_headers.h"

namespace sandstore::feed {

class VersionSender {
 public:
    // An upload keeps its parts, and so its ETag, if none of them is larger. A part is sent from memory.
    static constexpr uint64_t kKeptPartBytesMax = 128 << 20;

    explicit VersionSender(const RunningRule& running);

    // `version` is a delete marker, or an object with its data and all its parts. It must outlive the task.
    Task<> send(std::string key, const pb::ObjectVersion& version, bool is_superseded);
    Task<> send_tags(std::string key, const pb::ObjectVersion& version, pb::SiteWrite there);

 private:
    s3::ArrivalHeader header_for(const pb::ObjectVersion& version) const;
    Task<> send_in_parts(RemoteRequest create, const pb::ObjectVersion& version, s3::ArrivalHeader header);
    Task<std::string> send_parts(RemoteRequest part, const pb::ObjectVersion& version);  // Returns their list.
    Task<std::string> send_range(RemoteRequest request, const pb::ObjectVersion& version, uint64_t offset,
                                 uint64_t length);   // Returns the ETag.
    Task<std::string> write(RemoteRequest request);  // Likewise. Empty: the other site has had the write.

    const RunningRule& running_;
    const s3::BucketPointer source_;
    Semaphore buffers_;  // Bytes of large objects.
};

}  // namespace sandstore::feed
