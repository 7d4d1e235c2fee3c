#include "net/fuse/kernel_answers.h"

#include <fcntl.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <vector>

#include "messages/envelope.pb.h"

namespace sandstore {

namespace {

constexpr uint64_t kOwnOffsets = 2;
constexpr uint64_t kBlockBytes = 512;
constexpr blksize_t kBytesAtOnce = 128 << 10;  // What programs should read and write together.
constexpr uint64_t kFileSystemBlockBytes = 4096;
constexpr uint64_t kNameBytesMax = 255;

mode_t mode_of(pb::FileType type) {
    switch (type) {
        case pb::FILE_TYPE_DIRECTORY:
            return S_IFDIR;
        case pb::FILE_TYPE_SYMBOLIC_LINK:
            return S_IFLNK;
        case pb::FILE_TYPE_FIFO:
            return S_IFIFO;
        case pb::FILE_TYPE_SOCKET:
            return S_IFSOCK;
        case pb::FILE_TYPE_CHARACTER_DEVICE:
            return S_IFCHR;
        case pb::FILE_TYPE_BLOCK_DEVICE:
            return S_IFBLK;
        default:
            return S_IFREG;
    }
}

timespec time_of(uint64_t microseconds, uint32_t rest_ns) {
    const auto signed_us = static_cast<int64_t>(microseconds);
    const int64_t rest_us = (signed_us % 1'000'000 + 1'000'000) % 1'000'000;
    return {signed_us / 1'000'000 - (signed_us % 1'000'000 < 0 ? 1 : 0), rest_us * 1000 + rest_ns};
}

struct stat stat_of(const pb::Attributes& attributes) {
    struct stat stat {};
    stat.st_ino = attributes.inode();
    stat.st_mode = mode_of(attributes.type()) | attributes.mode();
    stat.st_nlink = attributes.links();
    stat.st_uid = attributes.uid();
    stat.st_gid = attributes.gid();
    stat.st_rdev = attributes.device();
    stat.st_size = static_cast<off_t>(attributes.size());
    stat.st_blocks = static_cast<blkcnt_t>((attributes.stored_bytes() + kBlockBytes - 1) / kBlockBytes);
    stat.st_blksize = kBytesAtOnce;
    stat.st_atim = time_of(attributes.access_time_us(), attributes.access_time_rest_ns());
    stat.st_mtim = time_of(attributes.modify_time_us(), attributes.modify_time_rest_ns());
    stat.st_ctim = time_of(attributes.change_time_us(), 0);
    return stat;
}

fuse_entry_param entry_of(fuse_req_t request, const pb::Attributes& attributes, const pb::KernelReply& reply,
                          uint32_t name_ms) {
    fuse_entry_param entry{};
    const KernelDoor& door = *static_cast<KernelDoor*>(fuse_req_userdata(request));
    const bool is_root = attributes.inode() == door.inode_of(FUSE_ROOT_ID);
    entry.ino = is_root ? FUSE_ROOT_ID : attributes.inode();
    entry.generation = is_root ? 0 : door.generation();
    entry.attr = stat_of(attributes);
    entry.attr_timeout = seconds_of(reply.remember_ms());
    entry.entry_timeout = seconds_of(name_ms);
    return entry;
}

fuse_file_info info_of(const pb::KernelReply& reply) {
    fuse_file_info info{};
    info.fh = reply.handle();
    info.keep_cache = reply.keep_pages();
    return info;
}

}  // namespace

// Sandstore's own codes say what a disk would say that is not there.
int error_of(const Message& answer) {
    const pb::Status& status =
        answer->has_request_failed() ? answer->request_failed().status() : answer->kernel_reply().status();
    switch (status.code()) {
        case pb::STATUS_DEADLINE_EXCEEDED:
            return ETIMEDOUT;
        case pb::STATUS_INVALID_ARGUMENT:
            return EINVAL;
        case pb::STATUS_RESOURCE_EXHAUSTED:
            return EBUSY;
        default:
            return status.code() < pb::STATUS_NOT_LEADER ? status.code() : EIO;
    }
}

double seconds_of(uint64_t milliseconds) {
    return static_cast<double>(milliseconds) / 1000;
}

uint64_t microseconds_of(const timespec& time) {
    constexpr int64_t kSecondsMax = INT64_MAX / 1'000'000 - 1;
    return static_cast<uint64_t>(std::clamp<int64_t>(time.tv_sec, -kSecondsMax, kSecondsMax) * 1'000'000 +
                                 time.tv_nsec / 1000);
}

pb::FileType type_of(mode_t mode) {
    for (const pb::FileType type : {pb::FILE_TYPE_SYMBOLIC_LINK, pb::FILE_TYPE_FIFO, pb::FILE_TYPE_SOCKET,
                                    pb::FILE_TYPE_CHARACTER_DEVICE, pb::FILE_TYPE_BLOCK_DEVICE}) {
        if (mode_of(type) == (mode & S_IFMT)) return type;
    }
    return pb::FILE_TYPE_NONE;
}

pb::Lock lock_of(fuse_ino_t inode, uint64_t owner, const struct flock& wanted) {
    pb::Lock lock;
    lock.set_inode(inode);
    lock.set_owner(owner);
    lock.set_type(wanted.l_type == F_UNLCK   ? pb::LOCK_TYPE_NONE
                  : wanted.l_type == F_RDLCK ? pb::LOCK_TYPE_READ
                                             : pb::LOCK_TYPE_WRITE);
    lock.set_begin(static_cast<uint64_t>(wanted.l_start));
    if (wanted.l_len != 0) lock.set_end(static_cast<uint64_t>(wanted.l_start + wanted.l_len));
    lock.set_process(static_cast<uint32_t>(wanted.l_pid));
    return lock;
}

void reply_entry(fuse_req_t request, const Message& answer) {
    const pb::KernelReply& reply = answer->kernel_reply();
    const fuse_entry_param entry = entry_of(request, reply.attributes(), reply, reply.name_ms());
    fuse_reply_entry(request, &entry);
}

void reply_attributes(fuse_req_t request, const Message& answer) {
    const pb::KernelReply& reply = answer->kernel_reply();
    const struct stat stat = stat_of(reply.attributes());
    fuse_reply_attr(request, &stat, seconds_of(reply.remember_ms()));
}

void reply_open(fuse_req_t request, const Message& answer) {
    const fuse_file_info info = info_of(answer->kernel_reply());
    fuse_reply_open(request, &info);
}

void reply_create(fuse_req_t request, const Message& answer) {
    const pb::KernelReply& reply = answer->kernel_reply();
    const fuse_entry_param entry = entry_of(request, reply.attributes(), reply, reply.name_ms());
    const fuse_file_info info = info_of(reply);
    fuse_reply_create(request, &entry, &info);
}

void reply_bytes(fuse_req_t request, const Message& answer) {
    std::vector<iovec> pieces;
    for (const Payload::Piece& piece : answer.payload.pieces()) {
        pieces.push_back({const_cast<char*>(piece.bytes.data()), piece.bytes.size()});
    }
    fuse_reply_iov(request, pieces.data(), static_cast<int>(pieces.size()));
}

void reply_file_system(fuse_req_t request, const Message& answer) {
    const pb::QueryResult& result = answer->kernel_reply().answer();
    const uint64_t copies = std::max<uint64_t>(result.copies(), 1);
    struct statvfs stat {};
    stat.f_bsize = stat.f_frsize = kFileSystemBlockBytes;
    const bool knows_usable = result.has_usable_free_bytes();  // A node of an earlier release reports only raw space.
    const uint64_t total_bytes = knows_usable ? result.usable_total_bytes() : result.disk_total_bytes() / copies;
    const uint64_t free_bytes = knows_usable ? result.usable_free_bytes() : result.disk_free_bytes() / copies;
    stat.f_blocks = total_bytes / kFileSystemBlockBytes;
    stat.f_bfree = stat.f_bavail = free_bytes / kFileSystemBlockBytes;
    stat.f_files = result.inodes_max();
    stat.f_ffree = stat.f_favail = result.inodes_max() - std::min(result.inode_count(), result.inodes_max());
    for (const pb::Quota& quota : result.quotas()) {
        if (quota.bytes_max() != 0) {
            const uint64_t blocks = quota.bytes_max() / kFileSystemBlockBytes;
            const uint64_t used = (quota.bytes() + kFileSystemBlockBytes - 1) / kFileSystemBlockBytes;
            stat.f_blocks = std::min<uint64_t>(stat.f_blocks, blocks);
            stat.f_bfree = stat.f_bavail = std::min<uint64_t>(stat.f_bfree, blocks - std::min(used, blocks));
        }
        if (quota.inodes_max() != 0) {
            const uint64_t left = quota.inodes_max() - std::min(quota.inodes(), quota.inodes_max());
            stat.f_files = std::min<uint64_t>(stat.f_files, quota.inodes_max());
            stat.f_ffree = stat.f_favail = std::min<uint64_t>(stat.f_ffree, left);
        }
    }
    stat.f_namemax = kNameBytesMax;
    fuse_reply_statfs(request, &stat);
}

void reply_lock(fuse_req_t request, const Message& answer) {
    const pb::KernelReply& reply = answer->kernel_reply();
    struct flock found {};
    found.l_type = F_UNLCK;
    if (reply.has_lock()) {
        found.l_type = reply.lock().type() == pb::LOCK_TYPE_READ ? F_RDLCK : F_WRLCK;
        found.l_whence = SEEK_SET;
        found.l_start = static_cast<off_t>(reply.lock().begin());
        if (reply.lock().end() != 0) found.l_len = static_cast<off_t>(reply.lock().end() - reply.lock().begin());
        found.l_pid = static_cast<pid_t>(reply.lock().process());
    }
    fuse_reply_lock(request, &found);
}

void reply_value(fuse_req_t request, std::string_view value, size_t size) {
    if (size == 0) {
        fuse_reply_xattr(request, value.size());
    } else if (value.size() > size) {
        fuse_reply_err(request, ERANGE);
    } else {
        fuse_reply_buf(request, value.data(), value.size());
    }
}

// --- Directories -----------------------------------------------------------------------------------------------------

pb::ListEntries entries_wanted(fuse_req_t request, const Listed& listed, uint64_t handle) {
    const size_t entry_bytes = listed.with_attributes ? fuse_add_direntry_plus(request, nullptr, 0, "", nullptr, 0)
                                                      : fuse_add_direntry(request, nullptr, 0, "", nullptr, 0);
    const size_t own_bytes = (kOwnOffsets - std::min(kOwnOffsets, listed.offset)) * (entry_bytes + 8);
    pb::ListEntries wanted;
    wanted.set_handle(handle);
    wanted.set_after(listed.offset - std::min(kOwnOffsets, listed.offset));
    wanted.set_rewind(listed.offset == 0);
    wanted.set_bytes_max(std::max(listed.size, own_bytes + 1) - own_bytes);
    wanted.set_entry_bytes(entry_bytes);
    wanted.set_with_attributes(listed.with_attributes);
    return wanted;
}

namespace {

// One entry into the buffer; false: there is no room for it.
class ListingBuffer {
 public:
    ListingBuffer(fuse_req_t request, const Listed& listed) : request_(request), listed_(listed), bytes_(listed.size) {}

