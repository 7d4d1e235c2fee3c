#include "search/phases/collapse.h"

#include <algorithm>
#include <set>

#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/phases/top_documents.h"

namespace sandstore::search {
namespace {

constexpr size_t kSpareGroups = 1024;  // So many more than are needed may gather before the worst are dropped.

NumericColumn group_column(const Field& field, const SegmentReader& segment) {
    return field.is_number() ? segment.numbers(field.path) : segment.strings(field.path).ordinals();
}

std::string group_of(const Field& field, const SegmentReader& segment, DocId doc) {
    const std::optional<int64_t> value = group_column(field, segment).first(doc);
    if (!value) return "null";
    return (field.is_number() ? field.number_to_json(*value) : Json(segment.strings(field.path).value(*value))).dump();
}

}  // namespace

const Field& collapse_field(const ShardSearch& search) {
    const std::string& name = search.request.collapse->field;
    const Field* field = search.definition->mapping()->find(name);
    if (field == nullptr) illegal_argument("no mapping found for `", name, "` in order to collapse on");
    if (field->type != FieldType::kKeyword && !field->is_number()) {
        illegal_argument("unknown type for collapse field `", name, "`, only keywords and numbers are accepted");
    }
    if (!field->has_doc_values) illegal_argument("cannot collapse on field `", name, "` without `doc_values`");
    return *field;
}

GroupCollector::GroupCollector(const ShardSearch& search, const ShardReader& reader, Budget* budget)
    : field_(collapse_field(search)),
      reader_(reader),
      budget_(budget),
      size_(search.request.hits.from + search.request.hits.size),
      keys_(search.sort, reader, budget) {}

void GroupCollector::offer(size_t segment, std::span<const DocId> docs, const float* scores) {
    if (segment != segment_) {
        end_segment();
        segment_ = segment;
        keys_.enter(reader_.segments()[segment]);
        column_ = group_column(field_, *reader_.segments()[segment].reader);
        limit_ = hits_.size() == size_ ? keys_.key_of(0, hits_.back().hit) : INT64_MAX;
    }
    for (size_t i = 0; i < docs.size(); ++i) {
        if (!column_.is_single_valued() && column_.values(docs[i]).size() > 1) {
            illegal_argument("failed to collapse document [", reader_.segments()[segment].reader->id(docs[i]),
                             "], the collapse field must be single valued");
        }
        const float score = scores != nullptr ? scores[i] : 0;
        const int64_t first_key = keys_.read(0, docs[i], score);
        if (first_key <= limit_) consider(first_key, docs[i], score);
    }
}

void GroupCollector::consider(int64_t first_key, DocId doc, float score) {
    const std::optional<int64_t> group = column_.first(doc);
    Candidate& best = group ? best_[*group] : without_value_;
    if (!best.keys.empty() && first_key > best.keys[0]) return;
    scratch_.assign(1, first_key);
    for (size_t index = 1; index < keys_.size(); ++index) scratch_.push_back(keys_.read(index, doc, score));
    scratch_.push_back(doc);
    if (!best.keys.empty() && best.keys < scratch_) return;
    best.keys.swap(scratch_);
    best.score = score;
    best.group = group.value_or(0);
    const uint64_t bytes = best_.size() * (2 * sizeof(Candidate) + best.keys.size() * sizeof(int64_t));
    if (bytes > reserved_bytes_) {
        budget_->reserve(bytes - reserved_bytes_, "collapsed hits");
        reserved_bytes_ = bytes;
    }
    if (best_.size() < 2 * size_ + kSpareGroups) return;
    // A dropped group can return only with a document that beats the limit, and so its earlier ones too.
    for (Candidate& kept : take_best()) {
        limit_ = kept.keys[0];
        best_[kept.group] = std::move(kept);
    }
}

// Empties `best_`, and returns its first candidates in order.
std::vector<GroupCollector::Candidate> GroupCollector::take_best() {
    std::vector<Candidate> all;
    all.reserve(best_.size());
    for (auto& [group, candidate] : best_) all.push_back(std::move(candidate));
    best_.clear();
    std::sort(all.begin(), all.end(), [](const Candidate& a, const Candidate& b) { return a.keys < b.keys; });
    all.resize(std::min(all.size(), size_));
    return all;
}

void GroupCollector::end_segment() {
    std::vector<Candidate> candidates = take_best();
    if (!without_value_.keys.empty()) candidates.push_back(std::exchange(without_value_, {}));
    uint64_t bytes = 0;
    for (const Candidate& candidate : candidates) {
        const auto doc = static_cast<DocId>(candidate.keys.back());
        hits_.push_back(
            {keys_.hit_of(doc, candidate.score), group_of(field_, *reader_.segments()[segment_].reader, doc)});
        const uint64_t more = 2 * (memory_bytes_of(hits_.back().hit) + hits_.back().group.size());
        budget_->reserve(more, "collapsed hits");
        bytes += more;
    }
    const std::string& directions = keys_.plan().directions();
    std::sort(hits_.begin(), hits_.end(), [&](const GroupHit& a, const GroupHit& b) {
        const int order = compare_hits(directions, a.hit, b.hit);
        return order != 0 ? order < 0 : a.hit.document < b.hit.document;
    });
    std::set<std::string> seen;
    for (GroupHit& hit : std::exchange(hits_, {})) {
        if (hits_.size() < size_ && seen.insert(hit.group).second) hits_.push_back(std::move(hit));
    }
    budget_->release(bytes);
}

std::vector<Hit> GroupCollector::finish() {
    end_segment();
    std::vector<Hit> hits;
    hits.reserve(hits_.size());
    for (GroupHit& hit : hits_) hits.push_back(std::move(hit.hit));
    return hits;
}

std::string encode_groups(const ShardSearch& search, const ShardReader& reader, std::span<const Hit> hits) {
    const Field& field = collapse_field(search);
    std::string bytes;
    for (const Hit& hit : hits) {
        const DocAddress address = reader.address_of(hit.document);
        ByteWriter(&bytes).string(group_of(field, *reader.segments()[address.segment].reader, address.doc));
    }
    return bytes;
}

}  // namespace sandstore::search
