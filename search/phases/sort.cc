#include "search/phases/sort.h"

#include <algorithm>
#include <cctype>

#include "search/base/error.h"
#include "search/base/values.h"
#include "search/phases/computed_sort.h"
#include "search/phases/script_sort.h"

namespace sandstore::search {
namespace {

constexpr size_t kSortFieldsMax = 256;

std::string sort_keyword(const Json& value, std::string_view name) {
    std::string text = value.as_string(name);
    for (char& letter : text) letter = static_cast<char>(std::toupper(static_cast<unsigned char>(letter)));
    return text;
}

bool parse_is_descending(const Json& order) {
    const std::string text = sort_keyword(order, "order");
    if (text != "ASC" && text != "DESC") {
        illegal_argument("No enum constant org.opensearch.search.sort.SortOrder.", text);
    }
    return text == "DESC";
}

SortField::Mode parse_sort_mode(const Json& mode) {
    constexpr std::string_view kNames[] = {"MIN", "MAX", "SUM", "AVG", "MEDIAN"};
    const auto* found = std::ranges::find(kNames, sort_keyword(mode, "mode"));
    if (found == std::end(kNames)) {
        throw Error(
            Error(400, "x_content_parse_exception", "[field_sort] failed to parse field [mode]")
                .caused_by(Error(400, "illegal_argument_exception", str_cat("Unknown SortMode [", mode.text(), "]"))));
    }
    return static_cast<SortField::Mode>(found - kNames);
}

void parse_sort_option(const std::string& key, const Json& value, SortField* field) {
    if (field->name == "_score") fail(400, "x_content_parse_exception", "[_score] unknown field [", key, "]");
    if (parse_computed_sort_option(key, value, field)) return;
    if (key == "mode") {
        field->mode = parse_sort_mode(value);
    } else if (key == "missing") {
        field->is_missing_first = value.as_string(key) == "_first";
        if (!field->is_missing_first && value.text() != "_last") field->missing = value;
    } else if (key == "unmapped_type") {
        field->unmapped_type = value.as_string(key);
    } else if (key == "format") {
        field->format = value.as_string(key);
    } else if (key == "numeric_type") {
        const std::string& type = field->numeric_type = value.as_string(key);
        if (type == "unsigned_long") unsupported("the [numeric_type] [", type, "]");
        if (type != "long" && type != "double" && type != "date" && type != "date_nanos") {
            illegal_argument("invalid value for [numeric_type], must be one of [long, double, date, date_nanos], got ",
                             type);
        }
    } else {
        fail(400, "x_content_parse_exception", "[field_sort] unknown field [", key, "]");
    }
}

// `options` is null, an order or an object.
SortField parse_sort_field(const std::string& name, const Json& options) {
    if (options.is_array()) parsing_error("the sort on [", name, "] must be an order or an object");
    SortField field;
    field.name = name;
    const Json& order = options.is_object() ? options.get("order") : options;
    field.is_descending = order.is_null() ? name == "_score" : parse_is_descending(order);
    field.mode = field.is_descending ? SortField::Mode::kMax : SortField::Mode::kMin;
    if (name == "_script") parse_script_sort(options, &field);
    for (const auto& [key, value] : options.members()) {
        if (key != "order" && (!field.script || key == "mode")) parse_sort_option(key, value, &field);
    }
    if (!field.is_by_distance()) return field;
    if (field.distance.origins.empty()) illegal_argument("Geo distance sorting needs at least one point.");
    if (field.mode == SortField::Mode::kSum)
        illegal_argument("sort_mode [sum] isn't supported for sorting by geo distance");
    return field;
}

void add_sort_fields(const Json& entry, std::vector<SortField>* sort) {
    if (entry.is_string()) {
        sort->push_back(parse_sort_field(entry.text(), Json()));
    } else if (!entry.is_object()) {
        illegal_argument("malformed sort format, within the sort array, an object, or an actual string are allowed");
    }
    if (sort->size() + entry.members().size() > kSortFieldsMax) {
        illegal_argument("[sort] has more than [", kSortFieldsMax, "] fields");
    }
    for (const auto& [name, options] : entry.members()) sort->push_back(parse_sort_field(name, options));
}

template <typename Value>
int three_way(const Value& a, const Value& b) {
    return static_cast<int>(b < a) - static_cast<int>(a < b);
}

int compare_sort_values(const SortValue& a, const SortValue& b, bool is_descending) {
    using Type = SortValue::Type;
    if (a.type >= Type::kFirst || b.type >= Type::kFirst) {
        const auto place = [](Type type) { return int{type == Type::kLast} - int{type == Type::kFirst}; };
        return place(a.type) - place(b.type);
    }
    int order = 0;
    if (a.type == b.type) {
        order = a.type == Type::kString ? three_way(a.text.compare(b.text), 0) : three_way(a.number, b.number);
    } else if (a.type == Type::kString || b.type == Type::kString) {
        illegal_argument("Can't sort on a field that is a number in one index and a string in another");
    } else {
        const auto widened = [](const SortValue& value) -> long double {
            if (value.type == Type::kFloating) return double_of_sortable(value.number);
            return static_cast<long double>(value.number);
        };
        order = three_way(widened(a), widened(b));
    }
    return is_descending ? -order : order;
}

}  // namespace

std::vector<SortField> parse_sort(const Json& sort) {
    std::vector<SortField> fields;
    if (!sort.is_array()) add_sort_fields(sort, &fields);
    for (const Json& entry : sort.items()) add_sort_fields(entry, &fields);
    if (fields.size() == 1 && fields[0].name == "_score" && fields[0].is_descending) fields.clear();
    return fields;
}

void Hit::encode(ByteWriter* out) const {
    out->varint(document);
    out->fixed(score);
    out->varint(values.size());
    for (const SortValue& value : values) {
        out->fixed(value.type);
        if (value.type == SortValue::Type::kString) {
            out->string(value.text);
        } else {
            out->signed_varint(value.number);
        }
    }
}

void Hit::decode(ByteReader* in) {
    document = static_cast<uint32_t>(in->varint());
    score = in->fixed<float>();
    values.resize(in->count());
    for (SortValue& value : values) {
        value.type = in->fixed<SortValue::Type>();
        if (value.type == SortValue::Type::kString) {
            value.text = in->string();
        } else {
            value.number = in->signed_varint();
        }
    }
}

int compare_hits(std::string_view directions, const Hit& a, const Hit& b) {
    if (directions.empty()) return three_way(b.score, a.score);
    const size_t count = std::min({directions.size(), a.values.size(), b.values.size()});
    for (size_t i = 0; i < count; ++i) {
        if (const int order = compare_sort_values(a.values[i], b.values[i], directions[i] == 'd')) return order;
    }
    return 0;
}

}  // namespace sandstore::search
