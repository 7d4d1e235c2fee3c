// Of programs without TLS. Alone in this file, so that the linker takes it from the library only then.
#include "apps/common/next_start_keys.h"
#include "apps/common/security_flags.h"

namespace sandstore {

std::vector<std::string_view> security_flags() {
    return {};
}

std::optional<CertificateCheck> check_own_certificate(const std::string&, int64_t) {
    return std::nullopt;
}

std::string problem_with_next_cluster_key(const pb::NodeKeyState&) {
    return "";
}

std::string problem_with_next_issuer() {
    return "";
}

}  // namespace sandstore
