// The Rich Text Format, version 1.9.1.
#include <algorithm>
#include <cctype>
#include <charconv>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "services/search/readers/mime_text.h"
#include "services/search/readers/readers.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kRtfHiddenGroups =
    " fonttbl colortbl stylesheet info pict objdata fldinst shprslt nonshppict listtext pntext xe tc ";
constexpr std::string_view kRtfShownOptionalGroups = " shpinst footnote annotation ";  // After "\*".
constexpr std::pair<std::string_view, std::string_view> kRtfCharacters[] = {
    {"par", "\n"},    {"line", "\n"},     {"row", "\n"},     {"sect", "\n"},    {"page", "\n"},  {"\n", "\n"},
    {"\r", "\n"},     {"tab", " "},       {"cell", " "},     {"nestcell", " "}, {"~", " "},      {"emspace", " "},
    {"enspace", " "}, {"_", "-"},         {"emdash", "—"},   {"endash", "–"},   {"bullet", "•"}, {"lquote", "‘"},
    {"rquote", "’"},  {"ldblquote", "“"}, {"rdblquote", "”"}};
constexpr std::string_view kRtfAsideGroups =
    " title subject keywords footnote annotation shptxt sv header headerl headerr headerf footer footerl footerr "
    "footerf ";
// The values of \fcharset, with their code pages.
constexpr std::pair<int, int> kRtfCodePages[] = {{0, 1252},   {128, 932},  {129, 949},  {134, 936},  {136, 950},
                                                 {161, 1253}, {162, 1254}, {163, 1258}, {177, 1255}, {178, 1256},
                                                 {186, 1257}, {204, 1251}, {222, 874},  {238, 1250}};

class RtfReader {
 public:
    RtfReader(std::string_view bytes, Reading* reading) : rest_(bytes), reading_(*reading) {}

    void read() {
        do {
            const char letter = take();
            if (letter == '{' || letter == '}') {
                cross_group(letter == '{');
            } else if (letter == '\\') {
                read_control();
            } else if (letter != '\r' && letter != '\n') {
                add_byte(letter);
            }
        } while (!rest_.empty() && !outer_.empty() && outer_.size() <= Reading::kMarkupDepthMax && !reading_.is_cut);
        flush();
        if (!outer_.empty() && !reading_.is_cut) reading_.has_skipped = true;
    }

 private:
    struct Group {
        bool is_hidden = false;
        bool is_deleted = false;
        std::optional<size_t> aside_start;  // Of a footnote or the like.
        int font = 0;
        int fallback_length = 1;  // The characters after \u that stand in for it.
    };

    char take() {
        const char letter = rest_.empty() ? '\0' : rest_[0];
        rest_.remove_prefix(rest_.empty() ? 0 : 1);
        return letter;
    }

    void cross_group(bool opens) {
        flush();
        fallback_left_ = 0;
        if (opens) {
            outer_.push_back(group_);
            group_.aside_start.reset();
            return;
        }
        if (group_.aside_start) reading_.set_aside(*group_.aside_start);
        group_ = outer_.back();
        outer_.pop_back();
    }

    void read_control() {
        const auto is_letter = [](char byte) { return std::isalpha(static_cast<unsigned char>(byte)) != 0; };
        const size_t letters = std::ranges::find_if_not(rest_, is_letter) - rest_.begin();
        const std::string_view word = rest_.substr(0, std::max<size_t>(letters, 1));
        rest_.remove_prefix(word.size());
        if (word == "\\" || word == "{" || word == "}") return add_byte(word[0]);
        if (word == "'") {
            add_byte(from_hex(ascii_lowered(rest_.substr(0, 2))).value_or("?")[0]);
            return rest_.remove_prefix(std::min<size_t>(2, rest_.size()));
        }
        int number = 1;
        if (letters > 0) {
            rest_.remove_prefix(std::from_chars(rest_.data(), rest_.data() + rest_.size(), number).ptr - rest_.data());
            if (rest_.starts_with(' ')) take();
        }
        flush();
        obey(word, number);
    }

    void obey(std::string_view word, int number) {
        const std::string listed = str_cat(" ", word, " ");
        if (std::exchange(is_optional_, word == "*") && kRtfShownOptionalGroups.find(listed) == word.npos)
            group_.is_hidden = true;
        if (kRtfHiddenGroups.find(listed) != word.npos) group_.is_hidden = true;
        // Of the document's properties, only these are searched.
        if (word == "title" || word == "subject" || word == "keywords") group_.is_hidden = false;
        if (word == "objdata") reading_.has_skipped = true;
        // Of a shape's properties, only the text of a watermark or WordArt is shown.
        if (word == "sn") is_shape_text_ = rest_.starts_with("gtextUNICODE");
        if (word == "sn" || (word == "sv" && !is_shape_text_)) group_.is_hidden = true;
        if (kRtfAsideGroups.find(listed) != word.npos) group_.aside_start = reading_.text.size();
        if (word == "deleted" || word == "plain") group_.is_deleted = word == "deleted" && number != 0;
        if (word == "deff") default_font_ = number;
        if (word == "f" || word == "deff" || word == "plain") group_.font = word == "plain" ? default_font_ : number;
        if (word == "ansicpg") code_page_ = number;
        if (word == "uc") group_.fallback_length = number;
        if (word == "bin") rest_.remove_prefix(std::min<size_t>(std::max(number, 0), rest_.size()));
        if (word == "u") add_code_unit(static_cast<char16_t>(number));
        for (const auto& [charset, page] : kRtfCodePages) {
            if (word == "fcharset" && number == charset) font_pages_[group_.font] = page;
        }
        for (const auto& [name, text] : kRtfCharacters) {
            if (word == name) add_text(text);
        }
    }

    void add_code_unit(char32_t unit) {
        const char32_t high = std::exchange(high_surrogate_, unit >> 10 == 0x36 ? unit : 0);
        std::string text;
        if (high_surrogate_ == 0)
            append_utf8(high != 0 && unit >> 10 == 0x37 ? 0x10000 + ((high & 0x3FF) << 10 | (unit & 0x3FF)) : unit,
                        &text);
        add_text(text);
        fallback_left_ = group_.fallback_length;
    }

    void add_text(std::string_view text) {
        if (!group_.is_hidden && !group_.is_deleted) reading_.add(text);
    }

    void add_byte(char byte) {
        if (fallback_left_ > 0) {
            --fallback_left_;
        } else if (!group_.is_hidden && !group_.is_deleted && bytes_.size() <= Reading::kTextBytesMax) {
            bytes_ += byte;
        }
    }

    void flush() {
        if (bytes_.empty()) return;
        const auto page = font_pages_.find(group_.font);
        const std::string charset = str_cat("cp", page == font_pages_.end() ? code_page_ : page->second);
        add_text(decode_labelled(charset, std::exchange(bytes_, {}), &reading_));
    }

    std::string_view rest_;
    Reading& reading_;
    Group group_;
    std::vector<Group> outer_;
    std::map<int, int> font_pages_;
    int code_page_ = 1252;
    int default_font_ = 0;
    int fallback_left_ = 0;
    bool is_optional_ = false;  // The last control was "\*".
    bool is_shape_text_ = false;
    char32_t high_surrogate_ = 0;
    std::string bytes_;  // Text in the code page of the current font.
};

}  // namespace

bool read_rtf(std::string_view bytes, Reading* reading) {
    if (!bytes.starts_with("{\\rtf")) return false;
    RtfReader(bytes, reading).read();
    return true;
}

}  // namespace sandstore::search
