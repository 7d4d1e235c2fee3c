#include "services/search/lifecycle/conditions.h"

#include <algorithm>
#include <cctype>

#include "search/base/values.h"
#include "search/index/records.h"
#include "services/search/admin/shard_stats.h"

namespace sandstore::search {
namespace {

struct ConditionUnit {
    std::string_view suffix;
    int64_t factor;
};
constexpr ConditionUnit kConditionTimeUnits[] = {
    {"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1000}, {"ms", 1}};
constexpr ConditionUnit kConditionSizeUnits[] = {{"pb", 1LL << 50}, {"tb", 1LL << 40}, {"gb", 1 << 30},
                                                 {"mb", 1 << 20},   {"kb", 1 << 10},   {"b", 1}};

int64_t condition_bytes(std::string text, std::string_view name) {
    for (char& letter : text) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    if (text == "0") return 0;
    const size_t digits = std::min(text.find_first_not_of("0123456789."), text.size());
    const std::optional<double> count = parse_double(std::string_view(text).substr(0, digits));
    const std::string_view suffix =
        std::string_view(text).substr(std::min(text.find_first_not_of(' ', digits), text.size()));
    for (const ConditionUnit& unit : kConditionSizeUnits) {
        if (!count || (suffix != unit.suffix && suffix != unit.suffix.substr(0, 1))) continue;
        return static_cast<int64_t>(std::min(*count * static_cast<double>(unit.factor), 9e18));
    }
    fail(400, "parse_exception", "failed to parse setting [", name, "] with value [", text,
         "] as a size in bytes: unit is missing or unrecognized");
}

// In milliseconds, bytes or documents.
int64_t condition_threshold(const std::string& name, const Json& value) {
    const int64_t threshold = name.ends_with("_age")    ? parse_duration_ms(value.as_string(name), name)
                              : name.ends_with("_size") ? condition_bytes(value.as_string(name), name)
                                                        : value.as_int64(name);
    if (threshold < 0) illegal_argument("[", name, "] must not be negative, but was [", value.text(), "]");
    return threshold;
}

// In the largest unit that fits, with at most one decimal.
std::string threshold_text(std::string_view name, int64_t threshold) {
    if (!name.ends_with("_age") && !name.ends_with("_size")) return str_cat(threshold);
    if (threshold == 0) return name.ends_with("_age") ? "0s" : "0b";
    const ConditionUnit* unit = name.ends_with("_age") ? kConditionTimeUnits : kConditionSizeUnits;
    while (threshold < unit->factor) ++unit;
    const int64_t tenths = threshold % unit->factor * 10 / unit->factor;
    return str_cat(threshold / unit->factor, tenths == 0 ? "" : str_cat(".", tenths), unit->suffix);
}

int64_t largest_shard_bytes(const admin::GatheredStats& stats) {
    uint64_t bytes = 0;
    for (const auto& replicas : stats.indices.at(0).shards) {
        for (const auto& replica : replicas) bytes = std::max(bytes, replica.second.disk_bytes);
    }
    return static_cast<int64_t>(bytes);
}

}  // namespace

void check_conditions(const Json& conditions, std::string_view object, std::string_view known) {
    for (const auto& [name, value] : conditions.as_object(object)) {
        if (!lists_word(known, name))
            fail(400, "x_content_parse_exception", "[", object, "] unknown field [", name, "]; supported: ", known);
        condition_threshold(name, value);
    }
}

Task<Json> evaluate_conditions(Call& call, const Metadata& metadata, IndexPointer index, const Json& conditions) {
    const auto needs_stats = [](const Json::Member& condition) { return !condition.key.ends_with("_age"); };
    const admin::Indices indices(1, index);
    admin::GatheredStats stats;
    if (std::ranges::any_of(conditions.members(), needs_stats)) stats = co_await admin::gather_stats(call, indices);
    const int64_t now_ms = admin::wall_ms(call);
    Json results = Json::object();
    for (const auto& [name, value] : conditions.members()) {
        auto actual =
            static_cast<int64_t>(name.ends_with("_size") ? stats.primaries.disk_bytes : stats.primaries.documents);
        if (name == "min_rollover_age") {
            const Json& since = metadata.record(index_record_key(*index)).get("rolled_over_ms");
            actual = since.is_null() ? -1 : now_ms - since.as_int64(name);
        } else if (name.ends_with("_age")) {
            actual = now_ms - std::max<int64_t>(index->settings().creation_date_ms, 0);
        } else if (name == "min_primary_shard_size") {
            actual = largest_shard_bytes(stats);
        }
        const int64_t threshold = condition_threshold(name, value);
        results.add(str_cat("[", name, ": ", threshold_text(name, threshold), "]"), actual >= threshold);
    }
    co_return results;
}

bool is_any_met(const Json& results) {
    const auto is_met = [](const Json::Member& result) { return result.value.text() == "true"; };
    return results.members().empty() || std::ranges::any_of(results.members(), is_met);
}

}  // namespace sandstore::search
