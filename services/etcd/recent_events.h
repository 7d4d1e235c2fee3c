// The newest events of the keyspace, so that many watches of one key cost one query.
#pragma once

#include <deque>

#include "messages/keyspace.pb.h"
#include "runtime/node_memory.h"

namespace sandstore::etcd {

class RecentEvents {
 public:
    static constexpr size_t kBytesMax = 512 << 10;

    void restart_at(int64_t revision);
    void append(pb::KeyspaceResult page);  // The next page of the events of all keys, with prev_kv.
    bool has(int64_t revision) const { return revision >= from_revision_ && revision < next_revision_; }
    // Visits the events of whole revisions from one that it has(), and returns the revision after them.
    int64_t visit_from(int64_t revision, const std::function<void(pb::Etcd::Event&)>& visit);

 private:
    std::deque<pb::Etcd::Event> events_;
    int64_t from_revision_ = 0;  // The revisions from this one and before the next are complete.
    int64_t next_revision_ = 0;
    MemoryReservation memory_{MemoryUse::kEtcdRequests};
};

}  // namespace sandstore::etcd
