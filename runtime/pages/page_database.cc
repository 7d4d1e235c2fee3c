#include "runtime/pages/page_database.h"

#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <deque>
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/text.h"

// Debian builds LevelDB with only a table-driven CRC32C, which is the largest cost of reading and writing a page. The
// linker prefers this definition to the one in the static library. A shared LevelDB keeps its own.
namespace leveldb::crc32c {
[[gnu::weak]] uint32_t Extend(uint32_t crc, const char* bytes, size_t length) {
    return sandstore::crc32c({bytes, length}, crc);
}
}  // namespace leveldb::crc32c

static_assert(leveldb::kMajorVersion == 1 && leveldb::kMinorVersion >= 23, "Sandstore needs LevelDB 1.23 or later");

namespace sandstore {
namespace {

constexpr uint64_t kOpenTablesMax = 50'000;  // LevelDB allows no more.
constexpr size_t kBlockBytes = 2048;
constexpr size_t kUnlimitedBytes = size_t{1} << 30;
constexpr uint64_t kCommitsPerOpen = 16'384;            // LevelDB shortens a MANIFEST only when it opens the database.
constexpr uint64_t kTableBytesMax = uint64_t{5} << 19;  // Unless one page is very large.
constexpr uint64_t kIdsSkippedAfterDamage = 1 << 24;
constexpr size_t kMirrorBytesMax = size_t{512} << 10;
constexpr uint64_t kMirroredMapBytesMax = uint64_t{64} << 10;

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

PageDatabase::PageDatabase(const ExecuteOnDisk& disk, std::string folder, uint64_t open_tables_max)
    : env_(disk),
      folder_(std::move(folder)),
      open_tables_max_(static_cast<int>(std::clamp(open_tables_max, kUsualOpenTables, kOpenTablesMax))) {}

PageDatabase::~PageDatabase() {
    env_.set_read_only(true);  // A reader may be closing it to make room for another one.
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

SharedLock PageDatabase::open(Access access) {
    const auto is_open = [&]() REQUIRES_SHARED(mutex_) {
        return db_ != nullptr && (access == Access::kRead || !env_.is_read_only());
    };
    while (true) {
        if (SharedLock use(mutex_); is_open()) return use;
        const ExclusiveLock lock(mutex_);
        if (!is_open()) open_exclusively(access);
    }
}

void PageDatabase::open_for_writing() {
    const SharedLock use = open(Access::kWrite);
}

void PageDatabase::open_exclusively(Access access) {
    close();
    env_.set_read_only(access == Access::kRead);
    if (access == Access::kCreate) {
        DiskCall call;
        call.make_directory(folder_);
        check(env_.run(call));
    }
    leveldb::Options options;
    options.env = &env_;
    options.create_if_missing = access == Access::kCreate;
    options.paranoid_checks = true;
    options.compression = leveldb::kNoCompression;  // The collector compares the sizes of pages with those of files.
    options.max_open_files = open_tables_max_;
    options.block_size = kBlockBytes;
    options.write_buffer_size = kUnlimitedBytes;  // commit() flushes.
    options.reuse_logs = true;  // Then opening writes nothing, unless the MANIFEST is longer than max_file_size.
    if (access == Access::kRead) options.max_file_size = kUnlimitedBytes;
    leveldb::DB* opened = nullptr;
    leveldb::Status status = leveldb::DB::Open(options, folder_, &opened);
    if (status.IsIOError()) {  // Garbage must be collected on a full disk too.
        options.max_file_size = kUnlimitedBytes;
        status = leveldb::DB::Open(options, folder_, &opened);
    }
    // LevelDB names one missing table at a time, at the end of its message.
    for (std::string named;
         status.ToString().find("missing files") != std::string::npos && status.ToString() != named;) {
        named = status.ToString();
        env_.pretend_to_have(named);
        status = leveldb::DB::Open(options, folder_, &opened);
    }
    if (status.ok()) salvage_.reset();
    check(status);
    db_.reset(opened);
}

std::string PageDatabase::get(uint64_t id) {
    const SharedLock use = open();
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
    const ExclusiveLock lock(mutex_);
    if (!salvage_) salvage_.emplace(&env_, folder_);
    leveldb::Status failure;
    std::optional<std::string> page = salvage_->get(page_key(id), &failure);
    if (!page) check(failure);
    return page;
}

uint64_t PageDatabase::next_id(uint64_t used_id) {
    const SharedLock use = open();
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator(verified_reads()));
    at->SeekToLast();
    if (at->status().IsIOError()) check(at->status());
    // The iterator skips damaged blocks. LevelDB would try to merge a new table with a damaged one that it overlaps.
    return std::max(used_id, at->Valid() ? page_id(at->key()) : 0) + (at->status().ok() ? 1 : kIdsSkippedAfterDamage);
}

std::vector<uint64_t> PageDatabase::list(uint64_t first, uint64_t end, uint64_t bytes_max) {
    const SharedLock use = open();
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

void PageDatabase::verify_around(uint64_t first, uint64_t end) {
    (void)list(end, UINT64_MAX, kTableBytesMax);
    const SharedLock use = open();
    const std::unique_ptr<leveldb::Iterator> at(db_->NewIterator(verified_reads()));
    at->Seek(page_key(first));
    for (uint64_t bytes = 0; at->Valid() && bytes < kTableBytesMax; at->Prev()) bytes += at->value().size();
    check(at->status());
}

uint64_t PageDatabase::disk_bytes(uint64_t first, uint64_t end) {
    const SharedLock use = open();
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
        SANDSTORE_CHECK(id != 0 && !page.empty(), "page ", id, " of ", folder_, " is empty");
        batch.Put(page_key(id), {page.data(), page.size()});
    }
    commit(&batch, first_id == 1 ? Access::kCreate : Access::kWrite, nullptr);
}

void PageDatabase::erase(std::span<const uint64_t> ids, uint64_t first, uint64_t end) {
    leveldb::WriteBatch batch;
    for (const uint64_t id : ids) {
        SANDSTORE_CHECK(id >= first && id < end, "page ", id, " is not between ", first, " and ", end);
        batch.Delete(page_key(id));
    }
    const std::string from = page_key(first);
    const std::string to = page_key(end - 1);
    commit(&batch, Access::kWrite, [&]() REQUIRES_SHARED(mutex_) {
        const leveldb::Range range(from, to);
        db_->CompactRange(&range.start, &range.limit);
    });
}

void PageDatabase::commit(leveldb::WriteBatch* batch, Access access, const std::function<void()>& compact) {
    SharedLock use = open(access);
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
        const ExclusiveLock lock(mutex_);
        close();
    }
    try {
        check(status);
    } catch (const PageFailure& failure) {
        if (failure.code == pb::STATUS_ENOSPC) remove_leftovers();
        throw;
    }
}

// LevelDB deletes unfinished tables when it opens a database for writing.
void PageDatabase::remove_leftovers() {
    try {
        open_for_writing();
    } catch (const PageFailure&) {
        return;  // The next change reports it.
    }
}

// Only changes write or delete files, so the folder stays as it is listed.
void PageDatabase::clone(const std::string& folder) {
    SANDSTORE_CHECK(folder != folder_, "a clone of ", folder_, " would overwrite it");
    const SharedLock use = open(Access::kWrite);
    DiskCall call;
    call.make_directory(folder);
    call.list(folder_);
    pb::DiskReply listed;
    check(env_.run(call, nullptr, &listed));
    std::vector<pb::DiskFile> copied;
    for (const pb::DiskFile& file : listed.files()) {
        if (file.name().ends_with(".ldb")) {
            DiskCall link;
            link.rename(str_cat(folder_, "/", file.name()), str_cat(folder, "/", file.name()));
            link.request.mutable_operations(0)->mutable_rename()->set_keeps_source(true);
            if (env_.run(link).ok()) continue;
        }
        if (file.size() != 0) copied.push_back(file);
    }
    // Syncing a new file also makes the links in its folder durable.
    for (const pb::DiskFile& file : copied)
        copy_file(str_cat(folder_, "/", file.name()), str_cat(folder, "/", file.name()), file.size());
}

void PageDatabase::copy_file(const std::string& from, const std::string& to, uint64_t bytes) {
    for (uint64_t offset = 0; offset < bytes; offset += kTableBytesMax) {
        DiskCall read;
        read.read(from, offset, kTableBytesMax);
        Payload piece;
        check(env_.run(read, &piece));
        DiskCall write;
        write.write(to, offset, std::move(piece));
        write.sync(to);
        check(env_.run(write));
    }
}

// Breadth first: the inner pages, all of a small map, and the first leaf of a large one, which has the root directory.
void PageDatabase::mirror(const PageRef& root) {
    struct Step {
        PageRef ref;
        bool is_first;
        bool is_small;
    };
    std::string file;
    for (std::deque<Step> steps = {{root, true, false}}; !steps.empty() && file.size() < kMirrorBytesMax;) {
        const Step step = steps.front();
        steps.pop_front();
        std::string bytes;
        try {
            bytes = get(step.ref.id);
        } catch (const PageFailure& failure) {
            if (failure.code != pb::STATUS_CORRUPTED) throw;
            bytes = salvage(step.ref.id).value_or("");
        }
        const std::optional<PageView> page = parse_page(step.ref, bytes);
        if (!page || bytes.size() > kMirroredMapBytesMax) continue;
        PageSalvage::add_to_mirror(page_key(step.ref.id), bytes, &file);
        for (const PageRef& child : page->children) {
            const bool is_map = step.ref.id == root.id;
            const Step next{child, is_map || (step.is_first && &child == page->children.data()),
                            is_map ? child.bytes <= kMirroredMapBytesMax : step.is_small};
            if (next.is_first) {
                steps.push_front(next);
            } else if (next.is_small || child.has_children) {
                steps.push_back(next);
            }
        }
    }
    open_for_writing();
    DiskCall call;
    call.replace(str_cat(folder_, "/", PageSalvage::kMirrorFile), Payload(std::move(file)));
    check(env_.run(call));
    const ExclusiveLock lock(mutex_);
    salvage_.reset();
}

void PageDatabase::destroy() {
    const ExclusiveLock lock(mutex_);
    close();
    env_.set_read_only(false);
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
