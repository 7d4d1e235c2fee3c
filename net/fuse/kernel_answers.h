// Answers of the MountActor as the kernel understands them, for kernel_calls.cc.
#pragma once

#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "messages/fs.pb.h"
#include "net/fuse/kernel_calls.h"
#include "net/fuse/kernel_door.h"
#include "runtime/message.h"

namespace sandstore {

int error_of(const Message& answer);  // An errno; 0: none.
double seconds_of(uint64_t milliseconds);
uint64_t microseconds_of(const timespec& time);  // In two's complement before 1970.
pb::FileType type_of(mode_t mode);
pb::Lock lock_of(fuse_ino_t inode, uint64_t owner, const struct flock& wanted);

void reply_entry(fuse_req_t request, const Message& answer);
void reply_attributes(fuse_req_t request, const Message& answer);
void reply_open(fuse_req_t request, const Message& answer);
void reply_create(fuse_req_t request, const Message& answer);
void reply_bytes(fuse_req_t request, const Message& answer);
void reply_file_system(fuse_req_t request, const Message& answer);
void reply_lock(fuse_req_t request, const Message& answer);
// Of an extended attribute: `size` 0 asks how long it is.
void reply_value(fuse_req_t request, std::string_view value, size_t size);

// What readdir(2) asks for. The first two offsets are those of "." and "..".
struct Listed {
    uint64_t directory = 0;
    size_t size = 0;
    uint64_t offset = 0;
    bool with_attributes = false;
};
// The request for as many entries as fit into the kernel's buffer.
pb::ListEntries entries_wanted(fuse_req_t request, const Listed& listed, uint64_t handle);
void reply_listed(fuse_req_t request, const Listed& listed, const pb::KernelReply& reply);

}  // namespace sandstore
