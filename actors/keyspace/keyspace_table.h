// The table behind the etcd gateway (docs/reference/etcd-api.md): its name and its limits. Replicas must agree on the
// limits, so changing one needs a new feature level.
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/features.h"

namespace sandstore::keyspace {

inline constexpr const char* kTable = "etcd.keyspace";  // It is never split, because revisions count within one group.
inline constexpr uint32_t kLevel = feature::kKeyspace;
inline constexpr uint32_t kIndexedLevel =
    feature::kIndexedKeyspace;  // The first change at this level converts the rows to format 2.

inline constexpr size_t kKeyBytesMax = 4000;  // Leaves room for the prefixes of rows.
inline constexpr size_t kValueBytesMax = size_t{1536} << 10;
inline constexpr size_t kValueRowBytes = size_t{1} << 20;  // Format 1 has no longer values.
inline constexpr int kBranchOperationsMax = 128;           // etcd's default for --max-txn-ops.
inline constexpr int kTxnOperationsMax = 1000;             // Comparisons and operations at all levels together.
inline constexpr int kTxnDepthMax = 16;
inline constexpr uint32_t kChangesMax = 5000;                 // Keys that change in one turn.
inline constexpr uint32_t kRemovalsPerTurn = 1000;            // In format 2, a larger delete takes several turns.
inline constexpr size_t kReadsMax = 50'000;                   // Keys and history events that one request examines.
inline constexpr size_t kResponseBytesMax = size_t{3} << 20;  // Fits into a frame and into a session's results.
inline constexpr size_t kPageItemsMax = 1000;
inline constexpr size_t kPageBytesMax = size_t{256} << 10;  // The item that exceeds it is the last one of its page.
inline constexpr size_t kLeasesMax = 1'000'000;
inline constexpr int64_t kLeaseTtlMinS = 2;  // Shorter leases are rounded up, as etcd does by default.
inline constexpr int64_t kLeaseTtlMaxS = 9'000'000'000;
inline constexpr uint64_t kHistoryEventsMax = 20'000;  // Format 1 compacts the oldest revisions beyond either limit,
inline constexpr uint64_t kHistoryBytesMax = uint64_t{64} << 20;
inline constexpr uint64_t kHistoryShareOfQuota = 4;  // and format 2 beyond this fraction of its quota.
inline constexpr uint64_t kDefaultQuotaBytes = uint64_t{8} << 30;
inline constexpr uint64_t kDefaultRetentionUs = 3'600'000'000;
inline constexpr uint64_t kCompactionGraceUs = 60'000'000;  // Reads in progress outlast a client's compaction so long.

}  // namespace sandstore::keyspace
