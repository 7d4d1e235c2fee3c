#include "apps/backup/scratch.h"

#include <leveldb/cache.h>
#include <leveldb/db.h>
#include <leveldb/env.h>

#include <stdexcept>
#include <utility>

#include "apps/backup/scratch_env.h"

namespace sandstore {
namespace {

constexpr size_t kScratchCacheBytes = size_t{1} << 20;
constexpr int kScratchTablesOpenMax = 500;
constexpr leveldb::ReadOptions kScratchRead = [] {
    leveldb::ReadOptions options;
    options.verify_checksums = true;
    return options;
}();

void check_scratch(const leveldb::Status& status) {
    if (!status.ok()) throw std::runtime_error("cannot read a temporary file: " + status.ToString());
}

void check_scratch_write(const leveldb::Status& status) {
    if (!status.ok()) throw std::runtime_error(status.ToString());
}

}  // namespace

struct ScratchStore::Database {
    explicit Database(const ScratchOptions& wanted) : env(make_scratch_env(wanted.needs_disk)) {
        leveldb::Options options;
        options.env = env.get();
        options.block_cache = cache.get();
        options.create_if_missing = options.paranoid_checks = true;
        options.write_buffer_size = options.max_file_size = wanted.buffer_bytes;
        options.max_open_files = kScratchTablesOpenMax;
        leveldb::DB* opened = nullptr;
        check_scratch(leveldb::DB::Open(options, "", &opened));
        db.reset(opened);
    }

    std::unique_ptr<leveldb::Env> env;
    std::unique_ptr<leveldb::Cache> cache{leveldb::NewLRUCache(kScratchCacheBytes)};
    std::unique_ptr<leveldb::DB> db;
};

std::optional<std::string> ScratchStore::find(const std::string& key) const {
    if (database_ == nullptr) return std::nullopt;
    std::string value;
    const leveldb::Status status = database_->db->Get(kScratchRead, key, &value);
    if (status.IsNotFound()) return std::nullopt;
    check_scratch(status);
    return value;
}

void ScratchStore::put(const std::string& key, const std::string& value) {
    if (database_ == nullptr) database_ = std::make_shared<Database>(options_);
    check_scratch_write(database_->db->Put({}, key, value));
}

void ScratchStore::erase(const std::string& key) {
    if (database_ != nullptr) check_scratch_write(database_->db->Delete({}, key));
}

void ScratchStore::for_each(const std::function<bool(const std::string&, const std::string&)>& visit) const {
    if (database_ == nullptr) return;
    const std::unique_ptr<leveldb::Iterator> at(database_->db->NewIterator(kScratchRead));
    at->SeekToFirst();
    while (at->Valid() && visit(at->key().ToString(), at->value().ToString())) at->Next();
    check_scratch(at->status());
}

void ScratchPages::set(size_t index, std::string value) {
    slot(index) = std::move(value);
    is_dirty_ = true;
}

std::string& ScratchPages::slot(size_t index) {
    if (index / kItemsPerPage == page_number_) return page_[index % kItemsPerPage];
    if (std::exchange(is_dirty_, false)) {
        std::string bytes;
        for (const std::string& item : page_) bytes.append(big_endian(item.size(), sizeof(uint32_t))).append(item);
        store_.put(big_endian(page_number_), bytes);
    }
    page_number_ = index / kItemsPerPage;
    const std::string stored =
        store_.find(big_endian(page_number_)).value_or(std::string(kItemsPerPage * sizeof(uint32_t), '\0'));
    std::string_view rest = stored;
    for (std::string& item : page_) {
        item = rest.substr(sizeof(uint32_t), from_big_endian(rest.substr(0, sizeof(uint32_t))));
        rest.remove_prefix(sizeof(uint32_t) + item.size());
    }
    return page_[index % kItemsPerPage];
}

}  // namespace sandstore
