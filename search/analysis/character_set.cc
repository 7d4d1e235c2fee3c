#include "search/analysis/character_set.h"

#include <algorithm>
#include <charconv>
#include <map>

#include "search/analysis/unicode_data.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

using CharacterRanges = std::vector<CharacterSet::Range>;
using ClassDefinition = std::pair<std::string_view, std::string_view>;

// A definition lists general categories, lines of unicode_properties() and hexadecimal ranges. After "!" it lists what
// the class lacks. The names and their meanings are those of java.util.regex.Pattern.
constexpr std::string_view kAlphabeticClass = "L Nl is=OTHERALPHABETIC";
constexpr std::string_view kLowercaseClass = "Ll is=OTHERLOWERCASE";
constexpr std::string_view kUppercaseClass = "Lu is=OTHERUPPERCASE";
constexpr std::string_view kWhiteSpaceClass = "Z 09..0D 085";
constexpr std::string_view kHexDigitClass = "Nd 041..46 061..66 0FF21..FF26 0FF41..FF46";

constexpr ClassDefinition kPlainClasses[] = {
    {"ASCII", "0..7F"},
    {"Alnum", "030..39 041..5A 061..7A"},
    {"Alpha", "041..5A 061..7A"},
    {"Blank", "09 020"},
    {"Cntrl", "0..1F 07F"},
    {"Digit", "030..39"},
    {"Graph", "021..7E"},
    {"Lower", "061..7A"},
    {"Print", "020..7E"},
    {"Punct", "021..2F 03A..40 05B..60 07B..7E"},
    {"Space", "09..0D 020"},
    {"Upper", "041..5A"},
    {"XDigit", "030..39 041..46 061..66"},
    {"LC", "Lu Ll Lt"},
    {"LD", "L Nd"},
    {"L1", "0..FF"},
    {"all", "!"},
    {"javaAlphabetic", kAlphabeticClass},
    {"javaDefined", "! Cn"},
    {"javaDigit", "Nd"},
    {"javaIdeographic", "is=IDEOGRAPHIC"},
    {"javaISOControl", "Cc"},
    {"javaLetter", "L"},
    {"javaLetterOrDigit", "L Nd"},
    {"javaLowerCase", kLowercaseClass},
    {"javaSpaceChar", "Z"},
    {"javaTitleCase", "Lt"},
    {"javaUpperCase", kUppercaseClass},
    {"javaWhitespace", "09..0D 01C..20 01680 02000..2006 02008..200A 02028..2029 0205F 03000"},
};

// What the POSIX names mean after "Is", and with UNICODE_CHARACTER_CLASS.
constexpr ClassDefinition kUnicodePosixClasses[] = {
    {"ALNUM", "L Nl is=OTHERALPHABETIC Nd"},
    {"ALPHA", kAlphabeticClass},
    {"BLANK", "Zs 09"},
    {"CNTRL", "Cc"},
    {"DIGIT", "Nd"},
    {"GRAPH", "! Z Cc Cs Cn"},
    {"LOWER", kLowercaseClass},
    {"PRINT", "! Zl Zp Cc Cs Cn"},
    {"PUNCT", "P"},
    {"SPACE", kWhiteSpaceClass},
    {"UPPER", kUppercaseClass},
    {"XDIGIT", kHexDigitClass},
};

constexpr ClassDefinition kBinaryProperties[] = {
    {"ALPHABETIC", kAlphabeticClass},
    {"ASSIGNED", "! Cn"},
    {"CONTROL", "Cc"},
    {"HEXDIGIT", kHexDigitClass},
    {"IDEOGRAPHIC", "is=IDEOGRAPHIC"},
    {"JOINCONTROL", "0200C..200D"},
    {"LETTER", "L"},
    {"LOWERCASE", kLowercaseClass},
    {"NONCHARACTERCODEPOINT", "is=NONCHARACTERCODEPOINT"},
    {"PUNCTUATION", "P"},
    {"TITLECASE", "Lt"},
    {"UPPERCASE", kUppercaseClass},
    {"WHITESPACE", kWhiteSpaceClass},
    {"WORD", "L Nl is=OTHERALPHABETIC M Nd Pc 0200C..200D"},
};

