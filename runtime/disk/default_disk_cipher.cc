// Of programs without encryption. Alone in this file, so that the linker takes it from the library only then.
#include "runtime/disk/disk_cipher.h"

namespace sandstore {

std::shared_ptr<DiskCipher> program_disk_cipher(const std::string&) {
    return nullptr;
}

}  // namespace sandstore
