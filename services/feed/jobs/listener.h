// The events of a bucket for clients that are connected now, as for `mc watch`. All listeners of a bucket on one node
// share a subscription, which ends with the last one. Nothing is kept for a client that reconnects.
#pragma once

#include "services/feed/jobs/events.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

struct Watch;

class Watches {
 public:
    explicit Watches(Site& site) : site_(site) {}

 private:
    friend class Listener;

    Site& site_;
    std::map<std::string, std::weak_ptr<Watch>> by_bucket_id_;
    Errands errands_;
};

class Listener {
 public:
    // `watches` must outlive this.
    Listener(Watches& watches, const s3::BucketPointer& bucket, EventFilter filter);
    Listener(const Listener&) = delete;
    ~Listener();

    Task<> start();  // It gets all changes that begin after this has ended. Throws cluster::Error.
    // Returns the next events, or none at the deadline. Throws cluster::Error if some were lost, as by a slow client.
    Task<std::vector<pb::JournalRecord>> next(Deadline deadline);

 private:
    friend struct Watch;

    Watches& watches_;
    const std::string bucket_id_;
    const EventFilter filter_;
    std::shared_ptr<Watch> watch_;
    std::deque<pb::JournalRecord> records_;
    MemoryReservation memory_{MemoryUse::kS3Requests};
    bool has_lost_ = false;
    ConditionVariable changed_;
};

}  // namespace sandstore::feed
