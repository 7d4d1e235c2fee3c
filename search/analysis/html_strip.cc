// The character filter `html_strip`: removes markup and decodes character references. Text that only resembles markup
// stays as it is.
#include <algorithm>
#include <charconv>

#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

// The entities of HTML 4. A number is the code point of the next name; other names continue from there.
constexpr std::string_view kHtmlEntities =
    "34 quot 38 amp 60 lt 62 gt 160 nbsp iexcl cent pound curren yen brvbar sect uml copy ordf laquo not shy reg macr "
    "deg plusmn sup2 sup3 acute micro para middot cedil sup1 ordm raquo frac14 frac12 frac34 iquest Agrave Aacute "
    "Acirc Atilde Auml Aring AElig Ccedil Egrave Eacute Ecirc Euml Igrave Iacute Icirc Iuml ETH Ntilde Ograve Oacute "
    "Ocirc Otilde Ouml times Oslash Ugrave Uacute Ucirc Uuml Yacute THORN szlig agrave aacute acirc atilde auml aring "
    "aelig ccedil egrave eacute ecirc euml igrave iacute icirc iuml eth ntilde ograve oacute ocirc otilde ouml divide "
    "oslash ugrave uacute ucirc uuml yacute thorn yuml 338 OElig oelig 352 Scaron scaron 376 Yuml 402 fnof 710 circ "
    "732 tilde 913 Alpha Beta Gamma Delta Epsilon Zeta Eta Theta Iota Kappa Lambda Mu Nu Xi Omicron Pi Rho 931 Sigma "
    "Tau Upsilon Phi Chi Psi Omega 945 alpha beta gamma delta epsilon zeta eta theta iota kappa lambda mu nu xi "
    "omicron pi rho sigmaf sigma tau upsilon phi chi psi omega 977 thetasym upsih 982 piv 8194 ensp emsp 8201 thinsp "
    "8204 zwnj zwj lrm rlm 8211 ndash mdash 8216 lsquo rsquo sbquo 8220 ldquo rdquo bdquo 8224 dagger Dagger bull "
    "8230 hellip 8240 permil 8242 prime Prime 8249 lsaquo rsaquo 8254 oline 8260 frasl 8364 euro 8465 image 8472 "
    "weierp 8476 real 8482 trade 8501 alefsym 8592 larr uarr rarr darr harr 8629 crarr 8656 lArr uArr rArr dArr hArr "
    "8704 forall 8706 part exist 8709 empty 8711 nabla isin notin 8715 ni 8719 prod 8721 sum minus 8727 lowast 8730 "
    "radic 8733 prop infin 8736 ang 8743 and or cap cup int 8756 there4 8764 sim 8773 cong 8776 asymp 8800 ne equiv "
    "8804 le ge 8834 sub sup nsub 8838 sube supe 8853 oplus 8855 otimes 8869 perp 8901 sdot 8968 lceil rceil lfloor "
    "rfloor 9001 lang rang 9674 loz 9824 spades 9827 clubs 9829 hearts diams "
    "39 apos";

// These disappear. Any other tag separates words, and becomes a line break.
constexpr std::string_view kInlineTags =
    " a abbr acronym b basefont bdo big cite code dfn em font i img input kbd label q s samp select small span strike "
    "strong sub sup textarea tt u var ";

constexpr size_t kEntityBytesMax = 12;

char32_t html_entity(std::string_view name) {
    static const auto entities = [] {
        std::map<std::string, char32_t, std::less<>> table;
        char32_t next = 0;
        for (const std::string& word : split_list(kHtmlEntities, ' ')) {
            if (const auto number = parse_int64(word)) {
                next = static_cast<char32_t>(*number);
            } else {
                table[word] = next++;
            }
        }
        table["nbsp"] = ' ';
        return table;
    }();
    if (name.size() > 1 && name[0] == '#') {
        const bool is_hex = name[1] == 'x' || name[1] == 'X';
        const char* end = name.data() + name.size();
        uint32_t number = 0;
        return std::from_chars(name.data() + 1 + is_hex, end, number, is_hex ? 16 : 10).ptr == end ? number : 0;
    }
    const auto found = entities.find(name);
    return found == entities.end() ? 0 : found->second;
}

