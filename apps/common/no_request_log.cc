// The linker takes this file only for a program without apps/modules/request_log.cc.
#include "apps/common/request_log_module.h"

namespace sandstore {

Module request_log_module() {
    return {};
}

}  // namespace sandstore
