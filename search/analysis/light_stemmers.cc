// Stemmers that remove little more than inflections: those of J. Savoy ("Light stemming approaches for the French,
// Portuguese, German and Hungarian languages", 2006, and related papers), Dolamic and Savoy's for Czech, and Larkey's
// light10 for Arabic.
#include <algorithm>

#include "search/analysis/components.h"
#include "search/analysis/letters.h"
#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

void remove_vowel_accents(Letters& word) {
    word.translate(u"àáâäòóôöèéêëùúûüìíîï", u"aaaaooooeeeeuuuuiiii");
}

void stem_german(Letters& word) {
    word.translate(u"àáâäòóôöùúûüìíîï", u"aaaaoooouuuuiiii");
    const auto remove_after_consonant = [&word](std::u16string_view suffix) {
        if (word.size() <= suffix.size() + 2 || !word.ends_with(suffix)) return;
        const size_t size = word.size() - suffix.size();
        if (std::u16string_view(u"bdfghklmnt").find(word[size - 1]) != Letters::npos) word.resize(size);
    };
    if (!word.apply({{5, u"ern"}, {4, u"em en er es"}, {3, u"e"}})) remove_after_consonant(u"s");
    if (!word.apply({{5, u"est"}, {4, u"er en"}})) remove_after_consonant(u"st");
}

void stem_spanish(Letters& word) {
    if (word.size() < 5) return;
    remove_vowel_accents(word);
    word.apply({{0, u"eses", u"es"}, {0, u"ces", u"z"}, {0, u"o a e os as es"}});
}

void stem_italian(Letters& word) {
    if (word.size() < 6) return;
    remove_vowel_accents(word);
    word.apply({{0, u"ie he hi ii ia io e i a o"}});
}

void stem_portuguese(Letters& word) {
    if (word.size() < 4) return;
    word.apply({{4, u"res", u"r"},
                {4, u"ses", u"s"},
                {4, u"les", u"l"},
                {4, u"zes", u"z"},
                {3, u"ns", u"m"},
                {4, u"eis éis", u"el"},
                {4, u"ais", u"al"},
                {4, u"óis", u"ol"},
                {4, u"is", u"il"},
                {3, u"ões ães", u"ão"},
                {6, u"mente"},
                {3, u"s"}});
    // Other feminine endings only become -o, which the next step removes as it does -a.
    word.apply({{6, u"ona", u"ão"}, {6, u"ora", u"or"}, {6, u"esa", u"ês"}});
    word.apply({{4, u"e a o"}});
    remove_vowel_accents(word);
    word.translate(u"ãõç", u"aoc");
}

void remove_french_suffix(Letters& word) {
    word.apply({{5, u"eaux", u"eau"}, {5, u"aux", u"al"}, {5, u"x"}});
    word.apply({{3, u"x"}});
    word.apply({{3, u"s"}});
    if (word.apply({{9, u"issement", u"ir"},
                    {8, u"issant", u"ir"},
                    {7, u"ivement", u"if"},
                    {6, u"ement", u"e"},
                    {11, u"ficatrice", u"fier"},
                    {10, u"ficateur", u"fier"},
                    {9, u"catrice", u"quer"},
                    {8, u"cateur", u"quer"},
                    {8, u"atrice", u"er"},
                    {7, u"ateur", u"er"}})) {
        return;
    }
    word.apply({{6, u"trice", u"teur"}});
    if (word.apply({{5, u"ième"},
                    {7, u"teuse", u"ter"},
                    {6, u"teur", u"ter"},
                    {5, u"euse", u"eu"},
                    {8, u"ère", u"er"},
                    {7, u"ive", u"if"},
                    {4, u"folle", u"fou"},
                    {4, u"molle", u"mou"},
                    {9, u"nnelle nnel", u"n"}})) {
        return;
    }
    word.apply({{4, u"ète", u"et"}});
    word.apply({{8, u"ique"}});
    word.apply({{8, u"esse", u"e"},
                {7, u"inage", u"in"},
                {12, u"ualisation", u"uel"},
                {9, u"isation isateur"},
                {8, u"ation ition"}});
}

