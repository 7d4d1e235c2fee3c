// What an encrypted directory of backups is sealed with (docs/reference/formats.md). The cipher itself comes from a
// program that has one: apps/modules/encryption_flags.cc.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

// Thread-safe.
class BackupCipher {
 public:
    static constexpr size_t kAddedBytes = 28;

    virtual ~BackupCipher() = default;
    // `place` says where the bytes belong: they open nowhere else.
    virtual std::string seal(std::string_view place, std::string_view bytes) const = 0;
    virtual std::optional<std::string> open(std::string_view place, std::string sealed) const = 0;
};

// From this program's flags; null when they name no key. `sealed_key` is the directory's own key, as text; an empty one
// is drawn. Throws std::runtime_error with a sentence when the key cannot be read or is wrong.
std::unique_ptr<BackupCipher> program_backup_cipher(std::string* sealed_key);

}  // namespace sandstore
