#include "services/shards/disk_file_system.h"

#include <cerrno>

#include <algorithm>
#include "search/base/error.h"

namespace sandstore::search {

pb::DiskReply DiskFileSystem::run(const DiskCall& call, Payload* out) {
    if (has_sync_failed_) fail(500, kIoFailure, "an earlier sync has failed");
    Payload unused;
    pb::DiskReply reply = execute_(call.request, call.payload, out == nullptr ? &unused : out);
    if (reply.sync_failed()) has_sync_failed_ = true;
    if (reply.error() == 0) return reply;
    const std::string why = describe_failure(call.request, reply);
    // A sector that cannot be read is damage too, which another replica can repair.
    if (out != nullptr && (reply.error() == ENOENT || reply.error() == EBADMSG || reply.error() == EIO)) corrupt(why);
    fail(is_out_of_space(reply) ? 429 : 500, kIoFailure, why);
}

std::string DiskFileSystem::read(const std::string& path, uint64_t offset, uint64_t length) {
    DiskCall call;
    call.read(path, offset, length);
    Payload bytes;
    run(call, &bytes);
    return bytes.to_string();
}

void DiskFileSystem::write(const std::string& path, uint64_t offset, std::string_view bytes) {
    DiskCall call;
    call.write(path, offset, Payload::copy_of(bytes));
    run(call);
}

void DiskFileSystem::sync(const std::string& path) {
    DiskCall call;
    call.sync(path);
    run(call);
}

void DiskFileSystem::replace(const std::string& path, std::string_view bytes) {
    DiskCall call;
    call.replace(path, Payload::copy_of(bytes));
    run(call);
}

void DiskFileSystem::rename(const std::string& from, const std::string& to) {
    DiskCall call;
    call.rename(from, to);
    run(call);
}

void DiskFileSystem::remove(const std::string& path) {
    DiskCall call;
    call.remove(path);
    run(call);
}

void DiskFileSystem::make_directory(const std::string& path) {
    DiskCall call;
    call.make_directory(path);
    run(call);
}

void DiskFileSystem::remove_directory(const std::string& path) {
    DiskCall call;
    call.remove_directory(path);
    run(call);
}

std::vector<FileSystem::Entry> DiskFileSystem::list(const std::string& directory) {
    DiskCall call;
    call.list(directory);
    const pb::DiskReply reply = run(call);
    std::vector<Entry> entries;
    for (const pb::DiskFile& file : reply.files()) entries.push_back({file.name(), file.size()});
    return entries;
}

// The margin is for the Raft log. It shrinks with the request, so that a merge of deleted documents can always run.
std::shared_ptr<void> DiskFileSystem::reserve(uint64_t bytes) {
    constexpr uint64_t kMarginBytesMax = uint64_t{16} << 20;
    if (bytes == 0) return nullptr;
    const uint64_t needed = (reserved_bytes_ += bytes) + std::min(bytes, kMarginBytesMax);
    std::shared_ptr<void> reservation(this, [bytes](DiskFileSystem* files) { files->reserved_bytes_ -= bytes; });
    DiskCall call;
    call.request.add_operations()->mutable_space();
    if (const pb::DiskReply space = run(call); space.total_bytes() != 0 && space.free_bytes() < needed)
        fail(429, kIoFailure,
             str_cat("No space left on device for segment files: ", needed, " bytes are needed, and ",
                     space.free_bytes(), " are free"));
    return reservation;
}

}  // namespace sandstore::search
