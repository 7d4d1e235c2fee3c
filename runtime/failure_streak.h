// Tells a lasting failure from the few errors of an election, and words it for the cluster's list of problems.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "messages/peers.pb.h"

namespace sandstore {

// The failures of one kind of request since its last success. The caller sends the results to the StatusService.
class FailureStreak {
 public:
    static constexpr uint64_t kLastingUs = 10'000'000;
    static constexpr uint64_t kFailuresMin = 3;
    static constexpr uint64_t kForgottenUs = 20'000'000;  // Without another failure. Longer than a request's timeout.

    // Returns a report once the streak is long enough, and then at most one a second.
    std::optional<pb::ReportedProblem> note_failure(pb::ReportedProblem::Kind kind, std::string_view subject,
                                                    std::string_view detail, uint64_t now_us);
    // Returns the end of the problem, if one was reported.
    std::optional<pb::ReportedProblem> note_success();
    bool is_empty() const { return failures_ == 0; }

 private:
    uint64_t failures_ = 0;
    uint64_t first_us_ = 0;
    uint64_t last_us_ = 0;
    uint64_t reported_us_ = 0;
    std::optional<pb::ReportedProblem> report_;
};

}  // namespace sandstore
