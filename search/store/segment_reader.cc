#include "search/store/segment_reader.h"

#include <algorithm>

#include "search/store/bloom_filter.h"
#include "search/store/file_header.h"
#include "search/store/paged_file.h"
#include "search/store/segment_writer.h"
#include "search/store/stored_documents.h"

namespace sandstore::search {

SegmentReader::SegmentReader(std::shared_ptr<const PagedFile> file) : file_(std::move(file)) {
    FileCursor cursor(file_.get());
    ByteReader header(cursor.read(0, kStoreHeaderBytes));
    check_store_file_header(header, kSegmentMagic);
    open(file_->content_bytes(), 0);
    memory_bytes_ += sizeof(PagedFile) + (is_in_memory() ? bytes() : 0);
}

SegmentReader::SegmentReader(std::shared_ptr<const PagedFile> file, uint64_t end, uint32_t level)
    : file_(std::move(file)) {
    if (end != 0) open(end, level);
}

void SegmentReader::open(uint64_t end, uint32_t level) {
    constexpr uint32_t kNestedLevelsMax = 128;  // More than a mapping can have.
    FileCursor cursor(file_.get());
    end -= sizeof(uint64_t);
    const auto offset = ByteReader(cursor.read(end, sizeof(uint64_t))).fixed<uint64_t>();
    info_ = SegmentInfo::decode(cursor.read(offset, end - offset), offset);
    memory_bytes_ = sizeof(*this) + info_.memory_bytes();
    if (info_.nested_end == 0) return;
    if (level == kNestedLevelsMax) corrupt("a segment has more than ", kNestedLevelsMax, " levels of nested objects");
    nested_ = std::make_shared<SegmentReader>(file_, info_.nested_end, level + 1);
    if (info_.nested_ends.max != nested_->doc_count()) corrupt("a segment has a wrong number of nested objects");
    memory_bytes_ += nested_->memory_bytes();
}

std::shared_ptr<const SegmentReader> SegmentReader::without_documents() const {
    return std::make_shared<SegmentReader>(file_, 0, 0);
}

bool SegmentReader::is_in_memory() const {
    return file_->file() == nullptr;
}

uint64_t SegmentReader::bytes() const {
    return is_in_memory() ? file_->content_bytes() : file_->file()->record.bytes;
}

const FieldInfo* SegmentReader::field(std::string_view name) const {
    const auto found = std::partition_point(info_.fields.begin(), info_.fields.end(),
                                            [name](const FieldInfo& field) { return field.name < name; });
    return found != info_.fields.end() && found->name == name ? &*found : nullptr;
}

TermCursor SegmentReader::terms(std::string_view field) const {
    const FieldInfo* info = this->field(field);
    return info == nullptr ? TermCursor() : TermCursor(file_.get(), *info);
}

std::optional<TermInfo> SegmentReader::find_term(std::string_view field, std::string_view term) const {
    TermCursor cursor = terms(field);
    if (!cursor.seek_exact(term)) return std::nullopt;
    return cursor.info();
}

Postings SegmentReader::postings(const TermInfo& term) const {
    return {file_.get(), info_.doc_count, info_.postings_group_blocks, term};
}

Postings SegmentReader::docs_with_field(std::string_view field) const {
    const FieldInfo* info = this->field(field);
    return postings(info == nullptr ? TermInfo() : info->present);
}

NumericColumn SegmentReader::column(const ColumnInfo& info) const {
    return {file_.get(), info_.doc_count, info_.column_block_docs, info};
}

StringColumn SegmentReader::column(const StringColumnInfo& info) const {
    return {column(info.ordinals), DictionaryCursor(file_.get(), &info.dictionary)};
}

NumericColumn SegmentReader::numbers(std::string_view field) const {
    const FieldInfo* info = this->field(field);
    return column(info == nullptr ? ColumnInfo() : info->numbers);
}

StringColumn SegmentReader::strings(std::string_view field) const {
    const FieldInfo* info = this->field(field);
    return info == nullptr ? StringColumn(column(ColumnInfo()), DictionaryCursor()) : column(info->strings);
}

std::string SegmentReader::id(DocId doc) const {
    StringColumn column = ids();
    return std::string(column.value(*column.ordinals().first(doc)));
}

DocumentVersion SegmentReader::version(DocId doc) const {
    return {*versions().first(doc), *seq_nos().first(doc)};
}

std::optional<DocId> SegmentReader::find_id(std::string_view id) const {
    const BloomKey key(id);
    FileCursor filter(file_.get());
    const uint64_t offset = info_.bloom_offset + key.block_offset(info_.bloom_blocks);
    if (!key.may_be_in(filter.read(offset, BloomKey::kBlockBytes).data())) return std::nullopt;
    DictionaryCursor dictionary(file_.get(), &info_.ids.dictionary);
    if (!dictionary.seek_exact(id)) return std::nullopt;
    return decode_id_payload(dictionary.payload(), doc_count());
}

StoredDocument SegmentReader::document(DocId doc) const {
    return read_stored_document(*file_, static_cast<uint64_t>(*column(info_.locations).first(doc)));
}

}  // namespace sandstore::search
