// The token filters that make n-grams of characters, and shingles, which are n-grams of tokens.
#include <algorithm>
#include <utility>

#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr int kShingleSizeMax = 64;
constexpr size_t kShingleFillerBytesMax = 256;
constexpr int kShortestGramMax = 255;

// The grams have the position and the offsets of their token.
class GramFilter : public TokenFilter {
 public:
    GramFilter(const ComponentSettings& settings, bool is_edge)
        : sizes_(settings, is_edge),
          is_edge_(is_edge),
          is_from_back_(is_edge && settings.text("side") == "back"),
          preserves_original_(settings.flag("preserve_original")) {}

    void filter(TokenList* list) const override {
        std::vector<uint32_t> edges;  // Of the term's characters.
        for (const Token& token : std::exchange(list->tokens, {})) {
            const std::string_view term = list->term(token);
            edges.assign(1, 0);
            for (size_t at = 0; at < term.size(); edges.push_back(static_cast<uint32_t>(at))) next_character(term, &at);
            const size_t count = edges.size() - 1;
            for (size_t first = 0; first < (is_edge_ ? 1 : count); ++first) {
                for (size_t size = sizes_.min; size <= sizes_.max && first + size <= count; ++size) {
                    const size_t from = is_from_back_ ? count - size : first;
                    Token gram = token;
                    gram.offset += edges[from];
                    gram.length = edges[from + size] - edges[from];
                    add_token(list, gram);
                }
            }
            if (preserves_original_ && (count < sizes_.min || count > sizes_.max)) add_token(list, token);
        }
    }

 private:
    GramSizes sizes_;
    bool is_edge_;
    bool is_from_back_;
    bool preserves_original_;
};

class ShingleFilter : public TokenFilter {
 public:
    explicit ShingleFilter(const ComponentSettings& settings)
        : separator_(settings.text("token_separator", " ")),
          filler_(settings.text("filler_token", "_")),
          has_unigrams_(settings.flag("output_unigrams", true)),
          falls_back_to_unigrams_(settings.flag("output_unigrams_if_no_shingles")) {
        const int min = settings.integer("min_shingle_size", 2);
        const int max = settings.integer("max_shingle_size", 2);
        if (max < 2) illegal_argument("Max shingle size must be >= 2");
        if (min < 2) illegal_argument("Min shingle size must be >= 2");
        if (min > max) illegal_argument("Min shingle size must be <= max shingle size");
        if (max - min + has_unigrams_ > settings.limits().max_shingle_diff) {
            illegal_argument(
                "In Shingle TokenFilter the difference between max_shingle_size and min_shingle_size (and "
                "+1 if outputting unigrams) must be less than or equal to: [",
                settings.limits().max_shingle_diff, "] but was [", max - min + has_unigrams_,
                "]. This limit can be set by changing the [index.max_shingle_diff] index level setting.");
        }
        if (max > kShingleSizeMax) unsupported("shingles of more than ", kShingleSizeMax, " tokens");
        if (std::max(separator_.size(), filler_.size()) > kShingleFillerBytesMax) {
            unsupported("a [token_separator] or [filler_token] of more than ", kShingleFillerBytesMax, " bytes");
        }
        min_ = static_cast<size_t>(min);
        max_ = static_cast<size_t>(max);
    }

    void filter(TokenList* list) const override {
        const std::vector<Token> words = with_fillers(*list);
        if (!has_unigrams_ && falls_back_to_unigrams_ && words.size() < min_) return;
        list->tokens.clear();
        list->end_position = 0;
        std::string term;
        for (size_t first = 0; first < words.size(); ++first) {
            const size_t count_before = list->tokens.size();
            bool has_word = false;
            term.clear();
            for (size_t size = 1; size <= max_ && first + size <= words.size(); ++size) {
                const Token& last = words[first + size - 1];
                if (size > 1) term += separator_;
                term += is_filler(last) ? filler_ : list->term(last);
                has_word = has_word || !is_filler(last);
                if (!has_word || (size == 1 ? !has_unigrams_ : size < min_)) continue;
                Token token = words[first];
                token.position = list->end_position;
                token.end = last.end;
                token.position_length = static_cast<uint16_t>(has_unigrams_ ? size : size - min_ + 1);
                if (size > 1) {
                    token.type = TokenType::kShingle;
                    set_term(list, &token, term);
                }
                add_token(list, token);
            }
            if (list->tokens.size() > count_before) ++list->end_position;
        }
    }

 private:
    static bool is_filler(const Token& token) { return token.position_length == 0; }

    // The tokens, with a filler for each removed token that a shingle can reach.
    std::vector<Token> with_fillers(const TokenList& list) const {
        std::vector<Token> words;
        uint32_t next_position = 0;
        const auto fill = [&](uint32_t position, uint32_t offset) {
            Token filler;
            filler.start = filler.end = offset;
            filler.position_length = 0;
            if (position <= next_position) return;
            words.insert(words.end(), std::min<size_t>(position - next_position, max_ - 1), filler);
        };
        for (const Token& token : list.tokens) {
            fill(token.position, token.start);
            if (words.size() >= TokenList::kTokensMax) refuse_token_list();
            words.push_back(token);
            next_position = token.position + 1;
        }
        fill(list.end_position, list.text_bytes);
        return words;
    }

    std::string separator_;
    std::string filler_;
    size_t min_ = 2;
    size_t max_ = 2;
    bool has_unigrams_;
    bool falls_back_to_unigrams_;
};

}  // namespace

GramSizes::GramSizes(const ComponentSettings& settings, bool is_edge) {
    const int least = settings.integer("min_gram", 1);
    const int most = settings.integer("max_gram", 2);
    if (least < 1) illegal_argument("minGram must be greater than zero");
    if (least > kShortestGramMax) unsupported("a [min_gram] above ", kShortestGramMax);
    if (least > most) illegal_argument("minGram must not be greater than maxGram");
    if (!is_edge && most - least > settings.limits().max_ngram_diff) {
        illegal_argument(
            "The difference between max_gram and min_gram in NGram Tokenizer"
            " must be less than or equal to: [",
            settings.limits().max_ngram_diff, "] but was [", most - least,
            "]. This limit can be set by changing the [index.max_ngram_diff] index level "
            "setting.");
    }
    min = static_cast<size_t>(least);
    max = static_cast<size_t>(most);
}

std::shared_ptr<TokenFilter> make_gram_filter(const ComponentSettings& settings, bool is_edge) {
    return std::make_shared<GramFilter>(settings, is_edge);
}

std::shared_ptr<TokenFilter> make_shingle_filter(const ComponentSettings& settings) {
    return std::make_shared<ShingleFilter>(settings);
}

}  // namespace sandstore::search
