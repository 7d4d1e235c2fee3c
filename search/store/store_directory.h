// A store's only way to its files. It tracks which files are no longer needed, and can cut the store off from the disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/thread_mutex.h"
#include "search/base/file_system.h"

namespace sandstore::search {

// Thread-safe. The functions are those of FileSystem, with names inside the directory, which the first write creates.
class StoreDirectory {
 public:
    StoreDirectory(FileSystem& files, std::string path) : files_(files), path_(std::move(path)) {}

    std::string path_of(std::string_view name) const;
    std::vector<FileSystem::Entry> list();
    std::string read(std::string_view name, uint64_t offset, uint64_t length);  // Throws corrupt() for a short file.
    void write(std::string_view name, uint64_t offset, std::string_view bytes);
    void sync(std::string_view name);
    void replace(std::string_view name, std::string_view bytes);
    void remove(std::string_view name);
    std::shared_ptr<void> reserve(uint64_t bytes);

    void mark_unused(std::string name);  // Only takes note.
    bool has_unused() const;
    void remove_unused();  // Never throws. A file that cannot be removed stays until the store is next opened.

    // Waits for the calls in progress. Later ones throw already_closed_exception.
    void abandon();

 private:
    SharedLock enter() RETURNS_SHARED_LOCK(calls_mutex_);
    void create();

    FileSystem& files_;
    const std::string path_;
    SharedMutex calls_mutex_;  // Shared by the calls in progress.
    std::atomic<bool> is_abandoned_ = false;
    std::atomic<bool> is_created_ = false;
    mutable ThreadMutex unused_mutex_;
    std::vector<std::string> unused_ GUARDED_BY(unused_mutex_);
};

// What a commit records about a segment file or a deletes file.
struct FileRecord {
    enum class Kind : uint8_t { kSegment, kDeletes };
    std::string name() const;
    static std::optional<FileRecord> of_name(std::string_view name);  // Only the kind and the number.

    Kind kind = Kind::kSegment;
    uint64_t number = 0;  // Unique in the directory, from 1.
    uint32_t page_bytes = 0;
    uint64_t bytes = 0;
    uint32_t digest = 0;  // The CRC32C of the pages' checksums.
};

// Commits, readers and holds share the ownership of this. When the last one releases it, the file becomes unused.
struct StoreFile {
    StoreFile(std::shared_ptr<StoreDirectory> in_directory, const FileRecord& file_record)
        : directory(std::move(in_directory)), record(file_record) {}
    StoreFile(const StoreFile&) = delete;
    StoreFile& operator=(const StoreFile&) = delete;
    ~StoreFile() { directory->mark_unused(record.name()); }

    std::shared_ptr<StoreDirectory> directory;
    FileRecord record;
};

}  // namespace sandstore::search
