#include "services/search/indexer/file_formats.h"

#include <algorithm>
#include <cctype>
#include <charconv>

#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/analysis/unicode_data.h"
#include "search/base/values.h"
#include "services/search/indexer/plain_text.h"

namespace sandstore::search {
namespace {

// The filter `html_strip` knows only HTML 4, and stored terms depend on that. HTML 5 is translated before it runs.
constexpr std::string_view kHtml5InlineTags = " bdi data del ins mark nobr rb rp rt rtc ruby time wbr ";
constexpr size_t kHtmlNameBytesMax = 20;

// These noncharacters enclose a ruby annotation. The filter removes those that are in a comment or a script.
constexpr std::string_view kAnnotationStart = "\uFDD0";
constexpr std::string_view kAnnotationEnd = "\uFDD1";

// A number is the code point of the next name; other names continue from there.
constexpr std::string_view kHtml5Entities =
    "9 Tab NewLine 33 excl QUOT num dollar percnt AMP 40 lpar rpar ast plus comma 46 period sol 58 colon semi LT "
    "equals GT quest commat 91 lsqb bsol rsqb Hat lowbar grave 91 lbrack 93 rbrack 123 lcub vert rcub 123 lbrace "
    "verbar rbrace 169 COPY 174 REG 177 pm 183 centerdot 189 half 247 div 272 Dstrok dstrok 294 Hstrok hstrok 305 "
    "imath 305 inodot IJlig ijlig 312 kgreen 319 Lmidot lmidot Lstrok lstrok 329 napos ENG eng 358 Tstrok tstrok 949 "
    "epsi 962 sigmav 965 upsi 8196 emsp13 emsp14 8199 numsp puncsp 8202 hairsp ZeroWidthSpace 8208 hyphen 8208 dash "
    "8213 horbar 8217 rsquor lsquor 8221 rdquor ldquor 8226 bullet 8229 nldr mldr 8288 NoBreak 8453 incare 8470 numero "
    "8482 TRADE 8800 NotEqual 8804 leq geq 9733 starf star 10003 check 10007 cross 64256 fflig filig fllig "
    "ffilig ffllig "
    "1072 acy bcy vcy gcy dcy iecy zhcy zcy icy jcy kcy lcy mcy ncy ocy pcy rcy scy tcy ucy fcy khcy tscy chcy shcy "
    "shchcy hardcy ycy softcy ecy yucy yacy 1105 iocy djcy gjcy jukcy dscy iukcy yicy jsercy ljcy njcy tshcy kjcy 1118 "
    "ubrcy dzcy";

std::string lowered_html_name(std::string_view name) {
    std::string lower;
    append_lower_case(name, &lower);
    return lower;
}

// For a name such as "ccaron". Returns 0 for any other.
char32_t accented_letter_named(std::string_view name) {
    constexpr char32_t kAccentedLast = U'ǵ';  // Beyond it, names such as "sdot" are those of operators.
    constexpr std::pair<std::string_view, char32_t> kAccents[] = {
        {"acute", 0x301}, {"circ", 0x302},  {"tilde", 0x303}, {"macr", 0x304},  {"breve", 0x306}, {"dot", 0x307},
        {"ring", 0x30A},  {"dblac", 0x30B}, {"caron", 0x30C}, {"cedil", 0x327}, {"ogon", 0x328}};
    for (const auto& [accent, mark] : kAccents) {
        if (name.substr(1) != accent) continue;
        std::string parts(1, name[0]);
        std::string letter;
        append_character(&parts, mark);
        append_composed(parts, &letter);
        size_t end = 0;
        const char32_t character = next_character(letter, &end);
        return end == letter.size() && character <= kAccentedLast ? character : 0;
    }
    return 0;
}

// The character of the reference "&name;", or 0 to leave it to the filter. `name` is not empty.
char32_t html5_character(std::string_view name) {
    static const auto kByName = [] {
        std::map<std::string, char32_t, std::less<>> table;
        char32_t next = 0;
        for (const std::string& word : split_list(kHtml5Entities, ' ')) {
            const std::optional<int64_t> number = parse_int64(word);
            if (!number) table[word] = next;
            next = number ? static_cast<char32_t>(*number) : next + 1;
        }
        return table;
    }();
    if (name[0] == '#') {  // Browsers read the numbers of the C1 controls as Windows-1252.
        const bool is_hex = name.starts_with("#x") || name.starts_with("#X");
        uint32_t number = 0;
        const char* end = name.data() + name.size();
        if (std::from_chars(name.data() + 1 + is_hex, end, number, is_hex ? 16 : 10).ptr != end) return 0;
        size_t at = 0;
        return number >= 0x80 && number < 0xA0 ? next_character(to_utf8(std::string(1, static_cast<char>(number))), &at)
                                               : 0;
    }
    if (const auto found = kByName.find(name); found != kByName.end()) return found->second;
    if (!name.ends_with("cy")) return accented_letter_named(name);
    const auto small = kByName.find(lowered_html_name(name));
    return small == kByName.end() ? 0 : simple_upper_case(small->second);
}

bool is_empty_element(std::string_view tag) {
    const size_t end = tag.find_first_of("<>");
    return end != tag.npos && tag.substr(0, end + 1).ends_with("/>");
}

// Renames inline elements to `a`, marks ruby annotations, and writes references as numbers.
std::string as_html4(std::string_view html) {
    std::string out;
    size_t copied = 0;
    for (size_t at = html.find_first_of("<&"); at < html.size(); at = html.find_first_of("<&", at + 1)) {
        if (html.substr(at).starts_with("<![CDATA[")) {
            at = std::min(html.find("]]>", at), html.size());
            continue;
        }
        const bool is_closing = html.substr(at).starts_with("</");
        const size_t start = at + 1 + is_closing;
        const std::string_view rest = html.substr(start, kHtmlNameBytesMax);
        const size_t length = rest.find_first_of("; \t\r\n/<>&");
        if (length == 0 || length == rest.npos || (html[at] == '&') != (rest[length] == ';')) continue;
        std::string replacement;
        if (html[at] == '&') {
            const char32_t character = html5_character(rest.substr(0, length));
            if (character == 0) continue;
            replacement = str_cat("&#", static_cast<uint32_t>(character));
        } else {
            const std::string name = lowered_html_name(rest.substr(0, length));
            // In XHTML, <script/> is empty. The filter would drop all that follows it.
            const bool is_empty_code = (name == "script" || name == "style") && is_empty_element(html.substr(start));
            if (!is_empty_code && kHtml5InlineTags.find(" " + name + " ") == std::string_view::npos) continue;
            if (name == "ins" && html.substr(0, at).ends_with("</del>")) continue;  // A word and its replacement.
            // The end tag of an annotation is optional.
            if (name.starts_with('r'))
                replacement = !is_closing && name != "rb" && name != "ruby" ? kAnnotationStart : kAnnotationEnd;
            replacement += "<a";
        }
        out.append(html.substr(copied, at - copied)).append(replacement);
        copied = start + length;
    }
    return out.append(html.substr(copied));
}

// Moves the annotations behind the text, where they are found and split none of its words.
std::string with_annotations_last(std::string_view text) {
    std::string base;
    std::string annotations;
    std::string* out = &base;
    for (size_t at = 0; at < text.size();) {
        const bool starts = text.substr(at).starts_with(kAnnotationStart);
        if (!starts && !text.substr(at).starts_with(kAnnotationEnd)) {
            *out += text[at++];
            continue;
        }
        if (starts) annotations += annotations.empty() ? '\n' : ' ';
        out = starts ? &annotations : &base;
        at += kAnnotationStart.size();
    }
    return base + annotations;
}

bool is_html(std::string_view extension, std::string_view content_type, std::string_view text) {
    constexpr std::string_view kDoctype = "<!doctype html";
    constexpr std::string_view kExtensions = " html htm xhtml xht shtml shtm ";
    if (kExtensions.find(str_cat(" ", extension, " ")) != kExtensions.npos || content_type.starts_with("text/html") ||
        content_type.starts_with("application/xhtml"))
        return true;
    std::string start(text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size()), kDoctype.size()));
    for (char& letter : start) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    // Web applications export HTML under the extensions of Word and Excel.
    if (extension == "doc" || extension == "xls") return start.starts_with('<');
    return extension.empty() && (start == kDoctype || start.starts_with("<html"));
}

