#include "search/store/surviving_documents.h"

#include <algorithm>
#include <functional>
#include <set>

#include "search/base/error.h"
#include "search/store/commit.h"
#include "search/store/paged_file.h"

namespace sandstore::search {
namespace {

// Returns the error if `read` meets damage.
std::optional<Error> damage_in(const std::function<void()>& read) {
    try {
        read();
        return std::nullopt;
    } catch (const Error& error) {
        if (error.type != kCorruptIndex) throw;
        return error;
    }
}

// Null if the segment's header or description is damaged.
std::shared_ptr<const SegmentReader> open_surviving_segment(const std::shared_ptr<StoreDirectory>& directory,
                                                            BlockCache& cache, const FileRecord& record) {
    std::shared_ptr<const SegmentReader> reader;
    damage_in([&] {
        const auto file = std::make_shared<const StoreFile>(directory, record);
        reader = std::make_shared<SegmentReader>(std::make_shared<PagedFile>(cache, file));
    });
    return reader;
}

}  // namespace

std::vector<SurvivingDocuments> SurvivingDocuments::open(FileSystem& files, BlockCache& cache, const std::string& path,
                                                         const StoreOptions& options) {
    const auto directory = std::make_shared<StoreDirectory>(files, path);
    const std::vector<FileSystem::Entry> listing = directory->list();
    SurvivingDocuments committed;
    CommitRecord commit;
    const auto read_commit = [&] {
        const std::optional<std::string> bytes = read_commit_file(*directory, listing);
        if (!bytes) return;
        commit = CommitRecord::decode(*bytes);
        committed.user_data_ = commit.user_data;
        check_commit_files(*directory, commit, listing);
    };
    committed.is_intact_ = !damage_in(read_commit);

    std::set<uint64_t> used;
    uint64_t last_segment = 0;
    for (const FileRecord& record : commit.files) {
        const std::optional<Error> damage = damage_in([&] { verify_paged_file(*directory, record); });
        committed.is_intact_ = committed.is_intact_ && !damage;
        if (record.kind == FileRecord::Kind::kSegment) {
            // Another file of the same name has valid pages too.
            const bool is_foreign = damage && damage->kind == Error::Kind::kForeignFile;
            committed.segments_.push_back(
                {is_foreign ? nullptr : open_surviving_segment(directory, cache, record), nullptr, 0});
            last_segment = record.number;
            used.insert(record.number);
        } else if (ShardSegment& segment = committed.segments_.back(); segment.reader != nullptr) {
            const auto read = [&] { segment.live = read_deletes({directory, record}, segment.reader->doc_count()); };
            if (!damage_in(read)) continue;
            segment.reader = nullptr;
            used.erase(last_segment);
        }
    }

    std::vector<SurvivingDocuments> cursors;
    if (committed.user_data_) cursors.push_back(std::move(committed));
    for (const FileSystem::Entry& entry : listing) {
        std::optional<FileRecord> record = FileRecord::of_name(entry.name);
        if (!record || record->kind != FileRecord::Kind::kSegment || used.contains(record->number)) continue;
        record->page_bytes = options.page_bytes;
        record->bytes = entry.bytes;
        if (entry.bytes == 0 || (entry.bytes - 1) % options.page_bytes < kPageChecksumBytes) continue;
        if (auto reader = open_surviving_segment(directory, cache, *record)) {
            cursors.emplace_back().segments_.push_back({std::move(reader), nullptr, 0});
        }
    }
    return cursors;
}

std::optional<uint64_t> SurvivingDocuments::live_count() const {
    uint64_t count = 0;
    for (const ShardSegment& segment : segments_) {
        if (segment.reader == nullptr) return std::nullopt;
        count += segment.live_count();
    }
    return count;
}

void SurvivingDocuments::rewind() {
    segment_ = 0;
    next_doc_ = 0;
    advance();
}

void SurvivingDocuments::advance() {
    follows_gap_ = false;
    for (; segment_ < segments_.size(); ++segment_, next_doc_ = 0) {
        const ShardSegment& segment = segments_[segment_];
        follows_gap_ = follows_gap_ || segment.reader == nullptr;
        while (segment.reader != nullptr && next_doc_ < segment.reader->doc_count()) {
            const DocId doc = next_doc_++;
            if (!damage_in([&] { document_ = segment.reader->document(doc); })) return;
            follows_gap_ = follows_gap_ || segment.is_live(doc);
        }
    }
}

}  // namespace sandstore::search
