#include "search/mapping/range_field.h"

#include <cmath>

#include "search/mapping/definition.h"
#include "search/mapping/field_values.h"
#include "search/time/date_format.h"

namespace sandstore::search {
namespace {

std::string range_end_bytes(int64_t number) {
    const uint64_t bits = static_cast<uint64_t>(number) ^ (uint64_t{1} << 63);
    std::string bytes;
    for (int shift = 56; shift >= 0; shift -= 8) bytes.push_back(static_cast<char>(bits >> shift));
    return bytes;
}

// One end of a range of numbers or dates. `number` is a column value, or nothing for an open end.
std::optional<std::string> number_range_end(const Field& element, std::optional<int64_t> number, bool is_lower,
                                            bool is_included) {
    if (element.is_floating()) {
        const double outwards = is_lower ? -HUGE_VAL : HUGE_VAL;
        double value = number ? double_of_sortable(*number) : outwards;
        if (!is_included && element.type == FieldType::kFloat) {
            value = std::nextafter(static_cast<float>(value), static_cast<float>(-outwards));
        } else if (!is_included) {
            value = std::nextafter(value, -outwards);
        }
        return range_end_bytes(sortable_of(value));
    }
    const int64_t max = element.type == FieldType::kInteger ? INT32_MAX : INT64_MAX;
    const int64_t value = number.value_or(is_lower ? ~max : max);
    if (is_included) return range_end_bytes(value);
    if (value == (is_lower ? max : ~max)) return std::nullopt;
    return range_end_bytes(value + (is_lower ? 1 : -1));
}

// `convert` gives the column value of a bound that is not null, and is told whether the bound is the lower one.
template <typename Convert>
std::optional<ValueRange> range_within(const Field& element, const RangeBounds& bounds, Convert convert) {
    if (element.type == FieldType::kIp) {
        AddressRange addresses = element.addresses_in(bounds);
        if (addresses.is_empty()) return std::nullopt;
        return ValueRange{std::move(addresses.min), std::move(addresses.max)};
    }
    const auto end = [&](const Json& bound, bool is_lower, bool is_included) {
        if (bound.is_null()) return number_range_end(element, std::nullopt, is_lower, is_included);
        return number_range_end(element, convert(bound, is_lower), is_lower, is_included);
    };
    std::optional<std::string> min = end(bounds.from, true, bounds.includes_from);
    std::optional<std::string> max = end(bounds.to, false, bounds.includes_to);
    if (!min || !max || *min > *max) return std::nullopt;
    return ValueRange{*std::move(min), *std::move(max)};
}

int64_t document_range_bound(const Field& element, const Json& bound) {
    const std::string& text = bound.as_string(element.path);
    if (element.type == FieldType::kDate) {
        if (text.starts_with("now")) fail(400, "parse_exception", "could not read the current timestamp");
        return element.number_of(bound);
    }
    const std::optional<int64_t> number = document_number(element, bound);
    if (!number) fail(400, "number_format_exception", "empty String");
    return *number;
}

}  // namespace

ValueRange document_range(const Field& field, const Json& value) {
    const Field& element = *field.range_element;
    if (element.type == FieldType::kIp && value.is_string()) {
        if (value.text().find('/') == std::string::npos) {
            illegal_argument("Expected [ip/prefix] but was [", value.text(), "]");
        }
        AddressRange block = element.addresses_equal_to(value);
        return {std::move(block.min), std::move(block.max)};
    }
    if (!value.is_object()) {
        mapping_error("error parsing field [", field.path, "], expected an object but got ", java_preview(value));
    }
    RangeBounds bounds;
    for (const auto& [name, bound] : value.members()) {
        const bool is_lower = name == "gt" || name == "gte";
        if (!is_lower && name != "lt" && name != "lte") {
            mapping_error("error parsing field [", field.path, "], with unknown parameter [", name, "]");
        }
        if (bound.is_null()) continue;
        (is_lower ? bounds.from : bounds.to) = bound;
        (is_lower ? bounds.includes_from : bounds.includes_to) = name.ends_with('e');
    }
    std::optional<ValueRange> range =
        range_within(element, bounds, [&](const Json& bound, bool) { return document_range_bound(element, bound); });
    if (!range) illegal_argument("min value is greater than max value in ", java_preview(value));
    return *std::move(range);
}

std::optional<ValueRange> query_range(const Field& field, const RangeBounds& bounds, const DateOptions& dates) {
    const Field& element = *field.range_element;
    const auto convert = [&](const Json& bound, bool is_lower) {
        // A date names a period, of which the bound takes the start or the end.
        const NumberRange equal = element.type == FieldType::kDate ? NumberRange() : element.numbers_equal_to(bound);
        if (equal.is_empty()) illegal_argument("Value [", bound.text(), "] has a decimal part");
        if (element.type != FieldType::kDate) return equal.min;
        const bool rounds_up = is_lower ? !bounds.includes_from : bounds.includes_to;
        return rounds_up ? element.numbers_in({Json(), bound}, dates).max : element.number_of(bound, dates);
    };
    if (!range_within(element, {bounds.from, bounds.to}, convert)) {
        illegal_argument("Range query `from` value (", bounds.from.text(), ") is greater than `to` value (",
                         bounds.to.text(), ")");
    }
    return range_within(element, bounds, convert);
}

Json fetched_range(const Field& field, const Json& value, const DateOptions& dates) {
    const Field& element = *field.range_element;
    document_range(field, value);  // Throws unless the value was indexed.
    if (value.is_string()) {
        const size_t slash = value.text().find('/');
        return format_ip_address(element.string_of(value.text().substr(0, slash))) + value.text().substr(slash);
    }
    Json fetched = value;
    for (auto& [name, bound] : fetched.members()) {
        if (bound.is_null()) continue;
        if (element.type == FieldType::kIp) {
            bound = format_ip_address(element.string_of(bound));
        } else if (const int64_t number = document_range_bound(element, bound); element.type == FieldType::kFloat) {
            bound = static_cast<float>(element.to_double(number));
        } else {
            bound = element.number_to_json(number, dates);
        }
    }
    return fetched;
}

}  // namespace sandstore::search
