// Of programs without encryption. Alone in this file, so that the linker takes it from the library only then.
#include "apps/common/backup_cipher.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/files.h"
#include "runtime/disk/disk_cipher.h"

namespace sandstore {

std::vector<std::string_view> encryption_flags() {
    return {};
}

std::unique_ptr<BackupCipher> program_backup_cipher(std::string*) {
    return nullptr;
}

std::string problem_with_master_key(const std::string& directory) {
    if (!exists(directory + "/" + kDiskKeysName)) return "";
    return directory + " is encrypted, but this build has no encryption support";
}

std::string take_new_disk_key() {
    return "this build has no encryption support";
}

}  // namespace sandstore
