#include "search/aggregations/value_format.h"

#include <algorithm>
#include <charconv>

#include "search/base/error.h"
#include "search/mapping/field.h"

namespace sandstore::search::aggs {
namespace {

constexpr size_t kDecimalPatternBytesMax = 256;

}  // namespace

int64_t saturated_long(double value) {
    if (std::isnan(value)) return 0;
    if (std::abs(value) >= 0x1p63) return value < 0 ? INT64_MIN : INT64_MAX;
    return static_cast<int64_t>(value);
}

DecimalPattern::DecimalPattern(std::string_view pattern) {
    if (pattern.size() > kDecimalPatternBytesMax) {
        illegal_argument("a number format may have at most ", kDecimalPatternBytesMax, " bytes");
    }
    bool is_quoted = false;
    bool has_digits = false;
    bool has_point = false;
    bool has_groups = false;
    for (const char letter : pattern) {
        if (letter == '\'') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && (letter == ';' || (letter == 'E' && has_digits && suffix_.empty()))) {
            unsupported("exponents and negative subpatterns in the number format [", pattern, "]");
        } else if (is_quoted || std::string_view("#0,.").find(letter) == std::string_view::npos) {
            if (letter == '%' && !is_quoted) multiplier_ = 100;
            (has_digits ? suffix_ : prefix_) += letter;
        } else if (has_point && (letter == '.' || letter == ',')) {
            illegal_argument("Malformed pattern \"", pattern, "\"");
        } else {
            has_digits = true;
            if (letter == '.') {
                has_point = true;
            } else if (letter == ',') {
                has_groups = true;
                group_digits_ = 0;
            } else if (has_point) {
                ++fraction_digits_max_;
                fraction_digits_min_ += letter == '0' ? 1 : 0;
            } else {
                group_digits_ += has_groups ? 1 : 0;
                integer_digits_min_ += letter == '0' ? 1 : 0;
            }
        }
    }
    // Java gives "#.##" one digit before the point, but not "#.00".
    if (integer_digits_min_ == 0 && fraction_digits_min_ == 0) integer_digits_min_ = 1;
}

std::string DecimalPattern::format(double value) const {
    if (std::isnan(value)) return "NaN";
    const char* sign = std::signbit(value) ? "-" : "";
    value = std::abs(value) * multiplier_;
    if (std::isinf(value)) return str_cat(sign, prefix_, "\u221E", suffix_);
    char buffer[320 + kDecimalPatternBytesMax];
    const auto precision = static_cast<int>(fraction_digits_max_);
    const std::string_view digits(
        buffer, std::to_chars(buffer, std::end(buffer), value, std::chars_format::fixed, precision).ptr);
    std::string integer(digits.substr(0, digits.find('.')));
    std::string_view fraction = digits.substr(digits.size() - fraction_digits_max_);
    while (fraction.size() > fraction_digits_min_ && fraction.back() == '0') fraction.remove_suffix(1);
    if (integer == "0") integer.clear();
    integer.insert(0, integer_digits_min_ - std::min(integer_digits_min_, integer.size()), '0');
    for (size_t at = integer.size(); group_digits_ > 0 && at > group_digits_;) integer.insert(at -= group_digits_, ",");
    return str_cat(sign, prefix_, integer, fraction.empty() ? "" : ".", fraction, suffix_);
}

ValueFormat::ValueFormat(Kind kind, std::string pattern, const TimeZone& zone)
    : kind_(kind), pattern_(std::move(pattern)), zone_(zone) {
    if (kind == Kind::kDecimal) decimals_.emplace(pattern_);
    if (kind == Kind::kDate) {
        dates_ = pattern_.empty() || pattern_ == DateFormat::kDefault ? DateFormat() : DateFormat(pattern_);
    }
}

ValueFormat ValueFormat::of_numbers(const std::string& pattern) {
    return {pattern.empty() ? Kind::kRaw : Kind::kDecimal, pattern, {}};
}

std::string ValueFormat::format(const Key& key) const {
    if (key.kind == ValueKind::kString) {
        return kind_ == Kind::kIp && key.text.size() == 16 ? format_ip_address(key.text) : key.text;
    }
    const bool is_long = key.kind == ValueKind::kLong;
    if (dates_) return dates_->format(is_long ? key.number : saturated_long(key.as_double()), zone_);
    if (decimals_) return decimals_->format(key.as_double());
    if (kind_ == Kind::kBoolean) return key.as_double() != 0 ? "true" : "false";
    return is_long ? str_cat(key.number) : java_text(key.as_double());
}

Key ValueFormat::parse(const std::string& text, ValueKind kind, int64_t now_ms) const {
    if (kind == ValueKind::kString) {
        if (kind_ != Kind::kIp) return {kind, 0, text};
        std::optional<std::string> address = parse_ip_address(text);
        if (!address) illegal_argument("'", text, "' is not an IP string literal.");
        return {kind, 0, std::move(*address)};
    }
    if (dates_) return {ValueKind::kLong, dates_->parse_math(text, now_ms, zone_), {}};
    if (kind_ == Kind::kBoolean) {
        if (text != "true" && text != "false" && text != "1" && text != "0") {
            illegal_argument("Cannot parse boolean [", text, "], expected either [true] or [false]");
        }
        return {ValueKind::kLong, text == "true" || text == "1" ? 1 : 0, {}};
    }
    if (const auto integer = parse_int64(text); integer && kind == ValueKind::kLong) return {kind, *integer, {}};
    const std::optional<double> number = parse_double(text);
    if (!number) fail(400, "number_format_exception", "For input string: \"", text, "\"");
    if (kind == ValueKind::kLong && *number == std::floor(*number)) return {kind, saturated_long(*number), {}};
    return Key::of_double(*number);
}

}  // namespace sandstore::search::aggs
