#include "search/store/segment_writer.h"

#include "search/store/bloom_filter.h"
#include "search/store/file_header.h"

namespace sandstore::search {

std::optional<DocId> decode_id_payload(std::string_view payload, uint32_t doc_count) {
    if (payload.empty()) return std::nullopt;
    const uint64_t doc = ByteReader(payload).varint();
    if (doc >= doc_count) corrupt("an id refers to document ", doc, " in a segment of ", doc_count);
    return static_cast<DocId>(doc);
}

SegmentWriter::SegmentWriter(PagedWriter* out, uint32_t doc_count, const StoreOptions& options)
    : out_(out),
      options_(options),
      stored_(out, options.stored_block_bytes),
      postings_(out, options.postings_group_blocks) {
    info_.doc_count = doc_count;
    info_.postings_group_blocks = options.postings_group_blocks;
    info_.column_block_docs = options.column_block_docs;
    info_.bloom_blocks = BloomKey::blocks_for(doc_count);
    bloom_filter_.resize(info_.bloom_blocks * BloomKey::kBlockBytes);
    out_->append(store_file_header(kSegmentMagic));
}

void SegmentWriter::finish_stored() {
    ColumnWriter locations = new_column();
    DocId doc = 0;
    for (const uint64_t last : stored_.finish()) {
        for (uint64_t location = last - last % kStoredBlockDocsMax; location <= last; ++location) {
            locations.add(doc++, static_cast<int64_t>(location));
        }
    }
    info_.locations = locations.finish();
}

void SegmentWriter::add_id(DictionaryWriter& ids, std::string_view id, std::optional<DocId> last_doc) {
    payload_.clear();
    if (last_doc) ByteWriter(&payload_).varint(*last_doc);
    ids.add(id, payload_);
    const BloomKey key(id);
    key.add_to(&bloom_filter_[key.block_offset(info_.bloom_blocks)]);
}

void SegmentWriter::finish_term(DictionaryWriter& terms, std::string_view term, FieldStats* stats) {
    const TermInfo info = postings_.finish();
    if (info.doc_frequency == 0) return;
    payload_.clear();
    encode_term_info(info, &payload_);
    terms.add(term, payload_);
    stats->sum_doc_frequency += info.doc_frequency;
    stats->sum_total_frequency += info.total_frequency;
}

void SegmentWriter::finish() {
    info_.bloom_offset = out_->offset();
    out_->append(bloom_filter_);
    std::string footer = info_.encode();
    ByteWriter(&footer).fixed(out_->offset());
    out_->append(footer);
}

}  // namespace sandstore::search
