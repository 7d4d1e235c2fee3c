#include "search/store/shard_store.h"

#include <algorithm>
#include <utility>

#include "search/base/error.h"
#include "search/store/segment_merger.h"
#include "search/store/store_state.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kShardDocsMax = kNoMoreDocs - 128;
constexpr uint64_t kWriteBufferBytesMax = uint64_t{1} << 30;  // Keeps the buffer's 32-bit indexes from overflowing.
constexpr uint64_t kBufferPeakFactor = 2;  // Growing copies the buffer's arrays, and writing inverts and sorts them.

uint64_t segment_memory_bytes(const ShardSegment& segment) {
    return segment.reader->memory_bytes() + (segment.live == nullptr ? 0 : segment.live->words().size_bytes());
}

}  // namespace

ShardStore::ShardStore(FileSystem& files, BlockCache& cache, std::string directory, const StoreOptions& options,
                       Unlisted unlisted)
    : state_(std::make_unique<State>(files, cache, std::move(directory), options, unlisted)) {}

ShardStore::~ShardStore() = default;

std::optional<std::string> ShardStore::user_data() const {
    const std::shared_ptr<const Commit> commit = state_->last_commit();
    if (commit == nullptr) return std::nullopt;
    return commit->record.user_data;
}

void ShardStore::put(const StoredDocument& document, const IndexedDocument& indexed, bool is_new_id) {
    const std::string record = encode_stored_record(document);
    if (record.size() > kStoredRecordBytesMax) {
        illegal_argument("document [", document.id, "] has ", record.size(), " bytes; the limit is ",
                         kStoredRecordBytesMax);
    }
    State& state = *state_;
    const MutexLock writer_lock(state.writer_mutex);
    if (state.own_view()->buffer != nullptr && state.own_view()->buffer->memory_bytes() > kWriteBufferBytesMax)
        state.seal_buffer();
    std::shared_ptr<WriteBuffer>& buffer = state.own_view()->buffer;
    const uint64_t buffered = buffer == nullptr ? 0 : buffer->doc_count_with_nested();
    if (state.own_view()->segment_docs + buffered + count_objects(indexed) >= kShardDocsMax) {
        illegal_argument("number of documents in the index cannot exceed ", kShardDocsMax);
    }
    std::optional<State::Found> old;
    if (!is_new_id) old = state.find(document.id, false);

    const MutexLock lock(state.mutex);
    if (old) state.remove(*old, document.id);
    if (buffer == nullptr) buffer = std::make_shared<WriteBuffer>(state.options.hash_seed);
    buffer->add(document, record, indexed);
    state.has_invisible_writes = true;
}

bool ShardStore::remove(std::string_view id) {
    const MutexLock writer_lock(state_->writer_mutex);
    const std::optional<State::Found> old = state_->find(id, false);
    if (!old) return false;
    const MutexLock lock(state_->mutex);
    state_->remove(*old, id);
    return true;
}

void ShardStore::refresh() {
    const MutexLock writer_lock(state_->writer_mutex);
    if (!state_->has_own_invisible_writes()) return;
    state_->seal_buffer();
    const MutexLock lock(state_->mutex);
    state_->visible = state_->snapshot();
    state_->has_invisible_writes = false;
}

void ShardStore::commit(std::string_view user_data) {
    state_->directory->remove_unused();
    try {
        const MutexLock writer_lock(state_->writer_mutex);
        state_->commit(user_data);
    } catch (const Error&) {
        state_->directory->remove_unused();
        throw;
    }
    state_->directory->remove_unused();
}

void ShardStore::spill() {
    try {
        const MutexLock writer_lock(state_->writer_mutex);
        state_->spill();
    } catch (const Error&) {
        state_->directory->remove_unused();
        throw;
    }
}

std::shared_ptr<const ShardReader> ShardStore::realtime_reader() {
    const MutexLock writer_lock(state_->writer_mutex);
    if (!state_->has_own_invisible_writes()) return state_->own_visible();
    state_->seal_buffer();
    const MutexLock lock(state_->mutex);
    return state_->snapshot();
}

std::shared_ptr<const ShardReader> ShardStore::reader() const {
    const MutexLock lock(state_->mutex);
    return state_->visible;
}

std::optional<DocumentVersion> ShardStore::lookup(std::string_view id) const {
    const std::optional<State::Found> found = state_->find(id, false);
    if (!found) return std::nullopt;
    return found->segment == nullptr ? found->version : found->segment->version(found->doc);
}

std::optional<StoredDocument> ShardStore::get(std::string_view id) const {
    const std::optional<State::Found> found = state_->find(id, true);
    if (!found) return std::nullopt;
    return found->segment == nullptr ? decode_stored_record(found->record) : found->segment->document(found->doc);
}

uint64_t ShardStore::uncommitted_bytes() const {
    const MutexLock lock(state_->mutex);
    const State::View& view = *state_->view;
    uint64_t bytes = view.buffer == nullptr ? 0 : view.buffer->memory_bytes();
    for (const ShardSegment& segment : view.segments) {
        if (segment.reader->is_in_memory()) bytes += segment_memory_bytes(segment);
    }
    return bytes;
}

