// The parameters of aggregations.
#include <algorithm>
#include <cmath>
#include <span>

#include "search/aggregations/auto_date_histogram.h"
#include "search/aggregations/geo.h"
#include "search/aggregations/spec.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search::aggs {
namespace {

constexpr size_t kSortCriteriaMax = 32;
constexpr size_t kPercentsMax = 10'000;
constexpr size_t kPathBytesMax = 2048;
constexpr size_t kListedBucketsMax = 65'535;  // Ranges or filters.

// The position of the value among `choices`.
size_t read_choice(const std::string& key, const Json& value, std::initializer_list<std::string_view> choices) {
    std::string text = value.as_string(key);
    for (char& letter : text) letter = letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter | 0x20) : letter;
    const auto* found = std::find(choices.begin(), choices.end(), text);
    if (found == choices.end()) illegal_argument("Unknown value [", value.text(), "] for [", key, "]");
    return found - choices.begin();
}

int64_t read_at_least(const std::string& key, const Json& value, int64_t least, const Spec& spec) {
    const int64_t number = value.as_int64(key);
    if (number < least) {
        illegal_argument("[", key, "] must be greater than ", least == 0 ? "or equal to " : "", "0. Found [", number,
                         "] in [", spec.name, "]");
    }
    return number;
}

// A list may also be given as its only element.
std::span<const Json> elements_of(const Json& value) {
    return value.is_array() ? std::span<const Json>(value.items()) : std::span<const Json>(&value, 1);
}

std::optional<CalendarUnit> calendar_unit_named(std::string_view name) {
    static constexpr std::string_view kNames[][2] = {{"second", "1s"},  {"minute", "1m"}, {"hour", "1h"},
                                                     {"day", "1d"},     {"week", "1w"},   {"month", "1M"},
                                                     {"quarter", "1q"}, {"year", "1y"}};
    for (size_t at = 0; at < std::size(kNames); ++at) {
        if (name == kNames[at][0] || name == kNames[at][1]) return static_cast<CalendarUnit>(at);
    }
    return std::nullopt;
}

// A number of milliseconds, or a duration with an optional sign.
int64_t read_span_ms(const std::string& key, const Json& value) {
    std::string_view text = value.as_string(key);
    const int64_t sign = !value.is_number() && text.starts_with('-') ? -1 : 1;
    if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
    const int64_t span_ms = value.is_number() ? value.as_int64(key) : sign * parse_duration_ms(text, key);
    if (span_ms > DateRounding::kIntervalMaxMs || span_ms < -DateRounding::kIntervalMaxMs) {
        illegal_argument("[", key, "] is too large");
    }
    return span_ms;
}

void read_date_interval(const std::string& key, const Json& value, Spec* spec) {
    if (spec->calendar_interval || spec->fixed_interval_ms) {
        illegal_argument("Cannot use [", key, "] with another interval configuration option.");
    }
    if (key != "fixed_interval") spec->calendar_interval = calendar_unit_named(value.as_string(key));
    if (spec->calendar_interval) return;
    if (key == "calendar_interval") {
        illegal_argument("The supplied interval [", value.text(), "] could not be parsed as a calendar interval.");
    }
    spec->fixed_interval_ms = read_span_ms(key, value);
}

void read_order(const std::string& key, const Json& value, Spec* spec) {
    const bool is_sort = key == "sort";
    const auto add = [&](const std::string& name, bool is_descending) {
        if (spec->order.size() == kSortCriteriaMax) illegal_argument("[", key, "] has too many criteria");
        SortCriterion& criterion = spec->order.emplace_back();
        criterion.is_descending = is_descending;
        criterion.path = parse_path(name);
        criterion.by = name == "_count" ? SortCriterion::By::kCount : SortCriterion::By::kPath;
        if (name == "_key" || (!is_sort && (name == "_term" || name == "_time")))
            criterion.by = SortCriterion::By::kKey;
    };
    for (const Json& item : elements_of(value)) {
        if (is_sort && item.is_string()) {
            add(item.text(), false);
            continue;
        }
        if (item.as_object(key).empty()) illegal_argument("Must specify at least one field for [", key, "]");
        for (const auto& [name, direction] : item.members()) {
            if (!is_sort || !direction.is_object()) {
                add(name, read_choice("order", direction, {"asc", "desc"}) == 1);
                continue;
            }
            const Json* order = direction.find("order");
            if (direction.members().size() != (order != nullptr ? 1 : 0)) {
                unsupported("sort options other than [order] in [bucket_sort]");
            }
            add(name, order != nullptr && read_choice("order", *order, {"asc", "desc"}) == 1);
        }
    }
}

void read_term_filter(const std::string& key, const Json& value, Spec* spec) {
    TermFilterSpec& filter = key == "include" ? spec->include : spec->exclude;
    if (value.is_array()) {
        filter.values = value.as_strings(key);
    } else if (!value.is_object() || key == "exclude") {
        filter.pattern = value.as_string(key);
    } else {
        if (value.members().size() != 2) illegal_argument("[include] needs exactly [partition] and [num_partitions]");
        spec->partition = value.get("partition").as_int32("partition");
        spec->num_partitions = value.get("num_partitions").as_int32("num_partitions");
        if (spec->partition < 0 || spec->partition >= spec->num_partitions) {
            illegal_argument("Partition must be >=0 and < numPartition which is ", spec->num_partitions);
        }
    }
}