void stem_french(Letters& word) {
    const auto is_double_letter = [](char16_t a, char16_t b) {
        return a == b && (character_classes(a) & kLetterClass) != 0;
    };
    remove_french_suffix(word);
    if (word.size() > 4) {
        word.translate(u"àáâôèéêùûîç", u"aaaoeeeuuic");
        word.erase(std::unique(word.begin(), word.end(), is_double_letter), word.end());
    }
    word.apply({{4, u"ie"}});
    if (word.size() <= 4) return;
    for (const char16_t last : {u'r', u'e', u'e'}) {
        if (word.back() == last) word.pop_back();
    }
    if (is_double_letter(word.back(), word[word.size() - 2])) word.pop_back();
}

void stem_czech(Letters& word) {
    word.apply({{7, u"atech"},
                {6, u"ětem etem atům"},
                {5, u"ech ich ích ého ěmi emi ému ěte ete ěti eti ího iho ími ímu imu ách ata aty ých ama ami"},
                {5, u"ové ovi ými"},
                {4, u"em es ém ím ům at ám os us ým mi ou"},
                {3, u"a e i o u ů y á é í ý ě"}});
    word.apply({{5, u"ov in ův"}});
    if (word.apply({{0, u"čt", u"ck"}, {0, u"št", u"sk"}, {0, u"c č", u"k"}, {0, u"z ž", u"h"}})) return;
    if (word.size() > 1 && word[word.size() - 2] == u'e') {
        word.erase(word.size() - 2, 1);
    } else if (word.size() > 2 && word[word.size() - 2] == u'ů') {
        word[word.size() - 2] = u'o';
    }
}

// Each suffix is tried in turn, and must leave two letters.
void remove_each_suffix(Letters& word, std::initializer_list<std::u16string_view> suffixes) {
    for (const std::u16string_view suffix : suffixes) word.apply({{suffix.size() + 1, suffix}});
}

void stem_arabic(Letters& word) {
    for (const std::u16string_view prefix :
         {u"\u0627\u0644", u"\u0648\u0627\u0644", u"\u0628\u0627\u0644", u"\u0643\u0627\u0644", u"\u0641\u0627\u0644",
          u"\u0644\u0644", u"\u0648"}) {
        if (word.size() < std::max<size_t>(prefix.size() + 2, 4) || !word.starts_with(prefix)) continue;
        word.erase(0, prefix.size());
        break;
    }
    remove_each_suffix(word, {u"\u0647\u0627", u"\u0627\u0646", u"\u0627\u062A", u"\u0648\u0646", u"\u064A\u0646",
                              u"\u064A\u0647", u"\u064A\u0629", u"\u0647", u"\u0629", u"\u064A"});
}

void stem_persian(Letters& word) {
    remove_each_suffix(word, {u"\u0627\u062A", u"\u0627\u0646", u"\u062A\u0631\u064A\u0646", u"\u062A\u0631",
                              u"\u064A\u064A", u"\u064A", u"\u0647\u0627", u"\u200C"});
}

}  // namespace

std::shared_ptr<TokenFilter> make_light_stemmer(std::string_view name) {
    constexpr std::pair<std::string_view, void (*)(Letters&)> kStemmers[] = {
        {"arabic", stem_arabic},         {"czech", stem_czech},           {"light_french", stem_french},
        {"light_german", stem_german},   {"light_italian", stem_italian}, {"light_portuguese", stem_portuguese},
        {"light_spanish", stem_spanish}, {"persian", stem_persian}};
    for (const auto& [known, stem] : kStemmers) {
        if (name == known) return make_letters_filter(stem, true);
    }
    if (name != "kstem" && name != "light_english") return nullptr;
    std::shared_ptr<TokenFilter> filter = make_rewriting_filter(krovetz_stem, true);
    filter->needs_level_12 = true;
    return filter;
}

}  // namespace sandstore::search
