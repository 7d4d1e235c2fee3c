#include "search/index/index_expression.h"

#include <algorithm>
#include <map>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

// Each wildcard is compared with every name, on the event loop.
constexpr size_t kExpressionWildcardsMax = 256;  // Exclusions count too.
constexpr size_t kExpressionBytesMax = 64 << 10;
constexpr size_t kExpressionPatternBytesMax = 1024;

[[noreturn]] void refuse_alias_expression(std::string_view name) {
    illegal_argument("The provided expression [", name,
                     "] matches an alias, specify the corresponding concrete indices instead.");
}

class ExpressionResolver {
 public:
    ExpressionResolver(const Metadata& metadata, const ResolveOptions& options)
        : metadata_(metadata), options_(options) {}

    void add_all() {
        for (const auto& [name, index] : metadata_.indices()) {
            if (is_expanded(*index) && (options_.expand_hidden || !index->settings().hidden)) add(index, nullptr);
        }
    }

    void add_part(std::string_view part) {
        if (part.front() == '_') {
            Error error(400, "invalid_index_name_exception",
                        str_cat("Invalid index name [", part, "], must not start with '_'."));
            error.with("index", part).with("index_uuid", "_na_");
            throw Error(std::move(error));
        }
        const bool excludes = part.front() == '-' && wildcards_ > 0;
        const std::string name = resolve_date_math(part.substr(excludes ? 1 : 0), options_.now_ms);
        const bool is_pattern = name.find('*') != std::string::npos;
        if (is_pattern && name.size() > kExpressionPatternBytesMax)
            illegal_argument("an index pattern may have at most ", kExpressionPatternBytesMax, " bytes");
        if ((is_pattern || excludes) && ++wildcards_ > kExpressionWildcardsMax) {
            illegal_argument("an index expression may have at most ", kExpressionWildcardsMax,
                             " wildcard patterns and exclusions");
        }
        if (excludes) {
            exclude(name, is_pattern);
        } else if (is_pattern) {
            add_pattern(name);
        } else {
            add_name(name);
        }
    }

    std::vector<ResolvedIndex> finish() {
        std::vector<ResolvedIndex> result;
        result.reserve(found_.size());
        for (auto& entry : found_) {
            ResolvedIndex& found = entry.second;
            if (!found.index->is_open() && options_.forbid_closed) {
                if (options_.ignore_unavailable) continue;
                found.index->check_access(IndexDefinition::Access::kRead);
            }
            if (!found.is_direct) restrict_by_aliases(&found);
            result.push_back(std::move(found));
        }
        return result;
    }

 private:
    bool is_permitted(std::string_view index) const { return !options_.is_permitted || options_.is_permitted(index); }

    bool is_expanded(const IndexDefinition& index) const {
        return (index.is_open() ? options_.expand_open : options_.expand_closed) && is_permitted(index.name);
    }

    void demand_permission(std::string_view index, std::string_view as_named) const {
        if (!is_permitted(index)) fail(403, "security_exception", "no permissions for index [", as_named, "]");
    }

    void add(const IndexPointer& index, const std::string* alias) {
        ResolvedIndex& found = found_[index->name];
        found.index = index;
        if (alias == nullptr) {
            found.is_direct = true;
        } else if (std::ranges::count(found.aliases, *alias) == 0) {
            found.aliases.push_back(*alias);
        }
    }

    void add_name(const std::string& name) {
        const auto alias = metadata_.aliases().find(name);
        if (alias == metadata_.aliases().end()) {
            demand_permission(name, name);
            const IndexPointer index = metadata_.find(name);
            if (index) add(index, nullptr);
            if (!index && !options_.ignore_unavailable) index_not_found(name);
            return;
        }
        for (const std::string& member : alias->second) {
            demand_permission(member, name);
            if (options_.allow_aliases) add(metadata_.get(member), &name);
        }
        if (!options_.allow_aliases && !options_.ignore_unavailable) refuse_alias_expression(name);
    }

    void add_pattern(const std::string& pattern) {
        if (!options_.expand_open && !options_.expand_closed) {
            if (!options_.ignore_unavailable) index_not_found(pattern);
            return;
        }
        // A pattern that begins with a dot also matches the hidden names that do.
        const bool sees_hidden = options_.expand_hidden || pattern.front() == '.';
        const std::string prefix = pattern.substr(0, pattern.find('*'));
        bool has_match = false;
        const Metadata::Indices& indices = metadata_.indices();
        for (auto at = indices.lower_bound(prefix); at != indices.end() && at->first.starts_with(prefix); ++at) {
            if (!matches_pattern(pattern, at->first) || (at->second->settings().hidden && !sees_hidden)) continue;
            if (!is_expanded(*at->second)) continue;
            add(at->second, nullptr);
            has_match = true;
        }
        for (const auto& [name, members] : metadata_.aliases()) {
            if (!options_.allow_aliases || !matches_pattern(pattern, name)) continue;
            for (const std::string& member : members) {
                const IndexPointer index = metadata_.get(member);
                if (!is_expanded(*index) || (index->find_alias(name)->is_hidden == true && !sees_hidden)) continue;
                add(index, &name);
                has_match = true;
            }
        }
        if (!has_match && !options_.allow_no_indices) index_not_found(pattern);
    }

