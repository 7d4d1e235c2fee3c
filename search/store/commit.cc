#include "search/store/commit.h"

#include <algorithm>

#include "runtime/crc32c.h"
#include "search/store/file_header.h"
#include "search/store/paged_file.h"

namespace sandstore::search {

namespace {

constexpr uint64_t kCommitReadBytes = uint64_t{16} << 20;

const FileSystem::Entry* find_listed(const std::vector<FileSystem::Entry>& listing, std::string_view name) {
    const auto found =
        std::find_if(listing.begin(), listing.end(), [&](const auto& entry) { return entry.name == name; });
    return found == listing.end() ? nullptr : &*found;
}

}  // namespace

std::shared_ptr<const LiveDocs> read_deletes(const StoreFile& file, uint32_t doc_count) {
    std::string content;
    verify_paged_file(*file.directory, file.record, &content);
    ByteReader reader(content);
    check_store_file_header(reader, kDeletesMagic);
    const auto require = [&](bool condition) {
        if (!condition) corrupt(file.directory->path_of(file.record.name()), " does not fit its segment");
    };
    require(reader.varint() == doc_count);
    auto live = std::make_shared<LiveDocs>(doc_count);
    DocId next_doc = 0;
    for (size_t left = reader.count(); left > 0; --left) {
        const uint64_t gap = reader.varint();
        require(gap < doc_count - next_doc);
        next_doc += static_cast<DocId>(gap);
        live->remove(next_doc++);
    }
    require(reader.at_end());
    return live;
}

std::string CommitRecord::encode() const {
    std::string bytes = store_file_header(kCommitMagic);
    ByteWriter writer(&bytes);
    writer.string(user_data);
    writer.varint(next_file_number);
    writer.varint(files.size());
    for (const FileRecord& file : files) {
        writer.fixed(file.kind);
        writer.varint(file.number);
        writer.varint(file.page_bytes);
        writer.varint(file.bytes);
        writer.fixed(file.digest);
    }
    writer.fixed(crc32c(bytes));
    return bytes;
}

CommitRecord CommitRecord::decode(std::string_view bytes) {
    const std::string_view body = bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(uint32_t)));
    if (ByteReader(bytes.substr(body.size())).fixed<uint32_t>() != crc32c(body)) {
        corrupt("checksum failed in the commit file of a search index");
    }
    ByteReader reader(body);
    check_store_file_header(reader, kCommitMagic);
    const auto require = [](bool condition) {
        if (!condition) corrupt("the commit file of a search index has an invalid list of files");
    };
    CommitRecord record;
    record.user_data = reader.string();
    record.next_file_number = reader.varint();
    require(record.next_file_number <= INT64_MAX);
    std::vector<uint64_t> numbers;
    for (size_t left = reader.count(); left > 0; --left) {
        FileRecord file;
        file.kind = reader.fixed<FileRecord::Kind>();
        file.number = reader.varint();
        const uint64_t page_bytes = reader.varint();
        file.bytes = reader.varint();
        file.digest = reader.fixed<uint32_t>();
        const bool follows_segment = !record.files.empty() && record.files.back().kind == FileRecord::Kind::kSegment;
        require(file.kind == FileRecord::Kind::kSegment ||
                (file.kind == FileRecord::Kind::kDeletes && follows_segment));
        require(file.number < record.next_file_number && page_bytes >= kPageBytesMin && page_bytes <= kPageBytesMax);
        require(file.bytes > 0 && file.bytes <= INT64_MAX && (file.bytes - 1) % page_bytes >= kPageChecksumBytes);
        file.page_bytes = static_cast<uint32_t>(page_bytes);
        record.files.push_back(file);
        numbers.push_back(file.number);
    }
    std::sort(numbers.begin(), numbers.end());
    require(reader.at_end() && std::adjacent_find(numbers.begin(), numbers.end()) == numbers.end());
    return record;
}

std::shared_ptr<const Commit> Commit::open(const std::shared_ptr<StoreDirectory>& directory, BlockCache& cache,
                                           const std::vector<FileSystem::Entry>& listing) {
    const std::optional<std::string> bytes = read_commit_file(*directory, listing);
    if (!bytes) return nullptr;
    auto commit = std::make_shared<Commit>();
    commit->record = CommitRecord::decode(*bytes);
    check_commit_files(*directory, commit->record, listing);
    uint64_t doc_count = 0;
    for (const FileRecord& record : commit->record.files) {
        auto file = std::make_shared<const StoreFile>(directory, record);
        if (record.kind == FileRecord::Kind::kSegment) {
            commit->add({std::make_shared<SegmentReader>(std::make_shared<PagedFile>(cache, file)), nullptr, 0},
                        nullptr);
            doc_count += commit->segments.back().reader->doc_count();
        } else {
            commit->segments.back().live = read_deletes(*file, commit->segments.back().reader->doc_count());
            commit->deletes_files.back() = std::move(file);
        }
    }
    if (doc_count >= kNoMoreDocs) corrupt(directory->path_of(kCommitFileName), " has too many documents: ", doc_count);
    return commit;
}

void Commit::add(const ShardSegment& segment, std::shared_ptr<const StoreFile> deletes_file) {
    segments.push_back(segment);
    deletes_files.push_back(std::move(deletes_file));
}

std::vector<FileRecord> Commit::files() const {
    std::vector<FileRecord> records;
    for (size_t i = 0; i < segments.size(); ++i) {
        records.push_back(segments[i].reader->file().file()->record);
        if (deletes_files[i] != nullptr) records.push_back(deletes_files[i]->record);
    }
    return records;
}

std::optional<std::string> read_commit_file(StoreDirectory& directory, const std::vector<FileSystem::Entry>& listing) {
    const FileSystem::Entry* entry = find_listed(listing, kCommitFileName);
    if (entry == nullptr) return std::nullopt;
    std::string bytes;
    while (bytes.size() < entry->bytes) {
        bytes += directory.read(kCommitFileName, bytes.size(), std::min(kCommitReadBytes, entry->bytes - bytes.size()));
    }
    return bytes;
}

void check_commit_files(const StoreDirectory& directory, const CommitRecord& record,
                        const std::vector<FileSystem::Entry>& listing) {
    for (const FileRecord& file : record.files) {
        const FileSystem::Entry* entry = find_listed(listing, file.name());
        if (entry == nullptr) corrupt("the file ", directory.path_of(file.name()), " is missing");
        if (entry->bytes != file.bytes) {
            corrupt("the file ", directory.path_of(file.name()), " has ", entry->bytes, " bytes instead of ",
                    file.bytes);
        }
    }
}

void write_deletes(const ShardSegment& segment, const std::shared_ptr<StoreFile>& file) {
    const uint32_t doc_count = segment.reader->doc_count();
    std::string content = store_file_header(kDeletesMagic);
    ByteWriter writer(&content);
    writer.varint(doc_count);
    writer.varint(segment.live->deleted_count());
    const std::span<const uint64_t> words = segment.live->words();
    uint64_t next_doc = 0;
    for (size_t word = 0; word < words.size(); ++word) {
        for (uint64_t deleted = ~words[word]; deleted != 0; deleted &= deleted - 1) {
            const uint64_t doc = word * 64 + std::countr_zero(deleted);
            if (doc >= doc_count) break;
            writer.varint(doc - next_doc);
            next_doc = doc + 1;
        }
    }
    PagedWriter out(file);
    out.append(content);
    out.finish();
}

}  // namespace sandstore::search
