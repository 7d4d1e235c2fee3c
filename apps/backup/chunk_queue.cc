#include "apps/backup/chunk_queue.h"

#include <algorithm>

namespace sandstore {
namespace {

constexpr uint64_t kPlannedBytesMax = uint64_t{64} << 20;
constexpr uint64_t kFetchGapBytesMax = uint64_t{256} << 10;  // Reading this much in vain is cheaper than a request.

}  // namespace

// It plans in batches, because a fetch cannot grow once it has begun.
void ChunkQueue::plan() {
    if (planned_.size() > kLookAhead / 2 || planned_bytes_ > kPlannedBytesMax / 2) return;
    std::map<std::string, std::shared_ptr<Fetch>> latest;  // By file.
    for (; !waiting_.empty() && planned_.size() < kLookAhead && planned_bytes_ < kPlannedBytesMax;
         waiting_.pop_front()) {
        const StoredChunks::Location location = stored_.locate(waiting_.front()).front();
        const uint64_t end = location.offset + stored_.format().stored_bytes(waiting_.front());
        std::shared_ptr<Fetch>& fetch = latest[location.file];
        if (!fetch || end + kFetchGapBytesMax < fetch->from.offset ||
            location.offset > fetch->from.offset + fetch->length + kFetchGapBytesMax) {
            fetch = std::make_shared<Fetch>(Fetch{location});
            pending_.push_back(fetch);
        }
        const uint64_t before = fetch->length;
        const uint64_t fetch_end = std::max(end, fetch->from.offset + before);
        fetch->from.offset = std::min(fetch->from.offset, location.offset);
        fetch->length = fetch_end - fetch->from.offset;
        planned_bytes_ += fetch->length - before;
        planned_.push_back({std::move(waiting_.front()), fetch, location.offset, fetch->length - before});
    }
}

void ChunkQueue::complete(Fetch* fetch) {
    std::erase_if(pending_, [](const std::weak_ptr<Fetch>& other) { return other.expired() || other.lock()->is_done; });
    for (size_t i = 0; i < std::min(pending_.size(), BackupStorage::kReadsAheadMax); ++i) {
        const std::shared_ptr<Fetch> next = pending_[i].lock();
        stored_.storage().read_ahead(next->from.file, next->from.offset, next->length);
    }
    BackupStorage::Range range;
    const int error = stored_.storage().read(fetch->from.file, fetch->from.offset, fetch->length, &range);
    if (error == 0 && (fetch->from.is_packed || range.file_bytes == fetch->length))
        fetch->stored = Payload(std::move(range.bytes));
    fetch->is_done = true;
}

std::string ChunkQueue::pop(Payload* bytes) {
    SANDSTORE_CHECK(size() > 0, "no chunk is left");
    if (planned_.empty() || !planned_.front().fetch->is_done) plan();
    const Planned next = std::move(planned_.front());
    skip();
    Fetch& fetch = *next.fetch;
    if (!fetch.is_done) complete(&fetch);
    *bytes = fetch.decoded;
    if (!bytes->empty()) return "";
    if (!stored_.format().decode(next.chunk, fetch.stored, next.offset - fetch.from.offset, bytes).empty())
        return stored_.read(next.chunk, bytes);
    if (fetch.from.is_packed) return "";
    fetch.decoded = *bytes;
    fetch.stored = {};
    return "";
}

void ChunkQueue::skip() {
    if (planned_.empty()) return waiting_.pop_front();
    planned_bytes_ -= planned_.front().added_bytes;
    planned_.pop_front();
}

}  // namespace sandstore
