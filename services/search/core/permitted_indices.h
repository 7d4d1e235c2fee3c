// Resolves the indices that a request names, under its user's permissions. Permissions are always those on concrete
// indices: an alias may be used only by a user who has the permission on every index behind it.
#pragma once

#include <string_view>
#include <vector>

#include "search/index/index_expression.h"
#include "services/search/core/call.h"

namespace sandstore::search {

// Returns `defaults` changed by the URL parameters ignore_unavailable, allow_no_indices and expand_wildcards.
ResolveOptions resolve_options_of(const Call& call, ResolveOptions defaults = {});

// As resolve_indices(), with `options.now_ms` and `options.is_permitted` filled in. Wildcards expand only to permitted
// names; naming another one throws 403. The audit record names the resulting indices.
std::vector<ResolvedIndex> resolve_permitted(Call& call, Permission permission, const Metadata& metadata,
                                             std::string_view expression, ResolveOptions options);

}  // namespace sandstore::search
