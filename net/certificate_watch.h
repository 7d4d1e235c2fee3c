// Takes changed files of keys and certificates into use without a restart, and says when our own certificate ends.
#pragma once

#include "net/channel.h"
#include "net/event_handle.h"
#include "net/net_context.h"

namespace sandstore {

namespace pb {
class ReportedProblem;
}

// For the StatusService, every few seconds. It ends the problem unless the certificate expires soon.
pb::ReportedProblem certificate_expiry_report(uint64_t expires_us, uint64_t now_us);

class CertificateWatch {
 public:
    CertificateWatch(NetContext& net, std::shared_ptr<Security> security, bool is_node = false);

 private:
    void look();
    void report_end(uint64_t expires_us);
    void warn_of_end(uint64_t expires_us);

    NetContext& net_;
    std::shared_ptr<Security> security_;
    const bool is_node_;  // It has a StatusService to report to.
    Gauge& expiry_;
    uint64_t warned_of_us_ = 0;  // The end that was warned of.
    bool has_started_ = false;
    LoopTimer timer_;
};

}  // namespace sandstore