    // An excluded name of an alias drops only that way to its indices. An excluded pattern drops the indices too.
    void exclude(const std::string& pattern, bool is_pattern) {
        const auto matches = [&](std::string_view name) { return matches_pattern(pattern, name); };
        for (auto at = found_.begin(); at != found_.end();) {
            ResolvedIndex& found = at->second;
            std::erase_if(found.aliases, matches);
            const bool by_alias = is_pattern && options_.allow_aliases &&
                                  std::ranges::any_of(found.index->aliases, matches, &Alias::name);
            const bool is_dropped = matches(at->first) || by_alias || (!found.is_direct && found.aliases.empty());
            at = is_dropped ? found_.erase(at) : std::next(at);
        }
    }

    static void restrict_by_aliases(ResolvedIndex* found) {
        Json filters = Json::array();
        bool all_route = true;
        for (const std::string& name : found->aliases) {
            const Alias& alias = *found->index->find_alias(name);
            if (!alias.filter.is_null()) filters.push(alias.filter);
            all_route = all_route && !alias.search_routing.empty();
            for (std::string& value : split_list(alias.search_routing)) found->routing.push_back(std::move(value));
        }
        if (!all_route) found->routing.clear();
        if (filters.items().size() < found->aliases.size()) return;
        found->filter = filters.items().size() == 1 ? filters.items().front()
                                                    : Json::object({{"bool", Json::object({{"should", filters}})}});
    }

    const Metadata& metadata_;
    const ResolveOptions& options_;
    std::map<std::string_view, ResolvedIndex> found_;  // The keys point into the definitions.
    size_t wildcards_ = 0;
};

}  // namespace

void ResolveOptions::set_expand_wildcards(std::string_view list) {
    expand_open = expand_closed = expand_hidden = false;
    for (const std::string& value : split_list(list)) {
        if (value == "open") {
            expand_open = true;
        } else if (value == "closed") {
            expand_closed = true;
        } else if (value == "hidden") {
            expand_hidden = true;
        } else if (value == "all" || value == "none") {
            expand_open = expand_closed = expand_hidden = value == "all";
        } else {
            illegal_argument("No valid expand wildcard value [", value, "]");
        }
    }
}

std::vector<ResolvedIndex> resolve_indices(const Metadata& metadata, std::string_view expression,
                                           const ResolveOptions& options) {
    if (expression.size() > kExpressionBytesMax)
        illegal_argument("an index expression may have at most ", kExpressionBytesMax, " bytes");
    ExpressionResolver resolver(metadata, options);
    const std::vector<std::string> parts = split_list(expression);
    if (parts.empty() || expression == "_all" || expression == "*") {
        resolver.add_all();
    } else {
        for (const std::string& part : parts) resolver.add_part(part);
    }
    std::vector<ResolvedIndex> result = resolver.finish();
    if (result.empty() && !options.allow_no_indices) index_not_found(parts.empty() ? "_all" : expression);
    return result;
}

std::string DocumentTarget::routing(std::string_view requested) const {
    if (alias == nullptr || alias->index_routing.empty()) return std::string(requested);
    if (!requested.empty() && requested != alias->index_routing) {
        illegal_argument("Alias [", alias->name, "] has index routing associated with it [", alias->index_routing,
                         "], and was provided with routing value [", requested, "], rejecting operation");
    }
    return alias->index_routing;
}

DocumentTarget resolve_write_target(const Metadata& metadata, std::string_view name) {
    DocumentTarget target{metadata.find(name), nullptr};
    if (const auto members = metadata.aliases().find(name); members != metadata.aliases().end()) {
        for (const std::string& member : members->second) {
            IndexPointer index = metadata.get(member);
            const Alias* alias = index->find_alias(name);
            if (alias->is_write_index.value_or(members->second.size() == 1)) target = {std::move(index), alias};
        }
        if (!target.index) {
            illegal_argument("no write index is defined for alias [", name, "]. The write index may be explicitly ",
                             "disabled using is_write_index=false or the alias points to multiple indices without ",
                             "one being designated as a write index");
        }
    }
    if (target.index) target.index->check_access(IndexDefinition::Access::kWrite);
    return target;
}

DocumentTarget resolve_read_target(const Metadata& metadata, std::string_view name) {
    const auto members = metadata.aliases().find(name);
    const bool is_alias = members != metadata.aliases().end();
    if (is_alias && members->second.size() > 1) {
        std::string list;
        for (const std::string& member : members->second) str_append(&list, list.empty() ? "" : ", ", member);
        illegal_argument("alias [", name, "] has more than one index associated with it [", list,
                         "], can't execute a single index op");
    }
    DocumentTarget target{metadata.get(is_alias ? members->second.front() : name), nullptr};
    target.alias = target.index->find_alias(name);
    target.index->check_access(IndexDefinition::Access::kRead);
    return target;
}

}  // namespace sandstore::search
