#include "apps/s3/cluster_files.h"

#include <cerrno>
#include <future>

#include "apps/fs/fs_tools.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/replacement.h"
#include "apps/fs/tree.h"
#include "apps/s3/transfer.h"
#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

constexpr std::chrono::milliseconds kPartsWait(250);  // Then the client gets a turn to renew the upload's lease.

void demand_of_cluster(const std::string& path, const ClientStatus& status) {
    if (status.ok()) return;
    const std::string why = str_cat(":", path, ": ", status.text());
    // As for an endpoint that does not respond, the command stops.
    if (status.code == pb::STATUS_UNAVAILABLE || status.code == pb::STATUS_DEADLINE_EXCEEDED) throw Refused(0, why);
    throw std::runtime_error(why);
}

Entry entry_of_file(const pb::Attributes& file) {
    return {.size = file.size(),
            .modified_us = file.modify_time_us(),
            .inode = file.inode(),
            .links = file.links(),
            .changed_ns = file.change_time_us() * 1000};
}

}  // namespace

ClusterFiles::ClusterFiles() : client_(fs_client_options()) {}

Entries ClusterFiles::walk(const std::string& directory) {
    const std::lock_guard lock(mutex_);
    Entries entries;
    for (std::vector<std::string> pending = {""}; !pending.empty();) {
        const std::string below = std::move(pending.back());
        pending.pop_back();
        const Result<std::vector<pb::DirectoryEntry>> listed = client_.list(directory + below);
        demand_of_cluster(directory + below, listed.status());
        for (const pb::DirectoryEntry& found : *listed) {
            const std::string name = below + found.name();
            pb::Attributes file = found.attributes();
            if (file.type() == pb::FILE_TYPE_DIRECTORY) pending.push_back(name + "/");
            if (file.type() == pb::FILE_TYPE_SYMBOLIC_LINK) {
                const Result<pb::Attributes> target = client_.stat(directory + name);
                if (target.code() == pb::STATUS_ENOENT) continue;
                demand_of_cluster(directory + name, target.status());
                file = *target;
                if (file.type() == pb::FILE_TYPE_DIRECTORY) entries[name].is_prefix = true;
            }
            if (file.type() == pb::FILE_TYPE_REGULAR) entries[name] = entry_of_file(file);
        }
    }
    return entries;
}

Entry ClusterFiles::look(const std::string& path) {
    const std::lock_guard lock(mutex_);
    const Result<pb::Attributes> file = client_.stat(path);
    demand_of_cluster(path, file.status());
    if (file->type() != pb::FILE_TYPE_REGULAR)
        throw std::runtime_error("is not a regular file (see --recursive and --exclude)");
    return entry_of_file(*file);
}

bool ClusterFiles::is_directory(const std::string& path) {
    const std::lock_guard lock(mutex_);
    const Result<pb::Attributes> found = client_.stat(path);
    if (found.code() == pb::STATUS_ENOENT) return false;
    demand_of_cluster(path, found.status());
    return found->type() == pb::FILE_TYPE_DIRECTORY;
}

void ClusterFiles::remove(const std::string& path) {
    const std::lock_guard lock(mutex_);
    demand_of_cluster(path, client_.remove_file(path));
}

std::string ClusterFiles::read(const std::string& path, uint64_t offset, uint64_t length) {
    const std::lock_guard lock(mutex_);
    Payload bytes;
    while (bytes.size() < length) {
        const Result<Payload> piece =
            client_.read(path, offset + bytes.size(), std::min(kPartBytes, length - bytes.size()));
        demand_of_cluster(path, piece.status());
        if (piece->empty()) break;
        bytes.append(*piece);
    }
    return bytes.to_string();
}

Result<pb::Attributes> ClusterFiles::write_parts(const std::string& path, std::vector<std::string> parts,
                                                 const NextParts& next, std::optional<uint32_t> mode) {
    size_t part = 0;
    size_t offset = 0;
    std::exception_ptr failure;
    std::future<std::vector<std::string>> coming = std::async(std::launch::async, next);
    const auto source = [&](char* buffer, size_t size) -> int64_t {
        while (!parts.empty() && !failure) {
            for (; part < parts.size(); ++part, offset = 0) {
                const size_t count = parts[part].copy(buffer, size, offset);
                offset += count;
                if (count != 0) return static_cast<int64_t>(count);
            }
            if (coming.wait_for(kPartsWait) != std::future_status::ready) return -EAGAIN;
            try {
                parts = coming.get();
                part = 0;
                if (!parts.empty()) coming = std::async(std::launch::async, next);
            } catch (const std::exception&) {
                failure = std::current_exception();
            }
        }
        return failure ? -EIO : 0;
    };
    Result<pb::Attributes> written = client_.write_file(path, source, {}, mode, acknowledge_from_flag());
    if (failure) std::rethrow_exception(failure);
    demand_of_cluster(path, written.status());
    return written;
}

void ClusterFiles::write(const std::string& path, const NextParts& next, uint64_t modified_us, bool replaces) {
    std::vector<std::string> first = next();  // Before the lock, so that small objects are downloaded concurrently.
    const std::lock_guard lock(mutex_);
    const Result<pb::Attributes> old = client_.stat(path, false);
    if (old.code() != pb::STATUS_ENOENT) demand_of_cluster(path, old.status());
    const std::string parent = path.substr(0, path.rfind('/') + 1);
    if (!old.ok() && !client_.stat(parent).ok())
        demand_of_cluster(parent, client_.make_directory(parent, true).status());
    if (old.ok() && replaces) {
        Replacement replacement(client_, path, *old);
        demand_of_cluster(path, replacement.prepare());
        const Result<pb::Attributes> written =
            write_parts(replacement.temporary(), std::move(first), next, Replacement::kPrivateMode);
        demand_of_cluster(
            path, replacement.commit(*written, old->type() == pb::FILE_TYPE_REGULAR ? old->mode() & 0777 : 0644, {}));
    } else {
        (void)write_parts(path, std::move(first), next, std::nullopt);
    }
    // Only a file's owner may set its time.
    const ClientStatus dated =
        client_.set_attributes(facts_for(path, {}, FileTime{static_cast<int64_t>(modified_us), 0})).status();
    if (!is_permission_denied(dated)) demand_of_cluster(path, dated);
}

}  // namespace sandstore::s3
