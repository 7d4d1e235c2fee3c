// KStem, from R. Krovetz, "Viewing morphology as an inference process" (1993). Each rule proposes roots for one ending,
// and stemming stops at the first root that the dictionary has.
#include <algorithm>
#include <unordered_map>

#include "search/analysis/components.h"
#include "search/analysis/word_lists.h"

namespace sandstore::search {
namespace {

constexpr size_t kKrovetzLettersMin = 3;
constexpr size_t kKrovetzLettersMax = 49;

struct KrovetzEntry {
    std::string_view root;  // Empty: the word itself.
    bool is_exception = false;
};

const KrovetzEntry* find_krovetz_entry(std::string_view word) {
    static const auto* const dictionary = [] {
        auto* entries = new std::unordered_map<std::string_view, KrovetzEntry>;  // Threads may outlive static objects.
        const auto take = [](std::string_view* list) {
            const std::string_view first = list->substr(0, list->find(';'));
            list->remove_prefix(std::min(first.size() + 1, list->size()));
            return first;
        };
        KrovetzWords words = krovetz_words();
        while (!words.head_words.empty()) entries->try_emplace(take(&words.head_words));
        while (!words.exceptions.empty()) (*entries)[take(&words.exceptions)].is_exception = true;
        while (!words.roots.empty()) {
            KrovetzEntry& entry = (*entries)[take(&words.roots)];
            entry.root = take(&words.roots);
        }
        return entries;
    }();
    const auto found = dictionary->find(word);
    return found == dictionary->end() ? nullptr : &found->second;
}

// Each rule returns true if the word is now in the dictionary. Otherwise it may still have changed the word.
class KrovetzStemmer {
 public:
    explicit KrovetzStemmer(std::string* word) : word_(*word) {}

    void run() {
        if (known(word_) || plural() || past() || participle() || ity() || ness() || ion() || agent() || adverb() ||
            adjective() || rare_endings()) {
            if (const std::string_view root = find_krovetz_entry(word_)->root; !root.empty()) word_ = root;
        }
    }

 private:
    // Sets `stem_` to what precedes the suffix, which must not be the whole word.
    bool ends(std::string_view suffix) {
        if (word_.size() <= suffix.size() || !word_.ends_with(suffix)) return false;
        stem_.assign(word_, 0, word_.size() - suffix.size());
        return true;
    }
    std::string shorter(size_t letters) const { return stem_.substr(0, stem_.size() - letters); }

    // Takes the root if the dictionary has it.
    bool known(const std::string& root) { return find_krovetz_entry(root) != nullptr && force(root); }
    bool known_regular(const std::string& root) {
        const KrovetzEntry* entry = find_krovetz_entry(root);
        return entry != nullptr && !entry->is_exception && force(root);
    }
    // These take the root in any case. After guess(), the next rule applies even if the dictionary has it.
    bool force(const std::string& root) {
        word_ = root;
        return find_krovetz_entry(word_) != nullptr;
    }
    bool guess(const std::string& root) {
        word_ = root;
        return false;
    }

    bool is_consonant(size_t at) const {
        if (stem_[at] == 'y') return at == 0 || !is_consonant(at - 1);
        return std::string_view("aeiou").find(stem_[at]) == std::string_view::npos;
    }
    bool has_vowel() const {
        for (size_t at = 0; at < stem_.size(); ++at) {
            if (!is_consonant(at)) return true;
        }
        return false;
    }
    bool is_doubled() const {
        return stem_.size() > 1 && stem_.back() == stem_[stem_.size() - 2] && is_consonant(stem_.size() - 1);
    }
    bool known_undoubled() { return is_doubled() && known(shorter(1)); }

    bool plural() {
        if (ends("ies")) return known(stem_ + "ie") || force(stem_ + "y");
        if (ends("es")) {
            const bool prefers_e = stem_.size() > 1 && !stem_.ends_with("ss");
            return (prefers_e && known(stem_ + "e")) || known(stem_) || force(stem_ + "e");
        }
        return word_.size() > 3 && !ends("ss") && !ends("ous") && ends("s") && force(stem_);
    }

