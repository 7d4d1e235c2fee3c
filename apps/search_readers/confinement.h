// Confines a process that parses untrusted documents. The functions throw std::system_error, and cannot be undone.
#pragma once

#include <cstdint>
#include <string>

namespace sandstore {

inline constexpr uint64_t kReaderCpuSecondsMax = 30;  // Then the process gets SIGXCPU.

// Limits the CPU time, and the memory to `memory_bytes` more than the process has now. It then ends with its parent,
// dumps no core, and is the kernel's first choice when the machine is out of memory.
void limit_resources(uint64_t memory_bytes);

// Leaves the process only its memory and its open descriptors (seccomp).
void confine_to_descriptors();

// The same, but it may also execute `program` and read files: if Landlock is available, only programs, libraries and
// their shared data. It cannot write to a file, use the network, fork or signal another process.
void confine_to_program(const std::string& program);

}  // namespace sandstore
