// Reads of open files, with read-ahead.
#pragma once

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountReads : public MountPart {
 public:
    static constexpr uint64_t kAheadBytesMax = uint64_t{64} << 20;  // Of all files.
    static constexpr uint64_t kReadAgeMs = 1'000;                   // How long the locations of bytes may be cached.

    using MountPart::MountPart;

    void read(const Call& call, const pb::ReadFile& request, Context& context);
    void read_again(uint64_t inode, const File::Read& read, Context& context);  // Without any cache.
    void forget_ahead(File& file);

 private:
    void read_on(File& file, uint64_t inode, File::Read read, Context& context);
    void pass_credit(File& file, const File::Read& read);
    void read_directly(uint64_t inode, const File::Read& read, Context& context);
    void read_block(uint64_t inode, uint64_t offset, Context& context);
    void on_block(uint64_t inode, uint64_t offset, uint64_t generation, Message reply, Context& context);
    void answer_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context);
    Message read_request(uint64_t inode, uint64_t offset, uint64_t length, const Context& context) const;
    void note_read(uint64_t inode, Context& context);

    uint64_t ahead_bytes_ = 0;
    uint64_t credit_bytes_ = 0;  // Earned in the last file that was read to its end, and not passed on yet.
};

}  // namespace sandstore
