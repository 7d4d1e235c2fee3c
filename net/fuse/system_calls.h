// What a FUSE request does not say: which system call its thread is in.
#pragma once

#include <sys/types.h>

namespace sandstore {

// Returns true if the thread is in a system call that walks its path again when a lookup fails with ESTALE. Calls that
// create a name, such as mkdir(2), return that error to the program instead. Returns false if /proc does not tell:
// the thread is in another PID namespace, or this process may not trace it. Blocks for at most 5 ms.
bool repeats_path_walk(pid_t thread);

}  // namespace sandstore
