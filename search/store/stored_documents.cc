#include "search/store/stored_documents.h"

#include <zstd.h>

#include <new>

#include "search/base/bytes.h"
#include "search/base/error.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kStoredHeaderBytes = 9;
constexpr int kStoredZstdLevel = 1;
constexpr uint64_t kStoredCacheKeyBit = uint64_t{1} << 63;

// Creating a context costs about as much as decompressing a block. It carries nothing from one call to the next.
ZSTD_DCtx* decompression_context() {
    thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
    if (context == nullptr) throw std::bad_alloc();
    return context.get();
}

}  // namespace

std::string encode_stored_record(const StoredDocument& document) {
    std::string record;
    record.reserve(document.id.size() + document.routing.size() + document.source.size() + 24);
    ByteWriter writer(&record);
    writer.signed_varint(document.version);
    writer.signed_varint(document.seq_no);
    writer.string(document.id);
    writer.string(document.routing);
    writer.raw(document.source);
    return record;
}

StoredDocument decode_stored_record(std::string_view record) {
    ByteReader reader(record);
    StoredDocument document;
    document.version = reader.signed_varint();
    document.seq_no = reader.signed_varint();
    document.id = reader.string();
    document.routing = reader.string();
    document.source = reader.rest();
    return document;
}

StoredDocument read_stored_document(const PagedFile& file, uint64_t location) {
    const uint64_t offset = location / kStoredBlockDocsMax;
    BlockCache::Block records = file.cache().find(file.cache_owner(), kStoredCacheKeyBit | offset);
    if (records == nullptr) {
        records = std::make_shared<std::string>(StoredBlock(file, offset).records());
        file.cache().insert(file.cache_owner(), kStoredCacheKeyBit | offset, records);
    }
    ByteReader reader(*records);
    for (uint64_t skip = location % kStoredBlockDocsMax; skip > 0; --skip) reader.string();
    return decode_stored_record(reader.string());
}

StoredBlock::StoredBlock(const PagedFile& file, uint64_t offset) : cursor_(&file), offset_(offset) {
    ByteReader header(cursor_.read(offset, kStoredHeaderBytes));
    doc_count_ = header.fixed<uint8_t>();
    record_bytes_ = header.fixed<uint32_t>();
    compressed_bytes_ = header.fixed<uint32_t>();
    if (doc_count_ == 0 || doc_count_ > kStoredBlockDocsMax || compressed_bytes_ >= record_bytes_ ||
        record_bytes_ > kStoredRecordBytesMax + 2 * kStoredBlockTargetBytesMax) {
        corrupt("a segment has an invalid block of stored documents at offset ", offset);
    }
}

std::string_view StoredBlock::encoded() {
    return cursor_.read(offset_, kStoredHeaderBytes + (is_compressed() ? compressed_bytes_ : record_bytes_));
}

std::string StoredBlock::records() {
    const std::string_view data = encoded().substr(kStoredHeaderBytes);
    if (!is_compressed()) return std::string(data);
    if (ZSTD_getFrameContentSize(data.data(), data.size()) == record_bytes_) {
        std::string records(record_bytes_, '\0');
        const size_t size =
            ZSTD_decompressDCtx(decompression_context(), records.data(), records.size(), data.data(), data.size());
        if (size == records.size()) return records;
    }
    corrupt("cannot decompress a segment's stored documents at offset ", offset_);
}

void StoredWriter::FreeContext::operator()(ZSTD_CCtx_s* context) const {
    ZSTD_freeCCtx(context);
}

void StoredWriter::add(std::string_view record) {
    ByteWriter(&records_).string(record);
    if (++doc_count_ == kStoredBlockDocsMax || records_.size() >= block_bytes_) end_block();
}

bool StoredWriter::should_copy(const StoredBlock& block) const {
    return block.record_bytes() >= block_bytes_ / 2 || block.doc_count() == kStoredBlockDocsMax;
}

void StoredWriter::copy(StoredBlock& block) {
    end_block();
    written_.push_back({out_->offset(), block.doc_count()});
    out_->append(block.encoded());
}

void StoredWriter::end_block() {
    if (doc_count_ == 0) return;
    size_t compressed_bytes = 0;
    // A merge will soon rewrite a small block of an in-memory segment, so compressing it would only slow refreshes.
    if (!out_->is_in_memory() || records_.size() >= block_bytes_ / 2 || doc_count_ == kStoredBlockDocsMax) {
        if (context_ == nullptr) context_.reset(ZSTD_createCCtx());
        if (context_ == nullptr) throw std::bad_alloc();
        compressed_.resize(ZSTD_compressBound(records_.size()));
        compressed_bytes = ZSTD_compressCCtx(context_.get(), compressed_.data(), compressed_.size(), records_.data(),
                                             records_.size(), kStoredZstdLevel);
        if (ZSTD_isError(compressed_bytes) != 0 || compressed_bytes >= records_.size()) compressed_bytes = 0;
    }
    std::string header;
    ByteWriter writer(&header);
    writer.fixed(static_cast<uint8_t>(doc_count_));
    writer.fixed(static_cast<uint32_t>(records_.size()));
    writer.fixed(static_cast<uint32_t>(compressed_bytes));
    written_.push_back({out_->offset(), doc_count_});
    out_->append(header);
    out_->append(compressed_bytes == 0 ? records_ : std::string_view(compressed_).substr(0, compressed_bytes));
    records_.clear();
    doc_count_ = 0;
}

std::vector<StoredWriter::Written> StoredWriter::finish() {
    end_block();
    return std::move(written_);
}

}  // namespace sandstore::search
