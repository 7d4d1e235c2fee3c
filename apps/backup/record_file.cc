#include "apps/backup/record_file.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "actors/log/little_endian.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kRecordWriteBytes = size_t{1} << 20;
constexpr uint64_t kRecordBlockBytesMin = uint64_t{512} << 10;
constexpr uint64_t kRecordBlockBytesMax = uint64_t{4} << 20;
constexpr uint64_t kRecordHeadBytes = 8;              // Its length and its checksum.
constexpr uint32_t kGuessedRecordBytesMax = 1 << 20;  // Bounds the cost of each offset that skip_damage() tries.
constexpr std::string_view kRecordFileMagic(kManifestMagic, sizeof(kManifestMagic));

std::string record_place(std::string_view name, uint64_t number) {
    return str_cat(name.substr(name.rfind('/') + 1), " ", number);
}

}  // namespace

std::string encode_backup_record(const pb::BackupRecord& record, std::string_view name, uint64_t number,
                                 const BackupCipher* cipher) {
    std::string body = record.SerializeAsString();
    if (cipher != nullptr) body = cipher->seal(record_place(name, number), body);
    SANDSTORE_CHECK(body.size() <= kManifestRecordBytesMax, "bytes=", body.size());
    std::string head;
    append_integer<uint32_t>(&head, static_cast<uint32_t>(body.size()));
    append_integer<uint32_t>(&head, crc32c(body, crc32c(head)));
    return str_cat(number == 0 ? kRecordFileMagic : "", head, body);
}

RecordFileWriter::RecordFileWriter(BackupStorage& storage, const std::vector<std::string>& names,
                                   const BackupCipher* cipher)
    : path_(storage.address_of(names.at(0))), cipher_(cipher) {
    for (const std::string& name : names) copies_.push_back(storage.upload(name));
}

void RecordFileWriter::add(const pb::BackupRecord& record) {
    buffer_ += encode_backup_record(record, path_, records_++, cipher_);
    if (buffer_.size() >= kRecordWriteBytes) write_out();
}

void RecordFileWriter::write_out() {
    for (const auto& copy : copies_) {
        if (error_ == 0) error_ = copy->append(buffer_);
    }
    buffer_.clear();
}

bool RecordFileWriter::finish(std::string* error) {
    pb::BackupRecord trailer;
    trailer.mutable_trailer()->set_records(records_);
    add(trailer);
    write_out();
    for (const auto& copy : copies_) {
        if (error_ == 0) error_ = copy->commit();
    }
    if (error_ != 0) *error = str_cat(path_, ": ", strerror(error_));
    return error_ == 0;
}

RecordFileReader::RecordFileReader(BackupStorage& storage, std::string first_name,
                                   const std::vector<std::string>& copies, const BackupCipher* cipher)
    : storage_(storage), first_name_(std::move(first_name)), cipher_(cipher) {
    for (const std::string& name : copies) copies_.push_back({name});
}

std::string_view RecordFileReader::bytes_at(Copy* copy, uint64_t offset, uint64_t length) {
    BackupStorage::Range& block = copy->block;
    if (copy->error != 0 || (block.file_bytes != 0 && offset + length > block.file_bytes)) return {};
    if (offset < copy->block_offset || offset + length > copy->block_offset + block.bytes.size()) {
        const uint64_t wanted = length + std::clamp(offset, kRecordBlockBytesMin, kRecordBlockBytesMax);
        copy->block_offset = offset;
        copy->error = storage_.read(copy->name, offset, wanted, &block);
        if (copy->error != 0 || block.bytes.size() < length) return {};
    }
    return std::string_view(block.bytes).substr(offset - copy->block_offset, length);
}

