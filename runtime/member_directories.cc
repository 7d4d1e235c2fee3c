#include "runtime/member_directories.h"

#include <algorithm>

namespace sandstore {

uint64_t directory_of(const pb::RaftConfiguration& members, std::string_view node) {
    // A voter is in both lists while its vote is still bound to a directory that it has lost.
    for (const auto* records : {&members.directories(), &members.storages()}) {
        const auto found = std::ranges::find(*records, node, &pb::RaftStorage::id);
        if (found != records->end()) return found->storage();
    }
    return 0;
}

std::set<uint64_t> ousted_directories(const pb::RaftConfiguration& members) {
    std::set<uint64_t> ousted;
    for (const pb::RaftStorage& removed : members.removed()) {
        const uint64_t present = directory_of(members, removed.id());
        if (removed.storage() != 0 && present != 0 && present != removed.storage()) ousted.insert(removed.storage());
    }
    return ousted;
}

}  // namespace sandstore
