// The filters `synonym` and `synonym_graph`, with rules in Solr's format: "a, b c" or "a, b => c". The longest match
// wins. `synonym` lays the words of a longer replacement over the following positions; `synonym_graph` gives each
// replacement positions of its own.
#include <algorithm>
#include <utility>

#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr size_t kSynonymPairsMax = 1 << 20;
constexpr size_t kSynonymWordsMax = 64;
constexpr size_t kSynonymsPerPhraseMax = 256;

// Splits at each `separator` that no backslash precedes.
std::vector<std::string> split_rule(std::string_view rule, std::string_view separator) {
    std::vector<std::string> parts(1);
    for (size_t at = 0; at < rule.size(); ++at) {
        if (rule.substr(at).starts_with(separator)) {
            if (!parts.back().empty()) parts.emplace_back();
            at += separator.size() - 1;
            continue;
        }
        if (rule[at] == '\\' && at + 1 < rule.size()) parts.back() += rule[at++];
        parts.back() += rule[at];
    }
    if (parts.back().empty()) parts.pop_back();
    return parts;
}

class SynonymFilter : public TokenFilter {
 public:
    SynonymFilter(const ComponentSettings& settings, const Analyzer& analyzer, bool is_graph) : is_graph_(is_graph) {
        if (!settings.has("synonyms")) {
            illegal_argument("synonym requires either `synonyms` or `synonyms_path` to be configured");
        }
        if (settings.text("format", "solr") != "solr")
            unsupported("the synonym format [", settings.text("format"), "]");
        size_t line = 0;
        TokenList list;  // One for all rules, so that their work is bounded in sum.
        for (const std::string& rule : settings.list("synonyms")) {
            ++line;
            try {
                if (!rule.empty() && rule[0] != '#') add_rule(rule, settings, analyzer, &list);
            } catch (const Error& cause) {
                Error invalid(400, "parse_exception", str_cat("Invalid synonym rule at line ", line));
                throw Error(Error(400, "illegal_argument_exception", "Failed to build synonyms")
                                .caused_by(invalid.caused_by(cause)));
            }
        }
    }

    void filter(TokenList* list) const override {
        const std::vector<Token> input = std::exchange(list->tokens, {});
        if (is_graph_) {
            make_graph(input, list);
        } else {
            make_flat(input, list);
        }
    }

 private:
    using Words = std::vector<std::string>;
    struct Node {  // Of a trie of words.
        std::map<std::string, size_t, std::less<>> children;
        std::vector<size_t> replacements;  // In `phrases_`.
        bool keeps_original = false;
    };
    struct Match {
        const Node* node = nullptr;
        size_t length = 0;
    };

    // Analyzes the phrases of one side of a rule, and returns their places in `phrases_`.
    std::vector<size_t> add_phrases(std::string_view side, const Analyzer& analyzer, bool is_lenient,
                                    TokenList* scratch) {
        std::vector<size_t> added;
        TokenList& list = *scratch;
        for (const std::string& escaped : split_rule(side, ",")) {
            std::string text;
            for (size_t at = 0; at < escaped.size(); ++at) {
                if (escaped[at] == '\\' && at + 1 < escaped.size()) ++at;
                text += escaped[at];
            }
            const std::string_view phrase = trim_whitespace(text);
            analyzer.analyze(phrase, &list);
            Words words;
            for (const Token& token : list.tokens) {
                if (token.position != words.size()) break;
                words.emplace_back(list.term(token));
                word_bytes_ += sizeof(std::string) + token.length;
                if (word_bytes_ > TokenList::kBytesMax)
                    unsupported("more than ", TokenList::kBytesMax, " bytes of synonyms");
            }
            if (words.size() > kSynonymWordsMax) unsupported("synonyms of more than ", kSynonymWordsMax, " words");
            if (!words.empty() && words.size() == list.tokens.size()) {
                added.push_back(phrases_.size());
                phrases_.push_back(std::move(words));
            } else if (!is_lenient) {
                if (list.tokens.empty()) illegal_argument("term: ", phrase, " was completely eliminated by analyzer");
                illegal_argument("term: ", phrase, " analyzed to a token (", list.term(list.tokens[words.size()]),
                                 ") with position increment != 1");
            }
        }
        return added;
    }

