#include "apps/common/encryption_flags.h"

#include <gflags/gflags.h>

#include <map>
#include <mutex>
#include <stdexcept>

#include "apps/common/backup_cipher.h"
#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/crypto/crypto.h"
#include "services/crypto/disk_keys.h"

DEFINE_string(encryption, "auto",
              "encryption at rest; on: require a key; off: reject a key; auto: encrypt if a key is given");
DEFINE_string(encryption_key, "",
              "the master key itself; prefer a file or the environment variable, because other local users can see "
              "command lines");
DEFINE_string(encryption_key_file, "",
              "file with the master key that encrypts disks or backups; at least 16 bytes, kept on a different disk");
DEFINE_string(encryption_key_command, "",
              "command that prints the master key, such as a KMS client; alternative to --encryption-key-file");
DEFINE_string(encryption_former_key_file, "",
              "file with the previous master key, given once together with the new key during key rotation");

namespace sandstore {

namespace {

constexpr size_t kMasterBytesMin = 16;

const FlagRule kEncryptionRule("encryption", one_of({"auto", "on", "off"}));

std::optional<KeyText> master_key() {
    const bool is_given =
        !FLAGS_encryption_key_file.empty() || !FLAGS_encryption_key_command.empty() || !FLAGS_encryption_key.empty();
    if (FLAGS_encryption == "off" && is_given)
        throw std::runtime_error(
            "--encryption=off conflicts with the encryption key that was given; remove one of them");
    if (!FLAGS_encryption_key_file.empty()) return key_in_file(FLAGS_encryption_key_file);
    if (!FLAGS_encryption_key_command.empty()) return key_from_command(FLAGS_encryption_key_command);
    if (!FLAGS_encryption_key.empty()) return parse_key_text(FLAGS_encryption_key);
    return std::nullopt;
}

std::optional<MasterKeys> master_keys() {
    const std::optional<KeyText> current = master_key();
    if (!current) return std::nullopt;
    MasterKeys master{.current = current->key, .legacy_current = current->legacy_forms()};
    if (FLAGS_encryption_former_key_file.empty()) return master;
    const KeyText former = key_in_file(FLAGS_encryption_former_key_file);
    master.former = former.key;
    master.legacy_former = former.legacy_forms();
    return master;
}

// A key for each place, so that none seals more than a few things, however large the backups grow.
class SealedBackups final : public BackupCipher {
 public:
    static_assert(kAddedBytes == kSealBytes);
    explicit SealedBackups(std::string_view key) : keys_(key) {}

    std::string seal(std::string_view place, std::string_view bytes) const override {
        return sandstore::seal(key_of(place), place, bytes);
    }
    std::optional<std::string> open(std::string_view place, std::string sealed) const override {
        return unseal(key_of(place), place, std::move(sealed));
    }

 private:
    std::string key_of(std::string_view place) const {
        const std::lock_guard lock(mutex_);
        return keys_.sign(place);
    }

    mutable std::mutex mutex_;
    mutable Signer keys_;
};

std::mutex known_mutex;
std::map<std::string, std::shared_ptr<DiskKeys>> known;  // By directory: log and chunks may share one.

std::shared_ptr<DiskKeys> open(const std::string& directory) {
    const std::optional<MasterKeys> master = master_keys();
    if (!master) return nullptr;
    std::string error;
    std::shared_ptr<DiskKeys> cipher = open_disk_keys(directory, *master, &error);
    if (!cipher) throw std::runtime_error(error);
    return cipher;
}

}  // namespace

std::shared_ptr<DiskCipher> program_disk_cipher(const std::string& directory) {
    const std::lock_guard lock(known_mutex);
    std::shared_ptr<DiskKeys>& cipher = known[directory];
    if (!cipher) cipher = open(directory);
    return cipher;
}

std::string take_new_disk_key() {
    try {
        const std::optional<KeyText> master = master_key();
        if (!master) return "this node does not encrypt its disks";
        std::unique_lock lock(known_mutex);
        const auto disks = known;
        lock.unlock();
        std::string problems;
        for (const auto& [directory, keys] : disks) {
            const std::string problem = keys ? keys->change_master(master->key) : str_cat(directory, " is not in use");
            if (!problem.empty()) str_append(&problems, problems.empty() ? "" : "; ", problem);
        }
        return problems;
    } catch (const std::runtime_error& problem) {
        return problem.what();
    }
}

std::string problem_with_master_key(const std::string& directory) {
    if (const std::optional<MasterKeys> master = master_keys()) return problem_opening_disk_keys(directory, *master);
    if (!exists(str_cat(directory, "/", kDiskKeysName))) return "";
    return str_cat(directory, " is encrypted, but no key is given: set --encryption-key-file");
}

std::unique_ptr<BackupCipher> program_backup_cipher(std::string* sealed_key) {
    constexpr std::string_view kPurpose = "key of backups";
    const std::optional<MasterKeys> master = master_keys();
    if (!master) return nullptr;
    const bool is_short = master->current.size() < kMasterBytesMin;
    constexpr const char* kTooShort = "the encryption key is shorter than 16 bytes";
    if (sealed_key->empty()) {
        if (is_short) throw std::runtime_error(kTooShort);
        const std::string salt = random_bytes(kKeyBytes);
        *sealed_key = base64_encode(salt + seal(stretch_key(master->current, salt), kPurpose, random_bytes(kKeyBytes)));
    }
    const std::string both = base64_decode(*sealed_key).value_or("");
    const std::string salt = both.substr(0, kKeyBytes);
    for (const std::string& candidate : master->candidates()) {
        const std::optional<std::string> key = unseal(stretch_key(candidate, salt), kPurpose, both.substr(salt.size()));
        if (key) return std::make_unique<SealedBackups>(*key);
    }
    throw std::runtime_error(is_short ? kTooShort : "these backups are encrypted with a different key");
}

std::vector<std::string_view> encryption_flags() {
    return {"encryption", "encryption_key", "encryption_key_file", "encryption_key_command",
            "encryption_former_key_file"};
}

}  // namespace sandstore
