// Runs the jobs of attached indices on this node: it takes each one whose lease has expired, and ends those whose index
// is gone. While the node knows of no attached index, it sends no requests.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "search/index/metadata.h"
#include "services/cluster/lease_watch.h"
#include "services/search/core/call.h"
#include "services/search/indexer/document_extractor.h"

namespace sandstore::search {

class SourceJob;
class SourcePermissions;
struct SourceRecord;

inline constexpr size_t kAttachedIndicesMax = 64;

std::span<const Route> source_routes();                                                          // source_api.cc
Json describe_source(const IndexDefinition& index, const SourceRecord& record, int64_t now_ms);  // As in /_sources.

class Indexer {
 public:
    // Sets `shared.sources`. `shared` and the extractors must outlive this.
    explicit Indexer(Shared& shared, Extractors extractors = {});
    ~Indexer();

 private:
    Task<> keep_supervising();
    Task<> supervise();
    bool learn_indices(const MetadataPointer& metadata);  // Returns whether an index was attached or detached.

    Shared& shared_;
    const Extractors extractors_;
    const std::unique_ptr<SourcePermissions> permissions_;
    MetadataPointer metadata_;
    std::map<std::string, IndexPointer> attached_;  // By UUID, as are the next two.
    std::map<std::string, cluster::LeaseWatch> leases_;
    std::map<std::string, std::unique_ptr<SourceJob>> jobs_;
    std::optional<Task<>> supervisor_;
};

}  // namespace sandstore::search
