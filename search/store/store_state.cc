#include "search/store/store_state.h"

#include <algorithm>

#include "runtime/check.h"
#include "search/base/error.h"
#include "search/store/segment_merger.h"

namespace sandstore::search {

namespace {

// A merge reads each page about once. It has a cache of its own so that it does not evict the pages of searches.
constexpr uint64_t kMergeCachePagesPerInput = 32;
constexpr uint64_t kMergeCacheDictionaryBytes = 512 << 10;

void check_store_options(const StoreOptions& options) {
    SANDSTORE_CHECK(options.page_bytes >= kPageBytesMin && options.page_bytes <= kPageBytesMax, options.page_bytes);
    SANDSTORE_CHECK(options.dictionary_block_keys >= 2 && options.dictionary_block_keys <= 256,
                    options.dictionary_block_keys);
    SANDSTORE_CHECK(options.postings_group_blocks >= 1 && options.postings_group_blocks <= 256,
                    options.postings_group_blocks);
    SANDSTORE_CHECK(std::has_single_bit(options.column_block_docs) && options.column_block_docs <= kColumnBlockDocsMax,
                    options.column_block_docs);
    SANDSTORE_CHECK(options.stored_block_bytes <= kStoredBlockTargetBytesMax, options.stored_block_bytes);
    SANDSTORE_CHECK(options.merge_factor >= 2 && options.memory_merge_factor >= 2, options.merge_factor, " ",
                    options.memory_merge_factor);
}

// Replaces the range with `merged`, or with nothing if that has no reader.
void replace_segments(std::vector<ShardSegment>& segments, MergeRange range, const ShardSegment& merged) {
    const auto first = segments.begin() + static_cast<ptrdiff_t>(range.first);
    const auto after = segments.erase(first, first + static_cast<ptrdiff_t>(range.count));
    if (merged.reader != nullptr) segments.insert(after, merged);
}

}  // namespace

size_t count_file_segments(std::span<const ShardSegment> segments) {
    const auto is_file = [](const ShardSegment& segment) { return !segment.reader->is_in_memory(); };
    return std::partition_point(segments.begin(), segments.end(), is_file) - segments.begin();
}

ShardStore::State::State(FileSystem& files, BlockCache& block_cache, std::string path,
                         const StoreOptions& store_options, Unlisted unlisted)
    : cache(block_cache), options(store_options), directory(std::make_shared<StoreDirectory>(files, std::move(path))) {
    check_store_options(options);
    const std::vector<FileSystem::Entry> listing = directory->list();
    committed = Commit::open(directory, cache, listing);
    std::vector<std::string> used = {std::string(kCommitFileName)};
    if (committed != nullptr) {
        next_file_number_ = committed->record.next_file_number;
        for (const FileRecord& file : committed->record.files) used.push_back(file.name());
    }
    for (const FileSystem::Entry& entry : listing) {
        if (std::find(used.begin(), used.end(), entry.name) != used.end()) continue;
        if (unlisted == Unlisted::kRemove) {
            directory->remove(entry.name);
        } else if (const std::optional<FileRecord> file = FileRecord::of_name(entry.name)) {
            next_file_number_ = std::max<uint64_t>(next_file_number_, file->number + 1);
            unlisted_files.push_back(entry.name);
        }
    }
    replace_view(committed == nullptr ? std::vector<ShardSegment>() : committed->segments, nullptr);
    visible = snapshot();
}

std::optional<ShardStore::State::Found> ShardStore::State::find(std::string_view id, bool wants_record) const {
    MutexLock lock(mutex);
    const std::shared_ptr<const View> current = view;
    const auto find_buffered = [&]() REQUIRES(mutex) {
        return current->buffer == nullptr ? nullptr : current->buffer->find(id);
    };
    const WriteBuffer::Document* buffered = find_buffered();
    Found found;
    if (buffered == nullptr) {
        lock.unlock();
        // Only the newest document with the id can be live.
        for (size_t index = current->segments.size(); index-- > 0 && found.segment == nullptr;) {
            const std::shared_ptr<const SegmentReader>& reader = current->segments[index].reader;
            if (const std::optional<DocId> doc = reader->find_id(id)) found = {reader, index, *doc, {}, {}};
        }
        lock.lock();
        buffered = find_buffered();  // A concurrent put may have replaced the document.
    }
    if (buffered != nullptr) {
        if (!buffered->is_live) return std::nullopt;
        const std::string_view record = wants_record ? current->buffer->record_of(*buffered) : std::string_view();
        return Found{nullptr, 0, 0, buffered->version, std::string(record)};
    }
    if (found.segment == nullptr || !current->segments[found.segment_index].is_live(found.doc)) return std::nullopt;
    return found;
}

std::shared_ptr<const Commit> ShardStore::State::last_commit() const {
    const MutexLock lock(mutex);
    return committed;
}

// While a reader keeps the files that merges replace, each further rewrite would take space instead of freeing it.
std::optional<MergeRange> ShardStore::State::next_merge(const MergeSpace& space) const {
    const std::shared_ptr<const Commit> commit = last_commit();
    if (commit == nullptr) return std::nullopt;
    if (space.is_short && !pins_merged_files()) {
        if (const std::optional<MergeRange> range = choose_reclaiming_merge(commit->segments)) return range;
    }
    MergeLimits limits{options.merge_factor, options.merge_floor_bytes, options.merged_bytes_max,
                       options.deleted_percent_max};
    if (space.merged_bytes_max != 0)
        limits.merged_bytes_max = std::min(limits.merged_bytes_max, space.merged_bytes_max);
    return choose_merge(commit->segments, limits);
}

bool ShardStore::State::pins_merged_files() const {
    const MutexLock lock(mutex);
    return !merged_file_.expired();
}

void ShardStore::State::remove(const Found& found, std::string_view id) {
    has_invisible_writes = true;
    if (found.segment == nullptr) return view->buffer->remove(id);
    ShardSegment& segment = view->segments[found.segment_index];
    LiveDocs*& writable = view->writable[found.segment_index];
    if (writable == nullptr) {
        auto copy = segment.live == nullptr ? std::make_shared<LiveDocs>(segment.reader->doc_count())
                                            : std::make_shared<LiveDocs>(*segment.live);
        writable = copy.get();
        segment.live = std::move(copy);
    }
    writable->remove(found.doc);
}

void ShardStore::State::replace_view(std::vector<ShardSegment> segments, std::shared_ptr<WriteBuffer> buffer) {
    auto next = std::make_shared<View>();
    next->writable.resize(segments.size());
    for (const ShardSegment& segment : segments) next->segment_docs += segment.reader->doc_count_with_nested();
    next->segments = std::move(segments);
    next->buffer = std::move(buffer);
    view = std::move(next);
}

std::shared_ptr<const ShardReader> ShardStore::State::snapshot() {
    std::fill(view->writable.begin(), view->writable.end(), nullptr);
    std::vector<ShardSegment> segments;
    segments.reserve(view->segments.size());
    for (const ShardSegment& segment : view->segments) {
        if (segment.live_count() > 0) segments.push_back(segment);
    }
    return std::make_shared<ShardReader>(std::move(segments), cache.new_owner());
}

// Returns a segment without a reader if no input document is live.
ShardSegment ShardStore::State::merge_into(PagedWriter out, std::span<const ShardSegment> inputs,
                                           const IsCancelled& is_cancelled) {
    if (live_count_of(inputs) == 0) return {};
    if (inputs.size() == 1 && inputs[0].live == nullptr && inputs[0].reader->is_in_memory()) {
        out.append(inputs[0].reader->file().memory());
    } else {
        merge_segments(inputs, options, is_cancelled, &out);
    }
    return {std::make_shared<SegmentReader>(out.finish_and_open(cache)), nullptr, 0};
}

// Turns the write buffer into a segment in memory, and merges small ones there.
void ShardStore::State::seal_buffer() {
    const size_t files = count_file_segments(own_view()->segments);
    std::vector<ShardSegment> segments = own_view()->segments;
    if (own_view()->buffer != nullptr && own_view()->buffer->live_count() > 0) {
        PagedWriter out;
        std::shared_ptr<const LiveDocs> live = own_view()->buffer->write(options, segments, &out);
        segments.push_back({std::make_shared<SegmentReader>(out.finish_and_open(cache)), std::move(live), 0});
    }
    const auto is_empty = [](const ShardSegment& segment) { return segment.live_count() == 0; };
    segments.erase(std::remove_if(segments.begin() + static_cast<ptrdiff_t>(files), segments.end(), is_empty),
                   segments.end());
    const MergeLimits limits{options.memory_merge_factor, 0, options.memory_merged_bytes_max, 100};
    while (std::optional<MergeRange> range = choose_merge(std::span(segments).subspan(files), limits)) {
        range->first += files;
        replace_segments(segments, *range, merge_into({}, std::span(segments).subspan(range->first, range->count)));
    }
    const std::shared_ptr<View> old = own_view();  // Frees the buffer after the mutex is released.
    const MutexLock lock(mutex);
    replace_view(std::move(segments), nullptr);
}

std::shared_ptr<StoreFile> ShardStore::State::new_file(FileRecord::Kind kind) {
    return std::make_shared<StoreFile>(directory, FileRecord{kind, next_file_number_++, options.page_bytes, 0, 0});
}

std::shared_ptr<const StoreFile> ShardStore::State::new_deletes_file(const ShardSegment& segment) {
    if (segment.live == nullptr) return nullptr;
    std::shared_ptr<StoreFile> file = new_file(FileRecord::Kind::kDeletes);
    write_deletes(segment, file);
    return file;
}

bool ShardStore::State::is_commit_file_unchanged() {
    try {
        const std::optional<std::string> bytes = read_commit_file(*directory, directory->list());
        return own_committed() == nullptr ? !bytes : bytes == own_committed()->record.encode();
    } catch (const Error&) {
        return false;
    }
}

// Makes `commit`, whose files are synced, the last one, and `segments` with `buffer` the current view.
void ShardStore::State::write_commit(const std::shared_ptr<Commit>& commit, std::vector<ShardSegment> segments,
                                     std::shared_ptr<WriteBuffer> buffer) {
    commit->record.next_file_number = next_file_number_;
    commit->record.files = commit->files();
    try {
        directory->replace(kCommitFileName, commit->record.encode());
    } catch (const Error&) {
        if (!is_commit_file_unchanged()) doubtful_commits_.push_back(commit);
        throw;
    }
    doubtful_commits_.clear();
    const MutexLock lock(mutex);
    committed = commit;
    replace_view(std::move(segments), std::move(buffer));
    // The same documents in other segments. Otherwise the old segments stay in use until the next refresh.
    if (!has_invisible_writes) visible = snapshot();
}

// Writes the buffer and the segments in memory to one file. Returns a segment without a reader if they are empty.
ShardSegment ShardStore::State::write_from_memory() {
    const size_t files = count_file_segments(own_view()->segments);
    // In a bulk load, all new documents are in the buffer, which then goes to its file without a copy in memory.
    const std::shared_ptr<WriteBuffer> buffer = own_view()->buffer;
    if (buffer != nullptr && buffer->live_count() == buffer->doc_count() && own_view()->segments.size() == files) {
        PagedWriter out(new_file(FileRecord::Kind::kSegment));
        buffer->write(options, own_view()->segments, &out);
        return {std::make_shared<SegmentReader>(out.finish_and_open(cache)), nullptr, 0};
    }
    seal_buffer();
    if (own_view()->segments.size() == files) return {};
    return merge_into(PagedWriter(new_file(FileRecord::Kind::kSegment)),
                      std::span(own_view()->segments).subspan(files));
}

void ShardStore::State::spill() {
    const ShardSegment written = write_from_memory();
    std::vector<ShardSegment> segments = own_view()->segments;
    const size_t files = count_file_segments(segments);
    replace_segments(segments, {files, segments.size() - files}, written);
    {
        const std::shared_ptr<View> old = own_view();  // Frees the buffer after the mutex is released.
        const MutexLock lock(mutex);
        replace_view(std::move(segments), nullptr);
        if (!has_invisible_writes) visible = snapshot();
    }
    spill_visible();
}

// Until the next refresh, which may never come, searches need the segments in memory that the last one saw.
void ShardStore::State::spill_visible() {
    const std::shared_ptr<const ShardReader> old = own_visible();
    const size_t files = count_file_segments(old->segments());
    if (files == old->segments().size()) return;
    std::vector<ShardSegment> segments(old->segments().begin(), old->segments().end());
    replace_segments(segments, {files, segments.size() - files},
                     merge_into(PagedWriter(new_file(FileRecord::Kind::kSegment)), old->segments().subspan(files)));
    const MutexLock lock(mutex);
    visible = std::make_shared<ShardReader>(std::move(segments), cache.new_owner());
}

std::vector<std::string> ShardStore::State::spilled_files() const {
    std::vector<std::string> names;
    if (!doubtful_commits_.empty()) return names;
    const size_t files = count_file_segments(own_view()->segments);
    for (size_t i = own_committed() == nullptr ? 0 : own_committed()->segments.size(); i < files; ++i) {
        names.push_back(own_view()->segments[i].reader->file().file()->record.name());
    }
    return names;
}

void ShardStore::State::commit(std::string_view user_data) {
    const size_t kept = own_committed() == nullptr ? 0 : own_committed()->segments.size();
    const size_t files = count_file_segments(own_view()->segments);
    auto next = std::make_shared<Commit>();
    next->record.user_data = user_data;
    for (size_t i = 0; i < files; ++i) {
        const ShardSegment& segment = own_view()->segments[i];
        if (segment.live_count() == 0 && !is_merging_) continue;
        const bool is_unchanged = i < kept && segment.live_count() == own_committed()->segments[i].live_count();
        next->add(segment, is_unchanged ? own_committed()->deletes_files[i] : new_deletes_file(segment));
    }
    if (const ShardSegment written = write_from_memory(); written.reader != nullptr) next->add(written, nullptr);
    write_commit(next, next->segments, nullptr);
}

bool ShardStore::State::run_merges(const std::function<void()>& work) {
    const auto set_merging = [this](bool is_merging) {
        directory->remove_unused();
        const MutexLock lock(writer_mutex);
        is_merging_ = is_merging;
    };
    set_merging(true);
    bool is_complete = true;
    try {
        work();
    } catch (const MergeCancelled&) {
        is_complete = false;
    } catch (...) {
        set_merging(false);
        throw;
    }
    set_merging(false);
    return is_complete;
}

void ShardStore::State::merge_files(MergeRange range, const IsCancelled& is_cancelled) {
    directory->remove_unused();
    // Only committed deletes are dropped, so the result can replace the inputs in the last commit without changing it.
    BlockCache merge_cache(range.count * kMergeCachePagesPerInput * options.page_bytes + kMergeCacheDictionaryBytes);
    std::vector<ShardSegment> inputs;
    uint64_t live_bytes = 0;
    {
        const std::shared_ptr<const Commit> commit = last_commit();
        for (const ShardSegment& segment : std::span(commit->segments).subspan(range.first, range.count)) {
            live_bytes += segment.reader->file().file()->record.bytes / std::max(segment.reader->doc_count(), 1U) *
                          segment.live_count();
            auto file = std::make_shared<PagedFile>(merge_cache, segment.reader->file().file());
            inputs.push_back({std::make_shared<SegmentReader>(std::move(file)), segment.live, 0});
        }
    }
    const std::shared_ptr<void> space = directory->reserve(live_bytes);
    ShardSegment merged = merge_into(PagedWriter(new_file(FileRecord::Kind::kSegment)), inputs, is_cancelled);

    const MutexLock writer_lock(writer_mutex);
    auto next = std::make_shared<Commit>();
    next->record.user_data = own_committed()->record.user_data;
    merged.live = deletes_since_merge(inputs, std::span(own_committed()->segments).subspan(range.first, range.count));
    for (size_t i = 0; i < own_committed()->segments.size(); ++i) {
        if (i < range.first || i >= range.first + range.count) {
            next->add(own_committed()->segments[i], own_committed()->deletes_files[i]);
        } else if (i == range.first && merged.reader != nullptr) {
            next->add(merged, new_deletes_file(merged));
        }
    }
    std::vector<ShardSegment> segments = own_view()->segments;
    merged.live = deletes_since_merge(inputs, std::span(segments).subspan(range.first, range.count));
    replace_segments(segments, range, merged);
    write_commit(next, std::move(segments), own_view()->buffer);
    const MutexLock lock(mutex);
    ++merge_count;
    merged_file_ = inputs.front().reader->file().file();
}

}  // namespace sandstore::search
