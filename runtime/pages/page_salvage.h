// Reads pages straight from the tables of a database that LevelDB cannot open, because its MANIFEST is damaged or a
// table is missing. It writes nothing. A page may come from a table that was never committed; the reader detects that
// by the checksum in the page's parent.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/pages/disk_env.h"

namespace sandstore {

class PageSalvage {
 public:
    // Reads the index and the outermost blocks of each table. `env` must outlive it.
    PageSalvage(DiskEnv* env, const std::string& folder);

    std::optional<std::string> get(const std::string& key) const;  // Thread-safe.

 private:
    struct Table {
        std::string path;
        uint64_t bytes = 0;
        std::string first_key = {};
        std::string last_key = {};  // Empty: unknown.
    };

    DiskEnv* env_;
    std::vector<Table> tables_;  // Newest first.
};

}  // namespace sandstore
