#include "actors/mount/database_files.h"

namespace sandstore {

std::optional<uint64_t> presence_byte_of(std::string_view name) {
    if (name.ends_with("-shm")) return kSqlitePresenceByte;
    if (name == "lock.mdb" || name.ends_with("-lock")) return kLmdbPresenceByte;
    return std::nullopt;
}

bool is_presence_lock(std::string_view name, const pb::Lock& lock) {
    return !lock.whole_file() && lock.end() == lock.begin() + 1 && presence_byte_of(name) == lock.begin();
}

std::vector<std::string> lock_names_of(const std::string& name) {
    std::vector<std::string> names = {name + "-lock"};
    for (const std::string_view suffix : {"-wal", "-shm", "-journal"}) {
        if (name.ends_with(suffix)) names.push_back(name.substr(0, name.size() - suffix.size()));
    }
    if (name == "data.mdb") names.emplace_back("lock.mdb");
    if (name != "LOCK") names.emplace_back("LOCK");
    return names;
}

}  // namespace sandstore
