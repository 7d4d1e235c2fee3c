// Recognizes the files of embedded databases for which file locks alone are not enough.
//
// SQLite in WAL mode and LMDB use a mapped file as shared memory, which two kernels cannot share. FUSE does not report
// mmap(2), but both announce their users with a presence lock on one byte of that file: the first user takes it
// exclusively, initializes the memory and downgrades the lock, and later users share it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/fs.pb.h"

namespace sandstore {

inline constexpr uint64_t kSqlitePresenceByte = 128;
inline constexpr uint64_t kLmdbPresenceByte = 0;

// Returns the offset of the presence lock if a file of this name may be shared memory.
std::optional<uint64_t> presence_byte_of(std::string_view name);
bool is_presence_lock(std::string_view name, const pb::Lock& lock);

// Returns the names in the same directory whose lock protects this file in SQLite, LMDB, LevelDB or RocksDB.
std::vector<std::string> lock_names_of(const std::string& name);

}  // namespace sandstore
