// Flags that override a share of the node's memory account.
#pragma once

#include <gflags/gflags.h>

#include <cstdint>

#include "runtime/flags.h"
#include "runtime/node_memory.h"

namespace sandstore {

// Sets the share of `use` from `flag`, unless that is "auto". Returns the share in either case.
// Each byte of the flag and of the result stands for `copies` bytes of memory.
inline uint64_t share_from_flag(MemoryUse use, const char* flag, uint64_t copies = 1) {
    const gflags::CommandLineFlagInfo info = gflags::GetCommandLineFlagInfoOrDie(flag);
    if (const std::optional<uint64_t> bytes = parse_size(info.current_value))
        node_memory().set_share(use, copies * *bytes);
    return node_memory().share(use) / copies;
}

}  // namespace sandstore
