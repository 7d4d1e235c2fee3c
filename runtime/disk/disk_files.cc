#include "runtime/disk/disk_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <optional>
#include <stdexcept>
#include <system_error>
#include <thread>
#include <vector>

#include "runtime/descriptors.h"
#include "runtime/disk/direct_read.h"
#include "runtime/disk/direct_write.h"
#include "runtime/disk/disk_error.h"
#include "runtime/disk/disk_io.h"
#include "runtime/disk/disk_usage.h"
#include "runtime/disk/payload_source.h"
#include "runtime/disk/sealed_file.h"
#include "runtime/fault_points.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirectoryMode = 0700;
constexpr size_t kPathBytesMax = 4096;
constexpr size_t kNameBytesMax = 255;
constexpr std::string_view kTemporaryPrefix = ".tmp-";  // Files being replaced; a crash may leave one. Never listed.

// The parts of a path; false when it is not one that stays inside the directory.
bool split_path(std::string_view path, std::vector<std::string>* parts) {
    if (path.empty() || path.size() > kPathBytesMax || path.find('\0') != std::string_view::npos) return false;
    while (true) {
        const size_t slash = path.find('/');
        const std::string_view part = path.substr(0, slash);
        if (part.empty() || part == "." || part == ".." || part.size() > kNameBytesMax) return false;
        parts->emplace_back(part);
        if (slash == std::string_view::npos) return true;
        path.remove_prefix(slash + 1);
    }
}

// Appends the names in the directory, except "." and "..". Returns an errno, or 0.
int read_names(int directory, std::vector<std::string>* names) {
    const int duplicate = fcntl(directory, F_DUPFD_CLOEXEC, 0);  // fdopendir takes one over.
    if (duplicate < 0) return errno;
    const std::unique_ptr<DIR, int (*)(DIR*)> stream(fdopendir(duplicate), closedir);
    if (stream == nullptr) {
        const int error = errno;
        close(duplicate);
        return error;
    }
    rewinddir(stream.get());  // The duplicate of a descriptor goes on where that one stopped.
    errno = 0;
    while (const dirent* entry = readdir(stream.get())) {
        const std::string_view name = entry->d_name;
        if (name != "." && name != "..") names->emplace_back(name);
        errno = 0;
    }
    return errno;
}

// False if the file system cannot tell. Moves the file offset, which no read or write uses.
bool is_hole(int file, uint64_t offset, uint64_t length) {
    constexpr int64_t kZfsMagic = 0x2fc12fc1;  // ZFS may commit a transaction group to answer.
    struct statfs system {};
    if (length == 0 || fstatfs(file, &system) != 0 || static_cast<int64_t>(system.f_type) == kZfsMagic) return false;
    const off_t data = lseek(file, static_cast<off_t>(offset), SEEK_DATA);
    return data < 0 ? errno == ENXIO : static_cast<uint64_t>(data) >= offset + length;
}

}  // namespace

FileDescriptor& FileDescriptor::operator=(FileDescriptor&& other) noexcept {
    std::swap(number_, other.number_);
    return *this;
}

FileDescriptor::~FileDescriptor() {
    if (number_ >= 0) close(number_);
}

// Where a file is: its directory, open, and its name there.
struct DiskFiles::Place {
    FileDescriptor directory;
    std::string name;
};

DiskFiles::OpenFile::OpenFile(FileDescriptor descriptor) : file(std::move(descriptor)) {}
DiskFiles::OpenFile::~OpenFile() = default;

DiskFiles::DiskFiles(const std::string& directory, const FaultPoints* faults, std::shared_ptr<DiskCipher> cipher)
    : directory_(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)),
      faults_(faults),
      cipher_(std::move(cipher)),
      open_files_max_(plan_descriptors(descriptor_limit()).cached_files) {
    if (!directory_.open()) {
        throw std::runtime_error(
            str_cat("cannot open the data directory ", directory, ": ", std::generic_category().message(errno)));
    }
    if (!cipher_ && faccessat(directory_.number(), kDiskKeysName, F_OK, 0) == 0) {
        throw std::runtime_error(str_cat(directory, " is encrypted, but no key was given: set --encryption-key-file"));
    }
}

