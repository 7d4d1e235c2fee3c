// Token buckets for users, sources and APIs, of one node, and how long a source waits after a failed login. Plain
// objects: the time is given. Each bucket holds what one second brings.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "services/access/directory.h"

namespace sandstore {

class Limiter {
 public:
    struct Admission {
        std::vector<std::string> buckets;  // That count the request: for finish().
        std::string exceeded;              // "user:ada", and then nothing was counted. Empty: it may go on.
        uint64_t retry_after_us = 0;
    };

    struct Grant {
        uint64_t bytes = 0;    // At least one, unless none were requested.
        uint64_t wait_us = 0;  // Before they may move.
    };

    // By the limits that the directory has now. A request larger than a second's bytes passes when the bucket is not in
    // debt, and those after it wait the longer.
    Admission admit(const Directory& directory, std::string_view user, std::string_view source, std::string_view api,
                    uint64_t bytes, uint64_t now_us, bool ignores_byte_debt = false);
    // Charges up to `bytes` of a running transfer. Under a byte limit it grants a small slice, so that concurrent
    // transfers take turns. Slices that wait for their turn do not make admit() refuse other requests, unless the queue
    // is many seconds long.
    Grant pace(const Directory& directory, std::string_view user, std::string_view source, std::string_view api,
               uint64_t bytes, uint64_t now_us);
    // How long these buckets need to pay off the bytes that exceed their burst.
    uint64_t debt_us(const std::vector<std::string>& buckets, uint64_t now_us);
    // Once for each that went on. `bytes`: of its answer.
    void finish(const std::vector<std::string>& buckets, uint64_t bytes);
    size_t size() const { return buckets_.size(); }

 private:
    // What was used and is not made up for yet; so a new bucket is full, whatever its rates.
    struct Bucket {
        double requests = 0;
        double bytes = 0;
        double requests_per_s = 0;  // 0: no bound.
        double bytes_per_s = 0;
        uint64_t in_flight = 0;
        uint64_t as_of_us = 0;
        uint64_t paced_until_us = 0;  // When the last slice that pace() has granted may move.

        void refill(uint64_t now_us);
    };
    // Returns the refilled bucket `name`, with the rates of `limit`.
    Bucket& bucket_for(const std::string& name, const Directory::Record& limit, uint64_t now_us);
    void forget_full(uint64_t now_us);

    std::map<std::string, Bucket> buckets_;
    uint64_t forgotten_us_ = 0;
};

// Failures only delay the response to later failures. They never bar a key or an address, because anyone who shares the
// address could then lock out the key's owner.
class LoginFailures {
 public:
    static constexpr uint64_t kForgottenAfterUs = 10'000'000;

    // How long the answer is to wait: twice as long with each failure of the source, up to a second.
    uint64_t note(const std::string& source, uint64_t now_us);

 private:
    struct Count {
        uint32_t failures = 0;
        uint64_t until_us = 0;
    };

    std::map<std::string, Count> counts_;
};

}  // namespace sandstore