// Returns null and advances, or what is wrong. Up to `skipped_max` records may be lost before this one.
const char* RecordFileReader::read_at(Copy* copy, uint64_t offset, uint64_t skipped_max, pb::BackupRecord* record) {
    const std::string_view head = bytes_at(copy, offset, kRecordHeadBytes);
    if (head.empty()) return "unexpected end of file";
    const auto length = get_integer<uint32_t>(head.data());
    const auto checksum = get_integer<uint32_t>(head.data() + sizeof(length));
    if (length > (offset == offset_ ? kManifestRecordBytesMax : kGuessedRecordBytesMax)) return "a record is truncated";
    const std::string_view whole = bytes_at(copy, offset, kRecordHeadBytes + length);
    if (whole.empty()) return "a record is truncated";
    std::string_view body = whole.substr(kRecordHeadBytes);
    if (crc32c(body, crc32c(whole.substr(0, sizeof(length)))) != checksum) return "a checksum does not match";
    std::optional<std::string> opened;
    uint64_t number = records_;
    for (; cipher_ != nullptr; ++number) {
        if (number > records_ + skipped_max) return "a record was modified or belongs to another backup";
        opened = cipher_->open(record_place(first_name_, number), std::string(body));
        if (opened) break;
    }
    if (opened) body = *opened;
    if (!record->ParseFromArray(body.data(), static_cast<int>(body.size()))) return "a record cannot be parsed";
    offset_ = offset + whole.size();
    records_ = number + 1;
    return nullptr;
}

std::string RecordFileReader::next(pb::BackupRecord* record) {
    std::string first_problem;
    for (size_t tried = 0; tried < copies_.size(); ++tried, current_ = (current_ + 1) % copies_.size()) {
        Copy& copy = copies_[current_];
        const bool lacks_magic = records_ == 0 && bytes_at(&copy, 0, kRecordFileMagic.size()) != kRecordFileMagic;
        const char* problem = lacks_magic ? "not a file of a backup" : read_at(&copy, offset_, 0, record);
        if (problem == nullptr) return "";
        if (tried == 0) first_problem = copy.error != 0 ? strerror(copy.error) : problem;
    }
    return first_problem;
}

// Either the length or the checksum of a damaged record can show where it ends.
bool RecordFileReader::is_end_of_first(Copy* copy, uint64_t end) {
    const uint64_t bytes = end - kRecordFileMagic.size();
    const std::string_view first =
        bytes > kManifestRecordBytesMax ? "" : bytes_at(copy, kRecordFileMagic.size(), bytes);
    if (first.size() < kRecordHeadBytes) return false;
    std::string length;
    append_integer<uint32_t>(&length, static_cast<uint32_t>(bytes - kRecordHeadBytes));
    return first.starts_with(length) ||
           get_integer<uint32_t>(&first[length.size()]) == crc32c(first.substr(kRecordHeadBytes), crc32c(length));
}

bool RecordFileReader::skip_damage(pb::BackupRecord* record) {
    const bool is_at_start = records_ == 0;
    bool has_more = true;
    for (uint64_t at = offset_; std::exchange(has_more, false); ++at) {
        for (Copy& copy : copies_) {
            if (copy.error != 0 || at >= copy.block.file_bytes) continue;
            has_more = true;
            if (read_at(&copy, at, (at - offset_) / BackupCipher::kAddedBytes, record) != nullptr) continue;
            has_skipped_only_first_ = is_at_start && is_end_of_first(&copy, at);
            return true;
        }
    }
    return false;
}

bool RecordFileReader::is_missing() const {
    return std::ranges::all_of(copies_, [](const Copy& copy) { return copy.error == ENOENT; });
}

bool RecordFileReader::ends_with(const pb::BackupTrailer& last) const {
    // Bytes after the trailer harm nothing. They are reported when a copy is read alone.
    return last.records() + 1 == records_ && (copies_.size() > 1 || copies_[0].block.file_bytes == offset_);
}

std::string RecordFileReader::read_all(const std::function<void(const pb::BackupRecord&)>& visit) {
    for (pb::BackupRecord record;; visit(record)) {
        if (const std::string problem = next(&record); !problem.empty())
            return str_cat("damaged at offset ", offset_, ": ", problem);
        if (record.has_trailer()) return ends_with(record.trailer()) ? "" : "damaged: it does not match its trailer";
    }
}

}  // namespace sandstore
