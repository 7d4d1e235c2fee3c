#include "search/phases/top_documents.h"

#include <algorithm>

namespace sandstore::search {

uint64_t memory_bytes_of(const Hit& hit) {
    uint64_t bytes = sizeof(Hit);
    for (const SortValue& value : hit.values) bytes += sizeof(SortValue) + value.text.size();
    return bytes;
}

void TopDocuments::set_bound(const Hit& hit, Bound* bound) {
    bound->keys.resize(keys_->size());
    for (size_t index = 0; index < keys_->size(); ++index) bound->keys[index] = keys_->key_of(index, hit);
    bound->doc = int64_t{hit.document} - keys_->base();
}

void TopDocuments::begin_segment() {
    wanted_ = {};
    last_.keys.clear();
    if (after_hit_ != nullptr) {
        set_bound(*after_hit_, &after_);
        wanted_.low = after_.keys[0];
    }
    if (hits_.size() == size_) {
        set_bound(hits_.back(), &last_);
        wanted_.high = last_.keys[0];
    }
}

int TopDocuments::compare(const Candidate& candidate, const Bound& bound) const {
    if (candidate.first_key != bound.keys[0]) return candidate.first_key < bound.keys[0] ? -1 : 1;
    for (size_t index = 1; index < bound.keys.size(); ++index) {
        const int64_t key = other_keys_[candidate.other_keys + index - 1];
        if (key != bound.keys[index]) return key < bound.keys[index] ? -1 : 1;
    }
    return int{candidate.doc > bound.doc} - int{candidate.doc < bound.doc};
}

bool TopDocuments::precedes(const Candidate& a, const Candidate& b) const {
    if (a.first_key != b.first_key) return a.first_key < b.first_key;
    for (size_t index = 0; index + 1 < keys_->size(); ++index) {
        const int64_t of_a = other_keys_[a.other_keys + index];
        const int64_t of_b = other_keys_[b.other_keys + index];
        if (of_a != of_b) return of_a < of_b;
    }
    return a.doc < b.doc;
}

void TopDocuments::offer(const int64_t* first_keys, std::span<const DocId> docs, const float* scores) {
    const int64_t* end = first_keys + docs.size();
    for (const int64_t* key = first_keys;; ++key) {
        key = std::find_if(key, end, [high = wanted_.high](int64_t other) { return other <= high; });
        if (key == end) return;
        const size_t at = key - first_keys;
        if (can_compete({*key, *key}, docs[at])) consider(*key, docs[at], scores != nullptr ? scores[at] : 0);
    }
}

void TopDocuments::consider(int64_t first_key, DocId doc, float score) {
    const Candidate candidate{first_key, doc, score, other_keys_.size()};
    for (size_t index = 1; index < keys_->size(); ++index) other_keys_.push_back(keys_->read(index, doc, score));
    if ((!last_.keys.empty() && compare(candidate, last_) >= 0) ||
        (!after_.keys.empty() && compare(candidate, after_) <= 0)) {
        other_keys_.resize(candidate.other_keys);
        return;
    }
    const bool grows = candidates_.size() == candidates_.capacity();
    candidates_.push_back(candidate);
    if (grows) account();
    if (candidates_.size() >= (last_.keys.empty() ? size_ : 2 * size_)) cut_back();
}

// Keeps the first `size_` candidates, and makes the last of them the limit.
void TopDocuments::cut_back() {
    const auto last = candidates_.begin() + static_cast<ptrdiff_t>(size_ - 1);
    std::nth_element(candidates_.begin(), last, candidates_.end(),
                     [this](const Candidate& a, const Candidate& b) { return precedes(a, b); });
    candidates_.resize(size_);
    const size_t width = keys_->size() - 1;
    if (width > 0) {
        std::vector<int64_t> kept;
        kept.reserve(other_keys_.size());
        for (Candidate& candidate : candidates_) {
            const int64_t* keys = other_keys_.data() + std::exchange(candidate.other_keys, kept.size());
            kept.insert(kept.end(), keys, keys + width);
        }
        other_keys_.swap(kept);
    }
    wanted_.high = candidates_.back().first_key;
    last_.doc = candidates_.back().doc;
    last_.keys.assign(1, wanted_.high);
    last_.keys.insert(last_.keys.end(), other_keys_.end() - static_cast<ptrdiff_t>(width), other_keys_.end());
}

void TopDocuments::end_segment() {
    if (candidates_.empty()) return;
    if (candidates_.size() > size_) cut_back();
    std::sort(candidates_.begin(), candidates_.end(),
              [this](const Candidate& a, const Candidate& b) { return precedes(a, b); });
    const std::string& directions = keys_->plan().directions();
    const size_t earlier = hits_.size();
    for (const Candidate& candidate : candidates_) {
        Hit& hit = hits_.emplace_back(Hit{keys_->base() + candidate.doc, candidate.score, {}});
        hit.values.reserve(directions.size());
        for (size_t index = 0; index < directions.size(); ++index) {
            const int64_t key = index == 0 ? candidate.first_key : other_keys_[candidate.other_keys + index - 1];
            hit.values.push_back(keys_->value_of(index, key));
        }
        hits_bytes_ += memory_bytes_of(hit);
        account();
    }
    std::inplace_merge(hits_.begin(), hits_.begin() + static_cast<ptrdiff_t>(earlier), hits_.end(),
                       [&](const Hit& a, const Hit& b) {
                           const int order = compare_hits(directions, a, b);
                           return order != 0 ? order < 0 : a.document < b.document;
                       });
    for (; hits_.size() > size_; hits_.pop_back()) hits_bytes_ -= memory_bytes_of(hits_.back());
    candidates_.clear();
    other_keys_.clear();
}

// Charges the highest use so far.
void TopDocuments::account() {
    const uint64_t bytes = hits_bytes_ + candidates_.capacity() * (sizeof(Candidate) + keys_->size() * sizeof(int64_t));
    if (bytes <= reserved_bytes_) return;
    budget_->reserve(bytes - reserved_bytes_, "sorted hits");
    reserved_bytes_ = bytes;
}

bool TopDocuments::can_compete(const KeyRange& range, DocId first_doc) const {
    if (range.low > wanted_.high || range.high < wanted_.low) return false;
    return last_.keys.size() != 1 || range.low < wanted_.high || first_doc < last_.doc;
}

std::optional<int64_t> TopDocuments::limit() const {
    if (last_.keys.empty()) return std::nullopt;
    return wanted_.high;
}

}  // namespace sandstore::search
