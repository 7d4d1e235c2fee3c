// Replaces the inode numbers in the records of failed requests by paths. A mount names files by their inodes, but its
// user knows only their paths. For the event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/dispatcher.h"
#include "runtime/request_trace.h"
#include "runtime/task.h"
#include "services/access/delayed_calls.h"

namespace sandstore::requests {

// Whether `recorded` is a file whose name was not found, in the directory that the path `wanted` is in.
bool may_be_unnamed_file(std::string_view recorded, std::string_view wanted);

class InodePaths {
 public:
    // The dispatcher and the sink must outlive this.
    InodePaths(Dispatcher& dispatcher, RequestSink& sink, DelayedCalls::Sleep sleep);

    // Passes the record to the sink once the root group has named its inodes. It keeps the numbers if that group does
    // not respond, if the file is gone or has names in several directories, or if too many records wait.
    void add(RequestRecord record);

 private:
    struct Known {
        std::string path;  // Empty: it was not found.
        uint64_t until_us = 0;
    };

    Task<> name_waiting();
    Task<std::string> with_path(std::string place);  // Of one "inode N" or "inode N/NAME".
    Task<std::string> find_path(uint64_t inode);

    Dispatcher& dispatcher_;
    RequestSink& sink_;
    const DelayedCalls::Sleep sleep_;
    std::deque<RequestRecord> waiting_;
    std::map<uint64_t, Known> known_;
    uint64_t second_ = 0, lookups_ = 0;  // The lookups are those in that second of the monotonic clock.
    uint64_t unreachable_until_us_ = 0;
    std::optional<Task<>> namer_;
};

}  // namespace sandstore::requests
