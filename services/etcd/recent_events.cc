#include "services/etcd/recent_events.h"

#include <algorithm>

namespace sandstore::etcd {

constexpr size_t kRecentEventOverheadBytes = 256;

void RecentEvents::restart_at(int64_t revision) {
    events_.clear();
    memory_.resize(0);
    from_revision_ = next_revision_ = revision;
}

void RecentEvents::append(pb::KeyspaceResult page) {
    uint64_t bytes = memory_.bytes();
    for (pb::Etcd::Event& event : *page.mutable_events()) {
        bytes += kRecentEventOverheadBytes + event.ByteSizeLong();
        events_.push_back(std::move(event));
    }
    for (; bytes > kBytesMax; events_.pop_front()) {
        bytes -= kRecentEventOverheadBytes + events_.front().ByteSizeLong();
        from_revision_ = events_.front().kv().mod_revision() + 1;
    }
    memory_.resize(bytes);
    next_revision_ = page.next_revision();
}

int64_t RecentEvents::visit_from(int64_t revision, const std::function<void(pb::Etcd::Event&)>& visit) {
    const auto revision_of = [](const pb::Etcd::Event& event) { return event.kv().mod_revision(); };
    auto at = std::ranges::lower_bound(events_, revision, {}, revision_of);
    for (; at != events_.end() && revision_of(*at) < next_revision_; ++at) visit(*at);
    return next_revision_;
}

}  // namespace sandstore::etcd
