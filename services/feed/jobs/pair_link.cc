#include "services/feed/jobs/pair_link.h"

#include <utility>

#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/conflict_log.h"
#include "services/feed/jobs/pair_peer.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kPeerCheckEveryUs = 5'000'000;
constexpr uint64_t kPeerAddedWithinUs = 10'000'000;
constexpr uint64_t kConflictCountEveryUs = 1'000'000;
constexpr size_t kRestartTokenBytes = 8;

}  // namespace

PairLink::PairLink(const JobContext& job, const ReplicationRule& rule, RuleProgress& progress)
    : job_(job), rule_(rule), progress_(progress.pair) {
    progress_.is_peer_following = false;
}

uint64_t PairLink::pause_us() const {
    const bool is_settled = report_ && s3::is_among("following paused", report_->state);
    return is_settled && wanted_request_ <= progress_.verified_request ? kPeerCheckEveryUs : 0;
}

Task<std::string> PairLink::check(RemoteBucket& peer) {
    const uint64_t wanted = wanted_request_;
    const bool asks = wanted > progress_.verified_request && wanted != passed_request_;
    const PeerReport report = co_await describe_peer(peer, asks);
    if (asks && report.requested_scan != 0) {
        passed_request_ = wanted;
        awaited_scan_ = report.requested_scan;
        awaited_generation_ = report.generation;
    }
    if (report.generation != awaited_generation_) passed_request_ = 0;
    if (passed_request_ != 0 && report.finished_scan >= awaited_scan_) progress_.verified_request = passed_request_;
    obstacle_ = report.obstacle.empty() ? "" : "the other bucket cannot be paired: " + report.obstacle;
    if (obstacle_.empty() && (report.pair != rule_.pair || report.first_site != rule_.peer_first_site)) {
        obstacle_ = str_cat("the other bucket is no longer paired with this one. Repeat `sandstore s3 replicate add ",
                            job_.name, " ", rule_.source, " ", rule_.target, " --two-way`, or remove the rule");
    }
    progress_.is_peer_following = obstacle_.empty() && report.state == "following";
    report_ = report;
    co_return report.places;
}

void PairLink::note_restart() {
    progress_.restart = to_hex(job_.site.router.world().random(kRestartTokenBytes));
}

bool PairLink::take_has_peer_restarted() {
    if (!report_) return false;
    const std::string known = std::exchange(progress_.peer_life, report_->life);
    return !known.empty() && known != report_->life;  // The first scan of a generation begins after this call.
}

// The other rule's failures are no error here, or each site would keep the other one failing.
void PairLink::describe(pb::FeedStatus* status) const {
    status->set_conflicts(progress_.conflicts);
    if (!report_ || !obstacle_.empty()) return;
    if (s3::is_among("paused failing", report_->state)) {
        status->set_notice(str_cat("the other site's rule is ", report_->state,
                                   ", so its writes may not arrive here. See `sandstore s3 replicate status` there"));
    }
    if (job_.site.router.now_us() < started_us_ + kPeerAddedWithinUs) return;  // `add` stores one rule after the other.
    if (!status->error().empty() || !(report_->rule.empty() || report_->state == "stopped")) return;
    status->set_error(str_cat("the other site's rule is ", report_->rule.empty() ? "missing" : "stopped",
                              ", so its writes do not arrive here. Repeat `sandstore s3 replicate add ", job_.name, " ",
                              rule_.source, " ", rule_.target, " --two-way`"));
}

Task<> PairLink::keep_counting() {
    while (true) {
        try {
            const OpenConflicts open = co_await read_conflicts(job_.site, job_.name, 1);
            progress_.conflicts = open.count;
        } catch (const cluster::Error&) {
            // The job loses its lease if the table stays unreadable.
        }
        co_await job_.site.router.sleep(kConflictCountEveryUs);
    }
}

}  // namespace sandstore::feed