    bool past() {
        if (word_.size() <= 4) return false;
        if (ends("ied")) return known(stem_ + "ie") || force(stem_ + "y");
        if (!ends("ed") || !has_vowel()) return false;
        if (known_regular(stem_ + "e") || known(stem_) || known_undoubled()) return true;
        if (is_doubled()) return guess(stem_);
        return !stem_.starts_with("un") && guess(stem_ + "e");
    }

    bool participle() {
        if (word_.size() <= 5 || !ends("ing") || !has_vowel()) return false;
        if (known_regular(stem_ + "e") || known(stem_) || known_undoubled()) return true;
        const bool has_two_consonants = is_consonant(stem_.size() - 1) && is_consonant(stem_.size() - 2);
        return guess(is_doubled() || has_two_consonants ? stem_ : stem_ + "e");
    }

    bool ity() {
        if (!ends("ity")) return false;
        if (known(stem_) || known(stem_ + "e")) return true;
        if (stem_.ends_with("il")) return force(shorter(2) + "le");
        if (stem_.ends_with("iv")) return force(stem_ + "e");
        return (!stem_.ends_with("al") && known(word_)) || guess(stem_);
    }

    bool ness() { return ends("ness") && force(stem_.ends_with('i') ? shorter(1) + "y" : stem_); }

    bool ion() {
        if (ends("ization")) return force(stem_ + "ize");
        return (ends("ition") && known(stem_ + "e")) ||
               (ends("ation") && (known(stem_ + "ate") || known(stem_ + "e") || known(stem_))) ||
               (ends("ication") && known(stem_ + "y")) || (ends("ion") && (known(stem_ + "e") || known(stem_)));
    }

    bool agent() {
        if (ends("izer")) return force(stem_ + "ize");
        if (!ends("er") && !ends("or")) return false;
        const char vowel = stem_.ends_with('i') ? 'e' : word_[stem_.size()];
        return known_undoubled() || (stem_.ends_with('i') && known(shorter(1) + "y")) ||
               (stem_.ends_with('e') && known(shorter(1))) || known(stem_ + vowel) || known(stem_) ||
               known(stem_ + "e");
    }

    bool adverb() {
        if (!ends("ly")) return false;
        return known(stem_ + "le") || known(stem_) || (stem_.ends_with('i') && known(shorter(1) + "y")) ||
               guess(stem_.ends_with("ab") ? stem_ + "le" : stem_);
    }

    bool adjective() {
        if (word_.size() < 4 || !ends("al")) return false;
        if (known(stem_) || known_undoubled() || known(stem_ + "e") || known(stem_ + "um")) return true;
        if (stem_.ends_with("ic")) return known(shorter(2)) || known(shorter(2) + "y") || guess(stem_);
        return stem_.ends_with('i') && (known(shorter(1)) || known(word_));
    }

    bool rare_endings() {
        if (ends("ive")) {
            return known(stem_) || known(stem_ + "e") ||
                   (stem_.ends_with("at") && (known(shorter(2) + "e") || known(shorter(2)))) || known(stem_ + "ion");
        }
        if (known_regular(word_)) return true;
        if (ends("ize") && (known(stem_) || known_undoubled() || known(stem_ + "e"))) return true;
        if (ends("ment") && known(stem_)) return true;
        if (ends("ble") && (stem_.ends_with('a') || stem_.ends_with('i'))) {
            stem_.pop_back();
            return known(stem_) || known_undoubled() || known(stem_ + "e") || known(stem_ + "ate");
        }
        if (ends("ism") && force(stem_)) return true;
        if (ends("ic")) return known(stem_ + "ical") || known(stem_ + "y") || known(stem_ + "e") || known(stem_);
        if (ends("ncy") && (stem_.ends_with('e') || stem_.ends_with('a'))) {
            if (known(stem_ + "nt") || force(stem_ + "nce")) return true;
        }
        return (ends("ence") || ends("ance")) && (known(stem_ + "e") || known(stem_));
    }

    std::string& word_;
    std::string stem_;
};

}  // namespace

void krovetz_stem(std::string* word) {
    if (word->size() < kKrovetzLettersMin || word->size() > kKrovetzLettersMax) return;
    if (std::ranges::all_of(*word, [](char letter) { return letter >= 'a' && letter <= 'z'; })) {
        KrovetzStemmer(word).run();
    }
}

}  // namespace sandstore::search
