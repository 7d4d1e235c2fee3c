#include "services/feed/jobs/move_chains.h"

#include <algorithm>
#include <map>
#include <utility>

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

void MoveChains::note(std::span<const pb::JournalRecord> records) {
    if (moved_.size() + deleted_.size() > kChainEntriesMax) {
        moved_.clear();
        deleted_.clear();
        ++restless_;
    }
    while (!records.empty()) {
        size_t count = 1;
        while (count < records.size() && records[count].time_us() == records.front().time_us()) ++count;
        note_change(records.first(count));
        records = records.subspan(count);
    }
}

// Both halves of a rename have the same time. A file's ETag may change with its name, but its size stays.
void MoveChains::note_change(std::span<const pb::JournalRecord> records) {
    const std::hash<std::string> hash;
    const bool has_removal = std::ranges::any_of(records, is_removal);
    std::map<uint64_t, uint64_t> renames_by_size;
    for (const pb::JournalRecord& record : records) {
        if (!is_removal(record)) continue;
        const auto found = moved_.extract(hash(record.key()));
        const Moved left = found ? found.mapped() : Moved();
        renames_by_size[left.size] = std::max(renames_by_size[left.size], left.renames);
        if (left.copied_etag != 0 && ++deleted_[left.copied_etag] >= kLongChainMoves) ++restless_;
    }
    for (const pb::JournalRecord& record : records) {
        if (record.kind() == pb::JournalRecord::TREE_ADDED) ++restless_;
        if (record.kind() != pb::JournalRecord::PUT) continue;
        const pb::ChangeOrigin::Cause cause = record.origin().cause();
        const bool is_copy = cause == pb::ChangeOrigin::COPY || cause == pb::ChangeOrigin::MULTIPART;
        moved_.erase(hash(record.key()));
        if (record.size() == 0 || (!is_copy && !has_removal)) continue;
        const uint64_t renames = renames_by_size[record.size()] + 1;
        moved_[hash(record.key())] = {record.size(), renames, is_copy ? hash(record.etag()) : 0};
        if (renames >= kLongChainMoves) ++restless_;
    }
}

}  // namespace sandstore::feed
