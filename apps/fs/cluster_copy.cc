#include "apps/fs/cluster_copy.h"

#include <cerrno>

#include "apps/fs/cluster_tree.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/in_place_write.h"
#include "apps/fs/replacement.h"
#include "apps/fs/sparse_source.h"
#include "apps/terminal/progress_bar.h"
#include "client/calls.h"
#include "client/file_lease.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kUnsharedBytesMax = 4096;  // Such a file has no chunks, and one request writes it.
constexpr uint64_t kComparedBlockBytes = 4 << 20;

// Returns nothing if the cluster cannot share the content. Copying it then reports any problem with the source.
std::optional<Result<pb::Attributes>> share_content(Client& client, const pb::At& from, const std::string& to,
                                                    std::optional<uint32_t> mode) {
    pb::LeaseFile request;
    request.set_upload(true);
    request.mutable_at()->set_path(to);
    *request.mutable_copy_of() = from;
    FileLease upload(client);
    const Result<pb::MutationResult> taken = upload.take(std::move(request), 0);
    if (!taken.ok() || taken->attributes().size() == 0) return std::nullopt;
    pb::Mutation mutation;
    pb::PublishFile& publish = *mutation.mutable_publish_file();
    publish.set_lease_id(upload.id());
    publish.mutable_at()->set_path(to);
    if (mode) publish.set_mode(*mode);
    const Message reply = call_cluster(client, message_of(std::move(mutation)));
    if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return Result<pb::Attributes>(status);
    upload.published();
    return Result<pb::Attributes>(reply->mutation_result().attributes());
}

// A source that changes meanwhile makes it fail. `*read` receives the status of the source.
Result<pb::Attributes> copy_content(Client& client, const std::string& from, const pb::Attributes& source,
                                    const std::string& to, std::optional<uint32_t> mode, ClientStatus* read) {
    if (source.stored_bytes() > kUnsharedBytesMax && acknowledge_from_flag() != pb::ACKNOWLEDGE_ALL) {
        // A file's privileges must not pass to the content of another file that has taken its name.
        const bool is_privileged = (source.mode() & kSetIdBits) != 0 || source.extended();
        pb::At at;
        is_privileged ? at.set_inode(source.inode()) : at.set_path(from);
        if (auto shared = share_content(client, at, to, mode)) return std::move(*shared);
    }
    ProgressBar bar(base_name(from), source.size());
    RemoteSparseSource content(client, from, source);
    const auto bytes = [&content](char* buffer, size_t size) -> int64_t {
        return is_interrupted() ? -EINTR : content.read(buffer, size);
    };
    Result<pb::Attributes> written = client.write_sparse_file(
        to, bytes, [&content] { return content.skip_hole(); }, [&bar](uint64_t done) { bar.update(done); }, mode,
        acknowledge_from_flag());
    *read = content.status();
    if (!written.ok() && is_interrupted()) return ClientStatus(pb::STATUS_EINTR);
    return written;
}

}  // namespace

Ownership copy_file(Client& client, const std::string& from, const std::string& to, bool replaces) {
    const Result<pb::Attributes> source = client.stat(from);
    if (!source.ok()) throw PathError(from, source.status());
    ClusterTree tree(&client);
    const ExtendedAttributes attributes = source->extended() ? tree.read_attributes(from) : ExtendedAttributes();
    const Result<pb::Attributes> old = replaces ? client.stat(to, false) : ClientStatus(pb::STATUS_ENOENT);
    if (!old.ok() && old.code() != pb::STATUS_ENOENT) throw PathError(to, old.status());
    std::optional<Replacement> replacement;
    ClientStatus status = old.ok() ? replacement.emplace(client, to, *old).prepare() : ClientStatus();
    if (!status.ok()) throw PathError(to, status);
    const Ownership ownership = ownership_of(*source);
    std::optional<InPlaceWrite> write;
    const std::optional<uint32_t> mode =
        replacement ? Replacement::kPrivateMode : write.emplace(client, to, ownership, attributes).mode();
    const Result<pb::Attributes> written =
        copy_content(client, from, *source, replacement ? replacement->temporary() : to, mode, &status);
    if (!status.ok()) throw PathError(from, status);
    status = written.ok() && replacement ? replacement->commit(*written, ownership, attributes) : written.status();
    if (!status.ok()) throw PathError(to, status);
    if (write) write->finish(*written);
    return ownership;
}

bool files_are_equal(Client& client, const std::string& one, const std::string& other) {
    for (uint64_t offset = 0; !is_interrupted();) {
        const Result<Payload> first = client.read(one, offset, kComparedBlockBytes);
        const Result<Payload> second = client.read(other, offset, kComparedBlockBytes);
        if (!first.ok() || !second.ok() || *first != *second) return false;
        if (first->empty()) return true;
        offset += first->size();
    }
    return false;
}

}  // namespace sandstore