    bool add(const char* name, const pb::Attributes& attributes, const pb::KernelReply& reply, uint64_t offset,
             uint32_t name_ms) {
        char* at = bytes_.data() + used_;
        const size_t left = bytes_.size() - used_;
        size_t needed = 0;
        if (listed_.with_attributes) {
            fuse_entry_param entry = entry_of(request_, attributes, reply, name_ms);
            if (attributes.links() == 0) entry.ino = 0;  // Only the name is told.
            needed = fuse_add_direntry_plus(request_, at, left, name, &entry, static_cast<off_t>(offset));
        } else {
            const struct stat stat = stat_of(attributes);
            needed = fuse_add_direntry(request_, at, left, name, &stat, static_cast<off_t>(offset));
        }
        if (needed > left) return false;
        used_ += needed;
        return true;
    }
    void reply() { fuse_reply_buf(request_, bytes_.data(), used_); }

 private:
    fuse_req_t request_;
    const Listed& listed_;
    std::vector<char> bytes_;
    size_t used_ = 0;
};

}  // namespace

void reply_listed(fuse_req_t request, const Listed& listed, const pb::KernelReply& reply) {
    ListingBuffer buffer(request, listed);
    pb::Attributes own;
    own.set_inode(listed.directory);
    own.set_type(pb::FILE_TYPE_DIRECTORY);
    bool room = true;
    for (uint64_t offset = listed.offset; offset < kOwnOffsets && room; ++offset) {
        room = buffer.add(offset == 0 ? "." : "..", own, reply, offset + 1, 0);
    }
    for (int i = 0; room && i < reply.entries_size(); ++i) {
        const pb::DirectoryEntry& entry = reply.entries(i);
        room = buffer.add(entry.name().c_str(), entry.attributes(), reply, reply.cookies(i) + kOwnOffsets,
                          i < reply.entry_name_ms_size() ? reply.entry_name_ms(i) : 0);
    }
    buffer.reply();
}

}  // namespace sandstore
