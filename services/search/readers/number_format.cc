#include "services/search/readers/number_format.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <map>
#include <utility>

#include "runtime/text.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kFormatCodeBytesMax = 255;
constexpr double kSerialDaysMax = 2'958'465;  // The end of the year 9999.
constexpr int64_t kSecondsPerSerialDay = int64_t{24} * 60 * 60;
constexpr std::array<std::string_view, 12> kShownMonths = {"January",   "February", "March",    "April",
                                                           "May",       "June",     "July",     "August",
                                                           "September", "October",  "November", "December"};
constexpr std::array<std::string_view, 7> kShownWeekdays = {"Sunday",   "Monday", "Tuesday", "Wednesday",
                                                            "Thursday", "Friday", "Saturday"};

struct CellFormat {
    explicit CellFormat(std::string_view code) {
        for (size_t at = 0; at < code.size() && code[at] != ';'; ++at) {
            std::string& literal = digits.empty() ? prefix : suffix;
            const char letter = code[at];
            if (letter == '"' || letter == '[') {
                const size_t end = std::min(code.find(letter == '"' ? '"' : ']', at + 1), code.size());
                if (letter == '"') literal += code.substr(at + 1, end - at - 1);
                // A currency with its locale, as in [$EUR-407].
                if (code.substr(at).starts_with("[$"))
                    literal += code.substr(at + 2, std::min(code.find('-', at), end) - at - 2);
                at = end;
            } else if (letter == '\\' || letter == '_' || letter == '*') {
                literal += letter == '\\' ? code.substr(at + 1, 1) : "";
                ++at;
            } else if (std::string_view("0#?.,").find(letter) != code.npos) {
                if (!suffix.empty()) inner[digits.size()] = std::exchange(suffix, {});
                digits += letter;
            } else {
                is_date = is_date || std::string_view("dDhHsSyY").find(letter) != code.npos;
                is_plain = is_plain || std::string_view("eE/@").find(letter) != code.npos;  // Also "General".
                if (letter == '%') factor = 100;
                literal += letter;
            }
        }
        for (; digits.ends_with(','); digits.pop_back()) factor /= 1000;
    }

    std::string prefix;
    std::string digits;                   // Such as "#,##0.00".
    std::map<size_t, std::string> inner;  // Literal text, as in 000-00-0000, by the position in `digits` that follows.
    std::string suffix;
    double factor = 1;
    bool is_date = false;
    bool is_plain = false;
};

std::string formatted_date(double serial, bool counts_days_from_1904) {
    using namespace std::chrono;
    constexpr int kMinutesPerDay = 24 * 60;
    const int64_t total = std::llround(serial * kMinutesPerDay * 60) / 60;
    const int minute = static_cast<int>(total % kMinutesPerDay);
    std::string time = str_format("%02d:%02d", minute / 60, minute % 60);
    if (serial < 1) return time;
    const year_month_day date(sys_days(counts_days_from_1904 ? 1904y / 1 / 1 : 1899y / 12 / 30) +
                              days(total / kMinutesPerDay));
    return str_format("%04d-%02u-%02u %s", static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                      static_cast<unsigned>(date.day()), minute == 0 ? "" : time.c_str());
}

// A run of `count` times `letter` in the code of a date, such as "mmm". The letter n stands for the minute.
std::string date_field(char letter, size_t count, std::chrono::sys_days day, int64_t second, bool has_half_days) {
    const std::chrono::year_month_day date(day);
    const auto padded = [count](int64_t value) { return str_cat(count > 1 && value < 10 ? "0" : "", value); };
    const auto named = [count](std::string_view name) { return std::string(count == 3 ? name.substr(0, 3) : name); };
    const auto month = static_cast<unsigned>(date.month());
    const int year = static_cast<int>(date.year());
    if (letter == 'y') return padded(count > 2 ? year : year % 100);
    if (letter == 'm') return count > 2 ? named(kShownMonths.at(month - 1)) : padded(month);
    if (letter == 'd' && count > 2) return named(kShownWeekdays.at(std::chrono::weekday(day).c_encoding()));
    if (letter == 'd') return padded(static_cast<unsigned>(date.day()));
    if (letter == 'h') return padded(has_half_days ? (second / 3600 + 11) % 12 + 1 : second / 3600);
    return padded(letter == 'n' ? second / 60 % 60 : second % 60);
}

// Passes over the sections whose condition `number` fails, as in [<=9999999]###-####;(###) ###-####.
std::string_view from_section_of(double number, std::string_view code) {
    while (true) {
        const std::string_view section = code.substr(0, code.find(';'));
        const size_t start = std::min({section.find("[<"), section.find("[>"), section.find("[=")});
        if (start == section.npos || section.size() == code.size()) return code;
        const std::string_view condition = section.substr(start + 1, section.find(']', start) - start - 1);
        const std::string_view relation = condition.substr(0, condition.find_first_not_of("<>="));
        const double bound = parse_double(condition.substr(relation.size())).value_or(0);
        if (relation.find(number < bound ? '<' : number > bound ? '>' : '=') != relation.npos) return code;
        code.remove_prefix(section.size() + 1);
    }
}

