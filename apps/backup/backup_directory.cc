#include "apps/backup/backup_directory.h"

#include <json/json.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <sstream>
#include <stdexcept>

#include "apps/backup/local_storage.h"
#include "apps/backup/scratch_env.h"
#include "runtime/crc32c.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr char kChunkMagic[8] = {'S', 'A', 'N', 'D', 'B', 'K', 'C', 'H'};
constexpr uint32_t kChunkVersion = 1;
constexpr uint32_t kEncryptedFormat = 3;  // Of a directory: older programs must not add plain backups to it.
constexpr uint64_t kDescriptionBytesMax = 64 << 10;
constexpr const char* kUnfinishedMark = "unfinished";
constexpr size_t kChunkHeaderBytes = 64;
constexpr std::string_view kManifestSuffix = ".manifest";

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

std::string manifest_name(const std::string& backup_id) {
    return str_cat("backups/", backup_id, kManifestSuffix);
}

std::string chunk_name(const pb::BackupChunk& chunk) {
    return str_format("%02x/%llx-%llx-%llx.chunk", static_cast<unsigned>(chunk.id().number() & 0xff),
                      static_cast<unsigned long long>(chunk.id().term()),
                      static_cast<unsigned long long>(chunk.id().number()),
                      static_cast<unsigned long long>(chunk.allocated_at_us()));
}

std::string chunk_file(const pb::BackupChunk& chunk) {
    return "chunks/" + chunk_name(chunk);
}

}  // namespace

// --- The directory ---------------------------------------------------------------------------------------------------

std::unique_ptr<BackupDirectory> BackupDirectory::open(const std::string& path, Use use, const std::string& cluster_id,
                                                       std::string* error, const BackupOrigin* origin) {
    std::unique_ptr<BackupDirectory> opened(new BackupDirectory);
    opened->path_ = path;
    opened->storage_ = path.starts_with("s3:") ? open_backup_bucket(path, origin) : local_backup_storage(path);
    BackupStorage& storage = *opened->storage_;
    const std::string about = storage.address_of(BackupStorage::kDescriptionName);
    BackupStorage::Range description;
    const int failed = storage.read(BackupStorage::kDescriptionName, 0, kDescriptionBytesMax, &description);
    if (failed == ENOENT || failed == ENOTDIR) {
        const std::string problem = cluster_id.empty() ? "not a backup directory (sandstore-backup.json is missing)"
                                                       : opened->initialize(cluster_id, &description.bytes);
        if (!problem.empty()) {
            *error = str_cat(path, ": ", problem);
            return nullptr;
        }
    } else if (failed != 0) {
        *error = str_cat(about, ": ", strerror(failed));
        return nullptr;
    }
    std::istringstream file(description.bytes);
    Json::Value facts;
    std::string why;
    if (!Json::parseFromStream(Json::CharReaderBuilder(), file, &facts, &why) || !facts.isObject() ||
        !facts["format"].isUInt() || !facts["cluster_id"].isString()) {
        *error = str_cat(about, ": damaged");
        return nullptr;
    }
    const std::string sealed_key = facts["key"].isString() ? facts["key"].asString() : "";
    if (facts["format"].asUInt() != (sealed_key.empty() ? kBackupFormat : kEncryptedFormat)) {
        *error =
            str_cat(about, ": has format ", facts["format"].asUInt(), "; this program supports format ", kBackupFormat);
        return nullptr;
    }
    opened->cluster_id_ = facts["cluster_id"].asString();
    if (!cluster_id.empty() && cluster_id != opened->cluster_id_) {
        *error = str_cat(path, ": holds backups of cluster ", opened->cluster_id_, ", not of ", cluster_id,
                         ": give each cluster its own directory");
        return nullptr;
    }
    // A node's ENABLE_ENCRYPTION does not prevent reading older, unencrypted backups in the same environment.
    const bool needs_no_key =
        sealed_key.empty() && use != Use::kWrite && flag_source("encryption_key") == "environment ENCRYPTION_KEY";
    if (const std::string problem = needs_no_key ? "" : opened->unlock(sealed_key); !problem.empty()) {
        *error = str_cat(path, ": ", problem);
        return nullptr;
    }
    if (const std::string problem = use == Use::kWrite ? storage.lock() : ""; !problem.empty()) {
        *error = str_cat(path, ": ", problem);
        return nullptr;
    }
    encrypt_scratch_files(opened->cipher_);
    BackupStorage::Range mark;
    opened->was_unfinished_ = storage.read(kUnfinishedMark, 0, 1, &mark) != ENOENT;
    return opened;
}

