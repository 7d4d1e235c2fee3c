#include "actors/placement/copy_queue.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"

namespace sandstore {

namespace {

constexpr uint64_t kSecondUs = 1'000'000;

}  // namespace

void CopyQueue::set_node(const std::string& node, std::optional<uint64_t> bytes_per_s, size_t disks) {
    nodes_[node].bytes_per_s = bytes_per_s;
    // An earlier release, which reports no rate, accepts no more copies at once for having more disks.
    nodes_[node].disks = bytes_per_s ? std::max<size_t>(disks, 1) : 1;
}

uint64_t CopyQueue::rate_of(const std::string& node) const {
    const auto found = nodes_.find(node);
    return found == nodes_.end() ? bytes_per_s_ : found->second.bytes_per_s.value_or(bytes_per_s_);
}

void CopyQueue::add(Copy copy) {
    bytes_ += copy.bytes;
    nodes_[copy.node].waiting.push_back(std::move(copy));
    ++waiting_;
}

std::optional<CopyQueue::Copy> CopyQueue::begin(uint64_t now_us, uint64_t* wait_us) {
    *wait_us = 0;
    for (auto& [name, node] : nodes_) {
        if (node.waiting.empty() || node.under_way >= kCopiesMax * node.disks) continue;
        const uint64_t bytes = node.waiting.front().bytes;
        if (node.under_way > 0 && node.bytes_under_way + bytes > kBytesMax * node.disks) continue;
        if (node.paid_until_us > now_us + kAheadUs) {
            const uint64_t left_us = node.paid_until_us - kAheadUs - now_us;
            *wait_us = *wait_us == 0 ? left_us : std::min(*wait_us, left_us);
            continue;
        }
        if (const uint64_t rate = node.bytes_per_s.value_or(bytes_per_s_); rate > 0) {
            node.paid_until_us = std::max(node.paid_until_us, now_us) + bytes * kSecondUs / rate;
        }
        Copy copy = std::move(node.waiting.front());
        node.waiting.pop_front();
        ++node.under_way;
        node.bytes_under_way += bytes;
        --waiting_;
        ++under_way_;
        return copy;
    }
    return std::nullopt;
}

void CopyQueue::end(const Copy& copy) {
    Node& node = nodes_.at(copy.node);
    SANDSTORE_CHECK(node.under_way > 0 && node.bytes_under_way >= copy.bytes, "a copy to ", copy.node, " ended twice");
    --node.under_way;
    node.bytes_under_way -= copy.bytes;
    --under_way_;
    bytes_ -= copy.bytes;
}

void CopyQueue::retry(const Copy& copy, uint64_t at_us) {
    end(copy);
    Node& node = nodes_.at(copy.node);
    node.waiting.push_front(copy);
    node.paid_until_us = at_us + kAheadUs;
    ++waiting_;
    bytes_ += copy.bytes;
}

std::deque<CopyQueue::Copy> CopyQueue::take_waiting(const std::string& node) {
    std::deque<Copy> taken = std::exchange(nodes_[node].waiting, {});
    waiting_ -= taken.size();
    for (const Copy& copy : taken) bytes_ -= copy.bytes;
    return taken;
}

void CopyQueue::clear() {
    for (auto& [name, node] : nodes_) {
        node.waiting.clear();
        node.under_way = 0;
        node.bytes_under_way = 0;
    }
    waiting_ = under_way_ = 0;
    bytes_ = 0;
}

void RecentRate::add(uint64_t bytes, uint64_t now_us) {
    const uint64_t now_s = now_us / kSecondUs;
    if (seconds_.empty() || seconds_.back().number != now_s) seconds_.push_back({now_s, 0});
    seconds_.back().bytes += bytes;
    if (seconds_.size() > kSeconds) seconds_.pop_front();
}

// Of the time since the first of them, so that it is right from the beginning on.
uint64_t RecentRate::bytes_per_s(uint64_t now_us) const {
    const uint64_t now_s = now_us / kSecondUs;
    uint64_t bytes = 0;
    uint64_t first = now_s;
    for (const Second& second : seconds_) {
        if (second.number + kSeconds <= now_s) continue;
        first = std::min(first, second.number);
        bytes += second.bytes;
    }
    return bytes / (now_s - first + 1);
}

}  // namespace sandstore
