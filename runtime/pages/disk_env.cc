#include "runtime/pages/disk_env.h"

#include <cerrno>
#include <thread>
#include <utility>

#include <algorithm>
#include "runtime/disk/disk_error.h"
#include "runtime/disk/page_format.h"

namespace sandstore {
namespace {

using leveldb::Slice;
using leveldb::Status;

constexpr uint64_t kManifestHeaderBytes = 512;
constexpr size_t kWriteBufferBytes = size_t{256} << 10;

bool is_manifest(std::string_view name) {
    return name.find("/MANIFEST-") != std::string_view::npos;
}

class TableFile final : public leveldb::RandomAccessFile {
 public:
    TableFile(DiskEnv* env, std::string name) : env_(env), name_(std::move(name)) {}

    Status Read(uint64_t offset, size_t length, Slice* result, char* scratch) const override {
        DiskCall call;
        call.read(name_, offset, length);
        Payload bytes;
        Status status = env_->run(call, &bytes);
        bytes.copy_to(0, {scratch, bytes.size()});
        *result = {scratch, bytes.size()};
        return status;
    }

 private:
    DiskEnv* env_;
    std::string name_;
};

// LevelDB takes a failed or short read of a MANIFEST for its end, so the file is read whole when it is opened.
class LoadedFile final : public leveldb::SequentialFile {
 public:
    explicit LoadedFile(std::string bytes) : bytes_(std::move(bytes)), rest_(bytes_) {}

    Status Read(size_t length, Slice* result, char*) override {
        *result = {rest_.data(), std::min(length, rest_.size())};
        return Skip(length);
    }
    Status Skip(uint64_t length) override {
        rest_.remove_prefix(std::min(length, rest_.size()));
        return {};
    }

 private:
    std::string bytes_;
    std::string_view rest_;
};

class GrowingFile final : public leveldb::WritableFile {
 public:
    GrowingFile(DiskEnv* env, std::string name, uint64_t length)
        : env_(env), name_(std::move(name)), offset_(length + (is_manifest(name_) ? kManifestHeaderBytes : 0)) {}

    Status Append(const Slice& bytes) override {
        if (name_.ends_with(".log")) return {};
        buffer_.append(bytes.data(), bytes.size());
        return buffer_.size() < kWriteBufferBytes ? Status() : env_->run(write_buffer());
    }
    Status Sync() override {
        DiskCall call = write_buffer();
        call.sync(name_);
        if (is_manifest(name_)) {
            const auto length = static_cast<uint32_t>(offset_ - kManifestHeaderBytes);
            std::string header;
            append_fixed32(length, &header);
            append_fixed32(~length, &header);
            call.write(name_, 0, Payload(std::move(header)));
            call.sync(name_);
        }
        return env_->run(call);
    }
    // LevelDB syncs each file that it keeps.
    Status Flush() override { return {}; }
    Status Close() override { return {}; }

 private:
    DiskCall write_buffer() {
        DiskCall call;
        const uint64_t offset = std::exchange(offset_, offset_ + buffer_.size());
        if (!buffer_.empty()) call.write(name_, offset, Payload(std::exchange(buffer_, {})));
        return call;
    }

