// The aggregators of metrics, which keep one state for each owner.
#include <bit>

#include "search/aggregations/aggregator.h"
#include "search/aggregations/digest.h"
#include "search/aggregations/distinct_counter.h"
#include "search/aggregations/stats.h"
#include "search/base/error.h"

namespace sandstore::search::aggs {
namespace {

template <typename State>
class MetricAggregator : public Aggregator {
 public:
    MetricAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : Aggregator(spec, collection), has_one_owner_(has_one_owner) {}

 protected:
    const State& state_of(uint32_t owner) const { return owner < states_.size() ? states_[owner] : empty_; }
    ValueBatch read(const DocumentBatch& batch) {
        grow_charged(&states_, batch.owner_count, budget_);
        return source_->read(batch.documents);
    }

    const bool has_one_owner_;
    std::vector<State> states_;

 private:
    const State empty_ = {};
};

class StatsAggregator final : public MetricAggregator<Stats> {
 public:
    using MetricAggregator::MetricAggregator;

    void write(uint32_t owner, std::string* out) override { ByteWriter(out).fixed(state_of(owner)); }
    double order_value(uint32_t owner, const SortCriterion& criterion, size_t /*level*/) override {
        return state_of(owner).value(stat_name(spec_, criterion.value_name), spec_.sigma).value_or(NAN);
    }

 private:
    void collect_batch(const DocumentBatch& batch) override {
        const ValueBatch read_values = read(batch);
        const bool has_squares = spec_.type == Type::kExtendedStats;
        for (size_t at = 0; at < read_values.size(); ++at) {
            Stats& stats = states_[batch.owners[read_values.rows[at]]];
            const double value = source_->to_double(read_values.values[at]);
            stats.add(value);
            if (has_squares) stats.squares.add(value * value);
        }
    }
};

class PercentilesAggregator final : public MetricAggregator<Digest> {
 public:
    using MetricAggregator::MetricAggregator;

    void write(uint32_t owner, std::string* out) override {
        ByteWriter writer(out);
        state_of(owner).encode(&writer);
    }
    double order_value(uint32_t owner, const SortCriterion& criterion, size_t /*level*/) override {
        budget_->work(state_of(owner).memory_bytes() / sizeof(double));
        return state_of(owner).evaluate(spec_, {parse_double(criterion.value_name).value_or(0)})[0];
    }

 private:
    void collect_batch(const DocumentBatch& batch) override {
        const ValueBatch read_values = read(batch);
        for (size_t at = 0; at < read_values.size(); ++at) {
            states_[batch.owners[read_values.rows[at]]].add(source_->to_double(read_values.values[at]), spec_, budget_);
        }
    }
};

class CardinalityAggregator final : public MetricAggregator<DistinctCounter> {
 public:
    using MetricAggregator::MetricAggregator;

    void write(uint32_t owner, std::string* out) override {
        ByteWriter writer(out);
        state_of(owner).encode(&writer);
    }
    double order_value(uint32_t owner, const SortCriterion& /*criterion*/, size_t /*level*/) override {
        return static_cast<double>(state_of(owner).count());
    }

 private:
    void open_segment(size_t /*segment*/) override {
        by_ordinal_.clear();
        fit_ordinals();
    }

    void fit_ordinals() {
        if (!source_->is_string()) return;
        grow_charged(&by_ordinal_, has_one_owner_ ? source_->ordinal_count() / 64 + 1 : source_->ordinal_count(),
                     budget_);
    }

    void collect_batch(const DocumentBatch& batch) override {
        const ValueBatch read_values = read(batch);
        fit_ordinals();  // A script's strings get their ordinals as they are read.
        if (source_->is_string() && has_one_owner_) {
            for (const int64_t ordinal : read_values.values) by_ordinal_[ordinal >> 6] |= uint64_t{1} << (ordinal & 63);
            return;
        }
        for (size_t at = 0; at < read_values.size(); ++at) {
            states_[batch.owners[read_values.rows[at]]].add(hash_of(read_values.values[at]), spec_, budget_);
        }
    }

    uint64_t hash_of(int64_t value) {
        if (!source_->is_string()) return hash_number(value);
        if (by_ordinal_[value] == 0) by_ordinal_[value] = hash_text(source_->text(value));
        return by_ordinal_[value];
    }

    void close_segment() override {
        if (!has_one_owner_ || !source_->is_string()) return;
        size_t seen = 0;
        for (const uint64_t bits : by_ordinal_) seen += std::popcount(bits);
        budget_->work(seen);
        if (shard_ordinals_ == nullptr) shard_ordinals_ = source_->shard_ordinals(*collection_->context.reader, seen);
        if (shard_ordinals_ == nullptr) {
            return for_each_bit(by_ordinal_, [&](size_t ordinal) { add_text(source_->text(ordinal)); });
        }
        grow_charged(&by_shard_ordinal_, shard_ordinals_->size() / 64 + 1, budget_);
        const uint32_t* numbers = shard_ordinals_->of_segment(current_segment());
        for_each_bit(by_ordinal_, [&](size_t ordinal) {
            by_shard_ordinal_[numbers[ordinal] / 64] |= uint64_t{1} << (numbers[ordinal] % 64);
        });
    }

    bool finish_pass() override {
        for_each_bit(by_shard_ordinal_, [&](size_t number) { add_text(shard_ordinals_->text(number)); });
        return false;
    }

    void add_text(std::string_view text) { states_[0].add(hash_text(text), spec_, budget_); }

    template <typename Visit>
    static void for_each_bit(const std::vector<uint64_t>& words, const Visit& visit) {
        for (size_t word = 0; word < words.size(); ++word) {
            for (uint64_t bits = words[word]; bits != 0; bits &= bits - 1) visit(word * 64 + std::countr_zero(bits));
        }
    }

    // With one owner, a bitmap of the ordinals that were seen, so that the dictionary is read once and in order.
    // Otherwise the hash of each ordinal, or 0 until it is needed.
    std::vector<uint64_t> by_ordinal_;
    std::shared_ptr<const ShardOrdinals> shard_ordinals_;
    std::vector<uint64_t> by_shard_ordinal_;  // A bitmap of the strings that are yet to be added.
};

class TopHitsAggregator final : public Aggregator {
 public:
    TopHitsAggregator(const Spec& spec, Collection* collection) : Aggregator(spec, collection) {
        if (collection->context.top_hits == nullptr) unsupported("[top_hits] in this request");
        hits_ = collection->context.top_hits->make_collector(spec.top_hits);
        if (hits_->needs_scores()) collection->needs_scores = true;
    }

    void write(uint32_t owner, std::string* out) override { *out += hits_->result(owner); }

 private:
    void collect_batch(const DocumentBatch& batch) override {
        const size_t size = batch.documents.size();
        hits_->collect(batch.segment, batch.documents, {batch.owners, size},
                       {batch.scores, hits_->needs_scores() ? size : 0});
    }

    std::unique_ptr<TopHitsCollector> hits_;
};

}  // namespace

std::unique_ptr<Aggregator> make_metric_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    if (spec.is_stats()) return std::make_unique<StatsAggregator>(spec, has_one_owner, collection);
    if (spec.is_percentiles()) return std::make_unique<PercentilesAggregator>(spec, has_one_owner, collection);
    if (spec.type == Type::kCardinality)
        return std::make_unique<CardinalityAggregator>(spec, has_one_owner, collection);
    return std::make_unique<TopHitsAggregator>(spec, collection);
}

}  // namespace sandstore::search::aggs
