#include "services/search/files/permission_filter.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/search/files/file_request.h"
#include "services/search/indexer/source_document.h"

namespace sandstore::search {
namespace {

constexpr size_t kSpansPerQuery = 512;  // A query has at most 1,024 clauses on each level.
constexpr size_t kSpansMax = 8192;      // Beyond it, the rest is one span, whose files are checked one by one.

Json span_query(const std::string& from, const std::string& to) {
    if (from.empty() && to.empty()) return key_prefix_query("");
    Json bounds = Json::object({{"gte", to_hex(from)}});
    if (!to.empty()) bounds.add("lt", to_hex(to));
    return field_query("range", kSyncKeyField, std::move(bounds));
}

Json spans_query(const std::vector<KeySpan>& spans) {
    Json groups = Json::array();
    for (size_t at = 0; at < std::min(spans.size(), kSpansMax); ++at) {
        if (at % kSpansPerQuery == 0) groups.push(Json());
        groups.items().back()["bool"]["should"].push(
            span_query(spans[at].from, at + 1 == kSpansMax ? spans.back().to : spans[at].to));
    }
    return field_query("bool", "should", std::move(groups));
}

template <typename Value>
Json any_term_query(const char* field, const std::vector<Value>& values) {
    Json terms = Json::array();
    for (const Value& value : values) terms.push(str_cat(value));
    return field_query("terms", field, std::move(terms));
}

// As in POSIX, only the bits of the first class that the user is in count: the owner, the group or the others.
Json mode_query(const ModeRule& rule) {
    const Json is_owner = any_term_query("owner", rule.owners);
    const Json is_member = any_term_query("group", rule.groups);
    const Json group_reads = field_query("regexp", "mode", "..[4-7].");
    Json choices;
    const auto add = [&choices](Json required, Json excluded) {
        Json& choice = choices.push(Json())["bool"];
        choice.add("filter", std::move(required));
        choice.add("must_not", std::move(excluded));
    };
    add(Json::array({is_owner, field_query("regexp", "mode", ".[4-7]..")}), Json::array());
    // With an ACL, the group's bits bound what any entry allows.
    add(rule.may_lack_acls ? Json::array({group_reads}) : Json::array({is_member, group_reads}), is_owner);
    add(field_query("regexp", "mode", "...[4-7]"), Json::array({is_owner, is_member}));
    if (!rule.allowing_acls.empty()) choices.push(any_term_query(kSyncStampField, rule.allowing_acls));
    Json query = field_query("bool", "should", std::move(choices));
    if (!rule.denying_acls.empty()) query["bool"].add("must_not", any_term_query(kSyncStampField, rule.denying_acls));
    return query;
}

}  // namespace

Json readable_files_query(std::span<const ReadableArea> areas) {
    Json choices;
    for (const ReadableArea& area : areas) {
        if (area.spans.empty()) continue;
        Json& conditions = choices.push(Json())["bool"]["filter"];
        conditions.push(spans_query(area.spans));
        if (area.rule) conditions.push(mode_query(*area.rule));
    }
    if (choices.is_null()) return Json::object({{"match_none", Json::object()}});
    return field_query("bool", "should", std::move(choices));
}

}  // namespace sandstore::search
