#include "apps/fs/replacement.h"

#include <utility>

#include "actors/fs/attribute_table.h"
#include "apps/copy/copied_metadata.h"
#include "apps/fs/cluster_tree.h"

namespace sandstore {

bool is_permission_denied(const ClientStatus& status) {
    return (status.code == pb::STATUS_EACCES || status.code == pb::STATUS_EPERM) &&
           status.reason != pb::Status::LOCAL_FILE;
}

Replacement::Replacement(Client& client, std::string path, pb::Attributes old)
    : client_(client), path_(std::move(path)), temporary_(temporary_beside(path_)), old_(std::move(old)) {}

Replacement::~Replacement() {
    if (!is_committed_) (void)client_.remove_file(temporary_);
}

// The replication factor decides where the chunks are written, so it cannot wait for commit().
ClientStatus Replacement::prepare() {
    if (old_.copies() == 0) return {};
    if (ClientStatus status = client_.create_file(temporary_, true, kPrivateMode).status(); !status.ok()) return status;
    pb::SetAttributes set = facts_for(temporary_, {}, {});
    set.set_copies(old_.copies());
    return client_.set_attributes(std::move(set)).status();
}

ClientStatus Replacement::commit(const pb::Attributes& written, const Ownership& source,
                                 const ExtendedAttributes& attributes) {
    ClusterTree tree(&client_);
    if (written.uid() != old_.uid() || written.gid() != old_.gid())
        tree.take_owner(temporary_, {{.uid = old_.uid(), .gid = old_.gid()}});
    ExtendedAttributes all = old_.extended() ? tree.read_attributes(path_) : ExtendedAttributes();
    all.erase(kCapabilityAttribute);  // It was granted to the old content.
    all.erase("user.s3.content-encoding");
    std::erase_if(all, [](const auto& one) { return one.first.starts_with(AttributeTable::kObjectMetadata); });
    for (const auto& [name, value] : attributes) all[name] = value;
    apply_attributes(tree, temporary_, all, source);
    // An ACL that came from the directory's default would open the file to users who had no access before.
    if (written.extended() && !all.contains(std::string(AttributeTable::kAccessAcl))) {
        ClientStatus status = client_.set_extended_attribute(temporary_, AttributeTable::kAccessAcl, std::nullopt);
        if (!status.ok() && status.code != pb::STATUS_ENODATA) return status;
    }
    tree.set_facts_of_copy(temporary_, source.mode, {}, source);
    ClientStatus status = client_.rename(temporary_, path_);
    is_committed_ = status.ok();
    return status;
}

}  // namespace sandstore
