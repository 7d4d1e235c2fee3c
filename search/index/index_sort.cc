#include "search/index/index_sort.h"

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/index/index_changes.h"
#include "search/mapping/mapping.h"

namespace sandstore::search {

void check_index_sort(const FlatSettings& settings, const Mapping& mapping) {
    const auto list = [&](std::string_view key) {
        const auto found = settings.find(str_cat("index.sort.", key));
        return found == settings.end() ? std::vector<std::string>() : list_setting(found->second);
    };
    const std::vector<std::string> names = list("field");
    constexpr std::string_view kOptions[][3] = {
        {"order", "asc", "desc"}, {"mode", "min", "max"}, {"missing", "_last", "_first"}};
    for (const auto& [key, first, second] : kOptions) {
        const std::vector<std::string> values = list(key);
        for (const std::string& value : values) {
            std::string lower;
            append_lower_case(value, &lower);
            if (lower == first || lower == second) continue;
            illegal_argument("Illegal ", key, " value:[", value, "], must be one of [", first, ", ", second, "]");
        }
        if (values.empty() || values.size() == names.size()) continue;
        illegal_argument("index.sort.field:[", join_names(names), "] index.sort.", key, ":[", join_names(values),
                         "], size mismatch");
    }
    if (names.empty()) return;
    for (const std::string& name : names) {
        const Field* field = mapping.find(name);
        if (field == nullptr) illegal_argument("unknown index sort field:[", name, "]");
        if (!field->is_aggregatable() || field->type == FieldType::kText) {
            illegal_argument("docvalues not found for index sort field:[", name, "]");
        }
    }
    for (const Field* field : mapping.fields()) {
        if (field->type == FieldType::kNested)
            illegal_argument("cannot have nested fields when index sort is activated");
    }
}

}  // namespace sandstore::search