// Java also knows these blocks by the names that they had in Unicode 3.
constexpr ClassDefinition kRenamedBlocks[] = {
    {"GREEK", "blk=GREEKANDCOPTIC"},
    {"CYRILLICSUPPLEMENTARY", "blk=CYRILLICSUPPLEMENT"},
    {"COMBININGMARKSFORSYMBOLS", "blk=COMBININGDIACRITICALMARKSFORSYMBOLS"},
};

template <size_t kCount>
std::string_view definition_in(const ClassDefinition (&table)[kCount], std::string_view name) {
    const auto* found = std::ranges::find(table, name, &ClassDefinition::first);
    return found == std::end(table) ? std::string_view() : found->second;
}

std::string loose_property_name(std::string_view name) {
    std::string loose;
    for (const char letter : name) {
        if (letter == ' ' || letter == '_' || letter == '-') continue;
        loose += letter >= 'a' && letter <= 'z' ? static_cast<char>(letter - 'a' + 'A') : letter;
    }
    return loose;
}

// Empty for an unknown name.
std::string_view ranges_of_property(std::string_view name) {
    std::string_view rest = unicode_properties();
    const size_t at = rest.find(str_cat("\n", name, " "));
    if (at == std::string_view::npos) return {};
    rest.remove_prefix(at + name.size() + 2);
    return rest.substr(0, rest.find('\n'));
}

const std::map<std::string_view, CharacterRanges>& general_categories() {
    static const auto* const categories = [] {
        auto* made = new std::map<std::string_view, CharacterRanges>;  // Worker threads may outlive static objects.
        const std::span<const CategoryRun> runs = category_runs();
        for (size_t at = 0; at < runs.size(); ++at) {
            const char32_t first = runs[at].first;
            const char32_t last = at + 1 < runs.size() ? runs[at + 1].first - 1U : CharacterSet::kLast;
            (*made)[category_name(category_of(first))].emplace_back(first, last);
        }
        return made;
    }();
    return *categories;
}

bool is_general_category(std::string_view name) {
    const auto found = general_categories().lower_bound(name);
    return !name.empty() && found != general_categories().end() && found->first.starts_with(name);
}

void add_hexadecimal_range(std::string_view text, CharacterRanges* ranges) {
    const char* const end = text.data() + text.size();
    uint32_t first = 0;
    const char* const dots = std::from_chars(text.data(), end, first, 16).ptr;
    uint32_t last = first;
    if (dots != end) std::from_chars(dots + 2, end, last, 16);
    ranges->emplace_back(first, last);
}

CharacterSet set_of_definition(std::string_view definition) {
    CharacterRanges ranges;
    for (const std::string& part : split_list(definition, ' ')) {
        if (part.starts_with('0')) add_hexadecimal_range(part, &ranges);
        if (part.find('=') != std::string::npos) {
            for (const std::string& range : split_list(ranges_of_property(part), ' '))
                add_hexadecimal_range(range, &ranges);
        }
        for (const auto& [name, own] : general_categories()) {
            if (name.starts_with(part)) ranges.insert(ranges.end(), own.begin(), own.end());
        }
    }
    const CharacterSet set(std::move(ranges));
    return definition.starts_with('!') ? ~set : set;
}

// These return a definition, which is empty for an unknown name.
std::string plain_class_definition(std::string_view name) {
    return std::string(is_general_category(name) ? name : definition_in(kPlainClasses, name));
}

std::string listed_class_definition(std::string_view kind, std::string_view name) {
    const std::string loose = loose_property_name(name);
    std::string line = str_cat(kind, "=", loose);
    if (!ranges_of_property(line).empty()) return line;
    return std::string(kind == "blk" ? definition_in(kRenamedBlocks, loose) : "");
}

