#include "apps/backup/backup_directory.h"

#include <json/json.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <sstream>
#include <stdexcept>

#include "apps/backup/backup_tools.h"
#include "apps/backup/checksum_line.h"
#include "apps/backup/local_storage.h"
#include "apps/backup/manifest_salvage.h"
#include "apps/backup/scratch_env.h"
#include "runtime/event_runtime.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint32_t kEncryptedFormat = 3;  // Of a directory: older programs must not add plain backups to it.
constexpr uint64_t kDescriptionBytesMax = 64 << 10;
constexpr uint64_t kBackupClockSkewMaxUs = 600'000'000;
constexpr const char* kUnfinishedMark = "unfinished";
constexpr const char* kDescriptionCopy = "sandstore-backup.copy";
constexpr std::string_view kManifestSuffix = ".manifest";
constexpr std::string_view kManifestCopySuffix = ".copy";

std::vector<std::string> manifest_names(const std::string& backup_id) {
    return {str_cat("backups/", backup_id, kManifestSuffix), str_cat("backups/", backup_id, kManifestCopySuffix)};
}

bool are_equal_files(BackupStorage& storage, const std::string& one, const std::string& other) {
    constexpr uint64_t kComparedBytes = uint64_t{8} << 20;
    BackupStorage::Range left;
    BackupStorage::Range right;
    for (uint64_t at = 0; at == 0 || at < left.file_bytes; at += kComparedBytes) {
        storage.read_ahead(other, at, kComparedBytes);
        if (storage.read(one, at, kComparedBytes, &left) != 0 || storage.read(other, at, kComparedBytes, &right) != 0)
            return false;
        if (left.file_bytes != right.file_bytes || left.bytes != right.bytes) return false;
    }
    return true;
}

std::optional<Json::Value> parse_description(const std::string& text) {
    std::istringstream file(text);
    Json::Value facts;
    std::string why;
    if (!Json::parseFromStream(Json::CharReaderBuilder(), file, &facts, &why) || !facts.isObject() ||
        !facts["format"].isUInt() || !facts["cluster_id"].isString()) {
        return std::nullopt;
    }
    return facts;
}

std::string describe_directory(const std::string& cluster_id, const std::string& sealed_key) {
    Json::Value facts;
    facts["format"] = sealed_key.empty() ? kBackupFormat : kEncryptedFormat;
    if (!sealed_key.empty()) facts["key"] = sealed_key;
    facts["cluster_id"] = cluster_id;
    return Json::writeString(Json::StreamWriterBuilder(), facts);
}

}  // namespace

// --- The directory ---------------------------------------------------------------------------------------------------

std::unique_ptr<BackupDirectory> BackupDirectory::open(const std::string& path, Use use, const std::string& cluster_id,
                                                       std::string* error, const BackupOrigin* origin) {
    return open(path.starts_with("s3:") ? open_backup_bucket(path, origin) : local_backup_storage(path), path, use,
                cluster_id, error, origin);
}

