#include "search/store/stored_documents.h"

#include <algorithm>
#include <cstring>

#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/store/segment_reader.h"

namespace sandstore::search {

namespace {

constexpr uint32_t kStoredHeaderBytesMax = 9;
constexpr uint64_t kStoredCacheKeyBit = uint64_t{1} << 63;
constexpr uint32_t kUncachedBlockDocsMax = 2;  // The cache would hold such a block twice, and save little.
constexpr size_t kStoredLengthBytesMax = 5;    // A whole record with its length has at least as many.
constexpr size_t kLargeStoredBlockBytes = 32 << 10;

// Fills in all but the source, and returns that.
std::string_view decode_record_head(std::string_view record, StoredDocument* document) {
    ByteReader reader(record);
    document->version = reader.signed_varint();
    document->seq_no = reader.signed_varint();
    document->id = reader.string();
    document->routing = reader.string();
    return reader.rest();
}

// What the beginning of a block has of its last record.
std::string_view last_record_in(std::string_view records, uint32_t doc_count) {
    for (; records.size() >= kStoredLengthBytesMax; --doc_count) {
        ByteReader reader(records);
        const uint64_t size = reader.varint();
        if (doc_count == 1) return reader.rest();
        records = reader.rest().substr(std::min<uint64_t>(size, reader.rest().size()));
    }
    return {};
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
    StoredDocument document;
    document.source = decode_record_head(record, &document);
    return document;
}

StoredDocument read_stored_document(const PagedFile& file, uint64_t location) {
    const uint64_t offset = location / kStoredBlockDocsMax;
    BlockCache::Block records = file.cache().find(file.cache_owner(), kStoredCacheKeyBit | offset);
    if (records == nullptr) {
        StoredBlock block(file, offset);
        records = std::make_shared<std::string>(block.records());
        if (block.doc_count() > kUncachedBlockDocsMax)
            file.cache().insert(file.cache_owner(), kStoredCacheKeyBit | offset, records);
    }
    ByteReader reader(*records);
    for (uint64_t skip = location % kStoredBlockDocsMax; skip > 0; --skip) reader.string();
    return decode_stored_record(reader.string());
}

StoredDocument read_document_until(const SegmentReader& segment, DocId doc, std::string_view mark,
                                   std::string_view ending) {
    const auto location = static_cast<uint64_t>(*segment.column(segment.info().locations).first(doc));
    StoredBlock block(segment.file(), location / kStoredBlockDocsMax);
    StoredDocument document;
    size_t end = 0;  // No mark starts before it.
    const auto find_mark = [&](std::string_view source) {
        const void* found = memmem(source.data() + end, source.size() - end, mark.data(), mark.size());
        end = found != nullptr ? static_cast<const char*>(found) - source.data()
                               : source.size() - std::min(source.size(), mark.size());
        return found != nullptr;
    };
    if (block.record_bytes() < kLargeStoredBlockBytes || location % kStoredBlockDocsMax + 1 != block.doc_count()) {
        document = read_stored_document(segment.file(), location);
    } else {
        std::string records = block.records([&](std::string_view beginning) {
            const std::string_view record = last_record_in(beginning, block.doc_count());
            return record.size() >= kLargeStoredBlockBytes && find_mark(decode_record_head(record, &document));
        });
        const size_t size = decode_record_head(last_record_in(records, block.doc_count()), &document).size();
        document.source = std::move(records.erase(0, records.size() - size));
    }
    if (find_mark(document.source)) document.source.replace(end, std::string::npos, ending);
    return document;
}

StoredBlock::StoredBlock(const PagedFile& file, uint64_t offset) : file_(file), cursor_(&file), offset_(offset) {
    ByteReader header(cursor_.read(offset, kStoredHeaderBytesMax));
    doc_count_ = header.fixed<uint8_t>();
    uses_dictionary_ = doc_count_ > kStoredBlockDocsMax;
    if (uses_dictionary_) doc_count_ -= kStoredBlockDocsMax;
    const uint64_t record_bytes = uses_dictionary_ ? header.varint() : header.fixed<uint32_t>();
    const uint64_t compressed_bytes = uses_dictionary_ ? header.varint() : header.fixed<uint32_t>();
    if (doc_count_ == 0 || compressed_bytes >= record_bytes ||
        record_bytes > kStoredRecordBytesMax + 2 * kStoredBlockTargetBytesMax) {
        corrupt("a segment has an invalid block of stored documents at offset ", offset);
    }
    header_bytes_ = kStoredHeaderBytesMax - static_cast<uint32_t>(header.rest().size());
    record_bytes_ = static_cast<uint32_t>(record_bytes);
    compressed_bytes_ = static_cast<uint32_t>(compressed_bytes);
}

std::string_view StoredBlock::encoded() {
    return cursor_.read(offset_, header_bytes_ + (is_compressed() ? compressed_bytes_ : record_bytes_));
}

std::string StoredBlock::records(const std::function<bool(std::string_view)>& is_enough) {
    const std::string_view data = encoded().substr(header_bytes_);
    return is_compressed() ? decompress_sources(file_, data, record_bytes_, uses_dictionary_, is_enough)
                           : std::string(data);
}

void StoredWriter::use_dictionary(const SourceDictionary& dictionary) {
    if (dictionary.empty()) return;
    dictionary.write(out_);
    compressor_.emplace(dictionary.content);
    has_dictionary_ = true;
    block_bytes_ = dictionary.block_bytes;
    block_docs_max_ = kStoredBlockDocsMax - 1;
}

void StoredWriter::add(std::string_view record) {
    ByteWriter(&records_).string(record);
    if (++doc_count_ == block_docs_max_ || records_.size() >= block_bytes_) end_block();
}

bool StoredWriter::should_copy(const StoredBlock& block) const {
    return block.record_bytes() >= block_bytes_ / 2 || block.doc_count() == block_docs_max_;
}

void StoredWriter::copy(StoredBlock& block) {
    end_block();
    note_block(block.doc_count());
    out_->append(block.encoded());
}

void StoredWriter::note_block(uint32_t doc_count) {
    written_.push_back(out_->offset() * kStoredBlockDocsMax + doc_count - 1);
}

void StoredWriter::end_block() {
    if (doc_count_ == 0) return;
    std::string_view compressed;
    // A merge will soon rewrite a small block of an in-memory segment, so compressing it would only slow refreshes.
    if (!out_->is_in_memory() || records_.size() >= block_bytes_ / 2 || doc_count_ == block_docs_max_) {
        if (!compressor_) compressor_.emplace("");
        compressed = compressor_->compress(records_);
    }
    std::string header;
    ByteWriter writer(&header);
    if (has_dictionary_) {
        writer.fixed(static_cast<uint8_t>(kStoredBlockDocsMax + doc_count_));
        writer.varint(records_.size());
        writer.varint(compressed.size());
    } else {
        writer.fixed(static_cast<uint8_t>(doc_count_));
        writer.fixed(static_cast<uint32_t>(records_.size()));
        writer.fixed(static_cast<uint32_t>(compressed.size()));
    }
    note_block(doc_count_);
    out_->append(header);
    out_->append(compressed.empty() ? std::string_view(records_) : compressed);
    records_.clear();
    doc_count_ = 0;
}

std::vector<uint64_t> StoredWriter::finish() {
    end_block();
    compressor_.reset();
    return std::move(written_);
}

}  // namespace sandstore::search
