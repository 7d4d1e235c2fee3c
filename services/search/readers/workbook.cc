#include "services/search/readers/workbook.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "search/base/values.h"
#include "services/search/readers/number_format.h"
#include "services/search/readers/xml_text.h"

namespace sandstore::search {
namespace {

// The formats that a workbook need not define.
std::map<int64_t, std::string> built_in_formats() {
    std::map<int64_t, std::string> formats = {{1, "0"},         {2, "0.00"},     {3, "#,##0"},  {4, "#,##0.00"},
                                              {9, "0%"},        {10, "0.00%"},   {37, "#,##0"}, {38, "#,##0"},
                                              {39, "#,##0.00"}, {40, "#,##0.00"}};
    formats.insert({{11, "0.00E+00"},
                    {12, "# ?/?"},
                    {13, "# ?\?/?\?"},
                    {14, "m/d/yyyy"},
                    {15, "d-mmm-yy"},
                    {16, "d-mmm"},
                    {17, "mmm-yy"},
                    {18, "h:mm AM/PM"},
                    {19, "h:mm:ss AM/PM"},
                    {20, "h:mm"},
                    {21, "h:mm:ss"},
                    {22, "m/d/yyyy h:mm"},
                    {45, "mm:ss"},
                    {46, "[h]:mm:ss"},
                    {47, "mm:ss"}});
    for (const int id : {27, 30, 31, 36, 57, 58}) formats[id] = "yyyy-mm-dd";  // These depend on the locale.
    return formats;
}

bool is_page_margin(std::string_view name) {
    return name != "headerFooter" && (name.ends_with("Header") || name.ends_with("Footer"));
}

// A header or footer has codes for its sections, fields, fonts, sizes and colors: &C, &P, &"Arial", &12 and &KFF0000.
std::string without_margin_codes(std::string_view text) {
    constexpr size_t kColorCodeBytes = 7;
    std::string shown;
    for (size_t at = text.find('&'); at != text.npos && at + 1 < text.size(); at = text.find('&')) {
        shown += text.substr(0, at);
        text.remove_prefix(at + 1);
        size_t length = std::max<size_t>(text.find_first_not_of("0123456789"), 1);
        if (text[0] == '"') length = std::min(text.find('"', 1), text.size()) + 1;
        if (text[0] == 'K') length = kColorCodeBytes;
        if (std::string_view("&LCRPNDTAFZG").find(text[0]) != text.npos) shown += text[0] == '&' ? '&' : ' ';
        text.remove_prefix(std::min(length, text.size()));
    }
    return shown.append(text);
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
                if (element.name == "f") lacks_result_ = type_ != "str";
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
            is_value = !is_phonetic && (element.name == "t" || element.name == "v" || is_page_margin(element.name));
            if (on_start) on_start(element);
        };
        const auto end = [&](std::string_view name) {
            is_value = false;
            if (name == "rPh") is_phonetic = false;
            if (name == "si") strings_.push_back(std::exchange(value, {}));
            if (name == "c" && std::exchange(lacks_result_, false) && value.empty()) reading_.has_skipped = true;
            if (name == "c" && !value.empty()) add_cell(std::exchange(value, {}));
            if (is_page_margin(name)) reading_.add_aside(without_margin_codes(std::exchange(value, {})));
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
        if (element.name == "numFmt") formats_[id] = element.attribute("formatCode");
        if (element.name == "cellXfs") style_formats_.clear();  // Named styles precede it.
        if (element.name == "xf") style_formats_.push_back(id);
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
            add_number(*number);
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
            if (is_escape) reading_.add(text.substr(at).starts_with("_x005F_") ? "_" : " ");
            text.remove_prefix(at + (is_escape ? kEscapeBytes : 1));
        }
        reading_.add(text);
    }

    // The stored value is found too. A date is found in ISO 8601 and as it is displayed.
    void add_number(double number) {
        const std::string_view code =
            style_ < style_formats_.size() ? formats_[style_formats_[style_]] : std::string_view();
        const std::string shown = formatted_number(number, code, counts_from_1904_);
        reading_.add(shown);
        if (const std::string date = displayed_date(number, code, counts_from_1904_); !date.empty()) {
            if (!shown.starts_with(date)) reading_.add_aside(date);
            return;
        }
        if (const std::string other = displayed_exponent_or_fraction(number, code); !other.empty())
            reading_.add_aside(other);
        if (code.find_first_of("0#") == code.npos) return;
        if (const std::string plain = formatted_number(number, "", false); plain != shown) reading_.add_aside(plain);
    }

    ZipArchive& zip_;
    Reading& reading_;
    std::vector<std::string> strings_;
    std::map<int64_t, std::string> formats_ = built_in_formats();
    std::vector<int64_t> style_formats_;
    bool counts_from_1904_ = false;
    std::string type_;  // Of the current cell.
    size_t style_ = 0;
    bool lacks_result_ = false;  // It has a formula, which libraries leave for Excel to calculate.
};

}  // namespace

void read_workbook(ZipArchive* zip, Reading* reading) {
    WorkbookReader(zip, reading).read();
}

}  // namespace sandstore::search
