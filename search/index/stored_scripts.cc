#include "search/index/stored_scripts.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/index/records.h"
#include "search/script/script.h"

namespace sandstore::search {
namespace {

constexpr size_t kStoredScriptsMax = 900;  // A snapshot restores them in one change of the catalog.
constexpr size_t kStoredScriptsBytesMax = size_t{2} << 20;
constexpr size_t kScriptIdBytesMax = 255;
constexpr size_t kSearchScriptsBytesMax = 256 << 10;  // A compiled script is up to 200 times as large as its source.

// An aggregation or a field may be named "script" too, but the value then has other members.
bool is_script_member(const Json::Member& member) {
    if (member.key != "script" && member.key != "minimum_should_match_script") return false;
    const Json& value = member.value;
    const bool is_stored = value.get("id").is_scalar() && value.find("path") == nullptr;  // Not a terms lookup.
    return value.is_string() || value.get("source").is_string() || value.get("inline").is_string() || is_stored;
}

// With `has_names`, the client has chosen the keys of `json`. Otherwise "meta" is an aggregation's opaque metadata.
void resolve_scripts_below(const Metadata& metadata, Json* json, bool has_names, size_t* bytes) {
    for (Json& item : json->items()) resolve_scripts_below(metadata, &item, false, bytes);
    for (Json::Member& member : json->members()) {
        const std::string& key = member.key;
        if (key == "meta" && !has_names) continue;
        if (!is_script_member(member)) {
            const bool names_follow = key == "aggs" || key == "aggregations" || key == "script_fields" ||
                                      key == "filters" || key == "terms_set" || key == "fields";
            resolve_scripts_below(metadata, &member.value, names_follow && (!has_names || key == "filters"), bytes);
            continue;
        }
        Json& script = member.value;
        resolve_stored_script(metadata, &script);
        *bytes += script.text().size() + script.get("source").text().size() + script.get("inline").text().size();
        if (*bytes <= kSearchScriptsBytesMax) continue;
        illegal_argument("the scripts of the search have more than ", kSearchScriptsBytesMax, " bytes together");
    }
}

}  // namespace

void put_stored_script(Metadata* metadata, const std::string& id, const Json& script) {
    if (id.empty() || id.size() > kScriptIdBytesMax || id.find('#') != std::string::npos) {
        fail(400, "action_request_validation_exception",
             "Validation Failed: 1: the id of a stored script must have 1 to ", kScriptIdBytesMax,
             " bytes and cannot contain '#';");
    }
    if (script.find("lang") == nullptr) illegal_argument("must specify lang for stored script");
    const ScriptRequest request = ScriptRequest::parse(script);
    if (request.source == nullptr || request.source->empty()) illegal_argument("must specify source for stored script");
    const std::string key = str_cat(kScriptRecords, id);
    size_t count = 1;
    size_t bytes = request.source->size();
    for (auto at = metadata->records.lower_bound(kScriptRecords);
         at != metadata->records.end() && at->first.starts_with(kScriptRecords); ++at) {
        if (at->first == key) continue;
        ++count;
        bytes += at->second->get("source").text().size();
    }
    if (count > kStoredScriptsMax || bytes > kStoredScriptsBytesMax) {
        illegal_argument("cannot store the script [", id, "]: a cluster holds at most ", kStoredScriptsMax,
                         " scripts with ", kStoredScriptsBytesMax, " bytes together");
    }
    metadata->set_record(key, Json::object({{"lang", "painless"}, {"source", *request.source}}));
}

const Json& stored_script(const Metadata& metadata, std::string_view id) {
    return metadata.record(str_cat(kScriptRecords, id));
}

Json all_stored_scripts(const Metadata& metadata) {
    Json scripts = Json::object();
    for (const auto& [key, record] : metadata.records) {
        if (key.starts_with(kScriptRecords)) scripts.add(key.substr(kScriptRecords.size()), *record);
    }
    return scripts;
}

bool has_stored_scripts(const Metadata& metadata) {
    const auto first = metadata.records.lower_bound(kScriptRecords);
    return first != metadata.records.end() && first->first.starts_with(kScriptRecords);
}

bool resolve_stored_script(const Metadata& metadata, Json* script) {
    if (script->find("id") == nullptr) return false;
    const std::string id = *ScriptRequest::parse(*script).id;
    const Json& stored = stored_script(metadata, id);
    if (stored.is_null())
        fail(400, "resource_not_found_exception", "unable to find script [", id, "] in cluster state");
    script->erase("id");
    script->add("source", stored.get("source"));
    return true;
}

void resolve_stored_scripts(const Metadata& metadata, Json* body) {
    size_t bytes = 0;
    resolve_scripts_below(metadata, body, false, &bytes);
}

bool has_scripts(const Json& body) {
    const auto is_or_has = [](const Json::Member& member) {
        return is_script_member(member) || has_scripts(member.value);
    };
    return std::ranges::any_of(body.items(), has_scripts) || std::ranges::any_of(body.members(), is_or_has);
}

}  // namespace sandstore::search