std::unique_ptr<BackupDirectory> BackupDirectory::open(std::unique_ptr<BackupStorage> files, const std::string& path,
                                                       Use use, const std::string& cluster_id, std::string* error,
                                                       const BackupOrigin* origin) {
    std::unique_ptr<BackupDirectory> opened(new BackupDirectory);
    opened->path_ = path;
    opened->storage_ = std::move(files);
    BackupStorage& storage = *opened->storage_;
    const std::string about = storage.address_of(BackupStorage::kDescriptionName);
    std::string description;
    *error = opened->find_description(cluster_id, &description);
    if (!error->empty()) return nullptr;
    const Json::Value facts = parse_description(description).value();
    const std::string sealed_key = facts["key"].isString() ? facts["key"].asString() : "";
    if (facts["format"].asUInt() != (sealed_key.empty() ? kBackupFormat : kEncryptedFormat)) {
        *error =
            str_cat(about, ": has format ", facts["format"].asUInt(), "; this program supports format ", kBackupFormat);
        return nullptr;
    }
    opened->cluster_id_ = facts["cluster_id"].asString();
    if (origin == nullptr && !cluster_id.empty() && cluster_id != opened->cluster_id_) {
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
    if (const std::string problem = use == Use::kWrite ? opened->lock(description) : ""; !problem.empty()) {
        *error = str_cat(path, ": ", problem);
        return nullptr;
    }
    encrypt_scratch_files(opened->cipher_);
    BackupStorage::Range mark;
    opened->was_unfinished_ = storage.read(kUnfinishedMark, 0, 1, &mark) != ENOENT;
    opened->list_backups();
    opened->chunks_ = std::make_unique<StoredChunks>(storage, opened->cipher_.get(), *opened->damage_);
    return opened;
}

// Takes the copy if its checksum is right, else the description, else what an unencrypted manifest says.
std::string BackupDirectory::find_description(const std::string& cluster_id, std::string* description) {
    const std::string about = storage_->address_of(BackupStorage::kDescriptionName);
    BackupStorage::Range own;
    BackupStorage::Range copy;
    storage_->read_ahead(kDescriptionCopy, 0, kDescriptionBytesMax);
    const int failed = storage_->read(BackupStorage::kDescriptionName, 0, kDescriptionBytesMax, &own);
    const bool copy_exists = storage_->read(kDescriptionCopy, 0, kDescriptionBytesMax, &copy) == 0;
    *description = without_checksum_line(copy.bytes).value_or("");
    has_description_copy_ = parse_description(*description).has_value();
    if (!has_description_copy_) *description = own.bytes;
    if (copy_exists && !has_description_copy_)
        description_problem_ = storage_->address_of(kDescriptionCopy) + ": damaged";
    has_description_ = failed == 0 && own.bytes == *description && parse_description(own.bytes);
    if (!has_description_) description_problem_ = str_cat(about, ": ", failed == 0 ? "damaged" : strerror(failed));
    if (has_description_ || has_description_copy_) return "";
    if (failed == 0 || failed == ENOENT || failed == EIO) list_backups();
    for (const std::string& id : backup_ids()) {
        std::string error;
        const std::unique_ptr<ManifestReader> manifest = read_manifest(id, &error);
        if (manifest == nullptr) continue;
        *description = describe_directory(manifest->header().cluster_id(), "");
        return "";
    }
    if (failed != ENOENT && failed != ENOTDIR) return description_problem_;
    const std::string problem = cluster_id.empty() ? "not a backup directory (sandstore-backup.json is missing)"
                                                   : initialize(cluster_id, description);
    has_description_ = true;
    return problem.empty() ? "" : str_cat(path_, ": ", problem);
}

std::string BackupDirectory::lock(const std::string& description) {
    if (std::string problem = storage_->lock(); !problem.empty()) return problem;
    // Without the copy a full disk can still be pruned.
    if (!has_description_copy_) (void)storage_->write_note(kDescriptionCopy, with_checksum_line(description));
    if (has_description_) return "";
    backup_says(description_problem_ + "; writing it again");
    const int error = storage_->write_note(BackupStorage::kDescriptionName, description);
    return error != 0 ? strerror(error) : storage_->lock();  // A local lock belongs to the file that was replaced.
}

std::string BackupDirectory::initialize(const std::string& cluster_id, std::string* description) {
    if (!storage_->is_empty()) return "not empty and not a backup directory";
    std::string sealed_key;
    cipher_ = program_backup_cipher(&sealed_key);
    *description = describe_directory(cluster_id, cipher_ ? sealed_key : "");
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

void BackupDirectory::list_backups() {
    damage_ = std::make_unique<DamageNotes>(*storage_);
    lineage_notes_ = std::make_unique<LineageNotes>(*storage_);
    manifest_files_.clear();
    const int error = storage_->list("backups", [this](const std::string& name, uint64_t) {
        if (std::ranges::count(name, '/') != 1) return;
        if (name.ends_with(kManifestSuffix) || name.ends_with(kManifestCopySuffix)) manifest_files_.insert(name);
        damage_->load(name);
        lineage_notes_->load(name);
    });
    // With an incomplete list, garbage collection would delete chunks that are in use.
    require_success(error, *storage_, "backups");
}

std::vector<std::string> BackupDirectory::backup_ids() const {
    std::set<std::string> ids;
    for (const std::string& name : manifest_files_)
        ids.insert(name.substr(0, name.rfind('.')).substr(name.find('/') + 1));
    return {ids.begin(), ids.end()};
}

bool BackupDirectory::is_from_the_future(const std::string& backup_id) const {
    return backup_id > new_backup_id(SystemClock().wall_us() + kBackupClockSkewMaxUs);
}

std::unique_ptr<ManifestReader> BackupDirectory::read_manifest(const std::string& backup_id, std::string* error) const {
    const std::vector<std::string> names = manifest_names(backup_id);
    return ManifestReader::open(*storage_, names[0], error, cipher_.get(),
                                manifest_files_.contains(names[1]) ? names[1] : "");
}

std::unique_ptr<BackupContents> BackupDirectory::salvage_manifest(const std::string& backup_id) const {
    const std::vector<std::string> names = manifest_names(backup_id);
    return std::make_unique<ManifestSalvage>(RecordFileReader(*storage_, names[0], names, cipher_.get()), backup_id);
}

RecordFileWriter BackupDirectory::write_manifest(const std::string& backup_id) const {
    return {*storage_, manifest_names(backup_id), cipher_.get()};
}

int BackupDirectory::remove_manifest(const std::string& backup_id) {
    for (const std::string& name : manifest_names(backup_id)) {
        if (const int error = manifest_files_.contains(name) ? storage_->remove(name) : 0; error != 0) return error;
        manifest_files_.erase(name);
    }
    return 0;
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
    damage_->replace();
    const int error = storage_->remove(kUnfinishedMark);
    return error != 0 && error != ENOENT ? error : sync();
}

// --- Damage ----------------------------------------------------------------------------------------------------------

std::vector<std::string> BackupDirectory::check_copies(const std::string& backup_id) {
    const std::vector<std::string> names = manifest_names(backup_id);
    std::vector<std::string> problems;
    if (are_equal_files(*storage_, names[0], names[1])) return problems;
    for (const std::string& name : names) {
        const std::string problem =
            RecordFileReader(*storage_, names[0], {name}, cipher_.get()).read_all([](const auto&) {});
        if (problem.empty()) continue;
        problems.push_back(str_cat(storage_->address_of(name), ": ", problem));
        damage_->add(names[0]);
    }
    return problems;
}

void BackupDirectory::repair_manifests() {
    const std::vector<std::string> ids = backup_ids();
    for (const std::string& id : ids) {
        const std::vector<std::string> names = manifest_names(id);
        const bool may_lack_copy = was_unfinished_ && id == ids.back() && !manifest_files_.contains(names[1]);
        if (!damage_->has(names[0]) && !may_lack_copy) continue;
        RecordFileWriter writer = write_manifest(id);
        uint32_t format = 0;
        std::string problem =
            RecordFileReader(*storage_, names[0], names, cipher_.get()).read_all([&](const pb::BackupRecord& record) {
                if (record.has_header()) format = record.header().format();
                writer.add(record);
            });
        if (problem.empty() && format == kBackupFormatWithPacks && !writer.finish(&problem))
            throw std::runtime_error(problem);
    }
    damage_->forget_if([](const std::string& file) { return file.starts_with("backups/"); });
}

void BackupDirectory::record_damage() {
    try {
        damage_->append();
    } catch (const std::runtime_error& why) {
        backup_says(str_cat("cannot record the damage: ", why.what(), "; make the next backup with --reread"));
    }
}

// --- Chunks ----------------------------------------------------------------------------------------------------------

bool BackupDirectory::collect_garbage(uint64_t* removed, uint64_t* removed_bytes, std::string* error) {
    ScratchMap<std::string, pb::BackupChunk> needed;
    for (const std::string& id : backup_ids()) {
        BackupChunks chunks;
        const std::unique_ptr<ManifestReader> reader = read_manifest(id, error);
        if (reader == nullptr) return false;
        if (!reader->read_chunks(&chunks)) {
            *error = reader->problem();
            return false;
        }
        for (size_t i = 0; i < chunks.size(); ++i) {
            const pb::BackupChunk chunk = chunks[i];
            needed.put(identity_of(chunk), chunk);
        }
    }
    const ChunkSaver::Freed freed = ChunkSaver(*chunks_, {.rescues_first = false}).keep_only(needed);
    *removed = freed.chunks;
    *removed_bytes = freed.bytes;
    damage_->replace();
    lineage_notes_->keep_only(backup_ids());
    require_success(sync(), *storage_, "");
    return true;
}

}  // namespace sandstore
