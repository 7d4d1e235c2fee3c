// Lists, prefixes and ranges of terms.
#include "search/query/term_set.h"

#include <algorithm>

#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "search/store/dictionary.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kListedTermsMax = 1024;  // In a description.
constexpr uint64_t kDictionarySeekWork = 16;

class TermList final : public TermSet {
 public:
    explicit TermList(std::vector<std::string> terms) : terms_(std::move(terms)) {
        std::sort(terms_.begin(), terms_.end());
        terms_.erase(std::unique(terms_.begin(), terms_.end()), terms_.end());
        if (!terms_.empty()) lowest_ = terms_[0];
    }

    bool matches(std::string_view term) const override {
        const auto found = std::lower_bound(terms_.begin(), terms_.end(), term);
        return found != terms_.end() && *found == term;
    }
    std::string describe() const override {
        std::string text = "(";
        for (size_t i = 0; i < terms_.size() && i < kListedTermsMax; ++i) {
            str_append(&text, i == 0 ? "" : " ", terms_[i]);
        }
        return text + (terms_.size() > kListedTermsMax ? " ...)" : ")");
    }

 private:
    bool settle(DictionaryCursor* cursor, Budget* budget) const override {
        for (;;) {
            const auto wanted = std::lower_bound(terms_.begin(), terms_.end(), cursor->key());
            if (wanted == terms_.end()) return false;
            if (*wanted == cursor->key()) return true;
            budget->work(kDictionarySeekWork);
            if (!cursor->seek(*wanted)) return false;
        }
    }

    std::vector<std::string> terms_;
};

class TermPrefix final : public TermSet {
 public:
    explicit TermPrefix(std::string prefix) { lowest_ = std::move(prefix); }

    bool matches(std::string_view term) const override { return term.starts_with(lowest_); }
    std::string describe() const override { return lowest_ + "*"; }
    std::vector<std::string> clues() const override { return {lowest_}; }

 private:
    bool settle(DictionaryCursor* cursor, Budget* /*budget*/) const override { return matches(cursor->key()); }
};

class TermRange final : public TermSet {
 public:
    TermRange(std::optional<std::string> from, bool includes_from, std::optional<std::string> to, bool includes_to)
        : description_(str_cat(includes_from ? '[' : '{', from.value_or("*"), " TO ", to.value_or("*"),
                               includes_to ? ']' : '}')),
          end_(std::move(to)) {
        // The string that directly follows another is that string and a zero byte.
        if (from) lowest_ = includes_from ? std::move(*from) : *from + '\0';
        if (end_ && includes_to) end_->push_back('\0');
    }

    bool matches(std::string_view term) const override { return term >= lowest_ && (!end_ || term < *end_); }
    std::string describe() const override { return description_; }

 private:
    bool settle(DictionaryCursor* cursor, Budget* /*budget*/) const override { return matches(cursor->key()); }

    std::string description_;
    std::optional<std::string> end_;  // Exclusive.
};

}  // namespace

bool TermSet::first(DictionaryCursor* cursor, Budget* budget) const {
    budget->work(kDictionarySeekWork);
    return cursor->seek(lowest_) && settle(cursor, budget);
}

bool TermSet::next(DictionaryCursor* cursor, Budget* budget) const {
    budget->work(1);
    return cursor->next() && settle(cursor, budget);
}

TermSetPtr term_list(std::vector<std::string> terms) {
    return std::make_shared<TermList>(std::move(terms));
}

TermSetPtr term_prefix(std::string prefix) {
    return std::make_shared<TermPrefix>(std::move(prefix));
}

TermSetPtr term_range(std::optional<std::string> from, bool includes_from, std::optional<std::string> to,
                      bool includes_to) {
    return std::make_shared<TermRange>(std::move(from), includes_from, std::move(to), includes_to);
}

char32_t read_code_point(std::string_view text, size_t* offset) {
    const auto lead = static_cast<uint8_t>(text[*offset]);
    const size_t length = lead < 0x80 ? 1 : utf8_sequence_bytes(text.substr(*offset));
    char32_t letter = length < 2 ? lead : lead & (0x7FU >> length);
    for (size_t i = 1; i < length; ++i) letter = letter << 6 | (static_cast<uint8_t>(text[*offset + i]) & 0x3FU);
    *offset += std::max<size_t>(length, 1);
    return letter;
}

std::u32string code_points(std::string_view text) {
    std::u32string letters;
    for (size_t offset = 0; offset < text.size();) letters.push_back(read_code_point(text, &offset));
    return letters;
}

}  // namespace sandstore::search::queries