std::string class_definition(std::string_view name, bool is_unicode) {
    if (const size_t equals = name.find('='); equals != std::string_view::npos) {
        const std::string kind = loose_property_name(name.substr(0, equals));
        name.remove_prefix(equals + 1);
        if (kind == "SC" || kind == "SCRIPT") return listed_class_definition("sc", name);
        if (kind == "BLK" || kind == "BLOCK") return listed_class_definition("blk", name);
        return kind == "GC" || kind == "GENERALCATEGORY" ? plain_class_definition(name) : "";
    }
    if (name.starts_with("In")) return listed_class_definition("blk", name.substr(2));
    const bool is_property = name.starts_with("Is");
    if (is_property) name.remove_prefix(2);
    const std::string loose = loose_property_name(name);
    std::string definition(is_property ? definition_in(kBinaryProperties, loose) : "");
    if (definition.empty() && (is_property || is_unicode)) definition = definition_in(kUnicodePosixClasses, loose);
    if (definition.empty()) definition = plain_class_definition(name);
    return definition.empty() && is_property ? listed_class_definition("sc", name) : definition;
}

struct CasedCharacter {
    char32_t own;
    char32_t upper;
    char32_t folded;  // The lower case of `upper`.
};

CasedCharacter cases_of(char32_t character) {
    const char32_t upper = simple_upper_case(character);
    return {character, upper, simple_lower_case(upper)};
}

const std::vector<CasedCharacter>& cased_characters() {
    static const auto* const all = [] {
        constexpr char32_t kEnd = 0x20000;  // No later plane has letters with a case.
        auto* made = new std::vector<CasedCharacter>;
        for (char32_t character = 0; character < kEnd; ++character) {
            const CasedCharacter cases = cases_of(character);
            if (cases.upper != character || cases.folded != character) made->push_back(cases);
        }
        return made;
    }();
    return *all;
}

}  // namespace

CharacterSet::CharacterSet(std::vector<Range> ranges) {
    std::ranges::sort(ranges);
    for (const auto& [first, last] : ranges) {
        if (ranges_.empty() || first > ranges_.back().second + 1) ranges_.emplace_back(first, last);
        ranges_.back().second = std::max(ranges_.back().second, last);
        for (char32_t character = first; character <= last && character < ascii_.size(); ++character)
            ascii_.set(character);
    }
}

bool CharacterSet::has_in_ranges(char32_t character) const {
    const auto found = std::ranges::lower_bound(ranges_, character, {}, &Range::second);
    return found != ranges_.end() && found->first <= character;
}

CharacterSet CharacterSet::operator|(const CharacterSet& other) const {
    CharacterRanges both;
    std::ranges::merge(ranges_, other.ranges_, std::back_inserter(both));
    return CharacterSet(std::move(both));
}

CharacterSet CharacterSet::operator~() const {
    CharacterRanges gaps;
    char32_t next = 0;
    for (const auto& [first, last] : ranges_) {
        if (first > next) gaps.emplace_back(next, first - 1);
        next = last + 1;
    }
    if (next <= kLast) gaps.emplace_back(next, kLast);
    return CharacterSet(std::move(gaps));
}

CharacterSet case_insensitive_range(char32_t first, char32_t last, bool is_unicode) {
    CharacterRanges ranges = {{first, last}};
    if (is_unicode && first == last) {
        first = last = cases_of(first).folded;
        ranges.emplace_back(first, last);
    }
    const auto is_inside = [&](char32_t character) { return character >= first && character <= last; };
    for (const CasedCharacter& cases : cased_characters()) {
        if (!is_unicode && cases.own > 'z') break;
        if (is_inside(cases.upper) || is_inside(cases.folded)) ranges.emplace_back(cases.own, cases.own);
    }
    return CharacterSet(std::move(ranges));
}

std::optional<CharacterSet> java_character_class(std::string_view name, bool ignores_case, bool is_unicode) {
    std::string definition = class_definition(name, is_unicode);
    if (definition.empty()) return std::nullopt;
    if (ignores_case) {
        const bool is_category = definition == "Lu" || definition == "Ll" || name.ends_with("Lt");
        if (is_category) {
            definition = "Lu Ll Lt";
        } else if (definition == kLowercaseClass || definition == kUppercaseClass || definition == "Lt") {
            definition = str_cat(kLowercaseClass, " ", kUppercaseClass, " Lt");
        } else if (name.ends_with("Lower") || name.ends_with("Upper")) {
            definition = definition_in(kPlainClasses, "Alpha");
        }
    }
    return set_of_definition(definition);
}

}  // namespace sandstore::search
