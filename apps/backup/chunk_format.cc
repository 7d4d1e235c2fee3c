#include "apps/backup/chunk_format.h"

#include "runtime/crc32c.h"
#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr char kChunkMagic[8] = {'S', 'A', 'N', 'D', 'B', 'K', 'C', 'H'};
constexpr uint32_t kChunkVersion = 1;
constexpr size_t kChunkHeaderBytes = 64;

void put(std::string* out, size_t at, uint64_t value, size_t bytes) {
    for (size_t i = 0; i < bytes; ++i) (*out)[at + i] = static_cast<char>(value >> (8 * i));
}

uint64_t get(std::string_view from, size_t at, size_t bytes) {
    uint64_t value = 0;
    for (size_t i = 0; i < bytes; ++i) value |= uint64_t{static_cast<unsigned char>(from[at + i])} << (8 * i);
    return value;
}

std::string chunk_header(const pb::BackupChunk& chunk) {
    std::string header(kChunkHeaderBytes, '\0');
    header.replace(0, sizeof(kChunkMagic), kChunkMagic, sizeof(kChunkMagic));
    put(&header, 8, kChunkVersion, 4);
    put(&header, 12, chunk.crc32c(), 4);
    put(&header, 16, chunk.id().term(), 8);
    put(&header, 24, chunk.id().number(), 8);
    put(&header, 32, chunk.allocated_at_us(), 8);
    put(&header, 40, chunk.length(), 8);
    put(&header, 60, crc32c(std::string_view(header).substr(0, 60)), 4);
    return header;
}

// Empty, or what is wrong. Fills in the checksum.
std::string judge_header(std::string_view header, pb::BackupChunk* chunk) {
    if (header.size() < kChunkHeaderBytes) return "the chunk is truncated";
    if (header.substr(0, 8) != std::string_view(kChunkMagic, 8) || get(header, 60, 4) != crc32c(header.substr(0, 60))) {
        return "the chunk header is damaged";
    }
    if (get(header, 8, 4) != kChunkVersion) return "the chunk has an unsupported format version";
    if (get(header, 16, 8) != chunk->id().term() || get(header, 24, 8) != chunk->id().number() ||
        get(header, 32, 8) != chunk->allocated_at_us() || get(header, 40, 8) != chunk->length()) {
        return "the file contains a different chunk";
    }
    chunk->set_crc32c(static_cast<uint32_t>(get(header, 12, 4)));
    return {};
}

std::string chunk_name(const pb::BackupChunk& chunk) {
    return str_format("%02x/%llx-%llx-%llx.chunk", static_cast<unsigned>(chunk.id().number() & 0xff),
                      static_cast<unsigned long long>(chunk.id().term()),
                      static_cast<unsigned long long>(chunk.id().number()),
                      static_cast<unsigned long long>(chunk.allocated_at_us()));
}

}  // namespace

std::string own_file_of(const pb::BackupChunk& chunk) {
    return "chunks/" + chunk_name(chunk);
}

std::string identity_of(const pb::BackupChunk& chunk) {
    return str_cat(big_endian(chunk.id().term()), big_endian(chunk.id().number()), big_endian(chunk.allocated_at_us()),
                   chunk.length());
}

uint64_t BackupChunkFormat::header_bytes() const {
    return kChunkHeaderBytes + (cipher_ != nullptr ? BackupCipher::kAddedBytes : 0);
}

uint64_t BackupChunkFormat::stored_bytes(const pb::BackupChunk& chunk) const {
    return header_bytes() + chunk.length() + (cipher_ != nullptr ? BackupCipher::kAddedBytes : 0);
}

// The header is encrypted too, because the checksum of a short file would give it away.
Payload BackupChunkFormat::encode(const pb::BackupChunk& chunk, const Payload& bytes) const {
    const std::string header = chunk_header(chunk);
    Payload stored(cipher_ != nullptr ? cipher_->seal(chunk_name(chunk) + " header", header) : header);
    stored.append(cipher_ != nullptr ? Payload(cipher_->seal(chunk_name(chunk), bytes.to_string())) : bytes);
    return stored;
}

std::string BackupChunkFormat::read_header(std::string_view stored, pb::BackupChunk* chunk) const {
    if (cipher_ == nullptr) return judge_header(stored, chunk);
    const auto header = cipher_->open(chunk_name(*chunk) + " header", std::string(stored.substr(0, header_bytes())));
    return header ? judge_header(*header, chunk) : "the chunk header is damaged";
}

std::string BackupChunkFormat::decode(const pb::BackupChunk& chunk, const Payload& stored, uint64_t offset,
                                      Payload* bytes) const {
    *bytes = {};
    if (offset > stored.size() || stored.size() - offset < stored_bytes(chunk)) return "the chunk is truncated";
    pb::BackupChunk written = chunk;
    std::string of_header = read_header(stored.flat_view().substr(offset), &written);
    Payload data = stored.slice(offset + header_bytes(), stored_bytes(chunk) - header_bytes());
    if (cipher_ != nullptr) {
        std::optional<std::string> opened = cipher_->open(chunk_name(chunk), data.to_string());
        if (!opened) return "the chunk failed authentication: it was modified";
        data = Payload(std::move(*opened));
    }
    if (crc32c(data) != chunk.crc32c()) return of_header.empty() ? "the chunk does not match its checksum" : of_header;
    *bytes = std::move(data);
    return of_header;
}

}  // namespace sandstore
