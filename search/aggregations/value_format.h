// How an aggregation prints values, and parses those of the request.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "search/aggregations/key.h"
#include "search/time/date_format.h"

namespace sandstore::search::aggs {

// A pattern of Java's DecimalFormat, such as "#,##0.00", with an optional prefix, suffix and percent sign.
class DecimalPattern {
 public:
    explicit DecimalPattern(std::string_view pattern);  // Throws 400.
    std::string format(double value) const;

 private:
    std::string prefix_;
    std::string suffix_;
    double multiplier_ = 1;
    size_t group_digits_ = 0;
    size_t integer_digits_min_ = 0;
    size_t fraction_digits_min_ = 0;
    size_t fraction_digits_max_ = 0;
};

class ValueFormat {
 public:
    enum class Kind : uint8_t { kRaw, kDecimal, kDate, kBoolean, kIp };

    ValueFormat() = default;
    // Throws 400 for an invalid pattern.
    ValueFormat(Kind kind, std::string pattern, const TimeZone& zone);
    static ValueFormat of_numbers(const std::string& pattern);  // Raw if `pattern` is empty.

    Kind kind() const { return kind_; }
    const std::string& pattern() const { return pattern_; }
    bool is_raw() const { return kind_ == Kind::kRaw; }  // Then responses have no "..._as_string".

    std::string format(const Key& key) const;
    std::string format(double value) const { return format(Key::of_double(value)); }

    // Gives a key of `kind`, except that a number with a fraction is a double. Throws 400.
    Key parse(const std::string& text, ValueKind kind, int64_t now_ms) const;

 private:
    Kind kind_ = Kind::kRaw;
    std::string pattern_;
    TimeZone zone_;
    std::optional<DateFormat> dates_;
    std::optional<DecimalPattern> decimals_;
};

// As Java converts: NaN is 0, and values out of range are the nearest long.
int64_t saturated_long(double value);

}  // namespace sandstore::search::aggs
