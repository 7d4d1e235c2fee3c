// Call: the permissions on the sources of attached indices.
#include "search/index/attached_source.h"
#include "search/index/index_expression.h"
#include "services/cluster/router.h"
#include "services/search/core/call_access.h"

namespace sandstore::search {

const Guest& Call::guest() const {
    return access_->guest();
}

Task<> Call::authorize_source(const IndexDefinition& index) {
    if (!access_->checks_sources()) co_return;
    const std::optional<AttachedSource> source = source_of(index);
    if (!source) co_return;
    co_await access_->inspect_source(*source, index.name, index.uuid);
    access_->demand_source(index.name);
}

Task<> Call::authorize_source(const AttachedSource& source) {
    if (!access_->checks_sources()) co_return;
    co_await access_->inspect_source(source, "", "");
    access_->demand_source("");
}

Task<> Call::inspect_sources(const Metadata& metadata, std::string_view expression) {
    if (!access_->checks_sources()) co_return;
    ResolveOptions options;
    options.set_expand_wildcards("all");
    options.ignore_unavailable = true;
    options.allow_no_indices = true;
    options.forbid_closed = false;
    options.now_ms = static_cast<int64_t>(shared.router.wall_us() / 1000);
    std::vector<ResolvedIndex> indices;
    try {
        indices = resolve_indices(metadata, expression, options);
    } catch (const Error&) {
        // The handler resolves the expression again, and reports this only to a user who may know it.
    }
    for (const ResolvedIndex& resolved : indices) {
        const IndexDefinition& index = *resolved.index;
        const std::optional<AttachedSource> source = source_of(index);
        if (source && may(Permission::kRead, index.name))
            co_await access_->inspect_source(*source, index.name, index.uuid);
    }
}

}  // namespace sandstore::search
