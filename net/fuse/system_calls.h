// What a FUSE request does not say: which system call its thread is in. The functions return false if /proc does not
// tell, because the thread is in another PID namespace or this process may not trace it. They block for at most 5 ms.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <vector>

#include "messages/mount.pb.h"

namespace sandstore {

// Returns true if the thread is in pwritev2(2) with RWF_NOAPPEND.
bool overrides_append(pid_t thread);

// Returns true if the thread has a pending signal that will end its process. A handled SIGINT counts too, because users
// end programs with it, except in stat(2) and access(2). Returns nothing if /proc does not tell.
std::optional<bool> has_fatal_signal(pid_t thread);

// Returns nothing if /proc does not tell.
std::optional<pb::KernelCall::Privileges> privileges_of(pid_t thread);

// The activity is UNKNOWN if /proc does not tell. A thread that waits for its turn to write, seek or sync a FUSE file
// counts as IDLE.
pb::ThreadState state_of(pid_t thread);

// Returns true if the thread's process has no shared mapping of a file with this inode number. Unlike the others, this
// can wait for a request of that process, so the loop must not call it.
bool has_no_shared_mapping(pid_t thread, ino_t inode);

// Returns when each thread has been seen to sleep or to use CPU time, and so has left any short stretch of code that it
// was in. A thread that /proc does not show gets 200 ms from `since`, and more on a loaded machine. It gives up after
// 5 seconds, and the loop must not call it.
void await_preempted_threads(const std::vector<pid_t>& threads, std::chrono::steady_clock::time_point since);

}  // namespace sandstore
