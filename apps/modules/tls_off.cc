// TLS=off: no certificates, and no OpenSSL in the binary.
#include "apps/common/modules.h"

namespace sandstore {

const Module& tls_module() {
    static const Module kModule = {.option = "TLS", .value = "off"};
    return kModule;
}

}  // namespace sandstore
