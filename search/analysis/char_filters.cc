// The character filters `mapping` and `pattern_replace`, and the list of all character filters.
#include <algorithm>
#include <charconv>

#include "search/analysis/components.h"
#include "search/analysis/java_regex.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr size_t kMappedBytesMax = 1024;
constexpr uint64_t kMappingLookupWork = 32;

// Replaces the longest match at each place.
class MappingCharFilter : public CharFilter {
 public:
    explicit MappingCharFilter(const ComponentSettings& settings) {
        is_per_character = true;
        if (!settings.has("mappings")) {
            illegal_argument("mapping requires either `mappings` or `mappings_path` to be configured");
        }
        const AnalysisVersion version = settings.limits().version;
        for (const std::string_view rule : settings.list("mappings")) {
            const size_t arrow = rule.rfind("=>");
            if (arrow == std::string_view::npos) illegal_argument("Invalid mapping rule : [", rule, "]");
            const std::string from = unescape_rule(trim_whitespace(rule.substr(0, arrow)), version);
            if (from.empty()) illegal_argument("cannot match the empty string");
            if (from.size() > kMappedBytesMax) unsupported("mapping rules of more than ", kMappedBytesMax, " bytes");
            if (!replacements_.emplace(from, unescape_rule(trim_whitespace(rule.substr(arrow + 2)), version)).second) {
                illegal_argument("match \"", from, "\" was already added");
            }
            uint16_t& longest = longest_[static_cast<uint8_t>(from[0])];
            longest = std::max(longest, static_cast<uint16_t>(from.size()));
        }
    }

    void edit(EditedText* edited) const override {
        const std::string_view text = edited->original();
        for (size_t at = 0; at < text.size();) {
            std::string_view from = text.substr(at, longest_[static_cast<uint8_t>(text[at])]);
            for (; !from.empty(); from.remove_suffix(1)) {
                edited->work()->add(kMappingLookupWork);
                const auto found = replacements_.find(from);
                if (found == replacements_.end()) continue;
                edited->replace(at, at + from.size(), found->second);
                break;
            }
            at += std::max<size_t>(from.size(), 1);
        }
    }

 private:
    std::map<std::string, std::string, std::less<>> replacements_;
    uint16_t longest_[256] = {};  // By first byte.
};

class PatternCharFilter : public CharFilter {
 public:
    explicit PatternCharFilter(const ComponentSettings& settings)
        : regex_(settings.text("pattern"), settings.text("flags"), settings.limits().version),
          replacement_(settings.text("replacement")) {
        is_per_character = true;
        if (settings.text("pattern").empty()) {
            illegal_argument("pattern is missing for [", settings.name(), "] char filter of type 'pattern_replace'");
        }
        regex_.check_replacement(replacement_);
    }

    void edit(EditedText* edited) const override {
        const std::string_view text = edited->original();
        JavaRegex::Groups groups;
        std::string replacement;
        for (size_t at = 0; regex_.find(text, &at, &groups, edited->work());) {
            const auto start = static_cast<size_t>(groups[0].data() - text.data());
            replacement.clear();
            edited->work()->add(replacement_.size());
            regex_.expand(replacement_, groups, &replacement);
            edited->replace(start, start + groups[0].size(), replacement);
        }
    }

 private:
    JavaRegex regex_;
    std::string replacement_;
};

}  // namespace

std::string unescape_rule(std::string_view text, AnalysisVersion version) {
    constexpr std::string_view kEscapes = "ntrbf";
    const auto unit_at = [text](size_t at) {
        const std::string_view digits = text.substr(at, 4);
        uint32_t unit = 0;
        const char* end = std::from_chars(digits.data(), digits.data() + digits.size(), unit, 16).ptr;
        if (end - digits.data() != 4) illegal_argument("Invalid escaped char in [", text, "]");
        return unit;
    };
    std::string out;
    for (size_t at = 0; at < text.size(); ++at) {
        if (text[at] != '\\') {
            out += text[at];
            continue;
        }
        if (++at == text.size()) illegal_argument("Invalid escaped char in [", text, "]");
        if (text[at] == 'u') {
            char32_t character = unit_at(at + 1);
            at += 4;
            if (version != AnalysisVersion::kOriginal && (character & 0xFC00U) == 0xD800 &&
                text.substr(at + 1).starts_with("\\u") && (unit_at(at + 3) & 0xFC00U) == 0xDC00) {
                character = code_point_of_surrogates(character, unit_at(at + 3));
                at += 6;
            }
            append_character(&out, character);
        } else {
            const size_t known = kEscapes.find(text[at]);
            out += known == std::string_view::npos ? text[at] : "\n\t\r\b\f"[known];
        }
    }
    return out;
}

std::shared_ptr<CharFilter> make_char_filter(std::string_view type, const ComponentSettings& settings) {
    if (type == "html_strip") return make_html_strip_filter(settings);
    if (type == "mapping") return std::make_shared<MappingCharFilter>(settings);
    if (type == "pattern_replace") return std::make_shared<PatternCharFilter>(settings);
    return nullptr;
}

}  // namespace sandstore::search
