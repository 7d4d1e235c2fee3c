// What put, get, cp and sync carry over besides content: the ACL and the other extended attributes.
//
// The source's attributes are added to the destination's own, and none is removed. Quotas and the labels of security
// modules belong to a place, so they are not copied. File capabilities follow the rule of apps/common/set_id.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "apps/copy/tree.h"

namespace sandstore {

bool is_copied_attribute(std::string_view name);

// Returns the mode that a copy has until apply_attributes() has run. The group bits of a file with an ACL are its mask,
// and would give the owning group too much without the ACL, so such a copy is private at first.
uint32_t initial_mode(uint32_t mode, const ExtendedAttributes& attributes);

// Sets those attributes of `path` that differ. Attributes other than ACLs are skipped where the file system does not
// support them or they need root. Throws the first failure as a PathError; the others are still set.
void apply_attributes(FileTree& tree, const std::string& path, const ExtendedAttributes& attributes,
                      const Ownership& source = {});

}  // namespace sandstore
