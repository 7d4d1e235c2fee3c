#include "apps/copy/copied_metadata.h"

#include <sys/stat.h>

#include "actors/fs/attribute_table.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

bool is_acl_attribute(std::string_view name) {
    return name == AttributeTable::kAccessAcl || name == AttributeTable::kDefaultAcl;
}

// Setting a user attribute needs write permission, which the owner of a read-only copy must grant first.
ClientStatus set_despite_mode(FileTree& tree, const std::string& path, const std::string& name,
                              const std::string& value) {
    ClientStatus status = tree.set_attribute(path, name, value);
    if (status.code != pb::STATUS_EACCES) return status;
    const Ownership own = tree.describe(path).ownership();
    if ((own.mode & S_IWUSR) != 0) return status;
    tree.set_facts_of_copy(path, own.mode | S_IWUSR, {}, own);
    status = tree.set_attribute(path, name, value);
    tree.set_facts_of_copy(path, own.mode, {}, own);
    return status;
}

bool may_be_skipped(std::string_view name, pb::StatusCode code) {
    if (is_acl_attribute(name)) return false;
    // INVALID_ARGUMENT: the cluster's feature level has no extended attributes.
    if (code == pb::STATUS_EOPNOTSUPP || code == pb::STATUS_INVALID_ARGUMENT) return true;
    return code == pb::STATUS_EPERM && !name.starts_with("user.");
}

}  // namespace

bool is_copied_attribute(std::string_view name) {
    if (name.starts_with("security.")) {
        return name != "security.selinux" && name != "security.evm" && !name.starts_with("security.SMACK64");
    }
    return is_acl_attribute(name) || name.starts_with("user.") || name.starts_with("trusted.");
}

uint32_t initial_mode(uint32_t mode, const ExtendedAttributes& attributes) {
    return attributes.contains(std::string(AttributeTable::kAccessAcl)) ? mode & 07700 : mode;
}

void apply_attributes(FileTree& tree, const std::string& path, const ExtendedAttributes& attributes,
                      const Ownership& source) {
    if (attributes.empty()) return;
    const ExtendedAttributes present = tree.read_attributes(path);
    std::string problem;
    for (const auto& [name, value] : attributes) {
        if (const auto found = present.find(name); found != present.end() && found->second == value) continue;
        if (name == kCapabilityAttribute && !keeps_capabilities(source, tree.describe(path).ownership())) continue;
        const ClientStatus status = set_despite_mode(tree, path, name, value);
        if (status.ok() || may_be_skipped(name, status.code) || !problem.empty()) continue;
        const std::string what = is_acl_attribute(name) ? "the ACL" : str_cat("the extended attribute ", name);
        problem = str_cat("cannot preserve ", what, ": ", status.text());
    }
    if (!problem.empty()) throw PathError(path, problem);
}

}  // namespace sandstore
