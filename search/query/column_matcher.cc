// Matches ranges of a column's values. As the leading clause it scans the blocks whose bounds overlap the ranges;
// otherwise it reads only the values of the candidates.
#include <algorithm>
#include <numeric>

#include "search/query/matcher.h"

namespace sandstore::search::queries {
namespace {

constexpr uint64_t kAddressLookupWork = 32;
constexpr uint64_t kColumnDocsPerPosting = 4;  // A scan handles so many documents in the time of one posting.

// The first range that does not end below `value`.
const NumberRange* range_reaching(std::span<const NumberRange> ranges, int64_t value) {
    const auto found = std::partition_point(ranges.begin(), ranges.end(),
                                            [value](const NumberRange& range) { return range.max < value; });
    return found == ranges.end() ? nullptr : &*found;
}

class ColumnMatcher final : public Matcher {
 public:
    ColumnMatcher(NumericColumn column, std::span<const NumberRange> ranges, Workspace* workspace)
        : column_(std::move(column)), ranges_(ranges.begin(), ranges.end()), budget_(workspace->budget) {
        // The estimate assumes that values are spread evenly.
        double covered = 0;
        for (const NumberRange& range : ranges_) {
            const auto low = static_cast<double>(std::max(range.min, column_.min()));
            covered += std::max(static_cast<double>(std::min(range.max, column_.max())) - low + 1, 0.0);
        }
        const double share = covered / (static_cast<double>(column_.max()) - static_cast<double>(column_.min()) + 1);
        cost = static_cast<uint64_t>(std::min(share, 1.0) * column_.docs_with_values()) +
               workspace->segment.doc_count() / kColumnDocsPerPosting;
        crosses_windows = true;
        budget_->work(ranges_.size());
    }

    DocId first(DocId from) override {
        if (from <= next_) return next_;
        for (uint32_t index = from / column_.block_docs(); index < column_.block_count(); ++index) {
            budget_->work(1);
            const ColumnBlock block = column_.block(index);
            if (overlap(block) != nullptr) return next_ = std::max(from, block.first_doc);
        }
        return next_ = kNoMoreDocs;
    }

    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        budget_->work(to - from);
        out->size = 0;
        std::array<DocId, kColumnBlockDocsMax> found;
        for (uint32_t index = from / column_.block_docs(); index <= (to - 1) / column_.block_docs(); ++index) {
            const ColumnBlock block = column_.block(index);
            const NumberRange* range = overlap(block);
            if (range == nullptr) continue;
            uint32_t count = 0;
            if (range == &ranges_.back() || range[1].min > block.max) {
                count = column_.match_range(index, range->min, range->max, found.data());
            } else {
                std::iota(found.begin(), found.end(), block.first_doc);
                count = filter({found.data(), block.end_doc - block.first_doc}, found.data());
            }
            const DocId* begin = std::lower_bound(found.data(), found.data() + count, from);
            const DocId* end = std::lower_bound(begin, static_cast<const DocId*>(found.data() + count), to);
            std::copy(begin, end, out->docs.begin() + out->size);
            out->size += static_cast<uint32_t>(end - begin);
        }
    }

    void select(std::span<const DocId> docs, WindowHits* out) override {
        budget_->work(docs.size());
        out->size = filter(docs, out->docs.data());
    }

 private:
    const NumberRange* overlap(const ColumnBlock& block) const {
        const NumberRange* range = block.value_count == 0 ? nullptr : range_reaching(ranges_, block.min);
        return range != nullptr && range->min <= block.max ? range : nullptr;
    }

    bool contains(int64_t value) const {
        const NumberRange* range = range_reaching(ranges_, value);
        return range != nullptr && range->min <= value;
    }

    // `out` may be the start of `docs`.
    uint32_t filter(std::span<const DocId> docs, DocId* out) {
        uint32_t size = 0;
        if (column_.is_dense() && ranges_.size() == 1) {
            std::array<int64_t, kWindowDocs> values;
            column_.read_dense(docs, values.data());
            const auto low = static_cast<uint64_t>(ranges_[0].min);
            const uint64_t width = static_cast<uint64_t>(ranges_[0].max) - low;
            for (size_t i = 0; i < docs.size(); ++i) {
                out[size] = docs[i];
                size += static_cast<uint64_t>(values[i]) - low <= width ? 1 : 0;
            }
            return size;
        }
        for (const DocId doc : docs) {
            const std::span<const int64_t> values = column_.values(doc);
            if (std::any_of(values.begin(), values.end(), [this](int64_t value) { return contains(value); }))
                out[size++] = doc;
        }
        return size;
    }

    NumericColumn column_;
    std::vector<NumberRange> ranges_;
    Budget* budget_;
    DocId next_ = 0;  // What first() returned last, so that a gap is scanned once.
};

}  // namespace

MatcherPtr match_column(NumericColumn column, std::span<const NumberRange> ranges, Workspace* workspace) {
    const NumberRange* range = column.empty() ? nullptr : range_reaching(ranges, column.min());
    if (range == nullptr || range->min > column.max()) return nullptr;
    const bool covers_values = range->min <= column.min() && range->max >= column.max();
    if (covers_values && column.docs_with_values() == workspace->segment.doc_count())
        return match_everything(workspace);
    workspace->reserve(sizeof(ColumnMatcher) + ranges.size_bytes());
    return std::make_unique<ColumnMatcher>(std::move(column), ranges, workspace);
}

MatcherPtr match_addresses(const Query& query, Workspace* workspace) {
    StringColumn column = workspace->segment.strings(query.field);
    if (column.size() == 0) return nullptr;
    std::vector<NumberRange> ordinals;
    for (const AddressRange& range : query.addresses) {
        workspace->budget->work(kAddressLookupWork);
        const auto low = static_cast<int64_t>(column.lower_bound(range.min));
        ordinals.push_back({low, static_cast<int64_t>(column.lower_bound(range.max + '\0')) - 1});
    }
    normalize_ranges(&ordinals);
    return match_column(column.ordinals(), ordinals, workspace);
}

}  // namespace sandstore::search::queries