RangeSpec read_range(const std::string& key, const Json& value, std::string_view from, std::string_view to) {
    RangeSpec range;
    for (const auto& [name, bound] : value.as_object(key)) {
        if (name != from && name != to && (name != "key" || key != "ranges")) {
            fail(400, "x_content_parse_exception", "[", key, "] unknown field [", name, "]");
        }
        if (bound.is_null()) continue;
        const std::string& text = bound.as_string(name);
        if (name == "key") {
            range.key = text;
        } else {
            (name == from ? range.from : range.to) = bound;
        }
    }
    return range;
}

void read_bounds(const std::string& key, const Json& value, Spec* spec) {
    const RangeSpec& bounds = (key == "hard_bounds" ? spec->hard_bounds : spec->extended_bounds) =
        read_range(key, value, "min", "max");
    if (spec->type != Type::kHistogram) return;
    const double min = bounds.from.is_null() ? -INFINITY : bounds.from.as_double("min");
    const double max = bounds.to.is_null() ? INFINITY : bounds.to.as_double("max");
    if (max < min)
        illegal_argument("max bound [", java_text(max), "] must be greater than min bound [", java_text(min), "]");
}

void read_filters(const Json& value, Spec* spec) {
    spec->keyed = !value.is_array();
    for (const Json& item : value.items()) spec->filters.push_back({"", item});
    if (!spec->keyed) return;
    spec->filters = value.as_object("filters");
    std::sort(spec->filters.begin(), spec->filters.end(),
              [](const Json::Member& a, const Json::Member& b) { return a.key < b.key; });
}

void read_percents(const std::string& key, const Json& value, Spec* spec) {
    const std::span<const Json> items = elements_of(value);
    if (items.empty()) illegal_argument("[", key, "] must not be empty");
    if (items.size() > kPercentsMax) illegal_argument("[", key, "] may have at most ", kPercentsMax, " values");
    for (const Json& item : items) {
        const double percent = spec->percents.emplace_back(item.as_double(key));
        if (key == "percents" && (percent < 0 || percent > 100)) {
            illegal_argument("percent must be in [0,100], got [", java_text(percent), "]: [", spec->name, "]");
        }
    }
    std::sort(spec->percents.begin(), spec->percents.end());
    spec->percents.erase(std::unique(spec->percents.begin(), spec->percents.end()), spec->percents.end());
}

double read_not_negative(const std::string& key, const Json& value, const Spec& spec) {
    const double number = value.as_double(key);
    if (number < 0) {
        illegal_argument("[", key, "] must be greater than or equal to 0. Found [", java_text(number), "] in [",
                         spec.name, "]");
    }
    return number;
}

int64_t read_unit_ms(const std::string& key, const Json& value) {
    const std::optional<CalendarUnit> unit = calendar_unit_named(value.as_string(key));
    if (unit && *unit < CalendarUnit::kMonth) return shortest_length_ms(*unit);
    constexpr int64_t kAverageYearMs = 31'556'952'000;
    if (unit) return kAverageYearMs / (*unit == CalendarUnit::kYear ? 1 : (*unit == CalendarUnit::kQuarter ? 4 : 12));
    const int64_t unit_ms = read_span_ms(key, value);
    if (unit_ms <= 0) illegal_argument("[unit] must be positive");
    return unit_ms;
}

bool read_source_option(const std::string& key, const Json& value, Spec* spec) {
    if (key == "field") {
        spec->field = value.as_string(key);
    } else if (key == "missing") {
        value.as_string(key);
        spec->missing = value;
    } else if (key == "format") {
        spec->format = value.as_string(key);
    } else if (key == "value_type") {
        read_choice(key, value,
                    {"string", "long", "integer", "short", "byte", "double", "float", "number", "numeric", "date", "ip",
                     "boolean"});
        spec->value_type = value.text();
    } else if (key == "time_zone") {
        const bool is_bare_hours = value.is_number() && !value.text().starts_with('-');
        spec->time_zone = TimeZone::parse(str_cat(is_bare_hours ? "+" : "", value.as_string(key)));
    } else if (key == "source_order") {
        spec->is_descending = read_choice("order", value, {"asc", "desc"}) == 1;
    } else if (key == "missing_bucket") {
        spec->missing_bucket = value.as_bool(key);
    } else if (key == "missing_order") {
        const size_t choice = read_choice(key, value, {"first", "last", "default"});
        if (choice < 2) spec->is_missing_last = choice == 1;
    } else {
        return false;
    }
    return true;
}