// `denominator` is "16", or has a "?" for each digit that it may have.
std::string displayed_fraction(double number, std::string_view denominator, bool has_whole_part) {
    constexpr size_t kDenominatorDigitsMax = 3;
    const size_t digits = std::min(denominator.find_first_not_of("?#0123456789"), denominator.size());
    if (digits == 0 || digits > kDenominatorDigitsMax) return "";
    const double whole = has_whole_part ? std::floor(number) : 0;
    const double rest = number - whole;
    const auto error = [rest](int64_t parts) {
        return std::abs(rest - std::round(rest * static_cast<double>(parts)) / static_cast<double>(parts));
    };
    int64_t best = parse_int64(denominator.substr(0, digits)).value_or(0);
    if (best == 0) {
        best = 1;
        for (int64_t parts = 2, end = std::llround(std::pow(10, digits)); parts < end; ++parts) {
            if (error(parts) < error(best)) best = parts;
        }
    }
    const std::string fraction = str_format("%.0f/", std::round(rest * static_cast<double>(best))) + str_cat(best);
    return best == 1 ? "" : whole == 0 ? fraction : str_format("%.0f ", whole) + fraction;
}

}  // namespace

std::string displayed_exponent_or_fraction(double number, std::string_view code) {
    code = code.substr(0, std::min(code.find(';'), kFormatCodeBytesMax));
    if (!std::isfinite(number)) return "";
    if (const size_t exponent = code.find("0E+0"); exponent != code.npos) {
        const size_t point = code.find('.');
        return str_format("%.*E", static_cast<int>(point < exponent ? exponent - point : 0), number);
    }
    const size_t slash = code.find("?/");
    if (slash == code.npos) return "";
    return displayed_fraction(std::abs(number), code.substr(slash + 2), code.find(' ') < slash);
}

std::string displayed_date(double number, std::string_view code, bool counts_days_from_1904) {
    using namespace std::chrono;
    code = code.substr(0, std::min(code.find(';'), kFormatCodeBytesMax));
    const bool is_date = CellFormat(code).is_date || code.starts_with("[h") || code.starts_with("mmm");
    if (!is_date || !(number >= 0 && number <= kSerialDaysMax)) return "";
    const int64_t total = std::llround(number * kSecondsPerSerialDay);
    const int64_t second = total % kSecondsPerSerialDay;
    const sys_days day =
        sys_days(counts_days_from_1904 ? 1904y / 1 / 1 : 1899y / 12 / 30) + days(total / kSecondsPerSerialDay);
    const size_t half_day = std::min(code.find("AM/PM"), code.find("am/pm"));
    std::string shown;
    char previous = 0;
    for (size_t at = 0, end = 0; at < code.size(); at = end) {
        auto letter = static_cast<char>(std::tolower(static_cast<unsigned char>(code[at])));
        end = at + 1;
        if (at == half_day) {
            shown += second < kSecondsPerSerialDay / 2 ? "AM" : "PM";
            end = at + std::string_view("AM/PM").size();
        } else if (letter == '"' || letter == '[') {
            end = std::min(code.find(letter == '"' ? '"' : ']', end), code.size()) + 1;
            if (letter == '"') shown += code.substr(at + 1, end - at - 2);
            if (code.substr(at).starts_with("[h")) {  // Elapsed hours.
                str_append(&shown, total / 3600);
                previous = 'h';
            }
        } else if (letter == '\\') {
            shown += code.substr(end++, 1);
        } else if (std::string_view("ymdhs").find(letter) == code.npos) {
            shown += code[at];
        } else {
            end = std::min(code.find_first_not_of(code[at], at), code.size());
            if (letter == 'm' && (previous == 'h' || code.substr(end).starts_with(":s"))) letter = 'n';
            shown += date_field(letter, end - at, day, second, half_day != code.npos);
            previous = letter;
        }
    }
    return shown;
}

std::string formatted_number(double number, std::string_view code, bool counts_days_from_1904) {
    const CellFormat format(from_section_of(number, code.substr(0, kFormatCodeBytesMax)));
    if (format.is_date && number >= 0 && number <= kSerialDaysMax) return formatted_date(number, counts_days_from_1904);
    if (format.is_date || format.is_plain || format.digits.empty())  // Long whole numbers are often identifiers.
        return str_format(std::abs(number) >= 1e15 && std::abs(number) < 1e21 ? "%.0f" : "%.15g", number);
    const std::string_view whole = std::string_view(format.digits).substr(0, format.digits.find('.'));
    const std::string_view fraction = std::string_view(format.digits).substr(whole.size());
    const auto decimals = static_cast<int>(std::ranges::count(fraction, '0') + std::ranges::count(fraction, '#'));
    const int width = static_cast<int>(std::ranges::count(whole, '0')) + (decimals == 0 ? 0 : decimals + 1);
    // Excel rounds a half up, also if the nearest double is just below it.
    std::string text = str_format("%0*.*f", width, decimals, std::abs(number) * format.factor * (1 + 3e-16));
    if (whole.find(',') != whole.npos) {
        for (size_t end = std::min(text.find('.'), text.size()); end > 3; end -= 3) text.insert(end - 3, ",");
    } else {
        const size_t whole_digits = std::min(text.find('.'), text.size());
        for (auto literal = format.inner.rbegin(); literal != format.inner.rend(); ++literal) {
            if (literal->first <= whole.size())
                text.insert(whole_digits - std::min(whole_digits, whole.size() - literal->first), literal->second);
        }
    }
    return str_cat(number < 0 ? "-" : "", format.prefix, text, format.suffix);
}

}  // namespace sandstore::search
