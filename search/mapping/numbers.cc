// The values of fields that are stored as numbers: integers, floating-point numbers, dates and booleans.
#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "search/analysis/unicode.h"
#include "search/mapping/definition.h"
#include "search/mapping/field_values.h"
#include "search/time/date_format.h"

namespace sandstore::search {
namespace {

constexpr NumberRange kNoNumbers{1, 0};
constexpr double kHalfFloatOverflow = 65520;

// A long double holds every 64-bit integer exactly.
static_assert(std::numeric_limits<long double>::digits >= 64);

// Accepts what Java's Double.parseDouble does, other than hexadecimal.
double java_double(std::string_view original) {
    if (const std::optional<double> value = parse_double(original)) return *value;
    std::string_view text = trim_whitespace(original);
    if (text.empty()) fail(400, "number_format_exception", "empty String");
    if (text == "NaN") return std::nan("");
    if (text == "Infinity" || text == "+Infinity") return HUGE_VAL;
    if (text == "-Infinity") return -HUGE_VAL;
    if (std::string_view("fFdD").find(text.back()) != std::string_view::npos) text.remove_suffix(1);
    const std::string terminated(text);
    char* end = nullptr;
    const double value = std::strtod(terminated.c_str(), &end);  // Unlike parse_double, it takes 1e999 and 1e-999.
    if (text.empty() || text.find_first_not_of("0123456789+-.eE") != std::string_view::npos || *end != '\0') {
        fail(400, "number_format_exception", "For input string: \"", original, "\"");
    }
    return value;
}

long double exact_number(const std::string& text) {
    const double value = java_double(text);
    return std::abs(value) < 0x1p53 || !std::isfinite(value) ? value : std::strtold(text.c_str(), nullptr);
}

// Throws unless the whole part of `number` fits `type`.
void check_integer_range(FieldType type, long double number, const Json& value) {
    static constexpr std::string_view kNames[] = {"a byte", "a short", "an integer", "a long"};
    static constexpr long double kLimits[] = {0x1p7L, 0x1p15L, 0x1p31L, 0x1p63L};
    const size_t width = static_cast<size_t>(type) - static_cast<size_t>(FieldType::kByte);
    if (number > -kLimits[width] - 1 && number < kLimits[width]) return;
    illegal_argument("Value [", java_preview(value), "] is out of range for ", kNames[width]);
}

// A query on a byte or a short may use any integer.
long double query_integer(const Field& field, const Json& value) {
    const long double number = exact_number(value.as_string(field.path));
    check_integer_range(std::max(field.type, FieldType::kInteger), number, value);
    return number;
}

// The value as the type reads it, before half_float and scaled_float round it further.
double finite_number(const Field& field, const std::string& text) {
    double value = java_double(text);
    if (field.type == FieldType::kFloat || field.type == FieldType::kHalfFloat) {
        value = std::abs(value) < 0x1.ffffffp127 ? static_cast<float>(value) : value * HUGE_VAL;
    }
    if (!std::isfinite(value) || (field.type == FieldType::kHalfFloat && std::abs(value) >= kHalfFloatOverflow)) {
        illegal_argument("[", field.type_name,
                         field.type == FieldType::kScaledFloat ? "] only supports" : "] supports only",
                         " finite values, but got [", java_text(value), "]");
    }
    return value;
}

int64_t floating_column(const Field& field, const std::string& text) {
    double value = finite_number(field, text);
    if (field.type == FieldType::kHalfFloat) {
        int exponent = 0;
        std::frexp(value, &exponent);
        const double step = std::ldexp(1, std::max(exponent, -13) - 11);  // 11 significant bits, fewer if subnormal.
        value = std::nearbyint(value / step) * step;
    } else if (field.type == FieldType::kScaledFloat) {
        value = std::clamp(std::floor(value * field.scaling_factor + 0.5), -0x1p63, 0x1p63) / field.scaling_factor;
    }
    return sortable_of(value);
}

int64_t query_boolean(const Field& field, const Json& value) {
    const std::string& text = value.as_string(field.path);
    if (text != "true" && text != "false")
        illegal_argument("Can't parse boolean value [", text, "], expected [true] or [false]");
    return text == "true";
}

TimeZone zone_of_options(const DateOptions& dates) {
    return dates.time_zone.empty() ? TimeZone() : TimeZone::parse(dates.time_zone);
}

int64_t query_date(const Field& field, const Json& value, const DateOptions& dates, bool rounds_up) {
    const DateFormat format = dates.format.empty() ? *field.date_format : DateFormat(dates.format);
    const auto parse = field.has_nanos ? &DateFormat::parse_math_nanos : &DateFormat::parse_math;
    return (format.*parse)(value.as_string(field.path), dates.now_ms, zone_of_options(dates), rounds_up);
}

// The lowest or highest column value that one bound admits. It may lie just outside the range of int64_t.
long double column_bound(const Field& field, const Json& value, const DateOptions& dates, bool is_lower,
                         bool is_included) {
    const long double inwards = is_included ? 0 : is_lower ? 1 : -1;
    if (field.type == FieldType::kDate) return query_date(field, value, dates, is_lower != is_included) + inwards;
    if (field.type == FieldType::kBoolean) return query_boolean(field, value) + inwards;
    if (field.is_floating()) return sortable_of(finite_number(field, value.as_string(field.path))) + inwards;
    const long double number = query_integer(field, value);
    return (is_lower == is_included ? std::ceil(number) : std::floor(number)) + inwards;
}

int64_t document_integer(const Field& field, const Json& value) {
    const std::optional<int64_t> plain = parse_int64(value.text());
    if (plain && field.type == FieldType::kLong) return *plain;
    long double number = 0;
    try {
        number = plain ? static_cast<long double>(*plain) : exact_number(value.text());
    } catch (Error& error) {
        if (field.type == FieldType::kLong) error.type = "illegal_argument_exception";
        throw;
    }
    check_integer_range(field.type, number, value);
    if (!field.coerces && number != std::trunc(number)) {
        illegal_argument(value.text(), " cannot be converted to ", field.type == FieldType::kLong ? "Long" : "Integer",
                         " without data loss");
    }
    return static_cast<int64_t>(number);
}

}  // namespace

std::optional<int64_t> document_number(const Field& field, const Json& value) {
    const std::string& text = value.text();
    if (field.type == FieldType::kDate) {
        if (text.empty()) illegal_argument("cannot parse empty date");
        return field.has_nanos ? field.date_format->parse_nanos(text) : field.date_format->parse(text);
    }
    if (field.type == FieldType::kBoolean) {
        if (text == "true" || text == "false" || text.empty()) return text == "true";
        illegal_argument("Failed to parse value [", text, "] as only [true] or [false] are allowed.");
    }
    if (value.is_bool()) {
        fail(400, "json_parse_exception", "Current token (", text == "true" ? "VALUE_TRUE" : "VALUE_FALSE",
             ") not numeric, can not use numeric value accessors");
    }
    if (value.is_string() && !field.coerces) {
        const std::string_view whole = field.type == FieldType::kLong ? "Long" : "Integer";
        const std::string_view floating = field.type == FieldType::kFloat ? "Float" : "Double";
        illegal_argument(field.is_integer() ? whole : floating, " value passed as String");
    }
    if (text.empty()) return std::nullopt;
    return field.is_integer() ? document_integer(field, value) : floating_column(field, text);
}

NumberRange Field::numbers_equal_to(const Json& value, const DateOptions& dates) const {
    if (!is_floating()) {
        value.as_string(path);  // Refuses null, which would be an open end.
        return numbers_in({value, value}, dates);
    }
    const int64_t number = floating_column(*this, value.as_string(path));
    return {number, number};
}

NumberRange Field::numbers_in(const RangeBounds& bounds, const DateOptions& dates) const {
    const long double min =
        bounds.from.is_null() ? INT64_MIN : column_bound(*this, bounds.from, dates, true, bounds.includes_from);
    const long double max =
        bounds.to.is_null() ? INT64_MAX : column_bound(*this, bounds.to, dates, false, bounds.includes_to);
    if (min > max || min > INT64_MAX || max < INT64_MIN) return kNoNumbers;
    return {static_cast<int64_t>(std::max<long double>(min, INT64_MIN)),
            static_cast<int64_t>(std::min<long double>(max, INT64_MAX))};
}

int64_t Field::number_of(const Json& value, const DateOptions& dates) const {
    if (type == FieldType::kDate) return query_date(*this, value, dates, false);
    if (type == FieldType::kBoolean) return value.is_number() ? value.as_int64(path) != 0 : query_boolean(*this, value);
    // Sort values may be infinite, and may have more precision than the type.
    if (type == FieldType::kFloat && std::isfinite(java_double(value.as_string(path))))
        return floating_column(*this, value.text());
    if (is_floating()) return sortable_of(java_double(value.as_string(path)));
    const long double number = exact_number(value.as_string(path));
    check_integer_range(FieldType::kLong, number, value);
    return static_cast<int64_t>(number);
}

Json Field::number_to_json(int64_t number, const DateOptions& dates) const {
    if (type == FieldType::kDate) {
        const DateFormat format = dates.format.empty() ? *print_format : DateFormat(dates.format);
        const TimeZone zone = zone_of_options(dates);
        return has_nanos ? format.format_nanos(number, zone) : format.format(number, zone);
    }
    if (type == FieldType::kBoolean) return number != 0;
    return is_floating() ? Json(double_of_sortable(number)) : Json(number);
}

}  // namespace sandstore::search
