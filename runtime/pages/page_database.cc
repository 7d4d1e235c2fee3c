#include "runtime/pages/page_database.h"

#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include "runtime/crc32c.h"
#include "runtime/text.h"

// Debian builds LevelDB with only a table-driven CRC32C, which is the largest cost of reading and writing a page. The
// linker prefers this definition to the one in the static library. A shared LevelDB keeps its own.
namespace leveldb::crc32c {
[[gnu::weak]] uint32_t Extend(uint32_t crc, const char* bytes, size_t length) {
    return sandstore::crc32c({bytes, length}, crc);
}
}  // namespace leveldb::crc32c

namespace sandstore {
namespace {

constexpr int kOpenTablesMax = 256;  // Each holds its index in memory, about 12 KiB, and no file descriptor.
constexpr size_t kBlockBytes = 2048;
constexpr size_t kUnlimitedBytes = size_t{1} << 30;
constexpr uint64_t kCommitsPerOpen = 16'384;  // LevelDB shortens a MANIFEST only when it opens the database.

std::string page_key(uint64_t id) {
    std::string key(sizeof(id), '\0');
    for (size_t at = key.size(); at-- > 0; id >>= 8) key[at] = static_cast<char>(id);
    return key;
}

uint64_t page_id(const leveldb::Slice& key) {
    uint64_t id = 0;
    for (size_t at = 0; at < key.size(); ++at) id = id << 8 | static_cast<uint8_t>(key[at]);
    return id;
}

// The state machines cache the pages themselves.
leveldb::ReadOptions verified_reads() {
    leveldb::ReadOptions options;
    options.verify_checksums = true;
    options.fill_cache = false;
    return options;
}

}  // namespace

PageDatabase::PageDatabase(const ExecuteOnDisk& disk, std::string folder) : env_(disk), folder_(std::move(folder)) {}

PageDatabase::~PageDatabase() {
    close();
}

void PageDatabase::close() {
    env_.run_background_work();
    db_.reset();
}

void PageDatabase::check(const leveldb::Status& status) {
    if (status.ok()) return;
    const std::string why = str_cat(folder_, ": ", status.ToString());
    if (!status.IsIOError()) throw PageFailure{pb::STATUS_CORRUPTED, why};
    throw PageFailure{env_.take_out_of_space() ? pb::STATUS_ENOSPC : pb::STATUS_UNAVAILABLE, why};
}

PageDatabase::Use PageDatabase::open(bool create) {
    while (true) {
        if (Use use(mutex_); db_ != nullptr) return use;
        const std::lock_guard lock(mutex_);
        if (db_ != nullptr) continue;
        if (create) {
            DiskCall call;
            call.make_directory(folder_);
            check(env_.run(call));
        }
        leveldb::Options options;
        options.env = &env_;
        options.create_if_missing = create;
        options.paranoid_checks = true;
        options.compression = leveldb::kNoCompression;
        options.max_open_files = kOpenTablesMax;
        options.block_size = kBlockBytes;
        options.write_buffer_size = kUnlimitedBytes;  // commit() flushes.
        options.reuse_logs = true;                    // Then opening writes nothing, unless the MANIFEST is long.
        leveldb::DB* opened = nullptr;
        leveldb::Status status = leveldb::DB::Open(options, folder_, &opened);
        if (status.IsIOError()) {  // Pages must stay readable on a full disk.
            options.max_file_size = kUnlimitedBytes;
            status = leveldb::DB::Open(options, folder_, &opened);
        }
        if (status.ok()) salvage_.reset();
        check(status);
        db_.reset(opened);
    }
}

std::string PageDatabase::get(uint64_t id) {
    const Use use = open();
    std::string page;
    const leveldb::Status status = db_->Get(verified_reads(), page_key(id), &page);
    check(status.IsNotFound() ? leveldb::Status::Corruption(str_cat("page ", id, " is missing")) : status);
    return page;
}

PageView PageDatabase::get(const PageRef& ref, std::string* bytes) {
    *bytes = get(ref.id);
    std::optional<PageView> page = parse_page(ref, *bytes);
    if (!page) throw PageFailure{pb::STATUS_CORRUPTED, str_cat(folder_, ": checksum mismatch in page ", ref.id)};
    return std::move(*page);
}

std::optional<std::string> PageDatabase::salvage(uint64_t id) {
    const std::lock_guard lock(mutex_);
    if (!salvage_) salvage_.emplace(&env_, folder_);
    return salvage_->get(page_key(id));
}

uint64_t PageDatabase::next_id() {
    const Use use = open();
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator(verified_reads()));
    at->SeekToLast();
    // The iterator skips a damaged block, whose ids may be used again.
    if (at->status().IsIOError()) check(at->status());
    return at->Valid() ? page_id(at->key()) + 1 : 1;
}

std::vector<uint64_t> PageDatabase::list(uint64_t first, uint64_t end, uint64_t bytes_max) {
    const Use use = open();
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator(verified_reads()));
    std::vector<uint64_t> ids;
    uint64_t bytes = 0;
    for (at->Seek(page_key(first)); at->Valid() && page_id(at->key()) < end && bytes < bytes_max; at->Next()) {
        ids.push_back(page_id(at->key()));
        bytes += at->value().size();
    }
    check(at->status());
    return ids;
}

uint64_t PageDatabase::disk_bytes(uint64_t first, uint64_t end) {
    const Use use = open();
    const std::string from = page_key(first);
    const std::string to = page_key(end);
    const leveldb::Range range(from, to);
    uint64_t bytes = 0;
    db_->GetApproximateSizes(&range, 1, &bytes);
    return bytes;
}

void PageDatabase::put(uint64_t first_id, std::string_view payload) {
    leveldb::WriteBatch batch;
    for (uint64_t id = first_id; !payload.empty(); ++id) {
        const std::string_view page = take_frame(&payload);
        batch.Put(page_key(id), {page.data(), page.size()});
    }
    commit(&batch, first_id == 1, nullptr);
}

void PageDatabase::erase(std::span<const uint64_t> ids, uint64_t first, uint64_t end) {
    leveldb::WriteBatch batch;
    for (const uint64_t id : ids) batch.Delete(page_key(id));
    const std::string from = page_key(first);
    const std::string to = page_key(end - 1);
    commit(&batch, false, [&] {
        const leveldb::Range range(from, to);
        db_->CompactRange(&range.start, &range.limit);
    });
}

void PageDatabase::commit(leveldb::WriteBatch* batch, bool create, const std::function<void()>& compact) {
    Use use = open(create);
    env_.run_background_work();  // A write would wait for a compaction that is due.
    leveldb::Status status = db_->Write({}, batch);
    if (status.ok()) status = db_->Write({}, nullptr);  // Starts the flush, as CompactRange() does.
    env_.run_background_work();
    if (status.ok() && compact) env_.run_background_work_for(compact);
    batch->Clear();
    if (status.ok()) status = db_->Write({}, batch);  // Reports a failure of the background work.
    use.unlock();
    // After a failure, LevelDB refuses all writes until it is opened again.
    if (!status.ok() || ++commits_ % kCommitsPerOpen == 0) {
        const std::lock_guard lock(mutex_);
        close();
    }
    check(status);
}

void PageDatabase::destroy() {
    const std::lock_guard lock(mutex_);
    close();
    DiskCall call;
    call.list(folder_);
    pb::DiskReply listed;
    check(env_.run(call, nullptr, &listed));
    call = {};
    for (const pb::DiskFile& file : listed.files()) call.remove(str_cat(folder_, "/", file.name()));
    call.remove_directory(folder_);
    check(env_.run(call));
}

}  // namespace sandstore
