#include "runtime/pages/page_salvage.h"

#include <leveldb/comparator.h>
#include <leveldb/options.h>
#include <leveldb/table.h>

#include <algorithm>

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

// An unreadable table is empty, and damaged blocks are skipped.
struct TableCursor {
    TableCursor(DiskEnv* env, const std::string& path, uint64_t bytes) {
        leveldb::Options options;
        options.comparator = &order;
        options.paranoid_checks = true;
        leveldb::RandomAccessFile* opened_file = nullptr;
        leveldb::Table* opened = nullptr;
        if (env->NewRandomAccessFile(path, &opened_file).ok())
            leveldb::Table::Open(options, opened_file, bytes, &opened);
        file.reset(opened_file);
        table.reset(opened);
        leveldb::ReadOptions verified;
        verified.verify_checksums = true;
        at.reset(table == nullptr ? leveldb::NewEmptyIterator() : table->NewIterator(verified));
    }
    std::string key() const { return at->Valid() ? untagged(at->key()) : ""; }

    UntaggedOrder order;
    std::unique_ptr<leveldb::RandomAccessFile> file;
    std::unique_ptr<leveldb::Table> table;
    std::unique_ptr<leveldb::Iterator> at;
};

}  // namespace

PageSalvage::PageSalvage(DiskEnv* env, const std::string& folder) : env_(env) {
    DiskCall call;
    call.list(folder);
    pb::DiskReply listed;
    if (!env_->run(call, nullptr, &listed).ok()) return;
    for (const pb::DiskFile& file : listed.files()) {
        if (!file.name().ends_with(".ldb")) continue;
        Table table{folder + "/" + file.name(), file.size()};
        const TableCursor cursor(env_, table.path, table.bytes);
        cursor.at->SeekToFirst();
        table.first_key = cursor.key();
        cursor.at->SeekToLast();
        table.last_key = cursor.key();
        tables_.push_back(std::move(table));
    }
    std::ranges::sort(tables_, std::greater(),
                      [](const Table& table) { return std::pair(table.path.size(), table.path); });
}

std::optional<std::string> PageSalvage::get(const std::string& key) const {
    for (const Table& table : tables_) {
        if (key < table.first_key || (!table.last_key.empty() && key > table.last_key)) continue;
        const TableCursor cursor(env_, table.path, table.bytes);
        cursor.at->Seek(key + std::string(kKeyTagBytes, '\0'));
        if (cursor.key() == key && !cursor.at->value().empty()) return cursor.at->value().ToString();
    }
    return std::nullopt;
}

}  // namespace sandstore
