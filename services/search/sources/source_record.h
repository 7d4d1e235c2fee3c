// The state of an attached index's job: the row source/UUID of the table search:tasks, as JSON. It is also the job's
// lease. The table can be lost without harm. Tasks throw cluster::Error.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "services/cluster/job_lease.h"

namespace sandstore::search {

// What a reader of an index must be allowed to read. Each element is a file class (file_classes.h), an
// identity_requirement(), or kUnknownRequirement.
using Requirements = std::set<std::string>;

// A check of a user against the requirements holds for this long. The job waits longer between recording a new
// requirement and writing the documents that need it.
inline constexpr uint64_t kSourceCheckValidUs = 400'000;

// The documents have not been compared with the source yet, so only administrators may read them.
inline constexpr const char* kUnknownRequirement = "?";
// The documents are from the source with this SourceReader::identity(), and not from a later one of its name.
inline std::string identity_requirement(const std::string& identity) {
    return "=" + identity;
}

// Of a semantic index. The counts are of files, by their passages_status.
struct EmbeddingProgress {
    int64_t embedded_ms = 0;  // Every change before this time has its vectors. 0: unknown.
    int64_t pending = 0;
    int64_t truncated = 0;
    int64_t partial = 0;
    std::string error;
};

struct SourceRecord {
    uint64_t version = 0;  // Of the row when it was read. 0: there was none.
    std::string node;
    std::string token;  // Random, for each run of a job.
    std::string state = "starting";
    std::string error;
    int64_t synced_ms = 0;  // Every change before this time is searchable. 0: the first scan has not ended.
    // Every change up to this SourceReader::position() has its document, which may lack text. 0: it is unknown, and
    // documents may lack the marks of their ACLs. Release 0.6 does not record it.
    uint64_t listed_position = 0;
    int64_t documents = 0;
    int64_t unreadable = 0;         // For now: these are retried.
    std::optional<int64_t> unread;  // Not fully read, for any reason. Earlier releases do not count them.
    std::string scan_after;         // The key that a scan in progress has reached.
    Requirements requirements = {kUnknownRequirement};
    std::optional<EmbeddingProgress> embedding;
};

// A row that is missing, or of an unknown format, gives the defaults.
Task<SourceRecord> read_source_record(cluster::Router& router, std::string uuid);
// The rows without their values, by the index's UUID.
Task<std::map<std::string, pb::TableRow>> read_source_record_versions(cluster::Router& router);

Task<> remove_source_record(cluster::Router& router, std::string uuid);

// Returns a lease that takes over from `record->version`, and stores `*record` with each renewal.
cluster::JobLease source_record_lease(cluster::Router& router, const std::string& uuid, const SourceRecord* record,
                                      uint64_t valid_us);

}  // namespace sandstore::search
