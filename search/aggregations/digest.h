// A t-digest (Dunning and Ertl): a bounded summary of a distribution, which is most accurate at the extremes. It keeps
// every value until it has 20 times `compression` of them, and then merges neighbours into centroids.
#pragma once

#include <cmath>
#include <vector>

#include "search/aggregations/spec.h"
#include "search/aggregations/tables.h"
#include "search/base/bytes.h"

namespace sandstore::search::aggs {

class Digest {
 public:
    void add(double value, const Spec& spec, Budget* budget) {
        if (values_.size() == values_.capacity()) make_room(spec, budget);
        values_.push_back(value);
    }

    void encode(ByteWriter* out) const;
    void merge(ByteReader* encoded, const Spec& spec, Budget* budget);

    // The percentile, or for percentile_ranks the rank, of each of `arguments`, which are sorted. NaN without values.
    std::vector<double> evaluate(const Spec& spec, const std::vector<double>& arguments) const;

    size_t memory_bytes() const {
        return values_.capacity() * sizeof(double) + centroids_.capacity() * sizeof(Centroid);
    }

 private:
    struct Centroid {
        double mean;
        double weight;
    };

    void make_room(const Spec& spec, Budget* budget);
    void compress(const Spec& spec, Budget* budget);
    std::vector<Centroid> all_sorted() const;

    std::vector<double> values_;       // Not merged yet.
    std::vector<Centroid> centroids_;  // Sorted. The first and the last are single values.
};

}  // namespace sandstore::search::aggs
