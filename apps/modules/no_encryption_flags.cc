// Of programs without encryption. Alone in this file, so that the linker takes it from the library only then.
#include "apps/common/backup_cipher.h"
#include "apps/common/encryption_flags.h"

namespace sandstore {

std::vector<std::string_view> encryption_flags() {
    return {};
}

std::unique_ptr<BackupCipher> program_backup_cipher(std::string*) {
    return nullptr;
}

std::string take_new_disk_key() {
    return "this build has no encryption support";
}

}  // namespace sandstore
