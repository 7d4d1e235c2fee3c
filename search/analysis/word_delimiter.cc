// The filters `word_delimiter` and `word_delimiter_graph`: they split tokens at punctuation, at changes of case and
// between letters and digits, and can join the parts again. Only the second records how many positions a token spans.
#include <algorithm>
#include <utility>

#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/analysis/word_break.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

// Sets of these describe a character. A delimiter has none.
constexpr uint8_t kPartLower = 1;
constexpr uint8_t kPartUpper = 2;
constexpr uint8_t kPartLetter = kPartLower | kPartUpper;
constexpr uint8_t kPartDigit = 4;

class WordDelimiterFilter : public TokenFilter {
 public:
    WordDelimiterFilter(const ComponentSettings& settings, bool is_graph)
        : is_graph_(is_graph),
          emits_words_(settings.flag("generate_word_parts", true)),
          emits_numbers_(settings.flag("generate_number_parts", true)),
          joins_words_(settings.flag("catenate_words")),
          joins_numbers_(settings.flag("catenate_numbers")),
          joins_all_(settings.flag("catenate_all")),
          splits_at_case_(settings.flag("split_on_case_change", true)),
          splits_at_digits_(settings.flag("split_on_numerics", true)),
          preserves_original_(settings.flag("preserve_original")),
          strips_possessive_(settings.flag("stem_english_possessive", true)),
          adjusts_offsets_(settings.flag("adjust_offsets", true)),
          skips_keywords_(settings.flag("ignore_keywords")) {
        for (std::string& word : settings.list("protected_words")) protected_words_.insert(std::move(word));
        for (const std::string& rule : settings.list("type_table")) add_type_rule(rule);
    }

    void filter(TokenList* list) const override {
        int64_t shift = 0;  // Added to later positions.
        const auto shifted = [&](uint32_t position) {
            const int64_t lowest = list->tokens.empty() ? 0 : list->tokens.back().position;
            return static_cast<uint32_t>(std::max(position + shift, lowest));
        };
        for (Token token : std::exchange(list->tokens, {})) {
            token.position = shifted(token.position);
            const std::string term(list->term(token));
            const std::vector<Part> parts = split(term);
            const bool is_whole = parts.size() == 1 && parts[0].end - parts[0].start == term.size();
            if (is_whole || protected_words_.contains(term) || (skips_keywords_ && token.is_keyword)) {
                add_token(list, token);
                continue;
            }
            const uint32_t positions = add_parts(token, term, parts, list);
            // A token without parts leaves a gap only in a graph, or at the start of the text.
            if (positions > 0 || (!is_graph_ && !list->tokens.empty())) shift += int64_t{positions} - 1;
        }
        list->end_position = shifted(list->end_position);
    }

 private:
    struct Part {
        uint32_t start;  // In the term.
        uint32_t end;
        bool is_number;
    };
    struct Output {
        size_t first;  // The parts [first, last) make it up.
        size_t last;
        uint32_t position;
        uint32_t end_position;
    };

    void add_type_rule(std::string_view rule) {
        static constexpr std::pair<std::string_view, uint8_t> kTypes[] = {
            {"LOWER", kPartLower}, {"UPPER", kPartUpper}, {"ALPHA", kPartLetter},
            {"DIGIT", kPartDigit}, {"SUBWORD_DELIM", 0},  {"ALPHANUM", kPartLetter | kPartDigit}};
        const size_t arrow = rule.rfind("=>");
        const std::string from = unescape_rule(trim_whitespace(rule.substr(0, arrow)));
        for (const auto& [name, type] : kTypes) {
            if (arrow == rule.npos || utf16_length(from) != 1 || trim_whitespace(rule.substr(arrow + 2)) != name)
                continue;
            size_t at = 0;
            types_[next_character(from, &at)] = type;
            return;
        }
        illegal_argument("Invalid Mapping Rule : [", rule, "]");
    }

    uint8_t type_of(char32_t character) const {
        if (const auto found = types_.find(character); found != types_.end()) return found->second;
        const uint8_t classes = character_classes(character);
        if (classes & kLowerCaseClass) return kPartLower;
        if (classes & kUpperCaseClass) return kPartUpper;
        if (classes & kDigitClass) return kPartDigit;
        if (character > 0xFFFF) return kPartLetter | kPartDigit;
        return (classes & kLetterClass) || (word_bits_of(character) & word_bit(WordClass::kExtend)) ? kPartLetter : 0;
    }

