#include "services/feed/jobs/move_chains.h"

#include <functional>
#include <string>
#include <utility>

#include "runtime/planted.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kLongChainMoves = 4;  // A temporary file moves fewer times, and so does a message in a Maildir.
constexpr size_t kChainEntriesMax = 32'768;

}  // namespace

bool is_removal(const pb::JournalRecord& record) {
    return record.kind() == pb::JournalRecord::REMOVED || record.kind() == pb::JournalRecord::MARKER_ADDED ||
           record.kind() == pb::JournalRecord::TREE_REMOVED;
}

// The records of a round may be read during the round before it.
bool MoveChains::Rounds::begin_next() {
    const bool has_moved = std::exchange(at_previous_, std::exchange(at_last_, chains_.restless_)) != chains_.restless_;
    ++count_;
    return !is_overdue() || has_moved;
}

// A rename is a removal and then a put, with the same time.
void MoveChains::note(std::span<const pb::JournalRecord> records) {
    if (renames_.size() > kChainEntriesMax) {
        renames_.clear();
        ++restless_;
    }
    for (const pb::JournalRecord& record : records) {
        const std::optional<Removal> before = std::exchange(removal_, std::nullopt);
        if (record.kind() == pb::JournalRecord::TREE_ADDED) ++restless_;
        if (record.kind() != pb::JournalRecord::PUT && !is_removal(record)) continue;
        const size_t key = std::hash<std::string>()(record.key());
        const auto replaced = renames_.extract(key);
        if (is_removal(record)) {
            removal_ = Removal{record.time_us(), replaced ? replaced.mapped() : 0};
        } else if (before && before->time_us == record.time_us() && !planted("rename-chains-unnoticed")) {
            renames_[key] = before->renames + 1;
            if (before->renames + 1 >= kLongChainMoves) ++restless_;
        }
    }
}

}  // namespace sandstore::feed
