// Reads of open files, with read-ahead.
#pragma once

#include <map>
#include <vector>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountReads : public MountPart {
 public:
    static constexpr uint64_t kAheadBytesMax = uint64_t{64} << 20;  // Of all files.
    static constexpr uint64_t kReadAgeMs = 1'000;                   // How long the locations of bytes may be cached.
    // The kernel has adopted a file's new size within this time after the answer to its truncation.
    static constexpr uint64_t kTruncationSettlesUs = 100'000;

    using MountPart::MountPart;

    void read(const Call& call, const pb::ReadFile& request, Context& context);
    void begin_truncation(uint64_t inode);
    void end_truncation(uint64_t inode, uint64_t call, Context& context);
    void settle_truncation(uint64_t inode, Context& context);  // The kernel has the new size.
    void forget_ahead(File& file);

 private:
    // Truncations of a file through this mount, while the kernel may still go by the old size.
    struct Truncation {
        uint64_t old_size = 0;  // Or more.
        size_t in_flight = 0;
        uint64_t answered_call = 0;  // The latest one.
        std::vector<Next> short_reads;
    };

    void read_on(File& file, uint64_t inode, File::Read read, Context& context);
    void read_directly(uint64_t inode, const File::Read& read, Context& context);
    void read_block(uint64_t inode, uint64_t offset, Context& context);
    void on_block(uint64_t inode, uint64_t offset, uint64_t generation, Message reply, Context& context);
    void answer_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context);
    Message read_request(uint64_t inode, uint64_t offset, uint64_t length, const Context& context) const;
    void note_read(uint64_t inode, Context& context);

    uint64_t ahead_bytes_ = 0;
    std::map<uint64_t, Truncation> truncations_;  // By inode.
};

}  // namespace sandstore
