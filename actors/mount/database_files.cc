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

std::optional<EntryName> database_name_of(const EntryName& name) {
    for (const std::string_view suffix : {"-wal", "-shm", "-journal"}) {
        if (name.second.ends_with(suffix))
            return EntryName{name.first, name.second.substr(0, name.second.size() - suffix.size())};
    }
    return std::nullopt;
}

}  // namespace sandstore
