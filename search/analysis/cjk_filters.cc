// The token filters for Chinese, Japanese and Korean.
#include <utf8proc.h>

#include <algorithm>
#include <utility>

#include "search/analysis/components.h"
#include "search/analysis/letters.h"
#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

// Full-width ASCII and half-width katakana get their usual width. A half-width sound mark joins the kana before it.
void normalize_width(Letters& word) {
    Letters normal;
    for (const char16_t letter : word) {
        utf8proc_int32_t pair[2] = {normal.empty() ? 0 : normal.back(), letter};
        if (letter >= 0xFF01 && letter <= 0xFF5E) pair[1] = letter - 0xFEE0;
        if (letter >= 0xFF65 && letter <= 0xFF9F) {
            const auto compatible = static_cast<utf8proc_option_t>(UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT);
            utf8proc_decompose_char(letter, &pair[1], 1, compatible, nullptr);
        }
        const bool is_mark_of_katakana =
            (letter == 0xFF9E || letter == 0xFF9F) && pair[0] >= 0x30A6 && pair[0] <= 0x30FD;
        if (is_mark_of_katakana && utf8proc_normalize_utf32(pair, 2, UTF8PROC_COMPOSE) == 1) {
            normal.back() = static_cast<char16_t>(pair[0]);
        } else {
            normal.push_back(static_cast<char16_t>(pair[1]));
        }
    }
    word.swap(normal);
}

// Replaces each run of adjacent CJK tokens with the overlapping pairs of its characters.
class CjkBigramFilter : public TokenFilter {
 public:
    explicit CjkBigramFilter(const ComponentSettings& settings) : adds_unigrams_(settings.flag("output_unigrams")) {
        constexpr std::pair<std::string_view, TokenType> kScripts[] = {{"han", TokenType::kIdeographic},
                                                                       {"hiragana", TokenType::kHiragana},
                                                                       {"katakana", TokenType::kKatakana},
                                                                       {"hangul", TokenType::kHangul}};
        const std::vector<std::string> ignored = settings.list("ignored_scripts");
        for (const auto& [name, type] : kScripts) {
            if (std::ranges::count(ignored, name) == 0) types_.push_back(type);
        }
        needs_level_12 = true;
    }

    void filter(TokenList* list) const override {
        std::vector<Token> run;  // Of single characters.
        uint32_t old_end = 0;    // The positions after the last token that was read, and after the last one added.
        uint32_t new_end = 0;
        for (Token token : std::exchange(list->tokens, {})) {
            const uint32_t increment = token.position + 1 - std::exchange(old_end, token.position + 1);
            const bool is_cjk = std::ranges::count(types_, token.type) > 0;
            if (!run.empty() && (!is_cjk || token.start != run.back().end)) {
                add_run(std::exchange(run, {}), &new_end, list);
            }
            if (is_cjk) {
                split(*list, token, &run);
                continue;
            }
            new_end = std::max(new_end + increment, 1U);
            token.position = new_end - 1;
            add_token(list, token);
        }
        add_run(run, &new_end, list);
        list->end_position = new_end + (list->end_position - std::min(list->end_position, old_end));
    }

 private:
    // If an earlier filter has changed the token's length, each character has the offsets of the whole token.
    static void split(const TokenList& list, const Token& token, std::vector<Token>* run) {
        for (size_t at = 0; at < token.length;) {
            if (run->size() >= TokenList::kTokensMax) refuse_token_list();
            const auto start = static_cast<uint32_t>(at);
            next_character(list.term(token), &at);
            Token& single = run->emplace_back();
            single.offset = token.offset + start;
            single.length = static_cast<uint32_t>(at) - start;
            const bool is_exact = token.end - token.start == token.length;
            single.start = token.start + (is_exact ? start : 0);
            single.end = is_exact ? single.start + single.length : token.end;
            single.type = TokenType::kSingle;
        }
    }

    void add_run(const std::vector<Token>& run, uint32_t* position, TokenList* list) const {
        for (size_t at = 0; at < run.size(); ++at) {
            const bool is_last = at + 1 == run.size();
            if (is_last && at > 0 && !adds_unigrams_) break;
            Token token = run[at];
            token.position = (*position)++;
            if (is_last || adds_unigrams_) add_token(list, token);
            if (is_last) break;
            set_term(list, &token, std::string(list->term(run[at])).append(list->term(run[at + 1])));
            token.end = run[at + 1].end;
            token.type = TokenType::kDouble;
            token.position_length = adds_unigrams_ ? 2 : 1;
            add_token(list, token);
        }
    }

    std::vector<TokenType> types_;
    bool adds_unigrams_;
};

}  // namespace

std::shared_ptr<TokenFilter> make_cjk_width_filter() {
    return make_letters_filter(normalize_width);
}

std::shared_ptr<TokenFilter> make_cjk_bigram_filter(const ComponentSettings& settings) {
    return std::make_shared<CjkBigramFilter>(settings);
}

}  // namespace sandstore::search
