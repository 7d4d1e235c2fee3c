// The `include` and `exclude` of a terms aggregation.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/aggregations/binding.h"
#include "search/query/query.h"

namespace sandstore::search::aggs {

class TermFilter {
 public:
    // Throws 400 if a pattern or a value does not suit the field.
    TermFilter(const Spec& spec, const Binding& binding, const QueryContext& context);

    bool accepts_all() const { return !include_ && !exclude_ && spec_.num_partitions == 0; }
    bool accepts(std::string_view text) const;
    bool accepts(int64_t number) const;

 private:
    struct Terms {
        bool contains(std::string_view text) const;
        bool contains(int64_t number) const;

        std::shared_ptr<const TermPredicate> pattern;
        std::vector<std::string> texts;  // Both are sorted.
        std::vector<int64_t> numbers;
    };

    std::optional<Terms> bind(const TermFilterSpec& filter, const Binding& binding, const QueryContext& context) const;

    const Spec& spec_;
    Budget* budget_;
    std::optional<Terms> include_;
    std::optional<Terms> exclude_;
};

}  // namespace sandstore::search::aggs