DiskFiles::~DiskFiles() = default;

pb::DiskReply DiskFiles::execute(const pb::DiskRequest& request, const Payload& in, Payload* out) {
    const auto start = std::chrono::steady_clock::now();
    pb::DiskReply reply;
    PayloadSource source(in);
    suffer_delay();
    for (int i = 0; i < request.operations_size(); i++) {
        const Result result = carry_out_patiently(request.operations(i), &source, &reply, out);
        if (result.error == 0) continue;
        reply.set_error(result.error);
        reply.set_failed_operation(static_cast<uint32_t>(i));
        reply.set_sync_failed(result.sync_failed);
        break;
    }
    const auto elapsed = std::chrono::steady_clock::now() - start;
    reply.set_elapsed_us(static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(elapsed).count()));
    return reply;
}

bool DiskFiles::execute_from_memory(const pb::DiskRequest& request, pb::DiskReply* reply, Payload* out) {
    uint64_t bytes = 0;
    for (const pb::DiskOperation& operation : request.operations()) {
        if (!operation.has_read() || operation.read().from_disk()) return false;
        bytes += operation.read().length();
    }
    if (bytes == 0 || bytes > kSmallReadBytesMax || (faults_ != nullptr && faults_->disk_delay_us > 0)) return false;
    Payload all;
    for (const pb::DiskOperation& operation : request.operations()) {
        const pb::DiskOperation::Read& read = operation.read();
        std::shared_ptr<OpenFile> file;
        {
            const std::lock_guard lock(mutex_);
            const auto found = open_files_.find(read.file());
            if (found == open_files_.end()) return false;
            recent_.splice(recent_.begin(), recent_, found->second);
            file = found->second->second;
        }
        // All of it, or a thread that may wait finds out why.
        if (read_from(*file, read, true, &all) != 0) return false;
        reply->add_read_lengths(read.length());
    }
    out->append(std::move(all));
    return true;
}

// What ran out is there again soon, most of all when others give back what they can spare. Each operation may be
// carried out twice; one whose sync failed must not be. It sleeps, since nothing tells of a descriptor or memory that
// came free; a thread of the disk's own does (thread_disk.h), never the loop, and a second at most.
DiskFiles::Result DiskFiles::carry_out_patiently(const pb::DiskOperation& operation, PayloadSource* source,
                                                 pb::DiskReply* reply, Payload* out) {
    const PayloadSource before = *source;
    for (int tries = 1;; tries++) {
        const Result result = carry_out(operation, source, reply, out);
        if (!is_passing_disk_error(result.error) || result.sync_failed || tries == kTriesMax) return result;
        *source = before;
        close_idle_files();
        std::this_thread::sleep_for(std::chrono::microseconds(kTryPauseUs));
    }
}

DiskFiles::Result DiskFiles::carry_out(const pb::DiskOperation& operation, PayloadSource* source, pb::DiskReply* reply,
                                       Payload* out) {
    std::optional<SyncedNames::Addition> addition;
    if (operation.has_create_zeroed() || operation.has_replace() || operation.has_rename()) {
        addition.emplace(own_names_);
    }
    switch (operation.operation_case()) {
        case pb::DiskOperation::kWrite:
            return write(operation.write(), source);
        case pb::DiskOperation::kSync:
            return sync(operation.sync().file());
        case pb::DiskOperation::kRead:
            return read(operation.read(), reply, out);
        case pb::DiskOperation::kCreateZeroed:
            return create_zeroed(operation.create_zeroed());
        case pb::DiskOperation::kReplace:
            return replace(operation.replace(), source);
        case pb::DiskOperation::kRename:
            if (operation.rename().keeps_source()) {
                Place from;
                Place to;
                if (const int error = find_place(operation.rename().from(), &from)) return {error};
                if (const int error = find_place(operation.rename().to(), &to)) return {error};
                const int done =
                    linkat(from.directory.number(), from.name.c_str(), to.directory.number(), to.name.c_str(), 0);
                return {done == 0 ? 0 : errno};
            }
            return rename(operation.rename().from(), operation.rename().to());
        case pb::DiskOperation::kRemove:
            return remove(operation.remove().file());
        case pb::DiskOperation::kMakeDirectory:
            return make_directory(operation.make_directory().directory());
        case pb::DiskOperation::kRemoveDirectory:
            return remove_directory(operation.remove_directory().directory());
        case pb::DiskOperation::kList:
            return list(operation.list(), reply);
        case pb::DiskOperation::kSpace:
            if (operation.space().with_usage()) {
                DiskUsage usage;
                usage.add_directory(directory_.number());
                usage.fill(reply);
            }
            return space(reply);
        case pb::DiskOperation::kPunch:
            return punch(operation.punch());
        case pb::DiskOperation::kZero:
            return zero(operation.zero());
        case pb::DiskOperation::OPERATION_NOT_SET:
            break;
    }
    return {EINVAL};
}

