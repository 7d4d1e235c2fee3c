// Creates the buckets of `sandstore server`: those of MinioMode at the start, and then one for each subdirectory that
// appears in its directory. It never deletes a bucket.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "net/event_handle.h"
#include "net/http_stream/request_parser.h"
#include "runtime/disk/disk_files.h"
#include "services/s3/dialect.h"

namespace sandstore {

class MinioBuckets {
 public:
    MinioBuckets(event_base* loop, s3::ObjectStore& store, s3::ClusterDialect& dialect)
        : loop_(loop), store_(store), dialect_(dialect) {}  // Both must outlive this.

    Task<> start();  // Ends when the first buckets exist. Failures are logged.
    bool is_creating() const { return !pending_.empty(); }
    // Waits while a bucket is being created that the request may concern, as after `mkdir` in a script.
    Task<> await_created(const RequestHead& head);

 private:
    void watch();
    void scan();
    void read_events();
    Task<> create_pending();
    void log_failure(const char* what, const std::string& name, const std::string& error) const;

    event_base* const loop_;
    s3::ObjectStore& store_;
    s3::ClusterDialect& dialect_;
    FileDescriptor inotify_;
    EventPointer readable_;
    std::set<std::string> pending_;
    std::vector<std::function<void(bool)>> waiters_;  // At most one for each connection.
    std::optional<Task<>> creation_;
};

}  // namespace sandstore
