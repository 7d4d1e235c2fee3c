#include "search/index/metadata.h"

#include <algorithm>

#include "search/base/error.h"

namespace sandstore::search {

IndexPointer Metadata::find(std::string_view index) const {
    const auto found = indices_.find(index);
    return found == indices_.end() ? nullptr : found->second;
}

IndexPointer Metadata::get(std::string_view index) const {
    IndexPointer found = find(index);
    if (!found) index_not_found(index);
    return found;
}

void Metadata::put(IndexPointer index) {
    remove(index->name);
    for (const Alias& alias : index->aliases) {
        std::vector<std::string>& members = aliases_[alias.name];
        members.insert(std::ranges::lower_bound(members, index->name), index->name);
    }
    IndexPointer& slot = indices_[index->name];
    slot = std::move(index);
}

void Metadata::remove(std::string_view index) {
    const auto found = indices_.find(index);
    if (found == indices_.end()) return;
    for (const Alias& alias : found->second->aliases) {
        const auto members = aliases_.find(alias.name);
        if (members == aliases_.end()) continue;
        std::erase(members->second, index);
        if (members->second.empty()) aliases_.erase(members);
    }
    indices_.erase(found);
}

void Metadata::put_next_version(IndexDefinition changed) {
    ++changed.version;
    put(std::make_shared<IndexDefinition>(std::move(changed)));
}

void index_not_found(std::string_view index) {
    Error error(404, "index_not_found_exception", str_cat("no such index [", index, "]"));
    error.with("index", index).with("resource.id", index).with("resource.type", "index_or_alias");
    error.with("index_uuid", "_na_");
    throw Error(std::move(error));
}

const Json& Metadata::record(std::string_view key) const {
    static const Json kNone;
    const auto found = records.find(key);
    return found == records.end() ? kNone : *found->second;
}

void Metadata::set_record(const std::string& key, Json value) {
    if (value.is_null()) {
        records.erase(key);
    } else if (!(record(key) == value)) {
        records[key] = std::make_shared<const Json>(std::move(value));
    }
}

}  // namespace sandstore::search
