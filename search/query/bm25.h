// BM25 with k1 = 1.2 and b = 0.75. The order of the 32-bit operations is Lucene's, so that scores are equal.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "search/query/query.h"

namespace sandstore::search::queries {

class Bm25 {
 public:
    // A phrase has several `doc_frequencies`. With `is_constant`, every match scores `boost`.
    Bm25(float boost, Statistics::Counts field, std::vector<uint64_t> doc_frequencies, bool is_constant);

    // Never falls as the frequency rises or the norm falls, and never exceeds limit().
    float score(float frequency, uint8_t norm) const {
        return weight_ - weight_ / (1 + frequency * inverse_norms_[norm]);
    }
    float limit() const { return weight_; }

    Json explain(float frequency, uint8_t norm, std::string_view frequency_description) const;

 private:
    float boost_;
    bool is_constant_;
    uint64_t documents_;
    std::vector<uint64_t> doc_frequencies_;
    float average_length_;
    float idf_ = 0;
    float weight_ = 0;
    std::array<float, 256> inverse_norms_;
};

// One node of an `_explain` tree.
Json explanation(Json value, std::string description, Json details = Json::array());

}  // namespace sandstore::search::queries
