// Puts an operation that keeps answering with a server error on the cluster's list of problems.
#pragma once

#include <map>
#include <string_view>

#include "runtime/dispatcher.h"
#include "runtime/failure_streak.h"

namespace sandstore::cluster {

class ServiceErrors {
 public:
    explicit ServiceErrors(std::string_view service) : service_(service) {}  // A constant, such as "S3".

    // Call it after each request, except one that a rate limit has refused. `operation` is a constant.
    void note(std::string_view operation, int http_status, Dispatcher& dispatcher);

 private:
    std::string_view service_;
    std::map<std::string_view, FailureStreak> streaks_;  // Of the operations whose last request failed.
};

}  // namespace sandstore::cluster