// Replaces each escape, which starts with `mark`, by the character that `read` returns for it along with its length.
std::string with_escapes_resolved(std::string_view text, char mark,
                                  std::pair<char32_t, size_t> (*read)(std::string_view)) {
    std::string out;
    for (size_t at = text.find(mark); at != text.npos; at = text.find(mark)) {
        const auto [character, length] = read(text.substr(at, kHtmlNameBytesMax));
        out += text.substr(0, length == 0 ? at + 1 : at);
        if (length != 0) append_utf8(std::max(character, U' '), &out);
        text.remove_prefix(at + std::max<size_t>(length, 1));
    }
    return out.append(text);
}

std::pair<char32_t, size_t> xml_reference_at(std::string_view text) {
    constexpr std::pair<std::string_view, char32_t> kNamed[] = {
        {"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&apos;", '\''}};
    for (const auto& [name, character] : kNamed) {
        if (text.starts_with(name)) return {character, name.size()};
    }
    const size_t end = text.find(';');
    if (!text.starts_with("&#") || end == text.npos) return {};
    const bool is_hex = text[2] == 'x';
    uint32_t number = 0;
    const auto read = std::from_chars(text.data() + 2 + is_hex, text.data() + end, number, is_hex ? 16 : 10);
    return {number, read.ptr == text.data() + end && number != 0 ? end + 1 : 0};
}

