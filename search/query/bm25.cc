#include "search/query/bm25.h"

#include <algorithm>
#include <cfloat>
#include <cmath>

#include "runtime/text.h"
#include "search/store/norms.h"

namespace sandstore::search::queries {
namespace {

constexpr float kBm25K1 = 1.2F;
constexpr float kBm25B = 0.75F;
constexpr float kBm25WeightMax = FLT_MAX / 4096;  // Absurd boosts must not make a sum of scores infinite.

constexpr std::array<float, 256> kLengthOfNorm = [] {
    std::array<float, 256> lengths = {};
    for (size_t norm = 0; norm < 256; ++norm)
        lengths[norm] = static_cast<float>(length_of_norm(static_cast<uint8_t>(norm)));
    return lengths;
}();

float idf_of(uint64_t doc_frequency, uint64_t documents) {
    const auto with_term = static_cast<double>(std::min(doc_frequency, documents));
    return static_cast<float>(std::log(1 + (static_cast<double>(documents) - with_term + 0.5) / (with_term + 0.5)));
}

}  // namespace

Json explanation(Json value, std::string description, Json details) {
    Json node;
    node.add("value", std::move(value));
    node.add("description", std::move(description));
    node.add("details", std::move(details));
    return node;
}

Bm25::Bm25(float boost, Statistics::Counts field, std::vector<uint64_t> doc_frequencies, bool is_constant)
    : boost_(is_constant ? boost : boost * (1 + kBm25K1)),
      is_constant_(is_constant),
      documents_(std::max<uint64_t>(field.documents, 1)),
      doc_frequencies_(std::move(doc_frequencies)),
      average_length_(static_cast<float>(static_cast<double>(std::max<uint64_t>(field.occurrences, 1)) /
                                         static_cast<double>(documents_))) {
    double idf = 0;
    for (const uint64_t doc_frequency : doc_frequencies_) idf += idf_of(doc_frequency, documents_);
    idf_ = static_cast<float>(idf);
    weight_ = std::min(is_constant ? boost_ : boost_ * idf_, kBm25WeightMax);
    for (size_t norm = 0; norm < 256; ++norm) {
        inverse_norms_[norm] = 1 / (kBm25K1 * ((1 - kBm25B) + kBm25B * kLengthOfNorm[norm] / average_length_));
    }
    if (is_constant) inverse_norms_.fill(INFINITY);  // Makes score() return the weight.
}

Json Bm25::explain(float frequency, uint8_t norm, std::string_view frequency_description) const {
    const Json value = score(frequency, norm);
    if (is_constant_) {
        return explanation(value, str_cat("score(BooleanWeight, freq=", java_text(frequency), "), computed from:"),
                           Json::array({explanation(boost_, "boost, query boost")}));
    }
    Json idfs = Json::array();
    for (const uint64_t doc_frequency : doc_frequencies_) {
        Json counts;
        counts.push(explanation(doc_frequency, "n, number of documents containing term"));
        counts.push(explanation(documents_, "N, total number of documents with field"));
        idfs.push(explanation(idf_of(doc_frequency, documents_),
                              "idf, computed as log(1 + (N - n + 0.5) / (n + 0.5)) from:", std::move(counts)));
    }
    Json inputs;
    inputs.push(explanation(frequency, std::string(frequency_description)));
    inputs.push(explanation(kBm25K1, "k1, term saturation parameter"));
    inputs.push(explanation(kBm25B, "b, length normalization parameter"));
    inputs.push(
        explanation(kLengthOfNorm[norm], norm > 39 ? "dl, length of field (approximate)" : "dl, length of field"));
    inputs.push(explanation(average_length_, "avgdl, average length of field"));
    Json factors;
    if (boost_ != 1) factors.push(explanation(boost_, "boost"));
    factors.push(idfs.items().size() == 1 ? idfs.items()[0] : explanation(idf_, "idf, sum of:", idfs));
    factors.push(explanation(1 - 1 / (1 + frequency * inverse_norms_[norm]),
                             "tf, computed as freq / (freq + k1 * (1 - b + b * dl / avgdl)) from:", std::move(inputs)));
    return explanation(value, str_cat("score(freq=", java_text(frequency), "), computed as boost * idf * tf from:"),
                       std::move(factors));
}

}  // namespace sandstore::search::queries
