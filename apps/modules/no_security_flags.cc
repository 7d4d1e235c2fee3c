// Of programs without TLS. Alone in this file, so that the linker takes it from the library only then.
#include "apps/common/security_flags.h"

namespace sandstore {

std::vector<std::string_view> security_flags() {
    return {};
}

std::optional<CertificateCheck> check_own_certificate(const std::string&, int64_t) {
    return std::nullopt;
}

}  // namespace sandstore
