// The engine's FileSystem in terms of disk requests, so that it gets the disk port's encryption and simulated twin.
#pragma once

#include <atomic>
#include <functional>
#include <utility>

#include "runtime/disk/disk_call.h"
#include "search/base/file_system.h"

namespace sandstore::search {

class DiskFileSystem final : public FileSystem {
 public:
    // Carries out a request, as DiskFiles::execute() does.
    using Execute = std::function<pb::DiskReply(const pb::DiskRequest& request, const Payload& in, Payload* out)>;

    explicit DiskFileSystem(Execute execute) : execute_(std::move(execute)) {}

    std::string read(const std::string& path, uint64_t offset, uint64_t length) override;
    void write(const std::string& path, uint64_t offset, std::string_view bytes) override;
    void sync(const std::string& path) override;
    void replace(const std::string& path, std::string_view bytes) override;
    void rename(const std::string& from, const std::string& to) override;
    void remove(const std::string& path) override;
    void make_directory(const std::string& path) override;
    void remove_directory(const std::string& path) override;
    std::vector<Entry> list(const std::string& directory) override;
    std::shared_ptr<void> reserve(uint64_t bytes) override;

    // Once true, every further call fails, because what is on the disk is unknown.
    bool has_sync_failed() const { return has_sync_failed_; }

 private:
    pb::DiskReply run(const DiskCall& call, Payload* out = nullptr);

    const Execute execute_;
    std::atomic<bool> has_sync_failed_ = false;
    std::atomic<uint64_t> reserved_bytes_ = 0;
};

}  // namespace sandstore::search