// --- Files

DiskFiles::Result DiskFiles::write(const pb::DiskOperation::Write& operation, PayloadSource* source) {
    if (operation.offset() > kFileBytesMax || operation.length() > kFileBytesMax) return {EFBIG};
    uint64_t bytes = 0;
    if (const int error = stored_length(operation.sealed(), operation.length(), cipher_.get(), &bytes)) return {error};
    std::shared_ptr<OpenFile> file;
    if (const int error = open_file(operation.file(), true, &file)) return {error};
    if (full()) {  // What lies inside of the file has its room already.
        uint64_t length = 0;
        if (const int error = length_of(*file, &length)) return {error};
        if (operation.offset() + bytes > length) return {ENOSPC};
    }
    const auto write_from = [&](PayloadSource* from) -> Result {
        if (file->sealed) return {from->write_to(*file->sealed, operation.offset(), bytes)};
        const int number = file->file.number();
        if (allows_direct_writes_ && operation.uncached() && bytes >= kDirectWriteBytesMin) {
            if (Place place; find_place(operation.file(), &place) == 0)
                return {write_direct(place.directory.number(), place.name.c_str(), number, operation.offset(), bytes,
                                     from)};
        }
        return {from->write_to(number, operation.offset(), bytes)};
    };
    if (operation.sealed().empty()) return write_from(source);
    const Payload plain = source->take(operation.length());
    if (plain.size() < operation.length()) return {EINVAL};
    const Payload stored(seal_blocks(operation.sealed(), plain, *cipher_));
    PayloadSource sealed(stored);
    return write_from(&sealed);
}

DiskFiles::Result DiskFiles::sync(const std::string& path) {
    std::shared_ptr<OpenFile> file;
    if (const int error = open_file(path, false, &file)) return {error};
    if (uninterrupted([&] { return fdatasync(file->file.number()); }) != 0) return {errno, true};
    if (file->entry_synced) return {};
    // The file may be new: without its directory entry the bytes would not survive either.
    Place place;
    if (const int error = find_place(path, &place)) return {error};
    const auto sync_now = [&] { return sync_descriptor(place.directory.number()); };
    const std::string_view directory = std::string_view(path).substr(0, path.size() - place.name.size());
    const bool is_own = !own_directory_.empty() && directory == own_directory_;
    if (const int error = is_own ? own_names_.sync(sync_now) : sync_now()) return {error, true};
    file->entry_synced = true;
    return {};
}

DiskFiles::Result DiskFiles::read(const pb::DiskOperation::Read& operation, pb::DiskReply* reply, Payload* out) {
    if (operation.length() > kReadBytesMax || operation.offset() > kFileBytesMax) return {EINVAL};
    std::shared_ptr<OpenFile> file;
    if (const int error = open_file(operation.file(), false, &file)) return {error};
    const size_t before = out->size();
    const int error = read_from(*file, operation, false, out);
    if (error == 0) reply->add_read_lengths(out->size() - before);
    return {error};
}

