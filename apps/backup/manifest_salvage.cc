#include "apps/backup/manifest_salvage.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

pb::BackupEntry stand_in_directory(uint64_t inode) {
    pb::BackupEntry entry;
    entry.set_inode(inode);
    entry.set_directory(true);
    entry.set_mode(0700);  // Its permissions are not known.
    if (inode == kRootInode) return entry;
    entry.set_parent(kRootInode);
    entry.set_name(str_cat("lost+found-", inode));
    return entry;
}

// `gaps` has, for each damaged stretch, the number of chunks that were found before it. Extents name chunks by
// position, which is certain before the first gap and after the last, and between them if each gap has cost exactly one
// chunk.
void number_chunks(const BackupChunks& found, const std::vector<size_t>& gaps, size_t total, BackupChunks* chunks) {
    pb::BackupChunk unknown;
    unknown.set_length(kManifestRecordBytesMax);
    const size_t lost = total - found.size();
    const bool is_one_each = !gaps.empty() && lost == gaps.size() && gaps.front() > 0 && gaps.back() < found.size();
    for (size_t i = 0; i < found.size(); ++i) {
        const auto passed = static_cast<size_t>(std::ranges::upper_bound(gaps, i) - gaps.begin());
        if (lost != 0 && passed != 0 && passed != gaps.size() && !is_one_each) continue;
        while (chunks->size() < i + (passed == 0 || is_one_each ? passed : lost)) chunks->push_back(unknown);
        chunks->push_back(found[i]);
    }
    while (chunks->size() < total) chunks->push_back(unknown);
}

}  // namespace

ManifestSalvage::ManifestSalvage(RecordFileReader file, const std::string& backup_id) : file_(std::move(file)) {
    header_.set_backup_id(backup_id);
}

bool ManifestSalvage::advance() {
    if (file_.next(&ahead_).empty()) return false;
    if (!file_.skip_damage(&ahead_)) ahead_.mutable_trailer();
    return true;
}

bool ManifestSalvage::read_chunks(BackupChunks* chunks) {
    BackupChunks found;
    std::vector<size_t> gaps;
    while (true) {
        if (advance() && !file_.has_skipped_only_first()) gaps.push_back(found.size());
        const bool is_table = ahead_.has_entry() && ahead_.entry().inode() == 0;
        if (!ahead_.has_header() && !is_table && !ahead_.has_chunk()) break;
        if (ahead_.has_header()) header_ = ahead_.header();
        if (is_table) tables_.push_back(ahead_.entry());
        if (ahead_.has_chunk()) found.push_back(ahead_.chunk());
        if (found.size() == 0) gaps.clear();  // They precede the chunks.
    }
    size_t total = header_.chunks();
    if (header_.format() == 0) {  // The header is lost, so nothing can be counted from the end.
        total = gaps.empty() ? found.size() : gaps.front();
        BackupChunks certain;
        while (certain.size() < total) certain.push_back(found[certain.size()]);
        found = std::move(certain);
    }
    *chunks = {};
    if (header_.format() > kBackupFormatWithPacks || total < found.size() ||
        (ahead_.has_trailer() && tables_.empty())) {
        problem_ = "nothing in it can be used";
        return false;
    }
    number_chunks(found, gaps, total, chunks);
    std::erase_if(tables_, [total](const pb::BackupEntry& table) {
        return std::ranges::any_of(table.extents(), [total](const auto& extent) { return extent.chunk() >= total; });
    });
    checker_ = std::make_unique<EntryChecker>(*chunks);
    return true;
}

bool ManifestSalvage::next(pb::BackupEntry* entry) {
    do {
        const uint64_t parent = ahead_.entry().parent();
        if (!checker_->has_directory(kRootInode) && ahead_.entry().inode() != kRootInode) {
            *entry = stand_in_directory(kRootInode);
        } else if (ahead_.has_trailer()) {
            return false;
        } else if (parent != 0 && checker_->has_directory(kRootInode) && !checker_->has_directory(parent)) {
            *entry = stand_in_directory(parent);
        } else {
            *entry = ahead_.entry();
            advance();
        }
    } while (!checker_->check(*entry).empty());
    return true;
}

}  // namespace sandstore
