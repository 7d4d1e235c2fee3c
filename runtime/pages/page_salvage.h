// Reads pages straight from the mirror and the tables of a damaged database, also of one that LevelDB cannot open.
// A page may be damaged, or come from a table that was never committed; the reader detects that by the checksum in the
// page's parent. Unverified reads must not go through leveldb::DB, whose comparator aborts on a damaged key.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "runtime/pages/disk_env.h"

namespace sandstore {

class PageSalvage {
 public:
    static constexpr std::string_view kMirrorFile = "MIRROR";

    static void add_to_mirror(const std::string& key, std::string_view page, std::string* file);

    // `env` must outlive it. Discard it when the database is opened, because LevelDB may then reuse file names.
    PageSalvage(DiskEnv* env, std::string folder) : env_(env), folder_(std::move(folder)) {}

    // Also reads the index and the outermost blocks of each table that it has not seen yet. Not thread-safe.
    // Sets `failure` for an error that is no damage, such as EMFILE. The page may then exist although it was not found.
    std::optional<std::string> get(const std::string& key, leveldb::Status* failure);

 private:
    struct KeyRange {  // An empty key is unknown.
        std::string first;
        std::string last;
    };

    const KeyRange& range_of(const std::string& path, uint64_t bytes);
    leveldb::Status read_mirror();

    DiskEnv* env_;
    std::string folder_;
    std::map<std::string, KeyRange> ranges_;                    // By the table's path.
    std::optional<std::map<std::string, std::string>> mirror_;  // By key.
};

}  // namespace sandstore
