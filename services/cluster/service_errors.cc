#include "services/cluster/service_errors.h"

#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore::cluster {

// The report has no error text, because that may name a key and /health needs no login.
void ServiceErrors::note(std::string_view operation, int http_status, Dispatcher& dispatcher) {
    constexpr int kFirstClientError = 400;
    std::optional<pb::ReportedProblem> report;
    if (http_status == 500 || http_status == 503 || http_status == 504) {
        if (dispatcher.peers().view().cut_off()) return;  // That is reported already, and ends sooner.
        report =
            streaks_[operation].note_failure(pb::ReportedProblem::SERVICE_ERRORS, str_cat(service_, " ", operation),
                                             str_cat(http_status), dispatcher.now_us());
    } else if (http_status < kFirstClientError && !streaks_.empty()) {
        if (auto streak = streaks_.extract(operation)) report = streak.mapped().note_success();
    }
    if (report) dispatcher.send(pb::ACTOR_STATUS, message_of(std::move(*report)));
}

}  // namespace sandstore::cluster
