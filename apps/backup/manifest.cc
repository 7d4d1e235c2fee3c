#include "apps/backup/manifest.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "actors/fs/file_coding.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {

// --- Checking --------------------------------------------------------------------------------------------------------

std::string EntryChecker::path_of(const pb::BackupEntry& entry) const {
    std::string path = entry.name();
    uint64_t at = entry.parent();
    for (size_t depth = 0; depth <= directory_count_; ++depth) {
        const auto found = directories_.find(at);
        if (!found || found->parent() == 0) break;
        path = str_cat(found->name(), "/", path);
        at = found->parent();
    }
    return str_cat("/", path);
}

std::string EntryChecker::check(const pb::BackupEntry& entry) {
    const bool root = directory_count_ == 0;
    const std::string& name = entry.name();
    if (entry.inode() == 0) return "an entry has no inode";
    if (root) {
        if (!entry.directory() || !name.empty() || entry.parent() != 0) return "the first entry is not the root";
    } else {
        if (!directories_.contains(entry.parent())) return "an entry comes before its directory";
        if (name.empty() || name.size() > 255 || name == "." || name == ".." || name.find('/') != std::string::npos ||
            name.find('\0') != std::string::npos) {
            return "an entry has an invalid name";
        }
    }
    if (entry.mode() > 07777) return "an entry has an invalid mode";
    if (entry.copies() > kOwnCopiesMax || !is_coding(coding_of(entry.coding()))) {
        return "an entry has an invalid replication factor or erasure coding";
    }
    if (entry.other_name()) {
        ++file_count_;
        return linked_.contains(entry.inode()) ? "" : "a hard link comes before its target";
    }
    if (entry.has_other_names()) linked_.put(entry.inode());
    const bool is_link = entry.type() == pb::FILE_TYPE_SYMBOLIC_LINK;
    if (is_link != !entry.target().empty() || (is_link && entry.target().size() != entry.size())) {
        return "a symbolic link's target does not match its attributes";
    }
    if (entry.directory()) {
        if (entry.extents_size() > 0 || entry.size() > 0) return "a directory has content";
        if (directories_.contains(entry.inode())) return "a directory appears twice";
        directories_.put(entry.inode(), entry);
        ++directory_count_;
        return {};
    }
    uint64_t end = 0;
    for (const pb::BackupExtent& extent : entry.extents()) {
        if (extent.chunk() >= chunks_.size()) return "an extent refers to an unknown chunk";
        const pb::BackupChunk& chunk = chunks_[extent.chunk()];
        if (extent.chunk_offset() > chunk.length() || extent.length() > chunk.length() - extent.chunk_offset()) {
            return "an extent is outside of its chunk";
        }
        if (extent.length() == 0 || extent.offset() < end || extent.offset() > entry.size() ||
            extent.length() > entry.size() - extent.offset()) {
            return "an extent is outside of its file, or overlaps another";
        }
        end = extent.offset() + extent.length();
        file_bytes_ += extent.length();
    }
    ++file_count_;
    return {};
}

std::string EntryChecker::finish(const pb::BackupHeader& header) const {
    if (directory_count_ != header.directories() || file_count_ != header.files() ||
        file_bytes_ != header.file_bytes()) {
        return "the counts in the header do not match the contents";
    }
    return {};
}

// --- Reading ---------------------------------------------------------------------------------------------------------

std::unique_ptr<ManifestReader> ManifestReader::open(BackupStorage& storage, const std::string& name,
                                                     std::string* error, const BackupCipher* cipher,
                                                     const std::string& copy) {
    std::vector<std::string> copies = {name};
    if (!copy.empty()) copies.push_back(copy);
    std::unique_ptr<ManifestReader> reader(new ManifestReader({storage, name, copies, cipher}));
    const std::string& path = reader->path_ = storage.address_of(name);
    pb::BackupRecord first;
    if (!reader->read_record(&first) || !first.has_header()) {
        *error = reader->problem_.empty() ? str_cat(path, ": the header is missing") : reader->problem_;
        return nullptr;
    }
    reader->header_ = first.header();
    if (reader->header_.format() < kBackupFormat || reader->header_.format() > kBackupFormatWithPacks) {
        *error = str_cat(path, ": a backup of format ", reader->header_.format(), "; this program reads formats up to ",
                         kBackupFormatWithPacks);
        return nullptr;
    }
    if (reader->header_.format() >= kBackupFormatWithTables && !reader->read_tables()) {
        *error = reader->problem_;
        return nullptr;
    }
    return reader;
}

bool ManifestReader::read_tables() {
    is_ahead_ = true;
    while (read_record(&ahead_)) {
        const bool is_table = ahead_.has_entry() && !ahead_.entry().directory();
        if (!is_table) return true;
        tables_.push_back(std::move(*ahead_.mutable_entry()));
    }
    return false;
}

std::string ManifestReader::problem_with_tables(const BackupChunks& chunks) const {
    std::string_view last;
    for (const pb::BackupEntry& table : tables_) {
        if (table.name() <= last || table.parent() != 0) return "tables are out of order";
        last = table.name();
        uint64_t end = 0;
        for (const pb::BackupExtent& extent : table.extents()) {
            if (extent.chunk() >= chunks.size()) return "a table refers to an unknown chunk";
            const bool is_whole = extent.length() == chunks[extent.chunk()].length() && extent.chunk_offset() == 0;
            if (!is_whole || extent.offset() != end) return "a table's extents do not match its chunks";
            end += extent.length();
        }
    }
    return {};
}

bool ManifestReader::fail(std::string_view what) {
    problem_ = str_cat(path_, ": damaged at offset ", file_.offset(), ": ", what);
    done_ = true;
    return false;
}

bool ManifestReader::read_record(pb::BackupRecord* record) {
    const std::string problem = file_.next(record);
    return problem.empty() || fail(problem);
}

bool ManifestReader::read_chunks(BackupChunks* chunks) {
    *chunks = {};
    uint64_t chunk_bytes = 0;
    while (true) {
        if (!std::exchange(is_ahead_, false) && !read_record(&ahead_)) return false;
        if (!ahead_.has_chunk()) break;
        if (ahead_.chunk().length() == 0 || ahead_.chunk().length() > kManifestRecordBytesMax) {
            return fail("a chunk's length is out of bounds");
        }
        chunk_bytes += ahead_.chunk().length();
        chunks->push_back(ahead_.chunk());
    }
    if (chunks->size() != header_.chunks() || chunk_bytes != header_.chunk_bytes()) {
        return fail("the chunks do not match the header");
    }
    if (const std::string problem = problem_with_tables(*chunks); !problem.empty()) return fail(problem);
    checker_ = std::make_unique<EntryChecker>(*chunks);
    return true;
}

bool ManifestReader::next(pb::BackupEntry* entry) {
    SANDSTORE_CHECK(checker_ != nullptr, "the chunks are read first");
    if (done_) return false;
    if (ahead_.has_entry()) {
        *entry = std::move(*ahead_.mutable_entry());
        if (const std::string problem = checker_->check(*entry); !problem.empty()) return fail(problem);
        return read_record(&ahead_);
    }
    if (!ahead_.has_trailer()) return fail("a record is out of order");
    if (!file_.ends_with(ahead_.trailer())) return fail("the number of records does not match the trailer");
    if (const std::string problem = checker_->finish(header_); !problem.empty()) return fail(problem);
    done_ = true;
    return false;
}

}  // namespace sandstore
