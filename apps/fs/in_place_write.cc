#include "apps/fs/in_place_write.h"

#include <utility>

#include "actors/fs/attribute_table.h"
#include "actors/fs/posix_acl.h"
#include "apps/copy/copied_metadata.h"
#include "apps/fs/cluster_tree.h"
#include "apps/fs/replacement.h"

namespace sandstore {

InPlaceWrite::InPlaceWrite(Client& client, std::string path, std::optional<Ownership> source,
                           ExtendedAttributes attributes)
    : client_(client),
      path_(std::move(path)),
      source_(source.value_or(Ownership())),
      attributes_(std::move(attributes)) {
    if (source) mode_ = initial_mode(source_.mode, attributes_) & ~kSetIdBits;
    const Result<pb::Attributes> old = client_.stat(path_);
    if (old.code() == pb::STATUS_ENOENT) {
        restrict_by_default_acl();
    } else if (!old.ok()) {
        // A policy may allow writing without reading.
        if (!is_permission_denied(old.status())) throw PathError(path_, old.status());
    } else if (old->type() == pb::FILE_TYPE_REGULAR) {
        if (old->extended() && client_.extended_attribute(path_, AttributeTable::kAccessAcl).ok()) {
            mode_.reset();
            wanted_bits_ &= old->mode();
        }
        drop_privileges(*old);
    }
}

void InPlaceWrite::restrict_by_default_acl() {
    if (!mode_) return;
    const std::string directory = path_.substr(0, path_.rfind('/') + 1);  // Empty without a slash: the root.
    const Result<std::string> inherited = client_.extended_attribute(directory, AttributeTable::kDefaultAcl);
    std::optional<PosixAcl> acl = inherited.ok() ? PosixAcl::parse(*inherited) : std::nullopt;
    if (acl) mode_ = (*mode_ & S_ISVTX) | acl->restrict_to(*mode_ & ACCESSPERMS);
}

void InPlaceWrite::drop_privileges(const pb::Attributes& old) {
    remove_capabilities(client_, path_, old);
    if ((old.mode() & kSetIdBits) == 0) return;
    // Only root and the owner may write with another mode, and only they may set a time. For any other writer the
    // cluster clears the bits.
    pb::SetAttributes same_time = facts_for(path_, {}, {});
    same_time.set_access_time_us(old.access_time_us());
    same_time.set_access_time_rest_ns(old.access_time_rest_ns());
    const ClientStatus status = client_.set_attributes(std::move(same_time)).status();
    if (is_permission_denied(status)) return mode_.reset();
    throw_if_failed(path_, status);
    mode_ = mode_.value_or(old.mode()) & ~kSetIdBits;
}

void InPlaceWrite::finish(const pb::Attributes& written) {
    ClusterTree tree(&client_);
    apply_attributes(tree, path_, attributes_, source_);
    if (mode_for_copy(wanted_bits_, source_, ownership_of(written)) == 0) return;
    const TreeEntry copy = tree.describe(path_);  // An ACL has changed the mode.
    if (copy.inode != written.inode()) return;
    try {
        tree.set_facts_of_copy(path_, copy.mode | wanted_bits_, {}, source_);
    } catch (const PathError& why) {
        if (!is_permission_denied(ClientStatus(why.code))) throw;  // Another user's file stays without the bits.
    }
}

}  // namespace sandstore
