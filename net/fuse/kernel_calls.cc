#include "net/fuse/kernel_calls.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/file.h>

#include <algorithm>
#include <cstring>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "net/fuse/kernel_answers.h"
#include "net/fuse/kernel_door.h"
#include "net/fuse/system_calls.h"
#include "runtime/names.h"

namespace sandstore {

namespace {

KernelDoor& door_of(fuse_req_t request) {
    return *static_cast<KernelDoor*>(fuse_req_userdata(request));
}

pb::KernelCall call_of(fuse_req_t request) {
    const fuse_ctx* caller = fuse_req_ctx(request);
    pb::KernelCall call;
    call.set_uid(caller->uid);
    call.set_gid(caller->gid);
    call.set_thread(static_cast<uint32_t>(caller->pid));
    return call;
}

// Of what makes something: the directory's access list may count instead of the umask.
pb::KernelCall making_call_of(fuse_req_t request) {
    pb::KernelCall call = call_of(request);
    call.set_umask(fuse_req_ctx(request)->umask & 0777);
    return call;
}

// Of a change that can clear the set-group-ID bit (actors/mount/set_group_id.h).
void add_privileges(pb::KernelCall* call) {
    if (call->uid() == 0) return;
    if (auto privileges = privileges_of(static_cast<pid_t>(call->thread())))
        *call->mutable_privileges() = std::move(*privileges);
}

// Names that the kernel gives are looked at already: it follows links itself.
void fill_at(fuse_req_t request, fuse_ino_t inode, const char* name, pb::At* at) {
    at->set_inode(door_of(request).inode_of(inode));
    if (name != nullptr) at->set_path(name);
    at->set_no_follow(true);
}

// Whoever waits may be told to stop.
void let_interrupt(fuse_req_t request, uint64_t number) {
    const auto interrupted = [](fuse_req_t asked, void* data) {
        door_of(asked).interrupt(reinterpret_cast<uintptr_t>(data), fuse_req_ctx(asked)->pid);
    };
    fuse_req_interrupt_func(request, interrupted, reinterpret_cast<void*>(static_cast<uintptr_t>(number)));
}

template <typename Reply>
void ask(fuse_req_t request, pb::KernelCall call, Reply reply, Payload bytes = {}) {
    const uint64_t number =
        door_of(request).ask(std::move(call), std::move(bytes), [request, reply](const Message& answer) {
            if (const int error = error_of(answer); error != 0) {
                fuse_reply_err(request, error);
            } else {
                reply(request, answer);
            }
        });
    let_interrupt(request, number);
}

void reply_nothing(fuse_req_t request, const Message&) {
    fuse_reply_err(request, 0);
}

// --- Names and attributes --------------------------------------------------------------------------------------------

void lookup(fuse_req_t request, fuse_ino_t parent, const char* name) {
    pb::KernelCall call = call_of(request);
    fill_at(request, parent, name, call.mutable_question()->mutable_stat()->mutable_at());
    ask(request, std::move(call), reply_entry);
}

void forget_multi(fuse_req_t request, size_t count, fuse_forget_data* forgotten) {
    pb::KernelCall call;
    for (const fuse_forget_data& one : std::span(forgotten, count)) {
        pb::ReleaseInodes::Inode& released = *call.mutable_release_inodes()->add_inodes();
        released.set_inode(one.ino);
        released.set_lookups(one.nlookup);
        door_of(request).append_offsets().erase(one.ino);
    }
    if (count > 0) door_of(request).tell(std::move(call));
    fuse_reply_none(request);
}

void forget(fuse_req_t request, fuse_ino_t inode, uint64_t lookups) {
    fuse_forget_data one{inode, lookups};
    forget_multi(request, 1, &one);
}

void getattr(fuse_req_t request, fuse_ino_t inode, fuse_file_info* info) {
    pb::KernelCall call = call_of(request);
    if (info != nullptr) call.set_handle(info->fh);
    fill_at(request, inode, nullptr, call.mutable_question()->mutable_stat()->mutable_at());
    ask(request, std::move(call), reply_attributes);
}

void setattr(fuse_req_t request, fuse_ino_t inode, struct stat* wanted, int what, fuse_file_info* info) {
    pb::KernelCall call = call_of(request);
    if (info != nullptr) call.set_handle(info->fh);
    pb::SetAttributes& set = *call.mutable_change()->mutable_set_attributes();
    fill_at(request, inode, nullptr, set.mutable_at());
    if ((what & FUSE_SET_ATTR_MODE) != 0) set.set_mode(wanted->st_mode & 07777);
    if ((what & FUSE_SET_ATTR_UID) != 0) set.set_uid(wanted->st_uid);
    if ((what & FUSE_SET_ATTR_GID) != 0) set.set_gid(wanted->st_gid);
    if ((what & FUSE_SET_ATTR_SIZE) != 0) set.set_size(static_cast<uint64_t>(wanted->st_size));
    if ((what & FUSE_SET_ATTR_ATIME_NOW) != 0) {
        set.set_access_time_now(true);
    } else if ((what & FUSE_SET_ATTR_ATIME) != 0) {
        set.set_access_time_us(microseconds_of(wanted->st_atim));
        set.set_access_time_rest_ns(static_cast<uint32_t>(wanted->st_atim.tv_nsec % 1000));
    }
    if ((what & FUSE_SET_ATTR_MTIME_NOW) != 0) {
        set.set_modify_time_now(true);
    } else if ((what & FUSE_SET_ATTR_MTIME) != 0) {
        set.set_modify_time_us(microseconds_of(wanted->st_mtim));
        set.set_modify_time_rest_ns(static_cast<uint32_t>(wanted->st_mtim.tv_nsec % 1000));
    }
    // Before a write, the kernel asks for a change of nothing if it wants a bit cleared that it does not clear itself.
    constexpr int kTimes = FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_MTIME;
    const bool may_keep_bit = !set.has_mode() || (set.mode() & S_ISGID) != 0;
    if (may_keep_bit && (set.has_size() || (what & kTimes) == 0)) add_privileges(&call);
    ask(request, std::move(call), reply_attributes);
}

void readlink(fuse_req_t request, fuse_ino_t inode) {
    pb::KernelCall call = call_of(request);
    fill_at(request, inode, nullptr, call.mutable_question()->mutable_read_link()->mutable_at());
    ask(request, std::move(call), [](fuse_req_t asked, const Message& answer) {
        fuse_reply_readlink(asked, answer->kernel_reply().answer().value().c_str());
    });
}

void make_node(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, uint64_t device,
               const char* target) {
    pb::KernelCall call = making_call_of(request);
    pb::MakeNode& node = *call.mutable_change()->mutable_make_node();
    fill_at(request, parent, name, node.mutable_at());
    node.set_type(type_of(mode));
    node.set_mode(mode & 07777);
    node.set_device(device);
    if (target != nullptr) node.set_target(target);
    ask(request, std::move(call), reply_entry);
}

void mknod(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
    if (!S_ISREG(mode)) return make_node(request, parent, name, mode, device, nullptr);
    pb::KernelCall call = making_call_of(request);
    pb::CreateFile& create = *call.mutable_change()->mutable_create_file();
    fill_at(request, parent, name, create.mutable_at());
    create.set_mode(mode & 07777);
    create.set_exclusive(true);
    ask(request, std::move(call), reply_entry);
}

void symlink(fuse_req_t request, const char* target, fuse_ino_t parent, const char* name) {
    make_node(request, parent, name, S_IFLNK | 0777, 0, target);
}

void mkdir(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode) {
    pb::KernelCall call = making_call_of(request);
    fill_at(request, parent, name, call.mutable_change()->mutable_make_directory()->mutable_at());
    call.mutable_change()->mutable_make_directory()->set_mode(mode & 07777);
    ask(request, std::move(call), reply_entry);
}

void unlink(fuse_req_t request, fuse_ino_t parent, const char* name) {
    pb::KernelCall call = call_of(request);
    fill_at(request, parent, name, call.mutable_change()->mutable_remove_file()->mutable_at());
    ask(request, std::move(call), reply_nothing);
}

void rmdir(fuse_req_t request, fuse_ino_t parent, const char* name) {
    pb::KernelCall call = call_of(request);
    fill_at(request, parent, name, call.mutable_change()->mutable_remove_directory()->mutable_at());
    ask(request, std::move(call), reply_nothing);
}

void rename(fuse_req_t request, fuse_ino_t parent, const char* name, fuse_ino_t new_parent, const char* new_name,
            unsigned int flags) {
    if ((flags & ~static_cast<unsigned>(RENAME_NOREPLACE | RENAME_EXCHANGE)) != 0) {
        fuse_reply_err(request, EINVAL);
        return;
    }
    pb::KernelCall call = call_of(request);
    pb::Rename& rename = *call.mutable_change()->mutable_rename();
    fill_at(request, parent, name, rename.mutable_from());
    fill_at(request, new_parent, new_name, rename.mutable_to());
    rename.set_no_replace((flags & RENAME_NOREPLACE) != 0);
    rename.set_exchange((flags & RENAME_EXCHANGE) != 0);
    ask(request, std::move(call), reply_nothing);
}

void link(fuse_req_t request, fuse_ino_t inode, fuse_ino_t new_parent, const char* new_name) {
    pb::KernelCall call = call_of(request);
    fill_at(request, inode, nullptr, call.mutable_change()->mutable_link_file()->mutable_from());
    fill_at(request, new_parent, new_name, call.mutable_change()->mutable_link_file()->mutable_to());
    ask(request, std::move(call), reply_entry);
}

void statfs(fuse_req_t request, fuse_ino_t inode) {
    pb::KernelCall call = call_of(request);
    fill_at(request, inode, nullptr, call.mutable_question()->mutable_stat_file_system()->mutable_at());
    ask(request, std::move(call), reply_file_system);
}

// --- Open files ------------------------------------------------------------------------------------------------------

// Answers a call that InodeStep.EVICT_PAGE has made with its own descriptor.
bool ends_eviction_call(fuse_req_t request, const fuse_file_info& info, int error) {
    if (info.fh != InodeSteps::kEvictionHandle) return false;
    fuse_reply_err(request, error);
    return true;
}

void fill_open(int flags, pb::OpenFile* open) {
    open->set_truncate((flags & O_TRUNC) != 0);
    open->set_append((flags & O_APPEND) != 0);
    open->set_read((flags & O_ACCMODE) != O_WRONLY);
    open->set_write((flags & O_ACCMODE) != O_RDONLY);
}

void open(fuse_req_t request, fuse_ino_t inode, fuse_file_info* info) {
    if (door_of(request).is_evicting(fuse_req_ctx(request)->pid)) {
        info->fh = InodeSteps::kEvictionHandle;
        info->keep_cache = 1;
        info->noflush = 1;
        fuse_reply_open(request, info);
        return;
    }
    pb::KernelCall call = call_of(request);
    call.mutable_open()->set_inode(inode);
    fill_open(info->flags, call.mutable_open());
    if (call.open().truncate()) add_privileges(&call);
    ask(request, std::move(call),
        [inode, appends = (info->flags & O_APPEND) != 0](fuse_req_t asked, const Message& answer) {
            if (appends) door_of(asked).append_offsets()[inode] = answer->kernel_reply().attributes().size();
            reply_open(asked, answer);
        });
}

void create(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* info) {
    pb::KernelCall call = making_call_of(request);
    pb::CreateFile& create = *call.mutable_open()->mutable_create();
    fill_at(request, parent, name, create.mutable_at());
    create.set_mode(mode & 07777);
    create.set_exclusive((info->flags & O_EXCL) != 0);
    fill_open(info->flags, call.mutable_open());
    ask(request, std::move(call), reply_create);
}

void read(fuse_req_t request, fuse_ino_t, size_t size, off_t offset, fuse_file_info* info) {
    if (ends_eviction_call(request, *info, InodeSteps::kUncachedError)) return;
    pb::KernelCall call = call_of(request);
    call.mutable_read()->set_handle(info->fh);
    call.mutable_read()->set_offset(static_cast<uint64_t>(offset));
    call.mutable_read()->set_length(size);
    // A read that bypasses the page cache names its caller's locks.
    call.mutable_read()->set_fills_cache(info->lock_owner == 0);
    ask(request, std::move(call), reply_bytes);
}

// The request has the descriptor's flags, which pwritev2(2) can override for one write.
bool is_append(fuse_req_t request, fuse_ino_t inode, uint64_t offset, size_t size, const fuse_file_info& info) {
    if ((info.flags & O_APPEND) == 0 || info.writepage != 0) return false;
    uint64_t& expected = door_of(request).append_offsets()[inode];
    if (offset < expected && overrides_append(fuse_req_ctx(request)->pid)) return false;
    expected = offset + size;
    return true;
}

void write(fuse_req_t request, fuse_ino_t inode, const char* bytes, size_t size, off_t offset, fuse_file_info* info) {
    pb::KernelCall call;
    call.mutable_write()->set_handle(info->fh);
    call.mutable_write()->set_offset(static_cast<uint64_t>(offset));
    call.mutable_write()->set_append(is_append(request, inode, static_cast<uint64_t>(offset), size, *info));
    call.mutable_write()->set_mapped(info->writepage != 0);
    const auto written = [size](fuse_req_t asked, const Message&) { fuse_reply_write(asked, size); };
    ask(request, std::move(call), written, Payload::copy_of({bytes, size}));
}

void flush(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
    if (ends_eviction_call(request, *info, 0)) return;
    pb::KernelCall call;
    call.mutable_flush()->set_handle(info->fh);
    call.mutable_flush()->set_lock_owner(info->lock_owner);
    ask(request, std::move(call), reply_nothing);
}

void release(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
    if (ends_eviction_call(request, *info, 0)) return;
    pb::KernelCall call;
    call.mutable_close()->set_handle(info->fh);
    call.mutable_close()->set_unlock(info->flock_release != 0);
    call.mutable_close()->set_lock_owner(info->lock_owner);
    ask(request, std::move(call), reply_nothing);
}

// Linux does not pass syncfs(2) on to FUSE, so fsync(2) of the mount point takes its place.
void fsync(fuse_req_t request, fuse_ino_t inode, int only_data, fuse_file_info* info) {
    pb::KernelCall call;
    if (inode == FUSE_ROOT_ID && only_data == 0) {
        call.mutable_sync()->set_all_files(true);
    } else {
        call.mutable_sync()->set_handle(info->fh);
    }
    ask(request, std::move(call), reply_nothing);
}

void fallocate(fuse_req_t request, fuse_ino_t inode, int mode, off_t offset, off_t length, fuse_file_info* info) {
    pb::KernelCall call = call_of(request);
    call.set_handle(info->fh);
    pb::ChangeRange& range = *call.mutable_change()->mutable_change_range();
    fill_at(request, inode, nullptr, range.mutable_at());
    range.set_offset(static_cast<uint64_t>(offset));
    range.set_length(static_cast<uint64_t>(length));
    range.set_keep_size((mode & FALLOC_FL_KEEP_SIZE) != 0);
    switch (mode & ~FALLOC_FL_KEEP_SIZE) {
        case 0:
            range.set_change(pb::RANGE_RESERVE);
            break;
        case FALLOC_FL_PUNCH_HOLE:
            range.set_change(pb::RANGE_PUNCH);
            break;
        case FALLOC_FL_ZERO_RANGE:
            range.set_change(pb::RANGE_ZERO);
            break;
        default:
            fuse_reply_err(request, EOPNOTSUPP);
            return;
    }
    add_privileges(&call);
    ask(request, std::move(call), reply_nothing);
}

void copy_range(fuse_req_t request, fuse_ino_t from, off_t from_offset, fuse_file_info* source, fuse_ino_t to,
                off_t to_offset, fuse_file_info* target, size_t length, int /*flags*/) {
    constexpr size_t kCopiedBytesMax = size_t{1} << 30;  // The reply has 32 bits.
    pb::KernelCall call = call_of(request);
    call.set_handle(target->fh);
    call.set_source_handle(source->fh);
    pb::CloneRange& range = *call.mutable_change()->mutable_clone_range();
    fill_at(request, from, nullptr, range.mutable_from());
    fill_at(request, to, nullptr, range.mutable_to());
    range.set_from_offset(static_cast<uint64_t>(from_offset));
    range.set_to_offset(static_cast<uint64_t>(to_offset));
    range.set_length(std::min(length, kCopiedBytesMax));
    ask(request, std::move(call),
        [](fuse_req_t asked, const Message& answer) { fuse_reply_write(asked, answer->kernel_reply().offset()); });
}

void lseek(fuse_req_t request, fuse_ino_t, off_t offset, int whence, fuse_file_info* info) {
    pb::KernelCall call;
    call.mutable_seek()->set_handle(info->fh);
    call.mutable_seek()->set_offset(static_cast<uint64_t>(offset));
    call.mutable_seek()->set_hole(whence == SEEK_HOLE);
    ask(request, std::move(call), [](fuse_req_t asked, const Message& answer) {
        fuse_reply_lseek(asked, static_cast<off_t>(answer->kernel_reply().offset()));
    });
}

// --- Directories -----------------------------------------------------------------------------------------------------

void opendir(fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
    pb::KernelCall call = call_of(request);
    call.mutable_open()->set_inode(door_of(request).inode_of(inode));
    call.mutable_open()->set_directory(true);
    ask(request, std::move(call), reply_open);
}

void list(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset, uint64_t handle, bool with_attributes) {
    const Listed listed{door_of(request).inode_of(inode), size, static_cast<uint64_t>(offset), with_attributes};
    pb::KernelCall call = call_of(request);
    *call.mutable_list() = entries_wanted(request, listed, handle);
    ask(request, std::move(call),
        [listed](fuse_req_t asked, const Message& answer) { reply_listed(asked, listed, answer->kernel_reply()); });
}

void readdir(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset, fuse_file_info* info) {
    list(request, inode, size, offset, info->fh, false);
}

void readdirplus(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset, fuse_file_info* info) {
    list(request, inode, size, offset, info->fh, true);
}

// --- Extended attributes ---------------------------------------------------------------------------------------------

// Quotas: for those who own a machine to set.
bool may_not_set(fuse_req_t request, std::string_view name) {
    return name.starts_with(kOwnAttributes) && fuse_req_ctx(request)->uid != 0;
}

void setxattr(fuse_req_t request, fuse_ino_t inode, const char* name, const char* value, size_t size, int flags) {
    if (may_not_set(request, name)) {
        fuse_reply_err(request, EPERM);
        return;
    }
    pb::KernelCall call = call_of(request);
    pb::SetExtendedAttribute& set = *call.mutable_change()->mutable_set_extended_attribute();
    fill_at(request, inode, nullptr, set.mutable_at());
    set.set_name(name);
    set.set_value(std::string(value, size));
    set.set_create((flags & 1) != 0);   // XATTR_CREATE,
    set.set_replace((flags & 2) != 0);  // XATTR_REPLACE
    if (set.name() == "system.posix_acl_access") add_privileges(&call);
    ask(request, std::move(call), reply_nothing);
}

void removexattr(fuse_req_t request, fuse_ino_t inode, const char* name) {
    if (may_not_set(request, name)) {
        fuse_reply_err(request, EPERM);
        return;
    }
    pb::KernelCall call = call_of(request);
    fill_at(request, inode, nullptr, call.mutable_change()->mutable_set_extended_attribute()->mutable_at());
    call.mutable_change()->mutable_set_extended_attribute()->set_name(name);
    ask(request, std::move(call), reply_nothing);
}

void getxattr(fuse_req_t request, fuse_ino_t inode, const char* name, size_t size) {
    if (inode == FUSE_ROOT_ID && std::strcmp(name, kHandoverAttribute) == 0)
        return reply_value(request, door_of(request).handover_address(), size);
    pb::KernelCall call = call_of(request);
    fill_at(request, inode, nullptr, call.mutable_question()->mutable_get_extended_attribute()->mutable_at());
    call.mutable_question()->mutable_get_extended_attribute()->set_name(name);
    ask(request, std::move(call), [size](fuse_req_t asked, const Message& answer) {
        reply_value(asked, answer->kernel_reply().answer().value(), size);
    });
}

void listxattr(fuse_req_t request, fuse_ino_t inode, size_t size) {
    pb::KernelCall call = call_of(request);
    fill_at(request, inode, nullptr, call.mutable_question()->mutable_list_extended_attributes()->mutable_at());
    ask(request, std::move(call), [size](fuse_req_t asked, const Message& answer) {
        std::string names;
        for (const std::string& name : answer->kernel_reply().answer().names()) {
            // A copy elsewhere would not know what to do with it.
            if (!name.starts_with(kOwnAttributes)) names.append(name).push_back('\0');
        }
        reply_value(asked, names, size);
    });
}

// --- Locks -----------------------------------------------------------------------------------------------------------

void lock(fuse_req_t request, uint64_t handle, pb::Lock wanted, bool wait) {
    pb::KernelCall call = call_of(request);
    call.set_handle(handle);
    *call.mutable_lock()->mutable_lock() = std::move(wanted);
    call.mutable_lock()->set_wait(wait);
    ask(request, std::move(call), reply_nothing);
}

void getlk(fuse_req_t request, fuse_ino_t inode, fuse_file_info* info, struct flock* wanted) {
    pb::KernelCall call = call_of(request);
    *call.mutable_lock()->mutable_lock() = lock_of(inode, info->lock_owner, *wanted);
    call.mutable_lock()->set_test(true);
    ask(request, std::move(call), reply_lock);
}

void setlk(fuse_req_t request, fuse_ino_t inode, fuse_file_info* info, struct flock* wanted, int wait) {
    lock(request, info->fh, lock_of(inode, info->lock_owner, *wanted), wait != 0);
}

void flock(fuse_req_t request, fuse_ino_t inode, fuse_file_info* info, int operation) {
    pb::Lock wanted;
    wanted.set_inode(inode);
    wanted.set_owner(info->lock_owner);
    wanted.set_whole_file(true);
    wanted.set_process(static_cast<uint32_t>(fuse_req_ctx(request)->pid));
    const int kind = operation & ~LOCK_NB;
    wanted.set_type(kind == LOCK_UN ? pb::LOCK_TYPE_NONE : kind == LOCK_SH ? pb::LOCK_TYPE_READ : pb::LOCK_TYPE_WRITE);
    lock(request, info->fh, std::move(wanted), (operation & LOCK_NB) == 0 && kind != LOCK_UN);
}

// --- The table -------------------------------------------------------------------------------------------------------

void init(void* door, fuse_conn_info* connection) {
    const auto want = [connection](unsigned capability) { connection->want |= connection->capable & capability; };
    // The access lists are ours, and with them the umask.
    want(FUSE_CAP_POSIX_ACL | FUSE_CAP_DONT_MASK | FUSE_CAP_CACHE_SYMLINKS);
    want(FUSE_CAP_EXPORT_SUPPORT);
    // Other clients' writes are reported, not guessed from times. The kernel must still drop its pages when it learns
    // of a new size, which can precede that report: it has filled them with zeros beyond the old end.
    connection->want &= ~static_cast<unsigned>(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_EXPLICIT_INVAL_DATA);
    // Listings always carry attributes. Otherwise the kernel asks for them only in the first part of a directory.
    connection->want &= ~static_cast<unsigned>(FUSE_CAP_READDIRPLUS_AUTO);
    connection->max_read = static_cast<KernelDoor*>(door)->max_read_bytes();  // libfuse insists on the option's value.
    connection->max_background = 64;
    connection->congestion_threshold = 48;
    connection->time_gran = 1;
    static_cast<KernelDoor*>(door)->begin();
}

fuse_lowlevel_ops make_operations() {
    fuse_lowlevel_ops all{};
    all.init = init;
    all.lookup = lookup;
    all.forget = forget;
    all.forget_multi = forget_multi;
    all.getattr = getattr;
    all.setattr = setattr;
    all.readlink = readlink;
    all.mknod = mknod;
    all.mkdir = mkdir;
    all.unlink = unlink;
    all.rmdir = rmdir;
    all.symlink = symlink;
    all.rename = rename;
    all.link = link;
    all.open = open;
    all.create = create;
    all.read = read;
    all.write = write;
    all.flush = flush;
    all.release = release;
    all.fsync = fsync;
    all.opendir = opendir;
    all.readdir = readdir;
    all.readdirplus = readdirplus;
    all.releasedir = release;
    all.fsyncdir = fsync;
    all.statfs = statfs;
    all.setxattr = setxattr;
    all.getxattr = getxattr;
    all.listxattr = listxattr;
    all.removexattr = removexattr;
    all.getlk = getlk;
    all.setlk = setlk;
    all.flock = flock;
    all.fallocate = fallocate;
    all.copy_file_range = copy_range;
    all.lseek = lseek;
    return all;
}

}  // namespace

const fuse_lowlevel_ops& kernel_operations() {
    static const fuse_lowlevel_ops kOperations = make_operations();
    return kOperations;
}

}  // namespace sandstore
