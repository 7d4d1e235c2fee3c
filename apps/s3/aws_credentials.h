// Credentials for an S3 service that can change while a command runs. The sources, in order: a web identity token, the
// profile's keys, its credential_process, and a container's credential endpoint.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "runtime/thread_mutex.h"

namespace sandstore::s3 {

struct AwsKeys {
    std::string access_key;
    std::string secret;
    std::string session_token;
    uint64_t expires_us = 0;  // By the wall clock. 0: not known.

    bool operator==(const AwsKeys&) const = default;
};

// Thread-safe.
class AwsCredentials {
 public:
    // Returns the first source that is configured, or null. `region` and `ca_file` are for requests to STS. Throws
    // std::invalid_argument for a profile that is missing or not supported.
    static std::shared_ptr<AwsCredentials> find(const std::string& region, const std::string& ca_file);

    explicit AwsCredentials(std::function<AwsKeys()> fetch) : fetch_(std::move(fetch)) {}

    // Returns the keys, which are renewed halfway to their expiry. Throws std::runtime_error if none are valid.
    AwsKeys current();
    // Makes current() ask the source again, unless it has done so since it returned `refused`.
    void discard(const AwsKeys& refused);

 private:
    const std::function<AwsKeys()> fetch_;
    ThreadMutex mutex_;
    AwsKeys keys_ GUARDED_BY(mutex_);
    uint64_t renew_at_us_ GUARDED_BY(mutex_) = 0;
};

}  // namespace sandstore::s3
