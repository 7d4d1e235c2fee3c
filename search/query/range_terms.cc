// Queries on fields of the range types, whose terms are ranges (search/mapping/range_field.h).
#include "search/mapping/range_field.h"
#include "search/query/builder.h"
#include "search/store/dictionary.h"

namespace sandstore::search::queries {
namespace {

class RelatedRanges final : public TermSet {
 public:
    RelatedRanges(ValueRange range, RangeRelation relation, std::string description)
        : range_(std::move(range)), relation_(relation), description_(std::move(description)) {
        if (relation == RangeRelation::kWithin) lowest_ = range_.min;
    }

    bool matches(std::string_view term) const override {
        const std::string_view min = term.substr(0, term.size() / 2);
        const std::string_view max = term.substr(term.size() / 2);
        if (relation_ == RangeRelation::kWithin) return min >= range_.min && max <= range_.max;
        if (relation_ == RangeRelation::kContains) return min <= range_.min && max >= range_.max;
        return min <= range_.max && max >= range_.min;
    }
    std::string describe() const override { return description_; }

 private:
    // Terms are in the order of their lower ends.
    bool settle(DictionaryCursor* cursor, Budget* budget) const override {
        const std::string_view last_min = relation_ == RangeRelation::kContains ? range_.min : range_.max;
        while (!matches(cursor->key())) {
            budget->work(1);
            if (cursor->key().substr(0, last_min.size()) > last_min || !cursor->next()) return false;
        }
        return true;
    }

    ValueRange range_;
    RangeRelation relation_;
    std::string description_;
};

}  // namespace

QueryPtr QueryBuilder::related_ranges(const Field& field, const RangeBounds& bounds, DateOptions dates) {
    dates.now_ms = context_.now_ms;
    std::optional<ValueRange> range = query_range(field, bounds, dates);
    if (!range) return none("adjusted range didn't match anything");
    std::string description = str_cat("<ranges:[", bounds.from.text(), " : ", bounds.to.text(), "]>");
    budget()->reserve(description.size(), "the query");
    return term_set(field, std::make_shared<RelatedRanges>(*std::move(range), bounds.relation, std::move(description)));
}

}  // namespace sandstore::search::queries
