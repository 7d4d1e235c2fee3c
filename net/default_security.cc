// The security of programs that chose none. Alone in this file, so that the linker takes it from the library only then.
#include "net/channel.h"
#include "net/gate.h"

namespace sandstore {

std::shared_ptr<Security> program_security() {
    return nullptr;
}

std::shared_ptr<const Credentials> program_credentials() {
    return nullptr;
}

}  // namespace sandstore
