// Where the files of a backup directory are kept: on this machine, or below a prefix of an S3 bucket.
//
// Names are relative, as "backups/ID.manifest". Functions return 0 or an errno. An outage or a refusal of a remote
// service throws std::runtime_error instead, so that it is never mistaken for a missing or damaged file. For one
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "runtime/payload.h"

namespace sandstore {

class BackupStorage {
 public:
    static constexpr const char* kDescriptionName = "sandstore-backup.json";
    static constexpr size_t kReadsAheadMax = 8;

    // A file of any length that is being written. Destroying it before commit() leaves nothing.
    class Upload {
     public:
        virtual ~Upload() = default;
        virtual int append(std::string_view bytes) = 0;
        virtual int commit() = 0;  // Gives the file its name, durably.
    };
    struct Range {
        std::string bytes;  // Shorter than requested only at the end of the file.
        uint64_t file_bytes = 0;
    };
    using Visitor = std::function<void(const std::string& name, uint64_t bytes)>;

    virtual ~BackupStorage() = default;

    virtual std::string address_of(const std::string& name) const = 0;  // For messages.
    virtual bool is_empty() = 0;                                        // Also if it does not exist.
    // Creates the storage if necessary, with `description` as the file kDescriptionName.
    virtual int initialize(std::string_view description) = 0;
    // Excludes other writers until this object is destroyed. Returns an empty string, or the reason for the failure.
    virtual std::string lock() = 0;

    virtual int read(const std::string& name, uint64_t offset, uint64_t length, Range* range) = 0;
    // Announces a read(), which may then begin concurrently.
    virtual void read_ahead(const std::string& /*name*/, uint64_t /*offset*/, uint64_t /*length*/) {}
    // Visits all files below `folder`, in no particular order. The visitor may remove them.
    virtual int list(const std::string& folder, const Visitor& visit) = 0;

    virtual std::unique_ptr<Upload> upload(const std::string& name) = 0;  // The storage must outlive the result.
    // These two take effect durably, or report their failure, by the end of the next sync().
    virtual int write(const std::string& name, const Payload& bytes) = 0;
    virtual int remove(const std::string& name) = 0;
    virtual int sync() = 0;
    // Writes a small file durably without the lock, for a command that otherwise only reads.
    virtual int write_note(const std::string& name, std::string_view bytes) = 0;
    // `task` is called about once a second while a function waits for a remote service. Null: nothing is.
    virtual void while_waiting(const std::function<void()>& /*task*/) {}
    // Whether a crash before sync() can leave a file of the right length with the wrong bytes.
    virtual bool can_tear_writes() const = 0;
};

}  // namespace sandstore
