// Of programs without OpenSSL. Alone in this file, so that the linker takes it from the library only then.
#include <stdexcept>

#include "apps/common/backup_services.h"

namespace sandstore {

std::vector<std::string_view> backup_bucket_flags() {
    return {};
}

std::unique_ptr<BackupStorage> open_backup_bucket(const std::string&, const BackupOrigin*) {
    throw std::runtime_error("s3:// needs a build with TLS=on");
}

SecretOpener secret_opener_from_flags() {
    throw std::runtime_error("--identities needs a build with TLS=on");
}

std::optional<bool> can_open_rule_secret(const std::string&, const std::string&) {
    return std::nullopt;
}

}  // namespace sandstore
