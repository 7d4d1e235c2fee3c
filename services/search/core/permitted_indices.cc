#include "services/search/core/permitted_indices.h"

#include "services/cluster/router.h"

namespace sandstore::search {

ResolveOptions resolve_options_of(const Call& call, ResolveOptions defaults) {
    defaults.ignore_unavailable = call.bool_parameter("ignore_unavailable", defaults.ignore_unavailable);
    defaults.allow_no_indices = call.bool_parameter("allow_no_indices", defaults.allow_no_indices);
    if (const std::string* list = call.parameter("expand_wildcards")) defaults.set_expand_wildcards(*list);
    return defaults;
}

std::vector<ResolvedIndex> resolve_permitted(Call& call, Permission permission, const Metadata& metadata,
                                             std::string_view expression, ResolveOptions options) {
    options.now_ms = static_cast<int64_t>(call.shared.router.wall_us() / 1000);
    std::string denied;  // The latest concrete name.
    if (call.shared.keeper != nullptr) {
        options.is_permitted = [&](std::string_view index) {
            if (call.may(permission, index)) return true;
            denied = index;
            return false;
        };
    }
    std::vector<ResolvedIndex> indices;
    try {
        indices = resolve_indices(metadata, expression, options);
    } catch (const Error& error) {
        if (error.status == 403 && !denied.empty()) call.authorize(permission, denied);  // For its reason and audit.
        throw;
    }
    for (const ResolvedIndex& resolved : indices) call.authorize(permission, resolved.index->name);
    return indices;
}

}  // namespace sandstore::search
