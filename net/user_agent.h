// The User-Agent header of every request that Sandstore sends. Web application firewalls block requests without one.
#pragma once

#include <string>

#include "runtime/version.h"

namespace sandstore {

inline std::string user_agent() {
    return "Sandstore/" + version_number();
}

}  // namespace sandstore