    void add_rule(std::string_view rule, const ComponentSettings& settings, const Analyzer& analyzer,
                  TokenList* scratch) {
        const std::vector<std::string> sides = split_rule(rule, "=>");
        if (sides.size() > 2) illegal_argument("more than one explicit mapping specified on the same line");
        if (sides.empty()) return;
        const bool is_lenient = settings.flag("lenient");
        const std::vector<size_t> inputs = add_phrases(sides[0], analyzer, is_lenient, scratch);
        std::vector<size_t> outputs = sides.size() == 2 ? add_phrases(sides[1], analyzer, is_lenient, scratch) : inputs;
        const bool expands = sides.size() == 1 && settings.flag("expand", true);
        if (sides.size() == 1 && !expands && !outputs.empty()) outputs = {outputs.front()};
        pair_count_ += inputs.size() * outputs.size();
        if (pair_count_ > kSynonymPairsMax) unsupported("more than ", kSynonymPairsMax, " pairs of synonyms");
        for (const size_t input : inputs) {
            size_t at = 0;
            for (const std::string& word : phrases_[input]) {
                at = nodes_[at].children.emplace(word, nodes_.size()).first->second;
                if (at == nodes_.size()) nodes_.emplace_back();
            }
            Node& node = nodes_[at];
            node.keeps_original = node.keeps_original || expands;
            for (const size_t output : outputs) {
                const auto is_same = [&](size_t other) { return phrases_[other] == phrases_[output]; };
                if (expands && output == input) continue;
                if (node.replacements.size() >= kSynonymsPerPhraseMax) {
                    unsupported("more than ", kSynonymsPerPhraseMax, " synonyms of one phrase");
                }
                if (std::none_of(node.replacements.begin(), node.replacements.end(), is_same)) {
                    node.replacements.push_back(output);
                }
            }
        }
    }

    Match longest_match(const std::vector<Token>& input, size_t first, const TokenList& list) const {
        Match match;
        const Node* node = nodes_.data();
        for (size_t at = first; at < input.size(); ++at) {
            const auto child = node->children.find(list.term(input[at]));
            if (child == node->children.end()) break;
            node = &nodes_[child->second];
            if (!node->replacements.empty()) match = {node, at + 1 - first};
        }
        return match;
    }

    static Token synonym_token(TokenList* list, std::string_view word, uint32_t start, uint32_t end) {
        Token token;
        token.start = start;
        token.end = end;
        token.type = TokenType::kSynonym;
        set_term(list, &token, word);
        return token;
    }

    static uint32_t increment_at(const std::vector<Token>& input, size_t at) {
        return at == 0 ? input[0].position + 1 : input[at].position - input[at - 1].position;
    }

    void make_flat(const std::vector<Token>& input, TokenList* list) const {
        std::vector<std::vector<Token>> pending;  // The synonyms for this input token and the following ones.
        size_t match_end = 0;
        bool keeps_original = true;
        uint32_t next_position = 0;
        for (size_t at = 0; at < input.size() || !pending.empty(); ++at) {
            if (at >= match_end) {
                const Match match = longest_match(input, at, *list);
                keeps_original = match.node == nullptr || match.node->keeps_original;
                match_end = at + match.length;
                if (match.node != nullptr) add_pending(input, at, match, &pending, list);
            }
            const bool has_synonyms = !pending.empty() && !pending.front().empty();
            if (at < input.size() && keeps_original) {
                Token token = input[at];
                next_position += increment_at(input, at);
                token.position = std::max(next_position, 1U) - 1;
                add_token(list, token);
            } else if (has_synonyms) {
                ++next_position;
            }
            if (pending.empty()) continue;
            for (Token& token : pending.front()) {
                token.position = std::max(next_position, 1U) - 1;
                add_token(list, token);
            }
            pending.erase(pending.begin());
        }
        if (!input.empty()) list->end_position += next_position - (input.back().position + 1);
    }