// With `at_once` EAGAIN, unless all of it is in the system's memory.
int DiskFiles::read_from(const OpenFile& file, const pb::DiskOperation::Read& operation, bool at_once, Payload* out) {
    const uint64_t offset = operation.offset();
    uint64_t length = 0;
    if (const int error = stored_length(operation.sealed(), operation.length(), cipher_.get(), &length)) return error;
    const auto give = [&](const std::shared_ptr<char[]>& buffer, uint64_t bytes) {
        if (!operation.sealed().empty())
            return open_blocks(operation.sealed(), buffer, {buffer.get(), bytes}, *cipher_, out);
        out->append(Payload::view_of(buffer, {buffer.get(), bytes}));
        return 0;
    };
    if (operation.from_disk() || file.sealed) {
        Payload stored;
        const int error = operation.from_disk() ? read_past_memory(file, operation.file(), offset, length, &stored)
                                                : file.sealed->read(offset, length, at_once, &stored);
        if (error == 0 && operation.sealed().empty()) out->append(stored);
        if (error != 0 || operation.sealed().empty()) return error;
        const std::shared_ptr<char[]> buffer = std::make_shared_for_overwrite<char[]>(stored.size());
        stored.copy_to(0, {buffer.get(), stored.size()});
        return give(buffer, stored.size());
    }
    if (!at_once) {
        uint64_t size = 0;
        if (const int error = length_of(file, &size)) return error;
        length = std::min(length, size - std::min(size, offset));
    }
    const std::shared_ptr<char[]> buffer = std::make_shared_for_overwrite<char[]>(length);
    uint64_t done = 0;
    while (done < length) {
        iovec rest{buffer.get() + done, length - done};
        const ssize_t part = uninterrupted([&] {
            return preadv2(file.file.number(), &rest, 1, static_cast<off_t>(offset + done), at_once ? RWF_NOWAIT : 0);
        });
        if (part < 0) return errno;
        done += static_cast<uint64_t>(part);
        if (at_once && done < length) return EAGAIN;
        if (part == 0) break;  // It was made shorter meanwhile.
    }
    return give(buffer, done);
}

int DiskFiles::read_past_memory(const OpenFile& file, const std::string& path, uint64_t offset, uint64_t length,
                                Payload* out) {
    Place place;
    if (const int error = find_place(path, &place)) return error;
    const auto read = [&](uint64_t from, uint64_t bytes, Payload* to) {
        return read_from_disk(place.directory.number(), place.name.c_str(), file.file.number(), from, bytes, to);
    };
    if (!file.sealed) return read(offset, length, out);
    constexpr uint64_t kSector = SealedFile::kSectorBytes;
    uint64_t size = 0;
    if (const int error = file.sealed->length(&size)) return error;
    if (offset >= size) return 0;
    const uint64_t visible = std::min(length, size - offset);
    const uint64_t begin = offset / kSector * kSector;
    const uint64_t end = (offset + visible + kSector - 1) / kSector * kSector;
    Payload sectors;
    if (const int error = read(DiskCipher::kHeaderBytes + begin, end - begin, &sectors)) return error;
    std::string bytes = sectors.to_string();
    file.sealed->decrypt(begin, bytes);
    out->append(Payload(std::move(bytes)).slice(offset - begin, visible));
    return 0;
}

int DiskFiles::length_of(const OpenFile& file, uint64_t* length) {
    if (file.sealed) return file.sealed->length(length);
    struct stat status {};
    if (fstat(file.file.number(), &status) != 0) return errno;
    *length = static_cast<uint64_t>(status.st_size);
    return 0;
}

// What a file that nobody sees yet is to hold: encrypted where new ones are.
int DiskFiles::write_new(int number, PayloadSource* source, uint64_t length) {
    std::unique_ptr<SealedFile> sealed;
    if (cipher_) {
        if (const int error = SealedFile::create(number, *cipher_, locks_, &sealed)) return error;
        // Zeros without a header would be a plain file.
        if (source == nullptr && uninterrupted([&] { return fdatasync(number); }) != 0) return errno;
    }
    if (source == nullptr) return sealed ? sealed->write_zeros(0, length) : write_zeros(number, 0, length);
    return sealed ? source->write_to(*sealed, 0, length) : source->write_to(number, 0, length);
}

