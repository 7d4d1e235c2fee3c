// Measures how fast this node's disks respond. A probe asks for the free space, so it writes nothing, but it waits
// behind the disk's other requests. The log's disk also reports its recent syncs.
#pragma once

#include <string>
#include <vector>

#include "actors/peers/recent_samples.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class DiskProbes {
 public:
    void start(const pb::StartPeers& start);
    void probe(Context& context);                                 // Once in each round.
    bool on_reply(const Message& reply, const Context& context);  // False: it is no reply to a probe.

    uint64_t latency_us() const;  // Of the slowest disk, sustained over several rounds.
    uint64_t peak_us() const;     // Of any disk in the last seconds.
    void describe(pb::PeerView::Measures* measures) const;

 private:
    struct Disk {
        LocalAddress port;
        std::string directory;
        RequestId request = 0;      // The only probe in flight. 0: none is.
        uint64_t asked_us = 0;      // When the last probe was sent.
        uint64_t last_us = 0;       // What the last probe took, or the log's last sync if that took longer.
        RecentSamples recent = {};  // For each round: `last_us`, or the age of the probe in flight if that is more.

        uint64_t latency_us() const { return recent.sustained(); }
    };

    std::vector<Disk> disks_;        // In the order of StartPeers.disks.
    uint64_t data_total_bytes_ = 0;  // Of the data directory's file system, from the last probe,
    uint64_t data_free_bytes_ = 0;   // and likewise.
};

}  // namespace sandstore