std::string BackupDirectory::initialize(const std::string& cluster_id, std::string* description) {
    if (!storage_->is_empty()) return "not empty and not a backup directory";
    std::string sealed_key;
    cipher_ = program_backup_cipher(&sealed_key);
    Json::Value facts;
    facts["format"] = cipher_ ? kEncryptedFormat : kBackupFormat;
    if (cipher_) facts["key"] = sealed_key;
    facts["cluster_id"] = cluster_id;
    *description = Json::writeString(Json::StreamWriterBuilder(), facts);
    const int failed = storage_->initialize(*description);
    return failed == 0 ? "" : strerror(failed);
}

std::string BackupDirectory::unlock(std::string sealed_key) {
    const bool is_encrypted = !sealed_key.empty();
    try {
        if (!cipher_) cipher_ = program_backup_cipher(&sealed_key);
    } catch (const std::runtime_error& problem) {
        return problem.what();
    }
    if (is_encrypted == (cipher_ != nullptr)) return "";
    return is_encrypted ? "these backups are encrypted: set --encryption-key-file or --encryption-key-command"
                        : "these backups are not encrypted, but a key was given; omit the key or use another directory";
}

std::vector<std::string> BackupDirectory::backup_ids() const {
    std::vector<std::string> ids;
    const int error = storage_->list("backups", [&ids](const std::string& path, uint64_t) {
        const std::string name = path.substr(path.find('/') + 1);
        if (name.ends_with(kManifestSuffix) && name.find('/') == std::string::npos)
            ids.push_back(name.substr(0, name.size() - kManifestSuffix.size()));
    });
    // With an incomplete list, garbage collection would delete chunks that are in use.
    if (error != 0) throw std::runtime_error(str_cat(storage_->address_of("backups"), ": ", strerror(error)));
    std::ranges::sort(ids);
    return ids;
}

std::unique_ptr<ManifestReader> BackupDirectory::read_manifest(const std::string& backup_id, std::string* error) const {
    return ManifestReader::open(*storage_, manifest_name(backup_id), error, cipher_.get());
}

ManifestWriter BackupDirectory::write_manifest(const std::string& backup_id) const {
    return {*storage_, manifest_name(backup_id), cipher_.get()};
}

int BackupDirectory::remove_manifest(const std::string& backup_id) {
    return storage_->remove(manifest_name(backup_id));
}

std::string BackupDirectory::new_backup_id(uint64_t wall_us) const {
    const auto seconds = static_cast<time_t>(wall_us / 1'000'000);
    tm parts{};
    gmtime_r(&seconds, &parts);
    char text[32];
    std::strftime(text, sizeof(text), "%Y%m%dT%H%M%S", &parts);
    return str_cat(text, str_format(".%06uZ", static_cast<unsigned>(wall_us % 1'000'000)));
}

int BackupDirectory::begin() {
    return storage_->upload(kUnfinishedMark)->commit();
}

int BackupDirectory::sync() {
    return storage_->sync();
}

int BackupDirectory::finish() {
    const int error = storage_->remove(kUnfinishedMark);
    return error != 0 && error != ENOENT ? error : sync();
}

// --- Chunks ----------------------------------------------------------------------------------------------------------

std::string BackupDirectory::chunk_path(const pb::BackupChunk& chunk) const {
    return storage_->address_of(chunk_file(chunk));
}

// It is sealed too: the checksum of a short file would give it away.
std::string BackupDirectory::read_header(std::string_view begin, pb::BackupChunk* chunk) const {
    if (!cipher_) return judge_header(begin, chunk);
    const auto header =
        cipher_->open(chunk_name(*chunk) + " header", std::string(begin.substr(0, kChunkHeaderBytes + added_bytes())));
    return header ? judge_header(*header, chunk) : "the chunk header is damaged";
}

