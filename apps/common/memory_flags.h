// Flags that override a share of the node's memory account.
#pragma once

#include <gflags/gflags.h>

#include <cstdint>

#include "runtime/flags.h"
#include "runtime/node_memory.h"

namespace sandstore {

// Sets the share of `use` from `flag`, a size, if the operator has set that flag. Returns the share in either case.
// Each byte of the flag and of the result stands for `copies` bytes of memory.
inline uint64_t share_from_flag(MemoryUse use, const char* flag, uint64_t copies = 1) {
    const gflags::CommandLineFlagInfo info = gflags::GetCommandLineFlagInfoOrDie(flag);
    if (flag_source(flag) != "default") node_memory().set_share(use, copies * parse_size(info.current_value).value());
    return node_memory().share(use) / copies;
}

}  // namespace sandstore
