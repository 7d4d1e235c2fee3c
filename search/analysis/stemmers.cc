// The stemming filters. None of them changes a token that is marked as a keyword.
#include <libstemmer.h>

#include <new>

#include "runtime/thread_mutex.h"
#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

// The languages for which the `stemmer` filter of OpenSearch uses Snowball.
constexpr std::string_view kSnowballLanguages[] = {"armenian",   "basque",  "catalan",   "danish",     "dutch",
                                                   "finnish",    "french",  "german",    "hungarian",  "irish",
                                                   "lithuanian", "italian", "norwegian", "portuguese", "romanian",
                                                   "russian",    "spanish", "swedish",   "turkish"};

// Snowball 3 changed the stems of many languages, so with it queries would miss the documents that are indexed already.
// The library has no version number, but this algorithm is new in version 3.
bool has_later_snowball() {
    for (const char** name = sb_stemmer_list(); *name != nullptr; ++name) {
        if (std::string_view(*name) == "dutch_porter") return true;
    }
    return false;
}

// A Snowball stemmer has state, so each call borrows one from a pool, which grows to the number of threads.
class SnowballFilter : public TokenFilter {
 public:
    explicit SnowballFilter(std::string language) : language_(std::move(language)) {
        is_bounded = !is_refused_;  // Documents get a trial run, which refuses them.
        idle_.push_back(create());
        if (!idle_.back()) illegal_argument("Invalid stemmer class specified: ", language_);
    }

    void filter(TokenList* list) const override {
        if (is_refused_) {
            unsupported("the [", language_, "] stemmer of Snowball 3 or later, whose stems differ from those in ",
                        "existing indices and in OpenSearch; install version 2 of libstemmer");
        }
        Stemmer stemmer = borrow();
        if (!stemmer) throw std::bad_alloc();
        for (Token& token : list->tokens) {
            if (token.is_keyword) continue;
            const auto* word = reinterpret_cast<const sb_symbol*>(list->term(token).data());
            const sb_symbol* stem = sb_stemmer_stem(stemmer.get(), word, static_cast<int>(token.length));
            if (stem == nullptr) throw std::bad_alloc();
            const auto length = static_cast<size_t>(sb_stemmer_length(stemmer.get()));
            set_term(list, &token, {reinterpret_cast<const char*>(stem), length});
        }
        const MutexLock lock(mutex_);
        idle_.push_back(std::move(stemmer));
    }

 private:
    using Stemmer = std::unique_ptr<sb_stemmer, void (*)(sb_stemmer*)>;

    Stemmer create() const { return {sb_stemmer_new(language_.c_str(), "UTF_8"), sb_stemmer_delete}; }
    Stemmer borrow() const {
        const MutexLock lock(mutex_);
        if (idle_.empty()) return create();
        Stemmer stemmer = std::move(idle_.back());
        idle_.pop_back();
        return stemmer;
    }

    std::string language_;
    bool is_refused_ = has_later_snowball();
    mutable ThreadMutex mutex_;
    mutable std::vector<Stemmer> idle_ GUARDED_BY(mutex_);
};

void strip_possessive(std::string* word) {
    if (!word->ends_with('s') && !word->ends_with('S')) return;
    const std::string_view rest(word->data(), word->size() - 1);
    for (const std::string_view apostrophe : {"'", "’", "＇"}) {
        if (rest.ends_with(apostrophe)) return word->resize(rest.size() - apostrophe.size());
    }
}

}  // namespace

// The S-stemmer of D. Harman, "How effective is suffixing?" (1991).
void strip_plural(std::string* word) {
    if (word->size() < 3 || !word->ends_with('s') || word->ends_with("us") || word->ends_with("ss")) return;
    if (word->size() > 3 && word->ends_with("ies") && !word->ends_with("aies") && !word->ends_with("eies")) {
        word->replace(word->size() - 3, 3, "y");
        return;
    }
    for (const std::string_view kept : {"ies", "aes", "oes", "ees"}) {
        if (word->ends_with(kept)) return;
    }
    word->pop_back();
}

std::shared_ptr<TokenFilter> make_snowball_stemmer(std::string_view language) {
    std::string name;
    append_lower_case(language, &name);
    return std::make_shared<SnowballFilter>(std::move(name));
}

std::shared_ptr<TokenFilter> make_stemmer(std::string_view language, AnalysisVersion version) {
    std::string name;
    append_lower_case(language, &name);
    if (name == "english" || name == "porter") return make_rewriting_filter(porter_stem, true);
    if (name == "possessive_english") return make_rewriting_filter(strip_possessive);
    if (name == "minimal_english") return make_rewriting_filter(strip_plural, true);
    std::shared_ptr<TokenFilter> light = make_light_stemmer(name);
    if (light && version >= AnalysisVersion::kFoldedAccents) return light;
    if (auto substitute = make_substitute_stemmer(name)) return substitute;
    if (light) require_analysis_version_3(name, version);
    if (name == "porter2") return make_snowball_stemmer("english");
    for (const std::string_view known : kSnowballLanguages) {
        if (name == known) return make_snowball_stemmer(name);
    }
    unsupported("the stemmer [", language, "]");
}

}  // namespace sandstore::search