    DiskEnv* env_;
    std::string name_;
    uint64_t offset_;
    std::string buffer_;
};

}  // namespace

Status DiskEnv::run(const DiskCall& call, Payload* out, pb::DiskReply* reply) {
    const auto reads = [](const pb::DiskOperation& operation) { return operation.has_read() || operation.has_list(); };
    if (is_read_only_ && !std::ranges::all_of(call.request.operations(), reads)) return Status::IOError("read-only");
    Payload unused;
    const pb::DiskReply done = disk_(call.request, call.payload, out == nullptr ? &unused : out);
    if (reply != nullptr) *reply = done;
    if (done.error() == 0) return {};
    if (is_out_of_space(done)) was_out_of_space_ = true;
    const std::string why = describe_failure(call.request, done);
    const bool is_damage = out != nullptr && (done.error() == ENOENT || is_unreadable(done.error()));
    return is_damage ? Status::Corruption(why) : Status::IOError(why);
}

Status DiskEnv::NewSequentialFile(const std::string& name, leveldb::SequentialFile** file) {
    uint64_t length = kManifestHeaderBytes;  // The only other such file is CURRENT, which is shorter.
    Status status = is_manifest(name) ? GetFileSize(name, &length) : Status();
    DiskCall call;
    // A killed process may have left a header that is not durable, and LevelDB is about to delete files by it.
    if (is_manifest(name) && !is_read_only_) call.sync(name);
    call.read(name, is_manifest(name) ? kManifestHeaderBytes : 0, length);
    Payload bytes;
    pb::DiskReply reply;
    if (status.ok()) status = run(call, &bytes, &reply);
    if (reply.error() == ENOENT && was_existence_guessed_) return Status::IOError(name, "could not be checked");
    if (status.ok() && is_manifest(name) && bytes.size() != length) return Status::Corruption(name, "truncated");
    if (status.ok()) *file = new LoadedFile(bytes.to_string());
    return status;
}

Status DiskEnv::NewRandomAccessFile(const std::string& name, leveldb::RandomAccessFile** file) {
    *file = new TableFile(this, name);
    return {};
}

Status DiskEnv::NewWritableFile(const std::string& name, leveldb::WritableFile** file) {
    if (is_read_only_ && !name.ends_with(".log")) return Status::IOError("read-only");
    note_file(name, true);
    *file = new GrowingFile(this, name, 0);
    return {};
}

Status DiskEnv::NewAppendableFile(const std::string& name, leveldb::WritableFile** file) {
    uint64_t length = 0;
    Status status = GetFileSize(name, &length);
    if (status.ok()) *file = new GrowingFile(this, name, length);
    return status;
}

// In doubt the file exists, so that no database is created over an old one.
bool DiskEnv::FileExists(const std::string& name) {
    DiskCall call;
    call.read(name, 0, 1);
    pb::DiskReply reply;
    was_existence_guessed_ = !run(call, nullptr, &reply).ok() && reply.error() != ENOENT;
    return reply.error() != ENOENT;
}

Status DiskEnv::GetChildren(const std::string& folder, std::vector<std::string>* names) {
    const MutexLock lock(mutex_);
    if (!files_) {
        DiskCall call;
        call.list(folder);
        pb::DiskReply reply;
        if (Status status = run(call, nullptr, &reply); !status.ok()) return status;
        files_.emplace();
        for (const pb::DiskFile& file : reply.files()) files_->insert(file.name());
    }
    names->assign(files_->begin(), files_->end());
    return {};
}

void DiskEnv::note_file(const std::string& name, bool exists) {
    const MutexLock lock(mutex_);
    if (!files_ || name.ends_with(".log")) return;
    if (exists) {
        files_->insert(name.substr(name.rfind('/') + 1));
    } else {
        files_->erase(name.substr(name.rfind('/') + 1));
    }
}

Status DiskEnv::RemoveFile(const std::string& name) {
    DiskCall call;
    call.remove(name);
    Status status = run(call);
    if (status.ok()) note_file(name, false);
    return status;
}

// LevelDB asks only for that of a MANIFEST.
Status DiskEnv::GetFileSize(const std::string& name, uint64_t* bytes) {
    DiskCall call;
    call.read(name, 0, 2 * sizeof(uint32_t));
    Payload read;
    if (Status status = run(call, &read); !status.ok()) return status;
    const std::string header = read.to_string();
    if (header.size() != 2 * sizeof(uint32_t) || fixed32_at(header, 0) != ~fixed32_at(header, sizeof(uint32_t))) {
        return Status::Corruption(name, "its header is damaged");
    }
    *bytes = fixed32_at(header, 0);
    return {};
}

Status DiskEnv::RenameFile(const std::string& from, const std::string& to) {
    if (from.ends_with("/LOG")) return {};
    DiskCall call;
    call.rename(from, to);
    return run(call);
}

void DiskEnv::Schedule(void (*work)(void*), void* argument) {
    const MutexLock lock(mutex_);
    work_ = [work, argument] { work(argument); };
    changed_.notify_all();
}

void DiskEnv::run_background_work() {
    for (MutexLock lock(mutex_); work_; lock.lock()) {
        const std::function<void()> work = std::exchange(work_, nullptr);
        lock.unlock();
        work();
    }
}

void DiskEnv::run_background_work_for(const std::function<void()>& wait) {
    bool has_returned = false;
    const std::jthread waiter([&] {
        wait();
        const MutexLock lock(mutex_);
        has_returned = true;
        changed_.notify_all();
    });
    for (bool is_last = false; !is_last; run_background_work()) {
        MutexLock lock(mutex_);
        changed_.wait(lock, [&]() REQUIRES(mutex_) { return work_ || has_returned; });
        is_last = has_returned;
    }
}

}  // namespace sandstore