uint64_t ShardStore::spillable_bytes() const {
    const MutexLock lock(state_->mutex);
    const State::View& view = *state_->view;
    uint64_t bytes = view.buffer == nullptr ? 0 : kBufferPeakFactor * view.buffer->memory_bytes();
    const std::span<const ShardSegment> own = std::span(view.segments).subspan(count_file_segments(view.segments));
    for (const ShardSegment& segment : own) bytes += segment_memory_bytes(segment);
    for (const ShardSegment& segment : state_->visible->segments()) {
        if (!segment.reader->is_in_memory()) continue;
        if (std::ranges::count(own, segment.reader, &ShardSegment::reader) == 0) bytes += segment_memory_bytes(segment);
    }
    return bytes;
}

uint64_t ShardStore::memory_bytes() const {
    const MutexLock lock(state_->mutex);
    const State::View& view = *state_->view;
    uint64_t bytes =
        sizeof(State) + sizeof(StoreDirectory) + (view.buffer == nullptr ? 0 : view.buffer->memory_bytes());
    for (const ShardSegment& segment : view.segments) bytes += segment_memory_bytes(segment);
    for (const ShardSegment& segment : state_->visible->segments()) {
        const auto is_same = [&](const ShardSegment& other) { return other.reader == segment.reader; };
        if (std::none_of(view.segments.begin(), view.segments.end(), is_same)) bytes += segment_memory_bytes(segment);
    }
    return bytes + (state_->committed == nullptr ? 0 : state_->committed->record.user_data.size());
}

StoreStats ShardStore::stats() const {
    const MutexLock lock(state_->mutex);
    const State::View& view = *state_->view;
    StoreStats stats;
    stats.documents = live_count_of(view.segments) + (view.buffer == nullptr ? 0 : view.buffer->live_count());
    if (state_->committed != nullptr) {
        stats.file_segments = state_->committed->segments.size();
        for (const FileRecord& file : state_->committed->record.files) stats.disk_bytes += file.bytes;
    }
    stats.memory_segments = view.segments.size() - stats.file_segments;
    stats.merges = state_->merge_count;
    return stats;
}

bool ShardStore::wants_merge(const MergeSpace& space) const {
    if (state_->is_abandoned) return false;
    if (state_->directory->has_unused()) return true;
    return state_->next_merge(space).has_value();
}

bool ShardStore::pins_merged_files() const {
    return state_->pins_merged_files();
}

bool ShardStore::merge(const IsCancelled& is_cancelled, const MergeSpace& space) {
    State& state = *state_;
    const MutexLock merge_lock(state.merge_mutex);
    return state.run_merges([&]() REQUIRES(state.merge_mutex) {
        if (const std::optional<MergeRange> range = state.next_merge(space)) state.merge_files(*range, is_cancelled);
    });
}

bool ShardStore::force_merge(uint32_t segments_max, const IsCancelled& is_cancelled) {
    State& state = *state_;
    const MutexLock merge_lock(state.merge_mutex);
    return state.run_merges([&]() REQUIRES(state.merge_mutex) {
        if (state.last_commit() == nullptr) return;
        if (segments_max > 0 && state.last_commit()->segments.size() > segments_max) {
            const MergeRange range = choose_forced_merge(state.last_commit()->segments, segments_max);
            state.merge_files(range, is_cancelled);
        }
        // From back to front, because a segment without live documents disappears.
        for (size_t index = state.last_commit()->segments.size(); index-- > 0;) {
            const bool has_deletes = state.last_commit()->segments[index].live != nullptr;
            if (has_deletes) state.merge_files({index, 1}, is_cancelled);
        }
    });
}

std::optional<HeldCommit> ShardStore::hold_commit() const {
    const std::shared_ptr<const Commit> commit = state_->last_commit();
    if (commit == nullptr) return std::nullopt;
    HeldCommit held{commit->record.user_data, commit->record.encode(), {}, commit};
    for (const FileRecord& file : commit->record.files) held.files.push_back({file.name(), file.bytes});
    return held;
}

void ShardStore::install(FileSystem& files, const std::string& directory, std::string_view commit_bytes) {
    const CommitRecord record = CommitRecord::decode(commit_bytes);
    StoreDirectory target(files, directory);
    check_commit_files(target, record, target.list());
    for (const FileRecord& file : record.files) {
        verify_paged_file(target, file);
        target.sync(file.name());
    }
    target.replace(kCommitFileName, commit_bytes);
}

void ShardStore::verify() const {
    StoreDirectory& directory = *state_->directory;
    std::shared_ptr<const Commit> commit;
    {
        const MutexLock writer_lock(state_->writer_mutex);  // The commit file must not change meanwhile.
        commit = state_->own_committed();
        if (commit == nullptr) return;
        const std::vector<FileSystem::Entry> listing = directory.list();
        const std::optional<std::string> bytes = read_commit_file(directory, listing);
        if (!bytes) corrupt("the file ", directory.path_of(kCommitFileName), " is missing");
        check_commit_files(directory, CommitRecord::decode(*bytes), listing);
    }
    for (const FileRecord& file : commit->record.files) verify_paged_file(directory, file);
}

bool ShardStore::has_unlisted() const {
    const MutexLock lock(state_->mutex);
    return !state_->unlisted_files.empty();
}

void ShardStore::remove_unlisted() {
    {
        const MutexLock lock(state_->mutex);
        for (std::string& name : std::exchange(state_->unlisted_files, {}))
            state_->directory->mark_unused(std::move(name));
    }
    state_->directory->remove_unused();
}

std::vector<std::string> ShardStore::spilled_files() const {
    const MutexLock writer_lock(state_->writer_mutex);
    return state_->spilled_files();
}

void ShardStore::abandon() {
    state_->is_abandoned = true;
    state_->directory->abandon();
}

}  // namespace sandstore::search
