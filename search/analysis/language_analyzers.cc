// The analyzers that are named after a language, other than `english`.
#include <algorithm>

#include "runtime/thread_mutex.h"
#include "search/analysis/components.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

struct LanguageRecipe {
    std::string_view language;
    // The filters after the standard tokenizer, each as TYPE or TYPE=ARGUMENT. "exclude" marks `stem_exclusion`.
    std::string_view filters;
    std::string_view substitute = {};  // How the terms differ from OpenSearch's. Empty: they do not.
};

constexpr std::string_view kSnowballRecipe = "lowercase stop exclude snowball";
constexpr std::string_view kOtherStemmer = "uses Snowball's stemmer in place of Lucene's";
constexpr std::string_view kNoStemmer = "removes stop words but does not stem";

constexpr LanguageRecipe kLanguageRecipes[] = {
    {"arabic", "lowercase decimal_digit stop exclude snowball arabic_normalization", kOtherStemmer},
    {"armenian", kSnowballRecipe},
    {"basque", kSnowballRecipe},
    {"bengali", "lowercase decimal_digit stop", kNoStemmer},
    {"brazilian", "lowercase stop exclude snowball=portuguese", kOtherStemmer},
    {"bulgarian", "lowercase stop", kNoStemmer},
    {"catalan", "elision=d,l,m,n,s,t lowercase stop exclude snowball"},
    {"cjk", "cjk_width lowercase cjk_bigram stop"},
    {"czech", "lowercase stop", kNoStemmer},
    {"danish", kSnowballRecipe},
    {"dutch",
     "lowercase stop exclude stemmer_override=fiets=>fiets,bromfiets=>bromfiets,ei=>eier,kind=>kinder snowball"},
    {"estonian", "lowercase stop", kNoStemmer},
    {"finnish", kSnowballRecipe},
    {"french", "elision lowercase stop exclude snowball", kOtherStemmer},
    {"galician", "lowercase stop", kNoStemmer},
    {"german", "lowercase stop exclude german_normalization snowball", kOtherStemmer},
    {"greek", "lowercase=greek stop snowball", kOtherStemmer},
    {"hindi", "lowercase decimal_digit stop exclude snowball", kOtherStemmer},
    {"hungarian", kSnowballRecipe},
    {"indonesian", kSnowballRecipe, kOtherStemmer},
    {"irish", "stop=h,n,t,H,N,T elision=d,m,b lowercase=irish stop exclude snowball"},
    {"italian",
     "elision=c,l,all,dall,dell,nell,sull,coll,pell,gl,agl,dagl,degl,negl,sugl,un,m,t,s,v,d lowercase stop "
     "exclude snowball",
     kOtherStemmer},
    {"latvian", "lowercase stop", kNoStemmer},
    {"lithuanian", kSnowballRecipe},
    {"norwegian", kSnowballRecipe},
    {"persian", "lowercase decimal_digit arabic_normalization persian_normalization stop"},
    {"portuguese", kSnowballRecipe, kOtherStemmer},
    {"romanian", kSnowballRecipe},
    {"russian", kSnowballRecipe},
    {"sorani", "lowercase decimal_digit stop", kNoStemmer},
    {"spanish", kSnowballRecipe, kOtherStemmer},
    {"swedish", kSnowballRecipe},
    {"turkish", "apostrophe lowercase=turkish stop exclude snowball"},
};

// These take precedence from analysis version 3 on.
constexpr LanguageRecipe kFoldingRecipes[] = {
    {"arabic", "lowercase decimal_digit stop arabic_normalization exclude stemmer=arabic"},
    {"bengali", "lowercase decimal_digit exclude spelling=bengali stop", kNoStemmer},
    {"brazilian", "lowercase stop exclude spelling=brazilian_endings snowball=portuguese spelling=brazilian",
     kOtherStemmer},
    {"bulgarian", "lowercase stop exclude stemmer=bulgarian"},
    {"czech", "lowercase stop exclude stemmer=czech"},
    {"french", "elision lowercase stop exclude stemmer=light_french"},
    {"galician", "lowercase stop exclude spelling=galician", kNoStemmer},
    {"german", "lowercase stop exclude german_normalization stemmer=light_german"},
    {"hindi", "lowercase decimal_digit exclude spelling=hindi stop stemmer=hindi"},
    {"italian",
     "elision=c,l,all,dall,dell,nell,sull,coll,pell,gl,agl,dagl,degl,negl,sugl,un,m,t,s,v,d lowercase stop "
     "exclude stemmer=light_italian"},
    {"latvian", "lowercase stop exclude stemmer=latvian"},
    {"portuguese", "lowercase stop exclude stemmer=light_portuguese"},
    {"sorani", "spelling=sorani lowercase decimal_digit stop exclude stemmer=sorani"},
    {"spanish", "lowercase stop exclude stemmer=light_spanish"},
};

