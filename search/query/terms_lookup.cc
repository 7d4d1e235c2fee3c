// Finds the terms lookups in a request, and replaces them with the values that they name.
#include "runtime/check.h"
#include "search/query/query.h"

namespace sandstore::search {

namespace queries {
namespace {

bool is_terms_lookup(const Json& json) {
    return json.get("index").is_scalar() && json.get("id").is_scalar() && json.get("path").is_scalar();
}

bool is_liked_document(const Json& json) {
    return json.get("_id").is_scalar() && json.find(kLikedSourceKey) == nullptr && !is_terms_lookup(json);
}

// `Value` is Json or const Json.
template <typename Value>
void gather_lookups(Value& json, std::vector<Value*>* lookups) {
    for (Value& item : json.items()) gather_lookups(item, lookups);
    for (auto& member : json.members()) {
        if (member.key == "meta") continue;  // An aggregation's metadata is opaque.
        if (member.key == "terms") {
            for (auto& field : member.value.members()) {
                if (is_terms_lookup(field.value)) lookups->push_back(&field.value);
            }
        }
        // An aggregation may have this name too.
        if (member.key != "more_like_this" || member.value.find("like") == nullptr) {
            gather_lookups(member.value, lookups);
            continue;
        }
        for (auto& parameter : member.value.members()) {
            if (parameter.key != "like" && parameter.key != "unlike") continue;
            if (is_liked_document(parameter.value)) lookups->push_back(&parameter.value);
            for (Value& item : parameter.value.items()) {
                if (is_liked_document(item)) lookups->push_back(&item);
            }
        }
    }
}

// A key may itself contain dots, and arrays are flattened at every level.
void gather_values(const Json& json, std::string_view path, Json* values) {
    if (path.empty() && json.is_scalar()) values->push(json);
    for (const Json& item : json.items()) gather_values(item, path, values);
    for (const Json::Member& member : json.members()) {
        if (path.empty() || !path.starts_with(member.key)) continue;
        const std::string_view rest = path.substr(member.key.size());
        if (rest.empty() || rest[0] == '.') gather_values(member.value, rest.substr(rest.empty() ? 0 : 1), values);
    }
}

}  // namespace
}  // namespace queries

std::vector<TermsLookup> find_terms_lookups(const Json& json) {
    std::vector<const Json*> found;
    queries::gather_lookups(json, &found);
    std::vector<TermsLookup> lookups;
    lookups.reserve(found.size());
    for (const Json* lookup : found) {
        const bool is_liked = queries::is_liked_document(*lookup);
        lookups.push_back({lookup->get(is_liked ? "_index" : "index").text(),
                           lookup->get(is_liked ? "_id" : "id").text(), lookup->get("path").text(),
                           lookup->get("routing").text()});
    }
    return lookups;
}

void substitute_terms_lookups(Json* json, const std::vector<Json>& sources) {
    std::vector<Json*> found;
    queries::gather_lookups(*json, &found);
    SANDSTORE_CHECK(found.size() == sources.size(), "lookups=", found.size(), " sources=", sources.size());
    // Backwards, because replacing a lookup would destroy any that a malformed request has nested in it.
    for (size_t i = found.size(); i-- > 0;) {
        if (queries::is_liked_document(*found[i])) {
            found[i]->add(std::string(kLikedSourceKey), sources[i]);
            continue;
        }
        Json values = Json::array();
        queries::gather_values(sources[i], found[i]->get("path").text(), &values);
        *found[i] = std::move(values);
    }
}

}  // namespace sandstore::search
