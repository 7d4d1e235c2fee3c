// The uax_url_email tokenizer: as the standard one, but a URL (RFC 1738, 3986) or an email address (RFC 5321) is one
// token. At each place the longest token wins.
#include <re2/re2.h>

#include <algorithm>

#include "runtime/text.h"
#include "search/analysis/components.h"
#include "search/analysis/re2_classes.h"
#include "search/analysis/unicode.h"
#include "search/analysis/word_lists.h"

namespace sandstore::search {
namespace {

constexpr size_t kUnchargedAddressLengthMax = 255;

std::string ipv6_address_pattern(const std::string& ipv4) {
    const std::string group = "[0-9A-Fa-f]{1,4}";
    const std::string last_two = str_cat("(?:", ipv4, "|", group, ":", group, ")");
    std::string pattern = str_cat("(?:(?:", group, ":){6}", last_two, "|::(?:", group, ":){5}", last_two);
    for (int before = 0; before <= 6; ++before) {
        str_append(&pattern, "|(?:(?:", group, ":){0,", before, "}", group, ")?::");
        if (before <= 4) str_append(&pattern, "(?:", group, ":){", 4 - before, "}", last_two);
        if (before == 5) pattern += group;
    }
    return pattern + ")";
}

class AddressPatterns {
 public:
    struct Match {
        size_t length = 0;
        size_t examined = 0;  // With the text after it that the rule needs. The rule that examines most wins.
        TokenType type = TokenType::kUrl;
    };

