#include "actors/peers/disk_probes.h"

#include <algorithm>

#include "runtime/message_of.h"

namespace sandstore {

constexpr uint64_t kDiskProbeTimeoutUs = 3'600'000'000;  // Further probes would only fill a hung disk's queue.

void DiskProbes::start(const pb::StartPeers& start) {
    for (int number = 0; number < start.disks_size(); ++number) {
        const LocalAddress port{number == 0 ? pb::PORT_LOG_DISK : pb::PORT_CHUNK_DISK, static_cast<uint32_t>(number)};
        disks_.push_back({port, start.disks(number)});
    }
}

void DiskProbes::probe(Context& context) {
    for (Disk& disk : disks_) {
        disk.recent.add(std::max(disk.last_us, disk.request == 0 ? 0 : context.now_us() - disk.asked_us));
        if (disk.request != 0) continue;
        pb::DiskRequest request;
        request.add_operations()->mutable_space();
        disk.request = context.ask(disk.port, message_of(std::move(request)), kDiskProbeTimeoutUs);
        disk.asked_us = context.now_us();
    }
}

bool DiskProbes::on_reply(const Message& reply, const Context& context) {
    const auto disk = std::ranges::find(disks_, reply->reply_to(), &Disk::request);
    if (disk == disks_.end()) return false;
    disk->request = 0;
    if (!reply->has_disk_reply()) return true;  // A full queue refuses at once, which is no sign of speed.
    disk->last_us = std::max(context.now_us() - disk->asked_us, reply->disk_reply().sync_us());
    if (disk->port.actor != pb::PORT_LOG_DISK) return true;
    data_total_bytes_ = reply->disk_reply().total_bytes();
    data_free_bytes_ = reply->disk_reply().free_bytes();
    return true;
}

uint64_t DiskProbes::latency_us() const {
    return disks_.empty() ? 0 : std::ranges::max_element(disks_, {}, &Disk::latency_us)->latency_us();
}

uint64_t DiskProbes::peak_us() const {
    uint64_t peak_us = 0;
    for (const Disk& disk : disks_) peak_us = std::max(peak_us, disk.recent.peak());
    return peak_us;
}

void DiskProbes::describe(pb::PeerView::Measures* measures) const {
    if (disks_.empty()) return;
    const Disk& slowest = *std::ranges::max_element(disks_, {}, &Disk::latency_us);
    measures->set_disk_latency_us(slowest.latency_us());
    measures->set_lasting_disk_latency_us(slowest.recent.lasting());
    measures->set_slowest_disk(slowest.directory);
    measures->set_data_total_bytes(data_total_bytes_);
    measures->set_data_free_bytes(data_free_bytes_);
}

}  // namespace sandstore