DiskFiles::Result DiskFiles::create_zeroed(const pb::DiskOperation::CreateZeroed& operation) {
    if (operation.size() > kFileBytesMax) return {EFBIG};
    if (full() && operation.size() > 0) return {ENOSPC};
    Place place;
    if (const int error = find_place(operation.file(), &place)) return {error};
    forget(operation.file());
    const FileDescriptor file(openat(place.directory.number(), place.name.c_str(),
                                     O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, kFileMode));
    if (!file.open()) return {errno};
    Result result{write_new(file.number(), nullptr, operation.size())};
    forget(operation.file());  // Somebody may have opened it between.
    if (result.error == 0) {
        const int error = sync_descriptor(file.number());
        result = {error, error != 0};
    }
    if (result.error != 0) {
        unlinkat(place.directory.number(), place.name.c_str(), 0);  // Gives the space back.
        return result;
    }
    const int error = sync_descriptor(place.directory.number());
    return {error, error != 0};
}

DiskFiles::Result DiskFiles::replace(const pb::DiskOperation::Replace& operation, PayloadSource* source) {
    if (full()) return {ENOSPC};
    Place place;
    if (const int error = find_place(operation.file(), &place)) return {error};
    // Numbered through the whole process, because several disks may share a directory; from 1 in each process, so that
    // what a crash left is written over.
    static std::atomic<uint64_t> next_temporary = 1;
    const std::string temporary = str_cat(kTemporaryPrefix, next_temporary++);
    const int directory = place.directory.number();
    const FileDescriptor file(
        openat(directory, temporary.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, kFileMode));
    if (!file.open()) return {errno};
    Result result{write_new(file.number(), source, operation.length())};
    if (result.error == 0) {
        const int error = sync_descriptor(file.number());
        result = {error, error != 0};
    }
    if (result.error == 0 && renameat(directory, temporary.c_str(), directory, place.name.c_str()) != 0) {
        result = {errno};
    }
    if (result.error != 0) {
        unlinkat(directory, temporary.c_str(), 0);
        return result;
    }
    forget(operation.file());
    const int error = sync_descriptor(directory);
    return {error, error != 0};
}

// --- Names

DiskFiles::Result DiskFiles::rename(const std::string& from, const std::string& to) {
    Place source;
    Place target;
    if (const int error = find_place(from, &source)) return {error};
    if (const int error = find_place(to, &target)) return {error};
    if (renameat(source.directory.number(), source.name.c_str(), target.directory.number(), target.name.c_str()) != 0) {
        return {errno};
    }
    forget(from);
    forget(to);
    if (const int error = sync_descriptor(target.directory.number())) return {error, true};
    const int error = sync_descriptor(source.directory.number());
    return {error, error != 0};
}

DiskFiles::Result DiskFiles::remove(const std::string& path) {
    Place place;
    const int missing = find_place(path, &place);
    if (missing == ENOENT) return {};  // Not even its directory is there.
    if (missing != 0) return {missing};
    if (unlinkat(place.directory.number(), place.name.c_str(), 0) != 0 && errno != ENOENT) return {errno};
    forget(path);
    const int error = sync_descriptor(place.directory.number());
    return {error, error != 0};
}