    void add_pending(const std::vector<Token>& input, size_t first, const Match& match,
                     std::vector<std::vector<Token>>* pending, TokenList* list) const {
        for (const size_t phrase : match.node->replacements) {
            const Words& words = phrases_[phrase];
            if (pending->size() < words.size()) pending->resize(words.size());
            for (size_t word = 0; word < words.size(); ++word) {
                const Token& below = input[std::min(first + word, input.size() - 1)];
                Token token = synonym_token(list, words[word], below.start, below.end);
                if (words.size() == 1) {
                    token.end = input[first + match.length - 1].end;
                    if (match.node->keeps_original) token.position_length = static_cast<uint16_t>(match.length);
                }
                (*pending)[word].push_back(token);
            }
        }
    }

    void make_graph(const std::vector<Token>& input, TokenList* list) const {
        uint32_t next_position = 0;
        for (size_t at = 0; at < input.size();) {
            const Match match = longest_match(input, at, *list);
            // As in OpenSearch, a match closes the gap that removed tokens left before it.
            next_position = std::max(next_position + (match.node != nullptr ? 1 : increment_at(input, at)), 1U);
            if (match.node == nullptr) {
                add_token(list, input[at++]);
                list->tokens.back().position = next_position - 1;
                continue;
            }
            std::vector<std::vector<Token>> paths;
            const Token* original = &input[at];
            for (const size_t phrase : match.node->replacements) {
                paths.emplace_back();
                for (const std::string& word : phrases_[phrase]) {
                    paths.back().push_back(synonym_token(list, word, original->start, original[match.length - 1].end));
                }
            }
            if (match.node->keeps_original) paths.emplace_back(original, original + match.length);
            next_position = add_paths(&paths, next_position - 1, list);
            at += match.length;
        }
        if (!input.empty()) list->end_position += next_position - (input.back().position + 1);
    }

    // Joins the paths at `start` and at a common end, which it returns.
    static uint32_t add_paths(std::vector<std::vector<Token>>* paths, uint32_t start, TokenList* list) {
        uint32_t end = start + 1;
        for (const std::vector<Token>& path : *paths) end += static_cast<uint32_t>(path.size() - 1);
        if (end - start > UINT16_MAX) refuse_token_list();
        uint32_t unused = start + 1;
        for (std::vector<Token>& path : *paths) {
            uint32_t from = start;
            for (Token& token : path) {
                const uint32_t to = &token == &path.back() ? end : unused++;
                token.position = from;
                token.position_length = static_cast<uint16_t>(to - from);
                from = to;
            }
            add_token(list, path.front());
        }
        for (const std::vector<Token>& path : *paths) {
            for (size_t at = 1; at < path.size(); ++at) add_token(list, path[at]);
        }
        return end;
    }

    std::vector<Node> nodes_ = std::vector<Node>(1);
    std::vector<Words> phrases_;
    size_t pair_count_ = 0;
    size_t word_bytes_ = 0;
    bool is_graph_;
};

}  // namespace

std::shared_ptr<TokenFilter> make_synonym_filter(const ComponentSettings& settings, const Analyzer::Chain& before,
                                                 bool is_graph) {
    Analyzer::Chain chain = before;
    std::erase_if(chain.filters, [](const auto& filter) { return dynamic_cast<const SynonymFilter*>(filter.get()); });
    return std::make_shared<SynonymFilter>(settings, Analyzer(std::move(chain)), is_graph);
}

}  // namespace sandstore::search
