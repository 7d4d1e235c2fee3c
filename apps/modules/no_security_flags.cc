// Of programs without TLS. Alone in this file, so that the linker takes it from the library only then.
#include "apps/common/security_flags.h"

namespace sandstore {

std::vector<std::string_view> security_flags() {
    return {};
}

}  // namespace sandstore