    AddressPatterns() {
        const std::string octet = "(?:0{0,2}[0-9]|0?[1-9][0-9]|1[0-9][0-9]|2[0-4][0-9]|25[0-5])";
        const std::string ipv4 = str_cat(octet, R"((?:\.)", octet, "){3}");
        const std::string address = str_cat(R"(\[)", ipv6_address_pattern(ipv4), R"(\]|)", ipv4);
        const std::string label = "[A-Za-z0-9](?:[-A-Za-z0-9]*[A-Za-z0-9])?";
        const std::string labels = str_cat(label, R"((?:\.)", label, ")*");
        const std::string domain = str_cat(labels, R"(\.(?i:xn--[-a-z0-9]*[a-z0-9]|)", top_level_domains(), R"()\.?)");
        const std::string known_host = str_cat("(?:", address, "|", domain, ")");
        const std::string host = str_cat("(?:", address, "|", labels, ")");
        const auto text_with = [](std::string_view more) {
            return str_cat("(?:[-._~A-Za-z0-9", more, "]|%[0-9A-Fa-f]{2})*");
        };
        const std::string user = text_with("!$&'()*+,;=");
        const std::string port = "(?::[0-9]{1,5})?";
        const std::string authority = str_cat("(?:", user, "(?::", user, ")?@)?", host, port);
        const std::string query = text_with("!$&'()*+,;=:@/?");
        const std::string fragment = str_cat("(?:#", query, ")?");
        const std::string rest = str_cat("(?:/", text_with(";:@&=/"), R"()?(?:\?)", query, ")?", fragment);
        const std::string file = "/" + text_with("?:@&=/");
        url_ = compile(str_cat("(?i:https?)://", authority, rest, "|(?i:ftp)://", authority, file, "(?i:;type=[aid])?",
                               fragment, "|(?i:file)://", host, "?", file, fragment));
        host_ = compile(known_host);
        host_and_rest_ = compile(str_cat(known_host, port, rest));
        ended_host_ =
            compile(known_host + pin_unicode_classes(R"([^-\pL\p{Nd}\p{Nl}\pM\p{Pc}])"), RE2::Options::EncodingUTF8);
        const std::string escape = R"(\\[\x00-\x7F])";
        // As in OpenSearch, and unlike in the RFC, an atom may have commas and dots.
        const std::string word = str_cat(
            R"((?:[-A-Za-z0-9!#$%&'*+,./=?^_`{|}~]+|"(?:[\x01-\x08\x0B\x0C\x0E-!#-\[\]-~]|)", escape, R"x()*"))x");
        email_ = compile(str_cat(word, R"((?:\.)", word, ")*@(?:", domain, R"(|\[(?:[\x01-\x08\x0B\x0C\x0E-Z^-\x7F]|)",
                                 escape, R"()*\]))"));
    }

    // The best match at the start of `text`.
    Match find(std::string_view text) const {
        Match best;
        const auto offer = [&best](const Match& match) {
            if (match.examined > best.examined) best = match;
        };
        const size_t url = longest(*url_, text);
        offer({url, url});
        if (const size_t host = longest(*host_, text); host > 0) {
            const size_t whole = longest(*host_and_rest_, text);
            if (whole > host) offer({whole, whole});
            // A host name alone must not be the start of a longer word.
            if (const size_t ended = longest(*ended_host_, text); ended > 0) {
                size_t length = ended - 1;
                while (is_continuation_byte(text[length])) --length;
                offer({length, ended});
            }
            if (host == text.size()) offer({host, host});
        }
        constexpr std::string_view kScheme = "mailto:";
        const auto is_same = [](char a, char lower) { return a == lower || (lower != ':' && (a ^ 0x20) == lower); };
        if (std::ranges::equal(text.substr(0, kScheme.size()), kScheme, is_same)) {
            const size_t email = longest(*email_, text.substr(kScheme.size()));
            if (email > 0) offer({kScheme.size() - 1, kScheme.size() + email, TokenType::kAlphanumeric});
        }
        const size_t email = longest(*email_, text);
        offer({email, email, TokenType::kEmail});
        return best;
    }

 private:
    static std::unique_ptr<RE2> compile(const std::string& pattern,
                                        RE2::Options::Encoding encoding = RE2::Options::EncodingLatin1) {
        RE2::Options options;
        options.set_longest_match(true);
        options.set_encoding(encoding);
        return std::make_unique<RE2>(pattern, options);
    }

    static size_t longest(const RE2& pattern, std::string_view text) {
        re2::StringPiece match;
        return pattern.Match({text.data(), text.size()}, 0, text.size(), RE2::ANCHOR_START, &match, 1) ? match.size()
                                                                                                       : 0;
    }

    std::unique_ptr<RE2> url_;
    std::unique_ptr<RE2> host_;
    std::unique_ptr<RE2> host_and_rest_;
    std::unique_ptr<RE2> ended_host_;
    std::unique_ptr<RE2> email_;
};

class UrlEmailTokenizer : public Tokenizer {
 public:
    explicit UrlEmailTokenizer(size_t length_max) : length_max_(length_max) {
        is_bounded = length_max <= kUnchargedAddressLengthMax;
        needs_level_12 = true;
    }

    void tokenize(std::string_view text, TokenList* out) const override {
        static const auto* const patterns = new AddressPatterns;  // Threads may outlive static objects.
        for (size_t at = 0; at < text.size();) {
            const size_t count = out->tokens.size();
            const size_t end = add_word_segment(text, at, length_max_, out);
            const std::string_view window = text.substr(at, length_max_);
            // No address starts with a space or beyond ASCII, and none is a word that a space follows.
            const bool is_plain = text[at] == ' ' || static_cast<uint8_t>(text[at]) >= 0x80 ||
                                  (text.substr(end, 1) == " " &&
                                   window.substr(0, end - at).find_first_of(".\"[") == std::string_view::npos);
            if (!is_plain && !is_bounded) out->work.add(window.size() / 8);
            const AddressPatterns::Match match = is_plain ? AddressPatterns::Match() : patterns->find(window);
            const bool has_word = out->tokens.size() > count;
            if (match.length == 0 || (has_word && match.examined < end - at)) {
                at = end;
                continue;
            }
            if (has_word) {
                out->tokens.pop_back();
                --out->end_position;
            }
            add_text_token(out, at, at + match.length, match.type);
            at += match.length;
        }
    }

 private:
    size_t length_max_;
};

}  // namespace

std::shared_ptr<Tokenizer> make_url_email_tokenizer(size_t length_max) {
    return std::make_shared<UrlEmailTokenizer>(length_max);
}

}  // namespace sandstore::search
