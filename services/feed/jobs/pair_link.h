// What a running two-way rule knows about the other direction. It notices when the other site may have lost data, and
// passes a request for a scan on, so that "in sync" covers both directions. It also counts the open conflicts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "services/feed/jobs/job.h"
#include "services/feed/jobs/remote_bucket.h"

namespace sandstore::feed {

class PairLink {
 public:
    // All must outlive it.
    PairLink(const JobContext& job, const ReplicationRule& rule, RuleProgress& progress);

    uint64_t pause_us() const;  // Between two checks.
    // Asks the other site, and returns its places. Throws as describe_peer() does.
    Task<std::string> check(RemoteBucket& peer);
    const std::string& obstacle() const { return obstacle_; }  // Why the rule must not send. Empty: it may.

    void follow(const RuleRequests& requests) { wanted_request_ = requests.both_ways; }
    void note_restart();  // This site's disks may have been rolled back.
    // Returns whether the other site may have lost data since the last call. The caller must then scan.
    bool take_has_peer_restarted();

    void describe(pb::FeedStatus* status) const;

 private:
    Task<> keep_counting();

    const JobContext& job_;
    const ReplicationRule& rule_;
    PairProgress& progress_;
    const uint64_t started_us_ = job_.site.router.now_us();
    std::optional<PeerReport> report_;  // The last one.
    std::string obstacle_;
    uint64_t wanted_request_ = 0;     // Numbers of this site's scans: the last one that is to cover both directions,
    uint64_t passed_request_ = 0;     // and the last one that was passed on.
    uint64_t awaited_scan_ = 0;       // The other site's number for that,
    std::string awaited_generation_;  // in this generation of its rule.
    Task<> counter_ = keep_counting();
};

}  // namespace sandstore::feed
