// How the engine reaches a disk. A node's implementation encrypts; the simulator's keeps files on the simulated disk.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

// Paths are relative to the node's data directory. Calls block, and are safe from several threads. A failure throws an
// Error of type kIoFailure (error.h): 429 if the disk is full, otherwise 500. A missing file throws corrupt(). After a
// failed sync the implementation also has the process stopped.
class FileSystem {
 public:
    struct Entry {
        std::string name;
        uint64_t bytes = 0;
    };

    virtual ~FileSystem() = default;

    // Returns fewer than `length` bytes only at the end of the file. `length` is at most 64 MiB.
    virtual std::string read(const std::string& path, uint64_t offset, uint64_t length) = 0;
    // Creates the file if needed. Write files from front to back. The bytes and the name are durable after sync().
    virtual void write(const std::string& path, uint64_t offset, std::string_view bytes) = 0;
    virtual void sync(const std::string& path) = 0;
    // Replaces the whole file atomically and durably.
    virtual void replace(const std::string& path, std::string_view bytes) = 0;
    // These are durable when they return. Removing something that is missing succeeds.
    virtual void rename(const std::string& from, const std::string& to) = 0;
    virtual void remove(const std::string& path) = 0;
    virtual void make_directory(const std::string& path) = 0;    // With its parents.
    virtual void remove_directory(const std::string& path) = 0;  // It must be empty.
    // The regular files, by name. A missing directory is empty.
    virtual std::vector<Entry> list(const std::string& directory) = 0;
    // Throws as a full disk would, unless `bytes` fit beside the other reservations. This one lasts as long as the
    // result.
    virtual std::shared_ptr<void> reserve(uint64_t /*bytes*/) { return nullptr; }
};

}  // namespace sandstore::search
