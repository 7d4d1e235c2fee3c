#include "apps/s3/cluster_files.h"

#include <cerrno>
#include <future>

#include "apps/fs/fs_transfer.h"
#include "apps/fs/in_place_write.h"
#include "apps/fs/replacement.h"
#include "apps/s3/transfer.h"

namespace sandstore::s3 {
namespace {

constexpr std::chrono::milliseconds kPartsWait(250);  // Then the client gets a turn to renew the upload's lease.

Result<pb::Attributes> write_parts(Client& client, const std::string& path, std::vector<std::string> parts,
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
    Result<pb::Attributes> written = client.write_file(path, source, {}, mode, acknowledge_from_flag());
    if (failure) std::rethrow_exception(failure);
    throw_if_failed(path, written.status());
    return written;
}

}  // namespace

std::string read_cluster_file(ClusterTree& cluster, const std::string& path, uint64_t offset, uint64_t length) {
    const MutexLock turn(cluster.client_mutex());
    Client& client = cluster.client();
    Payload bytes;
    while (bytes.size() < length) {
        const Result<Payload> piece =
            client.read(path, offset + bytes.size(), std::min(kPartBytes, length - bytes.size()));
        throw_if_failed(path, piece.status());
        if (piece->empty()) break;
        bytes.append(*piece);
    }
    return bytes.to_string();
}

void write_cluster_file(ClusterTree& cluster, const std::string& path, const NextParts& next, uint64_t modified_us,
                        bool replaces) {
    std::vector<std::string> first = next();  // Before the lock, so that small objects are downloaded concurrently.
    const MutexLock turn(cluster.client_mutex());
    Client& client = cluster.client();
    const Result<pb::Attributes> old = client.stat(path, false);
    if (old.code() != pb::STATUS_ENOENT) throw_if_failed(path, old.status());
    const std::string parent = path.substr(0, path.rfind('/') + 1);
    if (!old.ok() && !client.stat(parent).ok()) throw_if_failed(parent, client.make_directory(parent, true).status());
    if (old.ok() && replaces) {
        Replacement replacement(client, path, *old);
        throw_if_failed(path, replacement.prepare());
        const Result<pb::Attributes> written =
            write_parts(client, replacement.temporary(), std::move(first), next, Replacement::kPrivateMode);
        const uint32_t mode = old->type() == pb::FILE_TYPE_REGULAR ? old->mode() & ACCESSPERMS : 0644;
        throw_if_failed(path, replacement.commit(*written, {.mode = mode}, {}));
    } else {
        (void)write_parts(client, path, std::move(first), next,
                          old.ok() ? InPlaceWrite(client, path).mode() : std::nullopt);
    }
    // Only a file's owner may set its time.
    const ClientStatus dated =
        client.set_attributes(facts_for(path, {}, FileTime{static_cast<int64_t>(modified_us), 0})).status();
    if (!is_permission_denied(dated)) throw_if_failed(path, dated);
}

}  // namespace sandstore::s3
