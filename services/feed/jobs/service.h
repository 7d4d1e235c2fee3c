// Notifications and replication on one S3 node (docs/design/change-feed.md). It takes each job whose lease has expired,
// and reports the state of its jobs to health and metrics.
#pragma once

#include "runtime/metrics.h"
#include "services/cluster/lease_watch.h"
#include "services/feed/jobs/listener.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

class Service {
 public:
    // The store must outlive it.
    Service(s3::ObjectStore& store, SiteOptions options);
    ~Service();

    Site& site() { return site_; }
    Watches& watches() { return watches_; }
    // Carries out a request of `sandstore s3 webhook` or `sandstore s3 replicate`. Throws cluster::Error.
    Task<Json::Value> administer(Json::Value request);

 private:
    class Holder;
    struct SeenLease {
        cluster::LeaseWatch watch;
        Json::Value status;
    };

    Task<> pause();
    Task<std::string> supervise();
    Task<> take_jobs();
    void report();

    Site site_;
    Watches watches_;
    std::map<std::string, SeenLease> leases_;  // By KIND/NAME, as is the next.
    std::map<std::string, std::unique_ptr<Holder>> holders_;
    std::vector<Gauge*> gauges_;  // Of the last report.
    bool is_due_ = true;
    ConditionVariable changed_;
    Task<> supervisor_;
};

}  // namespace sandstore::feed
