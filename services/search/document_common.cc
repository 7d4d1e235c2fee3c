#include "services/search/document_common.h"

#include "search/mapping/mapping.h"

namespace sandstore::search {

void fail_validation(std::string_view problem) {
    fail(400, "action_request_validation_exception", "Validation Failed: 1: ", problem, ";");
}

DocumentTarget authorized_target(Call& call, const Metadata& metadata, Permission permission, const std::string& name) {
    const auto resolve = permission == Permission::kWrite ? resolve_write_target : resolve_read_target;
    const auto alias = metadata.aliases().find(name);
    if (alias == metadata.aliases().end()) {
        call.authorize(permission, name);
        return resolve(metadata, name);
    }
    DocumentTarget target;
    try {
        target = resolve(metadata, name);
    } catch (const Error&) {
        for (const std::string& index : alias->second) call.authorize(permission, index);
        throw;
    }
    call.authorize(permission, target.index->name);
    return target;
}

Task<> load_mapping(Call& call, const IndexDefinition& index) {
    return call.compute(index.mapping_text().size(), [&index] { index.mapping(); });
}

uint32_t route_document(const DocumentTarget& target, const std::string& id, std::string* routing) {
    const IndexDefinition& index = *target.index;
    if (target.alias != nullptr) *routing = target.routing(*routing);
    if (!routing->empty()) return index.shard_of(*routing);
    if (!index.mapping()->is_routing_required()) return index.shard_of(id);
    Error error(400, "routing_missing_exception", str_cat("routing is required for [", index.name, "]/[", id, "]"));
    throw Error(error.with("index", index.name).with("index_uuid", "_na_"));
}

std::optional<SourceFilter> source_parameters_of(const Call& call) {
    const auto value_of = [&call](std::string_view name) {
        const std::string* value = call.parameter(name);
        return value == nullptr ? std::nullopt : std::optional<std::string_view>(*value);
    };
    return SourceFilter::from_parameters(value_of("_source"), value_of("_source_includes"),
                                         value_of("_source_excludes"));
}

Json source_for_response(const IndexDefinition& index, const SourceFilter& filter, std::string source) {
    const SourceOptions& options = index.mapping()->source_options();
    if (!filter.enabled || !options.is_enabled) return {};
    const SourceFilter of_mapping{true, options.includes, options.excludes};
    if (!of_mapping.selects_all()) source = of_mapping.apply(std::move(source)).dump();
    return filter.apply(std::move(source));
}

}  // namespace sandstore::search