    bool is_break(uint8_t before, uint8_t type) const {
        if (before == 0) return true;
        if (before & type) return false;
        if ((before & kPartLetter) && (type & kPartLetter)) return splits_at_case_ && before == kPartLower;
        return splits_at_digits_;
    }

    bool is_possessive(std::string_view rest) const {
        size_t at = 2;
        return (rest.starts_with("'s") || rest.starts_with("'S")) &&
               (rest.size() == 2 || type_of(next_character(rest, &at)) == 0);
    }

    std::vector<Part> split(std::string_view term) const {
        std::vector<Part> parts;
        uint8_t before = 0;
        for (size_t at = 0; at < term.size();) {
            const auto start = static_cast<uint32_t>(at);
            const uint8_t type = type_of(next_character(term, &at));
            if (type == 0 && strips_possessive_ && (before & kPartLetter) && is_possessive(term.substr(start))) ++at;
            if (type != 0 && is_break(before, type)) parts.push_back({start, start, !(type & kPartLetter)});
            if (type != 0) parts.back().end = static_cast<uint32_t>(at);
            before = type;
        }
        return parts;
    }

    std::vector<Output> plan_outputs(const std::vector<Part>& parts) const {
        if (parts.size() == 1) return {{0, 1, 0, 1}};
        std::vector<Output> outputs;
        uint32_t position = 0;
        for (size_t first = 0, last = 0; first < parts.size(); first = last) {  // A run of words, or of numbers.
            const bool is_number = parts[first].is_number;
            const bool emits = is_number ? emits_numbers_ : emits_words_;
            const uint32_t run_position = position;
            for (; last < parts.size() && parts[last].is_number == is_number; ++last) {
                if (!emits) continue;
                outputs.push_back({last, last + 1, position, position + 1});
                ++position;
            }
            if (!(is_number ? joins_numbers_ : joins_words_) || (emits && last - first == 1)) continue;
            position = std::max(position, run_position + 1);
            outputs.push_back({first, last, run_position, position});
        }
        const bool is_joined = !outputs.empty() && outputs.back().last - outputs.back().first == parts.size();
        if (joins_all_ && !is_joined && !parts.empty()) outputs.push_back({0, parts.size(), 0, std::max(position, 1U)});
        std::stable_sort(outputs.begin(), outputs.end(), [this](const Output& left, const Output& right) {
            if (left.position != right.position) return left.position < right.position;
            return is_graph_ && left.end_position > right.end_position;
        });
        return outputs;
    }

    // Returns the number of positions that the new tokens take.
    uint32_t add_parts(Token original, std::string_view term, const std::vector<Part>& parts, TokenList* list) const {
        const std::vector<Output> outputs = plan_outputs(parts);
        uint32_t positions = preserves_original_;
        for (const Output& output : outputs) positions = std::max(positions, output.end_position);
        const auto span = [this](uint32_t length) {
            return static_cast<uint16_t>(is_graph_ ? std::min<uint32_t>(length, UINT16_MAX) : 1);
        };
        original.position_length = span(positions);
        if (preserves_original_) add_token(list, original);
        std::string joined;
        for (const Output& output : outputs) {
            Token token = original;
            token.position += output.position;
            token.position_length = span(output.end_position - output.position);
            // After a filter that changed the term's length, its parts cannot be found in the text.
            if (adjusts_offsets_ && original.end - original.start == term.size()) {
                token.start = original.start + parts[output.first].start;
                token.end = original.start + parts[output.last - 1].end;
            }
            joined.clear();
            for (size_t at = output.first; at < output.last; ++at)
                joined += term.substr(parts[at].start, parts[at].end - parts[at].start);
            set_term(list, &token, joined);
            add_token(list, token);
        }
        return positions;
    }

    bool is_graph_;
    bool emits_words_;
    bool emits_numbers_;
    bool joins_words_;
    bool joins_numbers_;
    bool joins_all_;
    bool splits_at_case_;
    bool splits_at_digits_;
    bool preserves_original_;
    bool strips_possessive_;
    bool adjusts_offsets_;
    bool skips_keywords_;
    WordSet protected_words_;
    std::map<char32_t, uint8_t> types_;
};

}  // namespace

std::shared_ptr<TokenFilter> make_word_delimiter(const ComponentSettings& settings, bool is_graph) {
    return std::make_shared<WordDelimiterFilter>(settings, is_graph);
}

}  // namespace sandstore::search
