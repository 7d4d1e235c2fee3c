// fsck's comparison of S3 objects with their content, in both directions, while clients keep writing.
//
// Every blob (a file under /.objects) is named by exactly one row of its bucket's table, from before the file is
// created until after it is removed (actors/objects/object_rows.h). Neither can be read at one point in time with the
// other, so a mismatch is only a suspicion until it has been confirmed in an order that a correct writer cannot cause.
// Each directory is listed once and each table is read once, whatever their size (blob_ledger.h).
//
// Not covered: the bytes of the content (the chunk check and the scrub do that), and content stored in the row.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "messages/fs.pb.h"

namespace sandstore {

// Linearizable reads of a cluster. All fail with ENOENT if the table, directory or file does not exist.
class ObjectSource {
 public:
    virtual ~ObjectSource() = default;
    virtual Result<std::set<std::string>> tables() = 0;
    virtual Result<pb::RowsRead> read_rows(const std::string& table, const pb::KeyRange& range) = 0;   // One page.
    virtual Result<pb::QueryResult> list(const std::string& directory, const std::string& after) = 0;  // One page.
    virtual Result<pb::Attributes> stat(const std::string& path) = 0;
};

std::unique_ptr<ObjectSource> objects_of_cluster(ClientOptions options);

enum class ObjectFault {
    kNoContent,       // A version or part names a blob that is missing or too short.
    kDamagedContent,  // Its blob needs a chunk without an intact replica.
    kNoObject,        // No row names the blob.
    kBrokenBucket,    // A bucket lacks its table or directory, or a table with objects lacks its bucket.
};
std::string_view name_of(ObjectFault fault);  // As in JSON.

struct ObjectFinding {
    ObjectFault fault = ObjectFault::kNoContent;
    std::string bucket = {};
    std::string key = {};      // Empty unless the finding is about an object, as are the next two.
    std::string version = {};  // The S3 version id.
    std::string upload = {};   // The id of an unfinished multipart upload.
    std::string path = {};     // Of the blob or directory.
    std::string detail = {};   // For kBrokenBucket: what is wrong and what to do.
};

struct ObjectReport {
    static constexpr size_t kFindingsMax = 10'000;

    uint64_t buckets = 0;
    uint64_t objects = 0;  // Versions, without delete markers, and parts of unfinished uploads.
    std::map<ObjectFault, uint64_t> counts;
    std::vector<ObjectFinding> findings;
    std::map<std::string, std::string> unchecked;  // Why not, by table.
    bool is_denied = false;                        // The caller may not read the tables of buckets.

    bool any() const { return !counts.empty(); }
};

struct ObjectCheckOptions {
    std::set<std::string> damaged_files = {};  // Paths, from the chunk check.
    size_t blobs_in_memory_max = 200'000;      // About so many. The rest is sorted in a temporary file.
};

ObjectReport check_objects(ObjectSource& source, const ObjectCheckOptions& options);

// For people: one line for a finding, and what to do about each kind of finding in the report.
std::string sentence_of(const ObjectFinding& finding);
std::vector<std::string> advice_for(const ObjectReport& report);

}  // namespace sandstore
