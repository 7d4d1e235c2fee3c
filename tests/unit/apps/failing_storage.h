// A backup destination in memory that fails at a chosen call, and loses what is not durable in a crash.
#pragma once

#include <cerrno>
#include <map>
#include <stdexcept>

#include "apps/common/backup_storage.h"

namespace sandstore {

struct MemoryDestination {
    enum class Failure {
        kOnce,     // One call returns EIO.
        kRefusal,  // One call throws, as a remote service does.
        kBroken,   // All calls from then on return EIO.
        kFull,     // All writes from then on return ENOSPC.
        kCrash,    // All calls from then on throw. Writes since the last sync are torn, and removals have happened.
        kRollback  // The same, but nothing has happened since the last sync.
    };

    int call(bool writes) {
        const bool lasts = failure != Failure::kOnce && failure != Failure::kRefusal;
        ++calls;
        if (calls < failing_call || (calls > failing_call && !lasts)) return 0;
        if (failure == Failure::kFull) return writes ? ENOSPC : 0;
        if (failure == Failure::kOnce || failure == Failure::kBroken) return EIO;
        throw std::runtime_error("injected failure");
    }

    void recover() {
        failing_call = SIZE_MAX;
        if (failure == Failure::kRollback) files = durable;
        for (auto& [name, bytes] : files) {
            if (failure == Failure::kCrash && durable[name] != bytes) bytes = with_last_byte_flipped(*bytes);
        }
        durable = files;
    }

    static std::shared_ptr<const std::string> with_last_byte_flipped(std::string bytes) {
        bytes.back() = static_cast<char>(bytes.back() ^ 1);
        return std::make_shared<const std::string>(std::move(bytes));
    }

    std::map<std::string, std::shared_ptr<const std::string>> files;
    std::map<std::string, std::shared_ptr<const std::string>> durable;
    Failure failure = Failure::kOnce;
    size_t failing_call = SIZE_MAX;  // From 1.
    size_t calls = 0;
};

class FailingStorage final : public BackupStorage {
 public:
    explicit FailingStorage(MemoryDestination& destination) : at_(destination) {}

    std::string address_of(const std::string& name) const override { return name; }
    bool is_empty() override { return at_.files.empty(); }
    int initialize(std::string_view description) override { return write_note(kDescriptionName, description); }
    std::string lock() override { return at_.call(false) == 0 ? "" : "cannot lock"; }
    bool can_tear_writes() const override { return true; }

    int read(const std::string& name, uint64_t offset, uint64_t length, Range* range) override {
        if (const int error = at_.call(false)) return error;
        if (!at_.files.contains(name)) return ENOENT;
        const std::string& bytes = *at_.files.at(name);
        *range = {bytes.substr(std::min<size_t>(offset, bytes.size()), length), bytes.size()};
        return 0;
    }
    int list(const std::string& folder, const Visitor& visit) override {
        if (const int error = at_.call(false)) return error;
        for (const auto& [name, bytes] : std::map(at_.files)) {
            if (name.starts_with(folder + "/")) visit(name, bytes->size());
        }
        return 0;
    }
    std::unique_ptr<Upload> upload(const std::string& name) override { return std::make_unique<File>(*this, name); }
    int write(const std::string& name, const Payload& bytes) override {
        if (const int error = at_.call(true)) return error;
        at_.files[name] = std::make_shared<const std::string>(bytes.to_string());
        return 0;
    }
    int write_note(const std::string& name, std::string_view bytes) override {
        if (const int error = at_.call(true)) return error;
        at_.durable[name] = at_.files[name] = std::make_shared<const std::string>(bytes);
        return 0;
    }
    int remove(const std::string& name) override {
        if (const int error = at_.call(false)) return error;
        return at_.files.erase(name) == 0 ? ENOENT : 0;
    }
    int sync() override {
        if (const int error = at_.call(false)) return error;
        at_.durable = at_.files;
        return 0;
    }

 private:
    class File final : public Upload {
     public:
        File(FailingStorage& storage, std::string name) : storage_(storage), name_(std::move(name)) {}
        int append(std::string_view bytes) override {
            if (const int error = storage_.at_.call(true)) return error;
            bytes_ += bytes;
            return 0;
        }
        int commit() override { return storage_.write_note(name_, bytes_); }

     private:
        FailingStorage& storage_;
        const std::string name_;
        std::string bytes_;
    };

    MemoryDestination& at_;
};

}  // namespace sandstore
