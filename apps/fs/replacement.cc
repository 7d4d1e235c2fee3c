#include "apps/fs/replacement.h"

#include <memory>
#include <utility>

#include "actors/fs/attribute_table.h"
#include "apps/fs/copied_metadata.h"
#include "apps/fs/tree.h"

namespace sandstore {

bool is_permission_denied(const ClientStatus& status) {
    return (status.code == pb::STATUS_EACCES || status.code == pb::STATUS_EPERM) && status.message != kOnThisMachine;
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

ClientStatus Replacement::take_owner(const pb::Attributes& written) {
    pb::SetAttributes set = facts_for(temporary_, {}, {});
    set.set_gid(old_.gid());
    if (written.uid() != old_.uid()) {
        set.set_uid(old_.uid());
        if (ClientStatus status = client_.set_attributes(set).status(); !is_permission_denied(status)) return status;
        set.clear_uid();
    }
    if (written.gid() == old_.gid()) return {};
    const ClientStatus status = client_.set_attributes(std::move(set)).status();
    return is_permission_denied(status) ? ClientStatus() : status;
}

ClientStatus Replacement::commit(const pb::Attributes& written, uint32_t mode, const ExtendedAttributes& attributes) {
    if (ClientStatus status = take_owner(written); !status.ok()) return status;
    const std::unique_ptr<Tree> tree = remote_tree(client_);
    ExtendedAttributes all;
    std::string problem = old_.extended() ? tree->read_attributes(path_, &all) : "";
    all.erase("security.capability");  // It was granted to the old content.
    std::erase_if(all, [](const auto& one) { return one.first.starts_with(AttributeTable::kObjectMetadata); });
    for (const auto& [name, value] : attributes) all[name] = value;
    if (problem.empty()) problem = apply_attributes(*tree, temporary_, all);
    if (!problem.empty()) return ClientStatus(pb::STATUS_EIO, problem);
    // An ACL that came from the directory's default would open the file to users who had no access before.
    if (written.extended() && !all.contains(std::string(AttributeTable::kAccessAcl))) {
        ClientStatus status = client_.set_extended_attribute(temporary_, AttributeTable::kAccessAcl, std::nullopt);
        if (!status.ok() && status.code != pb::STATUS_ENODATA) return status;
    }
    ClientStatus status = client_.set_attributes(facts_for(temporary_, mode, {})).status();
    if (status.ok()) status = client_.rename(temporary_, path_);
    is_committed_ = status.ok();
    return status;
}

}  // namespace sandstore