const LanguageRecipe* find_recipe(std::string_view language, AnalysisVersion version) {
    const auto* later = std::ranges::find(kFoldingRecipes, language, &LanguageRecipe::language);
    if (version >= AnalysisVersion::kFoldedAccents && later != std::end(kFoldingRecipes)) return later;
    const auto* found = std::ranges::find(kLanguageRecipes, language, &LanguageRecipe::language);
    return found == std::end(kLanguageRecipes) ? nullptr : found;
}

std::shared_ptr<TokenFilter> make_recipe_step(std::string_view step, std::string_view language,
                                              const ComponentSettings& settings) {
    if (step == "stop") return make_stop_filter(settings, str_cat("_", language, "_"));
    if (step == "exclude") return make_keyword_marker(settings.list("stem_exclusion"), false);
    if (step == "snowball") return make_snowball_stemmer(language);
    const std::string_view type = step.substr(0, step.find('='));
    if (type == "spelling") return make_spelling_filter(step.substr(type.size() + 1));
    Json options = Json::object({{"articles_case", true}});
    if (type.size() < step.size()) {
        const char* list = type == "stop" ? "stopwords" : (type == "elision" ? "articles" : "rules");
        options.add(type == "stop" || type == "elision" || type == "stemmer_override" ? list : "language",
                    step.substr(type.size() + 1));
    }
    return make_token_filter(type, {type, options, settings.limits()}, {});
}

}  // namespace

std::shared_ptr<const Analyzer> make_language_analyzer(std::string_view language, const ComponentSettings& settings) {
    const LanguageRecipe* recipe = find_recipe(language, settings.limits().version);
    if (recipe == nullptr) return nullptr;
    Analyzer::Chain chain;
    if (language == "persian") {  // A zero-width non-joiner separates words.
        const Json rules = Json::object({{"mappings", Json::array({R"(\u200C=>\u0020)"})}});
        chain.char_filters.push_back(make_char_filter("mapping", {"mapping", rules, settings.limits()}));
    }
    std::shared_ptr<Tokenizer> tokenizer = make_tokenizer("standard", {"standard", Json(), settings.limits()});
    tokenizer->needs_level_12 = true;
    chain.tokenizer = std::move(tokenizer);
    for (const std::string& step : split_list(recipe->filters, ' ')) {
        chain.filters.push_back(make_recipe_step(step, language, settings));
    }
    return std::make_shared<Analyzer>(std::move(chain));
}

const Analyzer* find_language_analyzer(std::string_view language, AnalysisVersion version) {
    struct Built {
        ThreadMutex mutex;
        std::map<const LanguageRecipe*, std::shared_ptr<const Analyzer>> analyzers GUARDED_BY(mutex);
    };
    const LanguageRecipe* recipe = find_recipe(language, version);
    if (recipe == nullptr) return nullptr;
    static Built* const built = new Built;  // Threads may outlive static objects.
    const MutexLock lock(built->mutex);
    std::shared_ptr<const Analyzer>& analyzer = built->analyzers[recipe];
    if (!analyzer) analyzer = make_language_analyzer(language, {language, Json(), {.version = version}});
    return analyzer.get();
}

std::string_view language_analyzer_difference(std::string_view language, AnalysisVersion version) {
    const LanguageRecipe* recipe = find_recipe(language, version);
    return recipe == nullptr ? std::string_view() : recipe->substitute;
}

}  // namespace sandstore::search
