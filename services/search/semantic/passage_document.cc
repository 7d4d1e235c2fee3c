#include "services/search/semantic/passage_document.h"

#include <algorithm>
#include <set>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "services/search/sources/file_selection.h"

namespace sandstore::search {
namespace {

constexpr size_t kPassagesPerFileMax = 1000;
constexpr size_t kPassageBytesPerFileMax = 3'500'000;  // Beside the content, within the limit of a document.
constexpr size_t kPassageOverheadBytes = 128;
constexpr size_t kPassageHashBytes = 16;

// Responses leave the vectors out. The stored source keeps them, for later versions of the document.
constexpr std::string_view kPassagesMapping = R"({"type": "nested", "properties": {
  "start": {"type": "integer", "index": false},
  "end": {"type": "integer", "index": false},
  "text": {"type": "text", "index": false},
  "hash": {"type": "keyword", "doc_values": false},
  "vector": {"type": "knn_vector", "space_type": "cosinesimil"}
}})";

TextRange stored_range_of(const Json& object) {
    return {static_cast<size_t>(object.get("start").as_int64("start")),
            static_cast<size_t>(object.get("end").as_int64("end"))};
}

// Both lists are in the order of the text.
PassageVectors stored_vectors(const std::vector<PassageDocument::Passage>& passages, const std::vector<Json>& objects) {
    PassageVectors vectors;
    auto object = objects.begin();
    for (const auto& [whole, hash] : passages) {
        std::vector<PassagePart> parts;
        for (; object != objects.end() && stored_range_of(*object).end <= whole.end; ++object) {
            const TextRange range = stored_range_of(*object);
            if (range.start < whole.start || object->get("hash").text() != hash) continue;
            parts.push_back({{range.start - whole.start, range.end - whole.start}, object->get("vector").text()});
        }
        if (!parts.empty()) vectors.emplace(hash, std::make_shared<std::vector<PassagePart>>(std::move(parts)));
    }
    return vectors;
}

}  // namespace

bool has_refused_part(const PassageParts& parts) {
    return std::ranges::any_of(*parts, &PassagePart::is_refused);
}

void add_passage_mapping(const EmbeddingModel& model, Json* mappings) {
    Json passages = Json::parse(kPassagesMapping);
    passages["properties"]["vector"].add("dimension", model.probe.size());
    (*mappings)["properties"].add(kPassagesField, std::move(passages));
    (*mappings)["properties"][kPassagesStatusField].add("type", "keyword");
    (*mappings)["_source"]["excludes"].push("passages.vector");
    (*mappings)["_meta"].add("embedding", model.to_json());
}

size_t passages_per_file_max(const EmbeddingModel& model) {
    const size_t vector_bytes = model.probe.size() * sizeof(float) * 4 / 3;
    return std::min(kPassagesPerFileMax,
                    kPassageBytesPerFileMax / (vector_bytes + kPassageBytesMax + kPassageOverheadBytes));
}

PassageDocument::PassageDocument(std::string_view source, size_t passages_max, bool sends_secrets)
    : document_(Json::parse(source)), passages_max_(passages_max) {
    const std::string& content = document_.get("content").text();
    is_withheld_ = !sends_secrets && !content.empty() && may_hold_secrets(document_.get("path").text());
    std::vector<TextRange> ranges;
    if (!is_withheld_) ranges = split_into_passages(content, passages_max + 1);
    is_cut_ = ranges.size() > passages_max;
    if (is_cut_) ranges.pop_back();
    Signer hasher("passage");
    for (const TextRange& range : ranges)
        passages_.push_back({range, to_hex(hasher.sign(range.in(content)).substr(0, kPassageHashBytes))});
    stored_ = stored_vectors(passages_, document_.get(kPassagesField).items());
    document_.erase(kPassagesField);
    document_.erase(kPassagesStatusField);
}

std::string_view PassageDocument::text_of(const Passage& passage) const {
    return passage.range.in(document_.get("content").text());
}

size_t PassageDocument::count_within_limit(const PassageVectors& known) const {
    size_t objects = 0;
    for (size_t at = 0; at < passages_.size(); ++at) {
        const auto found = known.find(passages_[at].hash);
        objects += found == known.end() ? 1 : found->second->size();
        if (objects > passages_max_) return at;
    }
    return passages_.size();
}

std::vector<PassageDocument::Passage> PassageDocument::missing(const PassageVectors& known) const {
    std::vector<Passage> found;
    std::set<std::string_view> hashes;
    for (size_t at = 0, count = count_within_limit(known); at < count; ++at) {
        const Passage& passage = passages_[at];
        if (!known.contains(passage.hash) && hashes.insert(passage.hash).second) found.push_back(passage);
    }
    return found;
}

std::string PassageDocument::render(const PassageVectors& known) const {
    std::string text = document_.dump();
    if (passages_.empty() && !is_cut_ && !is_withheld_) return text;
    const size_t count = count_within_limit(known);
    bool is_pending = false;
    bool is_partial = false;
    Json objects = Json::array();
    for (size_t at = 0; at < count; ++at) {
        const Passage& passage = passages_[at];
        const auto found = known.find(passage.hash);
        is_pending = is_pending || found == known.end();
        if (found == known.end()) continue;
        for (const PassagePart& part : *found->second) {
            Json& object = objects.push(Json::object({{"start", passage.range.start + part.range.start},
                                                      {"end", passage.range.start + part.range.end},
                                                      {"text", part.range.in(text_of(passage))},
                                                      {"hash", passage.hash}}));
            is_partial = is_partial || part.is_refused();
            if (!part.is_refused()) object.add("vector", part.vector);
        }
    }
    const char* status = is_partial ? kPassagesPartial : "complete";
    if (is_cut_ || count < passages_.size()) status = kPassagesTruncated;
    if (is_pending) status = kPassagesPending;
    if (is_withheld_) status = kPassagesWithheld;
    Json added = Json::object({{kPassagesStatusField, status}});
    added.add(kPassagesField, std::move(objects));
    // Joining the two texts saves a copy of the content. search/phases/file_passages.cc relies on their order.
    text.back() = ',';
    return text.append(added.dump(), 1);
}

}  // namespace sandstore::search
