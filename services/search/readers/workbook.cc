#include "services/search/readers/workbook.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "runtime/text.h"
#include "search/base/values.h"
#include "services/search/readers/xml_text.h"

namespace sandstore::search {
namespace {

// Quoted text, escaped characters and brackets, as in [Red], show no part of a date.
bool is_date_format(std::string_view code) {
    for (size_t at = 0; at < code.size(); ++at) {
        if (std::string_view("dDhHsSyY").find(code[at]) != code.npos) return true;
        if (code[at] == '"' || code[at] == '[') {
            at = std::min(code.find(code[at] == '"' ? '"' : ']', at + 1), code.size());
        } else if (code[at] == '\\' || code[at] == '_') {
            ++at;
        }
    }
    return false;
}

class WorkbookReader {
 public:
    WorkbookReader(ZipArchive* zip, Reading* reading) : zip_(*zip), reading_(*reading) {}

    void read() {
        parse("xl/workbook.xml", [this](const XmlElement& element) { note_sheet(element); });
        parse("xl/styles.xml", [this](const XmlElement& element) { note_style(element); });
        parse("xl/sharedstrings.xml", {});
        for (const std::string& sheet : zip_.find("xl/worksheets/*.xml")) {
            parse(sheet, [this](const XmlElement& element) {
                if (element.name != "c") return;
                type_ = element.attribute("t");
                style_ = parse_int64(element.attribute("s")).value_or(0);
            });
        }
    }

 private:
    // Shared strings and cells have their values in the same elements. `rPh` holds a pronunciation.
    void parse(const std::string& part, const std::function<void(const XmlElement&)>& on_start) {
        if (!zip_.has(part)) return;
        std::string value;
        bool is_value = false;
        bool is_phonetic = false;
        const auto start = [&](const XmlElement& element) {
            is_phonetic = is_phonetic || element.name == "rPh";
            is_value = !is_phonetic && (element.name == "t" || element.name == "v");
            if (on_start) on_start(element);
        };
        const auto end = [&](std::string_view name) {
            is_value = false;
            if (name == "rPh") is_phonetic = false;
            if (name == "si") strings_.push_back(std::exchange(value, {}));
            if (name == "c" && !value.empty()) add_cell(std::exchange(value, {}));
            if (name == "row") reading_.separate();
        };
        const auto text = [&](std::string_view more) {
            if (is_value && value.size() <= Reading::kTextBytesMax) value += more;
        };
        parse_xml(member_of(&zip_, part), {start, end, text}, &reading_);
    }

    void note_sheet(const XmlElement& element) {
        const std::string_view system = element.attribute("date1904");
        if (system == "1" || system == "true") counts_from_1904_ = true;
        if (element.name != "sheet") return;
        reading_.add(element.attribute("name"));
        reading_.separate();
    }

    void note_style(const XmlElement& element) {
        const int64_t id = parse_int64(element.attribute("numFmtId")).value_or(0);
        if (element.name == "numFmt" && is_date_format(element.attribute("formatCode"))) date_formats_.insert(id);
        if (element.name == "cellXfs") date_styles_.clear();  // Named styles precede it.
        if (element.name == "xf") date_styles_.push_back(date_formats_.contains(id));
    }

    void add_cell(const std::string& value) {
        const std::optional<double> number = parse_double(value);
        if (type_ == "s" && number && *number >= 0 && *number < static_cast<double>(strings_.size())) {
            add_string(strings_[static_cast<size_t>(*number)]);
        } else if (type_ == "s") {
            reading_.has_skipped = true;
        } else if (type_ == "b") {
            reading_.add(value == "1" ? "TRUE" : "FALSE");
        } else if (number && (type_.empty() || type_ == "n")) {
            reading_.add(shown_number(*number));
        } else {
            add_string(value);
        }
        reading_.separate(' ');
    }

    // Control characters are written as "_x000D_".
    void add_string(std::string_view text) {
        constexpr size_t kEscapeBytes = 7;
        for (size_t at = text.find("_x00"); at != text.npos; at = text.find("_x00")) {
            const bool is_escape = text.substr(at).find('_', 1) == kEscapeBytes - 1;
            reading_.add(text.substr(0, is_escape ? at : at + 1));
            if (is_escape) reading_.separate(' ');
            text.remove_prefix(at + (is_escape ? kEscapeBytes : 1));
        }
        reading_.add(text);
    }

    std::string shown_number(double number) const {
        using namespace std::chrono;
        constexpr double kDaysMax = 2'958'465;  // The end of the year 9999.
        constexpr int kMinutesPerDay = 24 * 60;
        if (style_ >= date_styles_.size() || !date_styles_[style_] || number < 0 || number > kDaysMax)
            return str_format("%.15g", number);
        const int64_t total = std::llround(number * kMinutesPerDay * 60) / 60;
        const int minute = static_cast<int>(total % kMinutesPerDay);
        const std::string time = str_format("%02d:%02d", minute / 60, minute % 60);
        const year_month_day date(sys_days(counts_from_1904_ ? 1904y / 1 / 1 : 1899y / 12 / 30) +
                                  days(total / kMinutesPerDay));
        if (number < 1) return time;
        return str_format("%04d-%02u-%02u %s", static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                          static_cast<unsigned>(date.day()), minute == 0 ? "" : time.c_str());
    }

    ZipArchive& zip_;
    Reading& reading_;
    std::vector<std::string> strings_;
    std::set<int64_t> date_formats_ = {14, 15, 16, 17, 18, 19, 20, 21, 22, 27, 30, 31, 36, 45, 46, 47, 57, 58};
    std::vector<bool> date_styles_;
    bool counts_from_1904_ = false;
    std::string type_;  // Of the current cell.
    size_t style_ = 0;
};

}  // namespace

void read_workbook(ZipArchive* zip, Reading* reading) {
    WorkbookReader(zip, reading).read();
}

}  // namespace sandstore::search
