// MOUNT=none: no mounts, and no libfuse in the binary.
#include "apps/common/modules.h"

namespace sandstore {

const Module& mount_module() {
    static const Module kModule = {.option = "MOUNT", .value = "none"};
    return kModule;
}

}  // namespace sandstore