std::string BackupDirectory::check_chunk(pb::BackupChunk* chunk, bool read_all) const {
    BackupStorage::Range header;
    const int error = storage_->read(chunk_file(*chunk), 0, kChunkHeaderBytes + added_bytes(), &header);
    if (error != 0) return error == ENOENT ? kMissing : strerror(error);
    std::string problem = read_header(header.bytes, chunk);
    if (problem.empty() && header.file_bytes != stored_bytes(*chunk)) problem = "the chunk has the wrong length";
    std::string bytes;
    if (problem.empty() && read_all) read_chunk(*chunk, &bytes, &problem);
    return problem;
}

int BackupDirectory::write_chunk(pb::BackupChunk* chunk, const Payload& bytes) {
    chunk->set_crc32c(crc32c(bytes));
    const std::string header = chunk_header(*chunk);
    Payload stored(cipher_ ? cipher_->seal(chunk_name(*chunk) + " header", header) : header);
    stored.append(cipher_ ? Payload(cipher_->seal(chunk_name(*chunk), bytes.to_string())) : bytes);
    return storage_->write(chunk_file(*chunk), stored);
}

uint64_t BackupDirectory::stored_bytes(const pb::BackupChunk& chunk) const {
    return kChunkHeaderBytes + 2 * added_bytes() + chunk.length();
}

void BackupDirectory::check_ahead(const pb::BackupChunk& chunk) const {
    storage_->read_ahead(chunk_file(chunk), kChunkHeaderBytes + added_bytes());
}

void BackupDirectory::read_ahead(const pb::BackupChunk& chunk) const {
    storage_->read_ahead(chunk_file(chunk), stored_bytes(chunk));
}

bool BackupDirectory::read_chunk(const pb::BackupChunk& chunk, std::string* bytes, std::string* problem) const {
    const auto fail = [problem](std::string_view what) {
        *problem = what;
        return false;
    };
    BackupStorage::Range stored;
    const int error = storage_->read(chunk_file(chunk), 0, stored_bytes(chunk), &stored);
    if (error != 0) return fail(error == ENOENT ? kMissing : strerror(error));
    *bytes = std::move(stored.bytes);
    pb::BackupChunk written = chunk;
    if (std::string wrong = read_header(*bytes, &written); !wrong.empty()) return fail(wrong);
    if (stored.file_bytes != stored_bytes(chunk)) return fail("the chunk has the wrong length");
    bytes->erase(0, kChunkHeaderBytes + added_bytes());
    if (cipher_) {
        std::optional<std::string> opened = cipher_->open(chunk_name(chunk), std::move(*bytes));
        if (!opened) return fail("the chunk failed authentication: it was modified");
        *bytes = std::move(*opened);
    }
    if (crc32c(*bytes) != chunk.crc32c() || written.crc32c() != chunk.crc32c()) {
        return fail("the chunk does not match its checksum");
    }
    return true;
}

bool BackupDirectory::collect_garbage(uint64_t* removed, uint64_t* removed_bytes, std::string* error) {
    ScratchMap<std::string> needed;
    for (const std::string& id : backup_ids()) {
        BackupChunks chunks;
        const std::unique_ptr<ManifestReader> reader = read_manifest(id, error);
        if (reader == nullptr) return false;
        if (!reader->read_chunks(&chunks)) {
            *error = reader->problem();
            return false;
        }
        for (size_t i = 0; i < chunks.size(); ++i) needed.put(chunk_file(chunks[i]));
    }
    int failed = storage_->list("chunks", [&](const std::string& name, uint64_t bytes) {
        const bool is_ours =
            std::ranges::count(name, '/') == 2 && (name.ends_with(".chunk") || name.ends_with(".chunk.tmp"));
        if (!is_ours || needed.contains(name) || storage_->remove(name) != 0) return;
        ++*removed;
        *removed_bytes += bytes;
    });
    if (failed == 0) failed = sync();
    if (failed != 0) throw std::runtime_error(str_cat(storage_->address_of("chunks"), ": ", strerror(failed)));
    return true;
}

}  // namespace sandstore
