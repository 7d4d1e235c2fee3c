// The tables in which S3 and the etcd gateway keep their data. Search has its own rule (actors/table/search_tables.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/object_keys.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kStorageGuardLevel = feature::kStorageGuard;

// A guarded mutation can neither drop such a table (storage_guard.h) nor change its rows (actors/range/row_guard.h).
constexpr bool is_service_table(std::string_view name) {
    return name == kBucketsTable || is_bucket_table(name) || name == keyspace::kTable;
}

}  // namespace sandstore
