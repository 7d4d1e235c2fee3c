#include "runtime/pages/page_salvage.h"

#include <leveldb/comparator.h>
#include <leveldb/options.h>
#include <leveldb/table.h>

#include <algorithm>
#include <memory>
#include <vector>
#include "runtime/crc32c.h"
#include "runtime/disk/page_format.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kKeyTagBytes = 8;  // LevelDB appends a type and a sequence number to each key in a table.

std::string untagged(const leveldb::Slice& key) {
    return {key.data(), key.size() - std::min(key.size(), kKeyTagBytes)};
}

class UntaggedOrder final : public leveldb::Comparator {
 public:
    int Compare(const leveldb::Slice& left, const leveldb::Slice& right) const override {
        return untagged(left).compare(untagged(right));
    }
    const char* Name() const override { return "untagged"; }
    void FindShortestSeparator(std::string*, const leveldb::Slice&) const override {}
    void FindShortSuccessor(std::string*) const override {}
};

// An unreadable table is empty. With `verify`, damaged blocks are skipped.
struct TableCursor {
    TableCursor(DiskEnv* env, const std::string& path, uint64_t bytes, bool verify) {
        leveldb::Options options;
        options.comparator = &order;
        options.paranoid_checks = true;
        leveldb::RandomAccessFile* opened_file = nullptr;
        leveldb::Table* opened = nullptr;
        opening = env->NewRandomAccessFile(path, &opened_file);
        if (opening.ok()) opening = leveldb::Table::Open(options, opened_file, bytes, &opened);
        file.reset(opened_file);
        table.reset(opened);
        leveldb::ReadOptions reads;
        reads.verify_checksums = verify;
        at.reset(table == nullptr ? leveldb::NewEmptyIterator() : table->NewIterator(reads));
    }
    std::string key() const { return at->Valid() ? untagged(at->key()) : ""; }
    leveldb::Status status() const { return opening.ok() ? at->status() : opening; }

    leveldb::Status opening;
    UntaggedOrder order;
    std::unique_ptr<leveldb::RandomAccessFile> file;
    std::unique_ptr<leveldb::Table> table;
    std::unique_ptr<leveldb::Iterator> at;
};

}  // namespace

const PageSalvage::KeyRange& PageSalvage::range_of(const std::string& path, uint64_t bytes) {
    const auto [known, is_new] = ranges_.try_emplace(path);
    if (is_new) {
        const TableCursor cursor(env_, path, bytes, true);
        cursor.at->SeekToFirst();
        std::string first = cursor.key();
        cursor.at->SeekToLast();
        if (cursor.at->status().ok()) known->second = {std::move(first), cursor.key()};
    }
    return known->second;
}

void PageSalvage::add_to_mirror(const std::string& key, std::string_view page, std::string* file) {
    std::string record;
    append_fixed32(crc32c(page, crc32c(key)), &record);
    append_frame(record.append(key).append(page), file);
}

leveldb::Status PageSalvage::read_mirror() {
    constexpr size_t kPageOffset = sizeof(uint32_t) + sizeof(uint64_t);
    DiskCall call;
    call.read(str_cat(folder_, "/", kMirrorFile), 0, kPageBytesMax);
    Payload read;
    if (leveldb::Status status = env_->run(call, &read); status.IsIOError()) return status;
    mirror_.emplace();
    const std::string file = read.to_string();
    for (std::string_view rest = file; !rest.empty();) {
        const std::string_view record = take_frame(&rest);
        if (record.size() > kPageOffset && fixed32_at(record, 0) == crc32c(record.substr(sizeof(uint32_t))))
            mirror_->emplace(record.substr(sizeof(uint32_t), sizeof(uint64_t)), record.substr(kPageOffset));
    }
    return {};
}

std::optional<std::string> PageSalvage::get(const std::string& key, leveldb::Status* failure) {
    const auto note = [failure](const leveldb::Status& status) {
        if (status.IsIOError()) *failure = status;
    };
    if (!mirror_) note(read_mirror());
    if (mirror_ && mirror_->contains(key)) return mirror_->at(key);
    DiskCall call;
    call.list(folder_);
    pb::DiskReply listed;
    Payload unused;
    if (const leveldb::Status status = env_->run(call, &unused, &listed); !status.ok()) {
        note(status);
        return std::nullopt;
    }
    std::vector<std::pair<std::string, uint64_t>> tables;  // The paths and sizes of those that may have the key.
    for (const pb::DiskFile& file : listed.files()) {
        if (!file.name().ends_with(".ldb")) continue;
        std::string path = folder_ + "/" + file.name();
        const KeyRange& range = range_of(path, file.size());
        if (key < range.first || (!range.last.empty() && key > range.last)) continue;
        tables.emplace_back(std::move(path), file.size());
    }
    const auto number = [](const auto& table) { return std::pair(table.first.size(), table.first); };
    std::ranges::sort(tables, std::greater(), number);  // Newest first.
    for (const auto& [path, bytes] : tables) {
        // Small pages share a block, whose damage may be in another of them.
        const TableCursor cursor(env_, path, bytes, false);
        cursor.at->Seek(key + std::string(kKeyTagBytes, '\0'));
        if (cursor.key() == key && !cursor.at->value().empty()) return cursor.at->value().ToString();
        note(cursor.status());
    }
    return std::nullopt;
}

}  // namespace sandstore