class HtmlStripFilter : public CharFilter {
 public:
    explicit HtmlStripFilter(const ComponentSettings& settings) {
        for (const std::string& tag : settings.list("escaped_tags")) kept_tags_.insert(lowered(tag));
    }

    void edit(EditedText* edited) const override {
        const std::string_view text = edited->original();
        for (size_t at = text.find_first_of("<&"); at < text.size(); at = text.find_first_of("<&", at)) {
            at = text[at] == '&' ? decode_reference(edited, at) : strip_markup(edited, at);
        }
    }

 private:
    static std::string lowered(std::string_view text) {
        std::string lower;
        append_lower_case(text, &lower);
        return lower;
    }
    // The end of the next `mark`, or of the text.
    static size_t after(std::string_view text, std::string_view mark, size_t from) {
        const size_t at = text.find(mark, from);
        return at == std::string_view::npos ? text.size() : at + mark.size();
    }

    // These return where to continue.
    static size_t decode_reference(EditedText* edited, size_t start) {
        const std::string_view rest = edited->original().substr(start + 1, kEntityBytesMax);
        const size_t length = std::min(rest.find_first_of("; \t\r\n<&"), rest.size());
        const char32_t character = html_entity(rest.substr(0, length));
        if (character == 0) return start + 1;
        const size_t end = start + 1 + length + rest.substr(length).starts_with(';');
        std::string decoded;
        append_character(&decoded, character);
        edited->replace(start, end, decoded);
        return end;
    }

    size_t strip_markup(EditedText* edited, size_t start) const {
        const std::string_view text = edited->original();
        const std::string_view rest = text.substr(start);
        if (rest.starts_with("<![CDATA[")) {
            const size_t end = after(text, "]]>", start);
            edited->replace(start, start + std::string_view("<![CDATA[").size(), "");
            if (text.substr(0, end).ends_with("]]>")) edited->replace(end - 3, end, "");
            return end;
        }
        if (rest.starts_with("<!") || rest.starts_with("<?")) {
            const size_t end = after(text, rest.starts_with("<!--") ? "-->" : ">", start);
            edited->replace(start, end, "");
            return end;
        }
        const bool is_closing = rest.starts_with("</");
        const size_t name_start = start + 1 + is_closing;
        size_t at = name_start;
        if (at == text.size() || !(character_classes(next_character(text, &at)) & kLetterClass)) return start + 1;
        at = std::min(text.find_first_of(" \t\r\n/<>", at), text.size());
        const std::string name = lowered(text.substr(name_start, at - name_start));
        for (; at < text.size() && text[at] != '>' && text[at] != '<'; ++at) {
            const bool opens_value = (text[at] == '"' || text[at] == '\'') && text[at - 1] == '=';
            if (opens_value) at = after(text, text.substr(at, 1), at + 1) - 1;
        }
        if (at == text.size() || text[at] == '<') return at;
        size_t end = at + 1;
        if (kept_tags_.contains(name)) return end;
        if (!is_closing && (name == "script" || name == "style")) {
            do end = after(text, "</", end);
            while (end < text.size() && lowered(text.substr(end, name.size())) != name);
            end = after(text, ">", end);
        }
        edited->replace(start, end, kInlineTags.find(" " + name + " ") == std::string_view::npos ? "\n" : "");
        return end;
    }

    WordSet kept_tags_;
};

}  // namespace

std::shared_ptr<CharFilter> make_html_strip_filter(const ComponentSettings& settings) {
    return std::make_shared<HtmlStripFilter>(settings);
}

}  // namespace sandstore::search
