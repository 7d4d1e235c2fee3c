#include "search/store/paged_file.h"

#include <algorithm>

#include "runtime/crc32c.h"
#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/store/file_cursor.h"

namespace sandstore::search {

namespace {

// Pages per sequential read or write: 512 KiB with the default page size.
uint64_t pages_per_transfer(const FileRecord& record) {
    return std::min<uint64_t>(64, kPageBytesMax / record.page_bytes);
}

// Returns the content of a page as it was read from disk.
std::string_view checked_page(const StoreDirectory& directory, const FileRecord& record, uint64_t index,
                              std::string_view page) {
    const std::string_view content = page.substr(0, page.size() - kPageChecksumBytes);
    if (ByteReader(page.substr(content.size())).fixed<uint32_t>() != page_checksum(record.number, index, content)) {
        corrupt("checksum failed in page ", index, " of ", directory.path_of(record.name()));
    }
    return content;
}

uint64_t content_bytes_of(const FileRecord& record) {
    return record.bytes - (record.bytes + record.page_bytes - 1) / record.page_bytes * kPageChecksumBytes;
}

void check_content_range(const PagedFile& file, uint64_t offset, uint64_t length) {
    if (offset > file.content_bytes() || length > file.content_bytes() - offset) {
        corrupt("a segment of ", file.content_bytes(), " bytes refers to ", length, " bytes at offset ", offset);
    }
}

}  // namespace

uint32_t page_checksum(uint64_t file_number, uint64_t page, std::string_view content) {
    const uint64_t address[] = {file_number, page};
    return crc32c(content, crc32c({reinterpret_cast<const char*>(address), sizeof(address)}));
}

void verify_paged_file(StoreDirectory& directory, const FileRecord& record, std::string* content) {
    const uint64_t transfer_bytes = pages_per_transfer(record) * record.page_bytes;
    uint32_t digest = 0;
    for (uint64_t offset = 0; offset < record.bytes; offset += transfer_bytes) {
        const std::string pages =
            directory.read(record.name(), offset, std::min(transfer_bytes, record.bytes - offset));
        for (size_t at = 0; at < pages.size(); at += record.page_bytes) {
            const std::string_view page = std::string_view(pages).substr(at, record.page_bytes);
            const std::string_view checked = checked_page(directory, record, (offset + at) / record.page_bytes, page);
            digest = crc32c(page.substr(checked.size()), digest);
            if (content != nullptr) content->append(checked);
        }
    }
    if (digest == record.digest) return;
    throw_error(500, kCorruptIndex, str_cat(directory.path_of(record.name()), " is not the file that the commit names"),
                Error::Kind::kForeignFile);
}

PagedFile::PagedFile(BlockCache& cache, std::string content)
    : cache_(cache), cache_owner_(cache.new_owner()), content_bytes_(content.size()), memory_(std::move(content)) {
    memory_.append(kReadPaddingBytes, '\0');
    memory_.shrink_to_fit();
}

PagedFile::PagedFile(BlockCache& cache, std::shared_ptr<const StoreFile> file)
    : cache_(cache),
      cache_owner_(cache.new_owner()),
      file_(std::move(file)),
      content_bytes_(content_bytes_of(file_->record)) {}

BlockCache::Block PagedFile::page(uint64_t index) const {
    if (BlockCache::Block cached = cache_.find(cache_owner_, index)) return cached;
    const FileRecord& record = file_->record;
    const uint64_t offset = index * record.page_bytes;
    const std::string page =
        file_->directory->read(record.name(), offset, std::min<uint64_t>(record.page_bytes, record.bytes - offset));
    const std::string_view content = checked_page(*file_->directory, record, index, page);
    auto padded = std::make_shared<std::string>();
    padded->reserve(content.size() + kReadPaddingBytes);
    padded->append(content).append(kReadPaddingBytes, '\0');
    cache_.insert(cache_owner_, index, padded);
    return padded;
}

std::string PagedFile::read_uncached(uint64_t offset, uint64_t length) const {
    check_content_range(*this, offset, length);
    const FileRecord& record = file_->record;
    const uint64_t first = offset / page_content_bytes();
    const uint64_t end = (offset + length + page_content_bytes() - 1) / page_content_bytes();
    const std::string pages =
        file_->directory->read(record.name(), first * record.page_bytes,
                               std::min<uint64_t>(end * record.page_bytes, record.bytes) - first * record.page_bytes);
    std::string content;
    content.reserve(length);
    for (uint64_t index = first, skip = offset % page_content_bytes(); index < end; ++index, skip = 0) {
        const auto page = std::string_view(pages).substr((index - first) * record.page_bytes, record.page_bytes);
        content.append(checked_page(*file_->directory, record, index, page).substr(skip, length - content.size()));
    }
    return content;
}

std::string_view FileCursor::load(uint64_t offset, uint64_t length) {
    check_content_range(*file_, offset, length);
    if (length == 0) {
        static constexpr char kPadding[kReadPaddingBytes] = {};
        return std::string_view(kPadding).substr(0, 0);
    }
    if (file_->file() == nullptr) {
        window_ = file_->memory();
        return window_.substr(offset, length);
    }
    const uint64_t page_bytes = file_->page_content_bytes();
    uint64_t page = offset / page_bytes;
    uint64_t skip = offset % page_bytes;
    if (length <= page_bytes - skip) {
        block_ = file_->page(page);
        window_offset_ = offset - skip;
    } else {
        auto joined = std::make_shared<std::string>();
        joined->reserve(length + kReadPaddingBytes);
        for (; joined->size() < length; ++page, skip = 0) {
            joined->append(*file_->page(page), skip, std::min(page_bytes - skip, length - joined->size()));
        }
        joined->append(kReadPaddingBytes, '\0');
        block_ = std::move(joined);
        window_offset_ = offset;
    }
    window_ = {block_->data(), block_->size() - kReadPaddingBytes};
    return window_.substr(offset - window_offset_, length);
}

PagedWriter::PagedWriter(std::shared_ptr<StoreFile> file)
    : file_(std::move(file)),
      buffer_bytes_max_(pages_per_transfer(file_->record) * (file_->record.page_bytes - kPageChecksumBytes)) {}

void PagedWriter::append_and_flush(std::string_view bytes) {
    while (!bytes.empty()) {
        const std::string_view piece = bytes.substr(0, buffer_bytes_max_ - buffer_.size());
        buffer_.append(piece);
        bytes.remove_prefix(piece.size());
        if (buffer_.size() == buffer_bytes_max_) flush();
    }
}

void PagedWriter::flush() {
    FileRecord& record = file_->record;
    const size_t content_bytes = record.page_bytes - kPageChecksumBytes;
    pages_.clear();
    for (size_t at = 0; at < buffer_.size(); at += content_bytes) {
        const std::string_view content = std::string_view(buffer_).substr(at, content_bytes);
        pages_.append(content);
        ByteWriter(&pages_).fixed(page_checksum(record.number, (flushed_bytes_ + at) / content_bytes, content));
        record.digest = crc32c(std::string_view(pages_).substr(pages_.size() - kPageChecksumBytes), record.digest);
    }
    file_->directory->write(record.name(), record.bytes, pages_);
    record.bytes += pages_.size();
    flushed_bytes_ += buffer_.size();
    buffer_.clear();
}

void PagedWriter::finish() {
    if (is_in_memory()) return;
    if (!buffer_.empty()) flush();
    file_->directory->sync(file_->record.name());
}

std::shared_ptr<const PagedFile> PagedWriter::finish_and_open(BlockCache& cache) {
    finish();
    if (is_in_memory()) return std::make_shared<PagedFile>(cache, std::move(buffer_));
    return std::make_shared<PagedFile>(cache, file_);
}

}  // namespace sandstore::search
