// The checks of the scenarios, which throw MountViolation.
#pragma once

#include <string>

#include "runtime/text.h"
#include "tests/sim/mounts/sim_kernel.h"

namespace sandstore {

inline constexpr unsigned kCreateToWrite = SimKernel::kWrite | SimKernel::kCreate;

inline void require(bool holds, const std::string& violation) {
    if (!holds) throw MountViolation(violation);
}

inline void require_ok(pb::StatusCode code, const std::string& what) {
    require(code == pb::STATUS_OK, str_cat(what, " failed with ", pb::StatusCode_Name(code)));
}

inline SimKernel::File must_open(SimKernel& kernel, const std::string& path, unsigned flags) {
    const SimKernel::File file = kernel.open(path, flags);
    require_ok(file.error, "open");
    return file;
}

}  // namespace sandstore
