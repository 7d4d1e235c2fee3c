// Parses the `suggest` section of a search.
#include <algorithm>

#include "search/query/parser.h"
#include "search/query/score_function.h"
#include "search/suggest/suggest.h"

namespace sandstore::search {
namespace {

constexpr size_t kSuggestersMax = 100;
constexpr uint32_t kSuggestSizeMax = 10'000;
constexpr size_t kSuggestTextBytesMax = 32'000;

uint32_t parse_suggest_count(std::string_view key, const Json& value, int32_t min, int32_t max = INT32_MAX) {
    const int32_t count = value.as_int32(key);
    if (count < min) illegal_argument(key, min == 0 ? " must not be negative" : " must be positive");
    if (count > max) illegal_argument(key, " must be between ", min, " and ", max);
    return count;
}

float parse_suggest_frequency(std::string_view key, const Json& value) {
    const double number = std::min(value.as_double(key), 2e9);
    if (number < 0) illegal_argument(key, " must not be negative");
    if (number > 1 && number != static_cast<int32_t>(number)) {
        illegal_argument("if ", key, " is greater than 1, it must not be a fraction");
    }
    return static_cast<float>(number);
}

void parse_term_option(const std::string& key, const Json& value, Suggester* suggester) {
    constexpr std::string_view kModes[] = {"missing", "popular", "always"};
    constexpr std::string_view kSorts[] = {"score", "frequency"};
    constexpr std::string_view kDistances[] = {"internal", "damerau_levenshtein", "levenshtein", "jaro_winkler",
                                               "ngram"};
    if (key == "suggest_mode") {
        suggester->mode = static_cast<Suggester::Mode>(queries::parse_choice(key, value, kModes));
    } else if (key == "sort") {
        suggester->sorts_by_frequency = queries::parse_choice(key, value, kSorts) == 1;
    } else if (key == "string_distance") {
        suggester->distance = static_cast<Suggester::Distance>(queries::parse_choice(key, value, kDistances));
    } else if (key == "accuracy") {
        const double accuracy = value.as_double(key);
        if (accuracy < 0 || accuracy > 1) illegal_argument("accuracy must be between 0 and 1");
        suggester->accuracy = static_cast<float>(accuracy);
    } else if (key == "max_edits") {
        suggester->edits_max = parse_suggest_count(key, value, 1, 2);
    } else if (key == "max_inspections") {
        suggester->inspections = parse_suggest_count(key, value, 1);
    } else if (key == "prefix_length") {
        suggester->prefix_length = parse_suggest_count(key, value, 0);
    } else if (key == "min_word_length") {
        suggester->length_min = parse_suggest_count(key, value, 1);
    } else if (key == "max_term_freq") {
        suggester->term_frequency_max = parse_suggest_frequency(key, value);
    } else if (key == "min_doc_freq") {
        suggester->doc_frequency_min = parse_suggest_frequency(key, value);
    } else {
        parsing_error("suggester[term] doesn't support field [", key, "]");
    }
}

void parse_fuzzy_completion(const Json& json, Suggester* suggester) {
    suggester->is_fuzzy = json.is_object() || json.as_bool("fuzzy");
    suggester->edits_max = 1;
    suggester->length_min = 3;
    for (const auto& [key, value] : json.members()) {
        if (key == "fuzziness") {
            // As in OpenSearch, AUTO does not look at the prefix, but assumes five characters.
            suggester->edits_max = queries::Fuzziness::parse(value.as_string(key)).edits_for("12345");
        } else if (key == "transpositions") {
            suggester->has_transpositions = value.as_bool(key);
        } else if (key == "unicode_aware") {
            suggester->is_unicode_aware = value.as_bool(key);
        } else if (key == "min_length") {
            suggester->length_min = parse_suggest_count(key, value, 0);
        } else if (key == "prefix_length") {
            suggester->prefix_length = parse_suggest_count(key, value, 0);
        } else if (key != "max_determinized_states") {
            fail(400, "x_content_parse_exception", "[fuzzy] unknown field [", key, "]");
        }
    }
}

void parse_completion_option(const std::string& key, const Json& value, Suggester* suggester) {
    if (key == "skip_duplicates") {
        suggester->skips_duplicates = value.as_bool(key);
    } else if (key == "fuzzy") {
        parse_fuzzy_completion(value, suggester);
    } else if (key == "regex" && value.is_object()) {
        const queries::Parameters parameters("regex", value, "flags flags_value max_determinized_states");
        suggester->regexp_flags = queries::parse_regexp_flags(parameters);
    } else if (key == "contexts") {
        unsupported("[contexts] in the completion suggester");
    } else {
        fail(400, "x_content_parse_exception", "[completion] unknown field [", key, "]");
    }
}

void parse_suggester_options(const std::string& kind, const Json& options, Suggester* suggester) {
    if (kind == "phrase") unsupported("the [phrase] suggester");
    if (kind != "term" && kind != "completion")
        fail(400, "named_object_not_found_exception", "unknown field [", kind, "]");
    suggester->is_completion = kind == "completion";
    for (const auto& [key, value] : options.members()) {
        if (key == "field") {
            suggester->field = value.as_string(key);
        } else if (key == "analyzer") {
            suggester->analyzer = value.as_string(key);
        } else if (key == "size" || key == "shard_size") {
            (key == "size" ? suggester->size : suggester->shard_size) =
                parse_suggest_count(key, value, 1, kSuggestSizeMax);
        } else {
            (suggester->is_completion ? parse_completion_option : parse_term_option)(key, value, suggester);
        }
    }
    if (options.find("shard_size") == nullptr) suggester->shard_size = std::max(suggester->size, 5U);
    if (suggester->field.empty()) fail(400, "parse_exception", "the required field option [field] is missing");
}

Suggester parse_suggester(const std::string& name, const Json& json, const Json* text) {
    Suggester suggester;
    suggester.name = name;
    for (const auto& [key, value] : json.members()) {
        if (value.is_object() && suggester.field.empty()) {
            parse_suggester_options(key, value, &suggester);
        } else if (!value.is_scalar() || !queries::has_word("text prefix regex", key)) {
            parsing_error("suggestion does not support [", key, "]");
        }
    }
    if (suggester.field.empty()) fail(400, "parse_exception", "missing suggestion object");
    if (const Json* own = json.find("text")) text = own;
    if (const Json* prefix = json.find("prefix"); prefix != nullptr && (suggester.is_completion || text == nullptr)) {
        text = prefix;
    } else if (const Json* regexp = json.find("regex"); regexp != nullptr && suggester.is_completion) {
        if (suggester.is_fuzzy) illegal_argument("can not use 'fuzzy' options with 'regex'");
        suggester.is_regexp = true;
        text = regexp;
    }
    if (text == nullptr) illegal_argument("The required text option is missing");
    suggester.text = text->as_string("text");
    if (suggester.text.size() > kSuggestTextBytesMax) {
        illegal_argument("the text of suggestion [", name, "] has [", suggester.text.size(), "] bytes; the limit is [",
                         kSuggestTextBytesMax, "]");
    }
    return suggester;
}

}  // namespace

std::vector<Suggester> parse_suggesters(const Json& json) {
    const Json* text = json.get("text").is_scalar() ? json.find("text") : nullptr;
    std::vector<Suggester> suggesters;
    for (const auto& [name, value] : json.members()) {
        if (&value == text) continue;
        if (!value.is_object()) illegal_argument("[suggest] does not support [", name, "]");
        if (suggesters.size() == kSuggestersMax) illegal_argument("a search may have ", kSuggestersMax, " suggestions");
        auto place = suggesters.begin();
        while (place != suggesters.end() && place->name < name) ++place;
        suggesters.insert(place, parse_suggester(name, value, text));
    }
    return suggesters;
}

}  // namespace sandstore::search
