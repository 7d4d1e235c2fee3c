#include "search/store/shard_reader.h"

#include <algorithm>

#include "runtime/check.h"
#include "search/store/paged_file.h"

namespace sandstore::search {

ShardReader::ShardReader(std::vector<ShardSegment> segments, uint64_t generation)
    : ShardReader(std::move(segments), generation, nullptr) {}

ShardReader::ShardReader(std::vector<ShardSegment> segments, uint64_t generation, const ShardReader* parent)
    : parent_(parent),
      level_(parent == nullptr ? 0 : parent->level_ + 1),
      segments_(std::move(segments)),
      generation_(generation) {
    bool has_nested = false;
    for (ShardSegment& segment : segments_) {
        segment.base = doc_count_;
        doc_count_ += segment.reader->doc_count();
        live_count_ += segment.live_count();
        has_nested = has_nested || segment.reader->nested() != nullptr;
    }
    if (!has_nested) return;
    std::vector<ShardSegment> objects;
    objects.reserve(segments_.size());
    for (const ShardSegment& segment : segments_) {
        const SegmentReader& reader = *segment.reader;
        objects.push_back({reader.nested() != nullptr ? reader.nested() : reader.without_documents(), nullptr, 0});
    }
    nested_.reset(new ShardReader(std::move(objects), segments_[0].reader->file().cache().new_owner(), this));
}

const ShardReader& ShardReader::at_level(uint32_t level) const {
    static const ShardReader kEmpty;
    const ShardReader* reader = this;
    while (reader != nullptr && reader->level_ != level) {
        reader = level < reader->level_ ? reader->parent_ : reader->nested_.get();
    }
    return reader != nullptr ? *reader : kEmpty;
}

DocAddress ShardReader::address_of(DocId shard_doc) const {
    SANDSTORE_CHECK(shard_doc < doc_count_, "doc=", shard_doc, " documents=", doc_count_);
    const auto after = std::partition_point(segments_.begin(), segments_.end(),
                                            [=](const ShardSegment& segment) { return segment.base <= shard_doc; });
    const auto index = static_cast<uint32_t>(after - segments_.begin() - 1);
    return {index, shard_doc - segments_[index].base};
}

std::optional<DocAddress> ShardReader::find_id(std::string_view id) const {
    for (auto index = static_cast<uint32_t>(segments_.size()); index-- > 0;) {
        const std::optional<DocId> doc = segments_[index].reader->find_id(id);
        if (!doc) continue;
        if (!segments_[index].is_live(*doc)) break;  // Older documents with the id were deleted before this one.
        return DocAddress{index, *doc};
    }
    return std::nullopt;
}

std::optional<StoredDocument> ShardReader::get(std::string_view id) const {
    const std::optional<DocAddress> address = find_id(id);
    if (!address) return std::nullopt;
    return segments_[address->segment].reader->document(address->doc);
}

FieldStats ShardReader::field_stats(std::string_view field) const {
    FieldStats total;
    for (const ShardSegment& segment : segments_) {
        const FieldInfo* info = segment.reader->field(field);
        if (info == nullptr) continue;
        total.doc_count += info->stats.doc_count;
        total.sum_total_frequency += info->stats.sum_total_frequency;
        total.sum_doc_frequency += info->stats.sum_doc_frequency;
    }
    return total;
}

}  // namespace sandstore::search