DiskFiles::Result DiskFiles::make_directory(const std::string& path) {
    std::vector<std::string> parts;
    if (!split_path(path, &parts)) return {EINVAL};
    FileDescriptor parent(fcntl(directory_.number(), F_DUPFD_CLOEXEC, 0));
    if (!parent.open()) return {errno};
    for (const std::string& part : parts) {
        if (mkdirat(parent.number(), part.c_str(), kDirectoryMode) != 0 && errno != EEXIST) return {errno};
        // Also when it was there: whoever made it may have died before it was synced.
        if (const int error = sync_descriptor(parent.number())) return {error, true};
        FileDescriptor child(openat(parent.number(), part.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
        if (!child.open()) return {errno};
        parent = std::move(child);
    }
    const int error = sync_descriptor(parent.number());
    return {error, error != 0};
}

// Of a file's own bytes, without the header of an encrypted one.
uint64_t DiskFiles::length_in(int directory, const char* name, int64_t size_on_disk) const {
    const uint64_t size = static_cast<uint64_t>(size_on_disk);
    if (!cipher_ || size < DiskCipher::kHeaderBytes) return size;
    const FileDescriptor file(openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
    return file.open() ? SealedFile::length_of(file.number(), size) : size;
}

DiskFiles::Result DiskFiles::remove_directory(const std::string& path) {
    Place place;
    FileDescriptor directory;
    int missing = find_place(path, &place);
    if (missing == 0) missing = open_directory(path, &directory);
    if (missing == ENOENT) return {};
    if (missing != 0) return {missing};
    std::vector<std::string> names;
    if (const int error = read_names(directory.number(), &names)) return {error};
    // The temporary files that a crash has left are never listed, so the caller cannot have removed them.
    const auto is_temporary = [](const std::string& name) { return name.starts_with(kTemporaryPrefix); };
    if (!std::ranges::all_of(names, is_temporary)) return {ENOTEMPTY};
    for (const std::string& name : names) {
        if (unlinkat(directory.number(), name.c_str(), 0) != 0 && errno != ENOENT) return {errno};
    }
    if (unlinkat(place.directory.number(), place.name.c_str(), AT_REMOVEDIR) != 0 && errno != ENOENT) return {errno};
    const int error = sync_descriptor(place.directory.number());
    return {error, error != 0};
}

DiskFiles::Result DiskFiles::list(const pb::DiskOperation::List& operation, pb::DiskReply* reply) {
    if (cipher_) reply->set_seals(true);
    FileDescriptor directory;
    const int missing = open_directory(operation.directory(), &directory);
    if (missing == ENOENT) return {};
    if (missing != 0) return {missing};
    std::vector<std::string> names;
    if (const int error = read_names(directory.number(), &names)) return {error};
    std::vector<std::pair<std::string, uint64_t>> files;
    for (const std::string& name : names) {
        struct stat status {};
        if (fstatat(directory.number(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (operation.directories()) {
            if (S_ISDIR(status.st_mode)) files.emplace_back(name + "/", 0);
        } else if (S_ISREG(status.st_mode) && !name.starts_with(kTemporaryPrefix)) {
            files.emplace_back(name, length_in(directory.number(), name.c_str(), status.st_size));
        }
    }
    std::sort(files.begin(), files.end());
    for (auto& [name, size] : files) {
        pb::DiskFile* file = reply->add_files();
        file->set_name(std::move(name));
        file->set_size(size);
    }
    return {};
}

DiskFiles::Result DiskFiles::space(pb::DiskReply* reply) {
    struct stat ours {};
    struct stat there {};
    const auto is_there = [&] {
        return fstat(directory_.number(), &ours) == 0 && stat(path_.c_str(), &there) == 0 &&
               ours.st_dev == there.st_dev && ours.st_ino == there.st_ino;
    };
    if (!path_.empty() && !is_there()) return {ENODEV};
    struct statvfs status {};
    if (uninterrupted([&] { return fstatvfs(directory_.number(), &status); }) != 0) return {errno};
    reply->set_total_bytes(uint64_t{status.f_blocks} * status.f_frsize);
    reply->set_free_bytes(full() ? 0 : uint64_t{status.f_bavail} * status.f_frsize);
    return {};
}

DiskFiles::Result DiskFiles::punch(const pb::DiskOperation::Punch& operation) {
    if (operation.offset() > kFileBytesMax || operation.length() > kFileBytesMax) return {EFBIG};
    std::shared_ptr<OpenFile> file;
    if (const int error = open_file(operation.file(), false, &file)) return {error};
    if (file->sealed) return {file->sealed->punch(operation.offset(), operation.length())};
    // A start asks for every old hole again, since punches are not synced. Each would cost a journal transaction.
    if (is_hole(file->file.number(), operation.offset(), operation.length())) return {};
    const int done = uninterrupted([&] {
        return fallocate(file->file.number(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                         static_cast<off_t>(operation.offset()), static_cast<off_t>(operation.length()));
    });
    return {done == 0 ? 0 : errno};
}

DiskFiles::Result DiskFiles::zero(const pb::DiskOperation::Zero& operation) {
    if (operation.offset() > kFileBytesMax || operation.length() > kFileBytesMax) return {EFBIG};
    std::shared_ptr<OpenFile> file;
    if (const int error = open_file(operation.file(), true, &file)) return {error};
    if (full()) return {ENOSPC};
    if (file->sealed) return {file->sealed->write_zeros(operation.offset(), operation.length())};
    return {write_zeros(file->file.number(), operation.offset(), operation.length())};
}

// --- Opening

// Part by part, so that a symbolic link is noticed wherever it is.
int DiskFiles::open_directory(std::string_view path, FileDescriptor* directory) const {
    std::vector<std::string> parts;
    if (!path.empty() && !split_path(path, &parts)) return EINVAL;
    *directory = FileDescriptor(fcntl(directory_.number(), F_DUPFD_CLOEXEC, 0));
    if (!directory->open()) return errno;
    for (const std::string& part : parts) {
        FileDescriptor next(openat(directory->number(), part.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
        if (!next.open()) return errno;
        *directory = std::move(next);
    }
    return 0;
}

int DiskFiles::find_place(std::string_view path, Place* place) const {
    std::vector<std::string> parts;
    if (!split_path(path, &parts)) return EINVAL;
    place->name = parts.back();
    const size_t slash = path.rfind('/');
    return open_directory(slash == std::string_view::npos ? std::string_view() : path.substr(0, slash),
                          &place->directory);
}

int DiskFiles::open_file(const std::string& path, bool create, std::shared_ptr<OpenFile>* file) {
    uint64_t generation = 0;
    {
        const std::lock_guard lock(mutex_);
        generation = generation_;
        if (auto known = open_files_.find(path); known != open_files_.end()) {
            recent_.splice(recent_.begin(), recent_, known->second);
            *file = recent_.front().second;
            return 0;
        }
    }
    Place place;
    if (const int error = find_place(path, &place)) return error;
    const int flags = O_RDWR | O_NOFOLLOW | O_CLOEXEC;
    FileDescriptor descriptor(openat(place.directory.number(), place.name.c_str(), flags));
    if (!descriptor.open()) {
        if (errno != ENOENT || !create) return errno;
        const SyncedNames::Addition addition(own_names_);
        descriptor = FileDescriptor(openat(place.directory.number(), place.name.c_str(), flags | O_CREAT, kFileMode));
        if (!descriptor.open()) return errno;
    }
    struct stat status {};
    if (fstat(descriptor.number(), &status) != 0) return errno;
    if (!S_ISREG(status.st_mode)) return EINVAL;
    const auto opened = std::make_shared<OpenFile>(std::move(descriptor));
    if (cipher_) {
        if (const int error =
                SealedFile::recognize(opened->file.number(), cipher_->covers(path), *cipher_, locks_, &opened->sealed))
            return error;
    }
    *file = opened;

    const std::lock_guard lock(mutex_);
    if (generation != generation_ || open_files_.contains(path)) return 0;
    recent_.emplace_front(path, *file);
    open_files_[path] = recent_.begin();
    if (recent_.size() > open_files_max_) {
        open_files_.erase(recent_.back().first);
        recent_.pop_back();
    }
    return 0;
}

void DiskFiles::forget(const std::string& path) {
    const std::lock_guard lock(mutex_);
    generation_++;
    auto known = open_files_.find(path);
    if (known == open_files_.end()) return;
    recent_.erase(known->second);
    open_files_.erase(known);
}

void DiskFiles::close_idle_files() {
    const std::lock_guard lock(mutex_);
    open_files_.clear();
    recent_.clear();
}

// --- Faults on request

void DiskFiles::suffer_delay() const {
    if (faults_ == nullptr) return;
    // The worker sleeps in steps, so that it resumes soon after the fault is lifted.
    constexpr uint64_t kStepUs = 100'000;
    for (uint64_t slept_us = 0, delay_us = 0; (delay_us = faults_->disk_delay_us) > slept_us; slept_us += kStepUs)
        std::this_thread::sleep_for(std::chrono::microseconds(std::min(kStepUs, delay_us - slept_us)));
}

bool DiskFiles::full() const {
    return faults_ != nullptr && faults_->disk_full;
}

}  // namespace sandstore
