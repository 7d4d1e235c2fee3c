#include "search/aggregations/shard_ordinals.h"

#include "search/aggregations/tables.h"
#include "search/store/paged_file.h"

namespace sandstore::search::aggs {
namespace {

// These bound the memory for building the numbers at about 16 MiB.
constexpr uint64_t kShardOrdinalsMax = 1 << 19;  // Summed over the segments.
constexpr size_t kShardOrdinalStringsMax = 1 << 17;
constexpr size_t kShardOrdinalBytesMax = 2 << 20;
constexpr size_t kOrdinalsPerSeenMax = 4;

}  // namespace

std::shared_ptr<const ShardOrdinals> ShardOrdinals::of(const ShardReader& reader, const std::string& field, size_t seen,
                                                       size_t ordinals, Budget* budget) {
    if (seen == 0) return nullptr;
    BlockCache& cache = reader.segments()[0].reader->file().cache();
    const uint64_t key = hash_text(field);
    if (auto cached = std::static_pointer_cast<const ShardOrdinals>(cache.find_object(reader.generation(), key))) {
        return cached->is_complete_ && cached->field_ == field ? cached : nullptr;
    }
    if (seen * kOrdinalsPerSeenMax < ordinals) return nullptr;
    auto made = std::make_shared<ShardOrdinals>();
    made->field_ = field;
    if (!made->build(reader, budget)) *made = {};
    const size_t bytes = sizeof(ShardOrdinals) + field.size() + made->bytes_.capacity() +
                         (made->numbers_.capacity() + made->starts_.capacity()) * sizeof(uint32_t);
    cache.insert_object(reader.generation(), key, made, bytes);
    return made->is_complete_ ? made : nullptr;
}

bool ShardOrdinals::build(const ShardReader& reader, Budget* budget) {
    uint64_t total = 0;
    for (const ShardSegment& segment : reader.segments()) {
        segment_starts_.push_back(static_cast<uint32_t>(total));
        total += segment.reader->strings(field_).size();
        if (total > kShardOrdinalsMax) return false;
    }
    numbers_.reserve(total);
    Budget own;  // The result belongs to the cache, so it does not count against the request.
    StringTable strings(&own);
    for (const ShardSegment& segment : reader.segments()) {
        StringColumn column = segment.reader->strings(field_);
        for (DictionaryCursor& cursor = column.dictionary(); cursor.next(); budget->work(1)) {
            numbers_.push_back(strings.find_or_add(cursor.key()));
            if (numbers_.back() < size()) continue;
            starts_.push_back(static_cast<uint32_t>(bytes_.append(cursor.key()).size()));
            if (size() > kShardOrdinalStringsMax || bytes_.size() > kShardOrdinalBytesMax) return false;
        }
    }
    bytes_.shrink_to_fit();
    return is_complete_ = true;
}

}  // namespace sandstore::search::aggs