bool read_bucket_option(const std::string& key, const Json& value, Spec* spec) {
    const bool is_date = spec->type == Type::kDateHistogram;
    if ((key == "ranges" || key == "filters") && value.items().size() + value.members().size() > kListedBucketsMax) {
        illegal_argument("[", key, "] may have at most ", kListedBucketsMax, " entries");
    }
    if (key == "size" || key == "buckets") {
        spec->size = read_at_least(key, value.as_int32(key), 1, *spec);
    } else if (key == "shard_size") {
        spec->shard_size = read_at_least(key, value.as_int32(key), 1, *spec);
    } else if (key == "min_doc_count") {
        spec->min_doc_count = read_at_least(key, value, 0, *spec);
    } else if (key == "shard_min_doc_count") {
        spec->shard_min_doc_count = read_at_least(key, value, 0, *spec);
    } else if (key == "show_term_doc_count_error") {
        spec->show_term_doc_count_error = value.as_bool(key);
    } else if (key == "collect_mode") {
        spec->is_breadth_first = read_choice(key, value, {"depth_first", "breadth_first"}) == 1;
    } else if (key == "execution_hint") {
        read_choice(key, value, {"map", "global_ordinals", "direct", "ordinals"});
    } else if (key == "order" || key == "sort") {
        read_order(key, value, spec);
    } else if (key == "include" || key == "exclude") {
        read_term_filter(key, value, spec);
    } else if (key == "keyed") {
        spec->keyed = value.as_bool(key);
    } else if (key == "minimum_interval") {
        spec->calendar_interval = parse_minimum_interval(value.as_string(key));
    } else if (key.ends_with("interval") && is_date) {
        read_date_interval(key, value, spec);
    } else if (key == "interval") {
        spec->interval = value.as_double(key);
        if (spec->interval <= 0) illegal_argument("[interval] must be >0 for histogram aggregation [", spec->name, "]");
    } else if (key == "offset" && is_date) {
        spec->offset_ms = read_span_ms(key, value);
    } else if (key == "offset") {
        spec->offset = value.as_double(key);
    } else if (key == "extended_bounds" || key == "hard_bounds") {
        read_bounds(key, value, spec);
    } else if (key == "ranges") {
        for (const Json& item : elements_of(value)) spec->ranges.push_back(read_range(key, item, "from", "to"));
    } else if (key == "filters") {
        read_filters(value, spec);
    } else if (key == "other_bucket") {
        spec->other_bucket = value.as_bool(key);
    } else if (key == "other_bucket_key") {
        spec->other_bucket_key = value.as_string(key);
    } else if (key == "after") {
        value.as_object(key);
        spec->after = value;
    } else {
        return false;
    }
    return true;
}

}  // namespace

void read_option(const std::string& key, const Json& value, Spec* spec) {
    if (read_geo_option(key, value, spec)) return;
    if (read_source_option(key, value, spec) || read_bucket_option(key, value, spec)) return;
    if (key == "sigma") {
        spec->sigma = read_not_negative(key, value, *spec);
    } else if (key == "precision_threshold") {
        spec->precision_threshold = read_at_least(key, value, 0, *spec);
    } else if (key == "percents" || key == "values") {
        read_percents(key, value, spec);
    } else if (key == "tdigest") {
        for (const auto& [name, number] : value.as_object(key)) {
            if (name != "compression") fail(400, "x_content_parse_exception", "[tdigest] unknown field [", name, "]");
            spec->compression = read_not_negative(name, number, *spec);
        }
    } else if (key == "buckets_path") {
        if (elements_of(value).size() != 1) illegal_argument("buckets_path must contain a single entry");
        spec->buckets_path = parse_path(elements_of(value)[0].as_string(key));
    } else if (key == "path") {
        spec->nested_path = value.as_string(key);
    } else if (key == "gap_policy") {
        const size_t choice = read_choice(key, value, {"skip", "insert_zeros"});
        spec->inserts_zeros = choice == 1;
    } else if (key == "unit") {
        spec->unit_ms = read_unit_ms(key, value);
    } else {
        spec->from = read_at_least(key, value.as_int32(key), 0, *spec);
    }
}

Path parse_path(const std::string& text) {
    if (text.size() > kPathBytesMax) illegal_argument("a path may have at most ", kPathBytesMax, " bytes");
    Path path = {text, {}};
    for (const std::string& element : split_list(text, '>')) {
        const size_t bracket = element.find('[');
        path.steps.push_back(element.substr(0, bracket));
        if (bracket == std::string::npos) continue;
        if (bracket == 0 || element.back() != ']' || bracket + 2 >= element.size()) {
            illegal_argument("Invalid path element [", element, "] in path [", text, "]");
        }
        path.steps.push_back(element.substr(bracket + 1, element.size() - bracket - 2));
    }
    if (path.steps.empty()) illegal_argument("Invalid path [", text, "]");
    // In the last element, a dot separates the aggregation from the name of one of its values.
    const size_t dot = path.steps.back().rfind('.');
    if (dot != std::string::npos && !text.ends_with(']')) {
        std::string value_name = path.steps.back().substr(dot + 1);
        path.steps.back().resize(dot);
        path.steps.push_back(std::move(value_name));
    }
    return path;
}

}  // namespace sandstore::search::aggs
