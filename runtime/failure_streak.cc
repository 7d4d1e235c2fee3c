#include "runtime/failure_streak.h"

#include <utility>

namespace sandstore {

std::optional<pb::ReportedProblem> FailureStreak::note_failure(pb::ReportedProblem::Kind kind, std::string_view subject,
                                                               std::string_view detail, uint64_t now_us) {
    constexpr uint64_t kReportEveryUs = 1'000'000;
    if (now_us - std::exchange(last_us_, now_us) > kForgottenUs) failures_ = 0;
    if (failures_++ == 0) first_us_ = now_us;
    if (failures_ < kFailuresMin || now_us - first_us_ < kLastingUs || now_us - reported_us_ < kReportEveryUs)
        return std::nullopt;
    reported_us_ = now_us;
    pb::ReportedProblem& report = report_.emplace();
    report.set_kind(kind);
    report.set_subject(std::string(subject));
    report.set_detail(std::string(detail));
    report.set_lifetime_us(kForgottenUs);
    return report;
}

std::optional<pb::ReportedProblem> FailureStreak::note_success() {
    failures_ = 0;
    if (report_) report_->clear_lifetime_us();
    return std::exchange(report_, std::nullopt);
}

}  // namespace sandstore
