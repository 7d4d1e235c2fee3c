#include "services/search/readers/number_format.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>

#include "runtime/text.h"

namespace sandstore::search {
namespace {

constexpr size_t kFormatCodeBytesMax = 255;

struct CellFormat {
    explicit CellFormat(std::string_view code) {
        for (size_t at = 0; at < code.size() && code[at] != ';'; ++at) {
            std::string& literal = digits.empty() ? prefix : suffix;
            const char letter = code[at];
            if (letter == '"' || letter == '[') {
                const size_t end = std::min(code.find(letter == '"' ? '"' : ']', at + 1), code.size());
                if (letter == '"') literal += code.substr(at + 1, end - at - 1);
                at = end;
            } else if (letter == '\\' || letter == '_' || letter == '*') {
                literal += letter == '\\' ? code.substr(at + 1, 1) : "";
                ++at;
            } else if (std::string_view("0#?.,").find(letter) != code.npos) {
                digits += letter;
            } else {
                is_date = is_date || std::string_view("dDhHsSyY").find(letter) != code.npos;
                is_plain = is_plain || std::string_view("eE/@").find(letter) != code.npos;  // Also "General".
                if (letter == '%') factor = 100;
                literal += letter;
            }
        }
    }

    std::string prefix;
    std::string digits;  // Such as "#,##0.00".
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

}  // namespace

std::string formatted_number(double number, std::string_view code, bool counts_days_from_1904) {
    constexpr double kDaysMax = 2'958'465;  // The end of the year 9999.
    const CellFormat format(code.substr(0, kFormatCodeBytesMax));
    if (format.is_date && number >= 0 && number <= kDaysMax) return formatted_date(number, counts_days_from_1904);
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
    }
    return str_cat(number < 0 ? "-" : "", format.prefix, text, format.suffix);
}

}  // namespace sandstore::search
