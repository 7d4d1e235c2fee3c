// What a FUSE request does not say: which system call its thread is in. The functions return false if /proc does not
// tell, because the thread is in another PID namespace or this process may not trace it. They block for at most 5 ms.
#pragma once

#include <sys/types.h>

namespace sandstore {

// Returns whether /proc shows the thread's system call. Does not wait for the thread to sleep.
bool shows_system_call(pid_t thread);

// Returns true if the thread is in a system call that walks its path again when a lookup fails with ESTALE. Calls that
// create a name, such as mkdir(2), return that error to the program instead.
bool repeats_path_walk(pid_t thread);

// Returns true if the thread is in pwritev2(2) with RWF_NOAPPEND.
bool overrides_append(pid_t thread);

// Returns true if the thread's process has no shared mapping of a file with this inode number. Unlike the others, this
// can wait for a request of that process, so the loop must not call it.
bool has_no_shared_mapping(pid_t thread, ino_t inode);

}  // namespace sandstore
