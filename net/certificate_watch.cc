#include "net/certificate_watch.h"

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kLookIntervalUs = 5'000'000;
constexpr uint64_t kDayUs = uint64_t{86'400} * 1'000'000;
constexpr uint64_t kWarnDays = 14;

}  // namespace

pb::ReportedProblem certificate_expiry_report(uint64_t expires_us, uint64_t now_us) {
    pb::ReportedProblem problem;
    problem.set_kind(pb::ReportedProblem::CERTIFICATE_EXPIRES);
    problem.set_detail(expires_us <= now_us ? "has expired"
                                            : str_cat("expires in ", (expires_us - now_us) * 24 / kDayUs, " h"));
    if (expires_us != 0 && expires_us <= now_us + kWarnDays * kDayUs) problem.set_lifetime_us(3 * kLookIntervalUs);
    return problem;
}

CertificateWatch::CertificateWatch(NetContext& net, std::shared_ptr<Security> security, bool is_node)
    : net_(net),
      security_(std::move(security)),
      is_node_(is_node),
      expiry_(net.host.metrics().gauge("sandstore_tls_certificate_expires_seconds",
                                       "Expiry time of this process's TLS certificate, as a Unix timestamp.")),
      timer_(net.base, [this] { look(); }) {
    look();
    if (is_node_) timer_.start_us(0);  // The StatusService does not exist yet.
    has_started_ = true;
}

void CertificateWatch::look() {
    const Security::Files files = security_->look_at_files();
    if (files.changed) net_.log(LogLevel::kInfo, "reloaded the changed TLS certificates");
    if (!files.problem.empty()) {
        net_.log(LogLevel::kError, "cannot load the changed TLS certificates; the previous ones stay in use",
                 {{"error", files.problem}});
    }
    expiry_.set(static_cast<double>(files.expires_us / 1'000'000));
    warn_of_end(files.expires_us);
    if (is_node_ && has_started_) report_end(files.expires_us);
    timer_.start_us(kLookIntervalUs);
}

void CertificateWatch::report_end(uint64_t expires_us) {
    Message report;
    report->set_from_actor(pb::PORT_TRANSPORT);
    report->set_to_actor(pb::ACTOR_STATUS);
    *report->mutable_reported_problem() = certificate_expiry_report(expires_us, net_.host.wall_us());
    net_.host.deliver(std::move(report));
}

void CertificateWatch::warn_of_end(uint64_t expires_us) {
    const uint64_t now_us = net_.host.wall_us();
    if (expires_us == 0 || expires_us == warned_of_us_ || expires_us > now_us + kWarnDays * kDayUs) return;
    warned_of_us_ = expires_us;
    const uint64_t days = expires_us > now_us ? (expires_us - now_us) / kDayUs : 0;
    net_.log(LogLevel::kWarning, "the TLS certificate expires soon; replace the file (no restart is needed)",
             {{"days", std::to_string(days)}});
}

}  // namespace sandstore
