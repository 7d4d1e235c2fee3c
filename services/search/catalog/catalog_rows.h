// The content of the table search:catalog, and how it maps to rows:
//
//   head                            random bytes, replaced by every change
//   settings                        the cluster settings
//   index/NAME, mapping/NAME        an index whose shard tables were all created, and its mapping as JSON
//   legacy/NAME, composable/NAME,
//   component/NAME                  templates
//   create/NAME                     an index whose shard tables are being created; requests do not see it
//   record/KEY                      one of Metadata::records
//   task/UUID                       what remains to be done to the shard tables of an index
//
// Rows with other keys are ignored.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "messages/table.pb.h"
#include "search/index/metadata.h"

namespace sandstore::search {

inline constexpr const char* kCatalogHeadKey = "head";

struct ShardTask {
    enum class Kind : uint8_t { kPlace, kRemove };
    bool operator==(const ShardTask&) const = default;

    Kind kind = Kind::kPlace;
    uint32_t shards = 0;
    uint64_t version = 0;  // Of the index's definition; it tells successive tasks apart.
    // Of a deleted index that was visible. Empty if an earlier release stored the task.
    std::string index_name = {};
};

// Immutable once it is shared.
struct CatalogState {
    Metadata metadata;
    Metadata::Indices creating;
    std::map<std::string, ShardTask> tasks;  // By the index's UUID.
    std::string head;                        // Empty: there is no such row.
};
using CatalogPointer = std::shared_ptr<const CatalogState>;

using CatalogRows = std::map<std::string, std::shared_ptr<const std::string>, std::less<>>;

std::string index_row_key(std::string_view index);

// Returns `before` with the `changed` keys as they are in `rows`. Parses only the mappings that were in use and have
// changed. Throws corrupt().
CatalogState with_rows(const CatalogState& before, const CatalogRows& rows, const std::set<std::string>& changed);

// Returns the changes, without conditions or the head, that turn `before` into `after`. Throws 400 if a value or the
// whole request would be too large.
pb::ChangeRows rows_between(const CatalogState& before, const CatalogState& after);

}  // namespace sandstore::search