std::pair<char32_t, size_t> java_escape_at(std::string_view text) {
    if (text.starts_with("\\\\")) return {'\\', 2};
    if (text.starts_with("\\n") || text.starts_with("\\t")) return {' ', 2};
    uint32_t number = 0;
    const bool is_valid = text.size() >= 6 && text[1] == 'u' &&
                          std::from_chars(text.data() + 2, text.data() + 6, number, 16).ptr == text.data() + 6;
    return {number, is_valid ? 6 : 0};
}

std::string without_inline_data(std::string_view text) {
    constexpr std::string_view kMark = ";base64,";
    std::string out;
    for (size_t at = text.find(kMark); at != text.npos; at = text.find(kMark)) {
        out += text.substr(0, at += kMark.size());
        while (at < text.size() && (std::isalnum(static_cast<unsigned char>(text[at])) != 0 || text[at] == '+' ||
                                    text[at] == '/' || text[at] == '='))
            ++at;
        text.remove_prefix(at);
    }
    return out.append(text);
}

}  // namespace

std::string extension_of(std::string_view name) {
    const size_t dot = name.rfind('.');
    std::string extension(dot == name.npos || dot == 0 ? "" : name.substr(dot + 1));
    for (char& letter : extension) letter = letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter;
    return extension;
}

std::string without_markup(std::string_view extension, std::string_view content_type, std::string text) {
    if (is_html(extension, content_type, text)) return tidy_text(html_to_text(text));
    if (extension == "xml" || extension == "svg" || text.starts_with("<?xml"))
        text = tidy_text(with_escapes_resolved(text, '&', xml_reference_at));
    if (extension == "properties") text = tidy_text(with_escapes_resolved(text, '\\', java_escape_at));
    return without_inline_data(text);
}

std::string html_to_text(std::string_view html) {
    AnalysisWork work;
    const std::string html4 = as_html4(html);
    EditedText edited(html4, &work);
    const Json settings = Json::object();
    const AnalysisLimits limits;
    make_html_strip_filter(ComponentSettings("html_strip", settings, limits))->edit(&edited);
    edited.finish();
    return with_annotations_last(edited.text());
}

}  // namespace sandstore::search
