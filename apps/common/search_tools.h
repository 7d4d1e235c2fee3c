// What `backup`, `fsck`, `scrub` and `cluster recover-tables` do with search indices. apps/search_tools implements it,
// and only builds with search link that library. For one thread; every call blocks.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/client.h"

namespace sandstore {

// A backup stores search as tables of these names (docs/reference/formats.md), never as the rows of search's own
// tables.
inline constexpr const char* kSearchMetadataEntry = "search:cluster";   // Templates and cluster settings.
inline constexpr std::string_view kIndexEntryPrefix = "search:index:";  // The index's name follows.

inline constexpr std::string_view kBuiltWithoutSearch = "this program was built with SEARCH=off";

class IndexExport {
 public:
    struct Output {
        // Takes the next piece, a serialized pb::RowsRead with so many documents.
        std::function<ClientStatus(const std::string& piece, uint64_t documents)> add;
        std::function<bool(size_t pieces)> take_back;  // The last so many. False: that is not possible.
        std::function<ClientStatus()> between;         // Called often. A failure ends the export.
        // Records what is left out. `is_lost` is false if it may be readable later.
        std::function<ClientStatus(const std::string& path, const std::string& reason, bool is_lost)> omit;
    };

    virtual ~IndexExport() = default;
    // Reads the catalog, and returns the names of the backup's entries in order.
    virtual Result<std::vector<std::string>> begin() = 0;
    // Passes on one of those entries. Fails with ENOENT if its index has been deleted or is left out.
    virtual ClientStatus give(const std::string& entry, const Output& output) = 0;
};

// An index stays closed and marked until finish(), so a later restore of the same backup can continue it.
class IndexRestore {
 public:
    enum class State : uint8_t { kAbsent, kBegun, kInUse };

    virtual ~IndexRestore() = default;
    // Selects the backup's index `source` to be restored as `target`, unless that name is in use. Writes nothing. Fails
    // with EEXIST if another restore into `target` was interrupted, and for an invalid name.
    virtual Result<State> plan(const std::string& source, const std::string& target) = 0;
    // Restores the next piece of kSearchMetadataEntry or of a selected index.
    virtual ClientStatus add(const std::string& entry, std::string_view piece) = 0;
    // Adds the templates and settings that the cluster lacks, makes the indices usable, and prints what it did.
    virtual ClientStatus finish() = 0;
    virtual void abandon() = 0;  // Deletes the indices that this run has created.
};

struct IndexFinding {
    std::string fault;  // "missing", "orphaned", "unavailable", "damaged" or "diverged".
    std::string index;  // Its name; of an orphaned shard, its UUID.
    uint32_t shard = 0;
    std::vector<std::string> nodes;
    std::string detail;
    std::string remedy;
};

struct IndexReport {
    uint64_t indices = 0;
    uint64_t shards = 0;
    uint64_t dropped_shards = 0;
    std::vector<IndexFinding> findings;
    std::vector<std::string> unchecked;  // Sentences.
    bool is_denied = false;              // The caller lacks the permission, and nothing was checked.
};

struct SegmentReport {
    uint64_t files = 0;
    uint64_t bytes = 0;
    std::vector<std::string> damaged;  // Sentences.
    std::string problem;               // Why the files could not be checked.
};

// A shard that has a majority, but no reachable data replica with all documents.
struct ShardRecovery {
    uint32_t group = 0;
    std::string table;
    std::string survivor;  // The node on which it continues, or would.
    std::string loss;      // What is lost; in a dry run, what each replica lacks.
    std::string problem;   // Why it was not recovered.
};

struct SearchTools {
    std::unique_ptr<IndexExport> (*make_export)(const ClientOptions& options);
    std::unique_ptr<IndexRestore> (*make_restore)(const ClientOptions& options, std::string backup_id);
    // Has every data replica verify its files, which starts the rebuild of a damaged one.
    IndexReport (*check_indices)(const ClientOptions& options, bool drops_orphans);
    // Verifies the files of the replica in `replica`, such as "group-7/index". The node may be running.
    SegmentReport (*check_segments)(const std::string& data_directory, const std::string& replica);
    // The names of the indices by UUID, possibly stale. Empty if the catalog cannot be read.
    std::map<std::string, std::string> (*read_index_names)(const ClientOptions& options);
    // Adds those of `shards` that need a recovery to `found`. With `is_forced`, they continue with what survives.
    ClientStatus (*recover_shards)(const ClientOptions& options, const std::vector<pb::Group>& shards, bool is_forced,
                                   std::vector<ShardRecovery>* found);
};

// Null in a build without search (no_search_tools.cc).
const SearchTools* search_tools();

}  // namespace sandstore
