#include "net/dial_pacer.h"

#include <cstddef>
#include <utility>

namespace sandstore {
namespace {

constexpr size_t kPacedDialsMax = 3;
constexpr uint64_t kPacedDialPatienceUs = 2'000'000;  // After that, a frozen peer no longer holds up the others.
constexpr uint64_t kPacedDialCheckUs = 200'000;       // Links do not report a failed attempt.

}  // namespace

DialPacer::DialPacer(NetContext& net, std::string own_id, std::function<Link*(const std::string&)> link_of,
                     std::function<bool(const std::string&)> must_wait)
    : net_(net),
      own_id_(std::move(own_id)),
      link_of_(std::move(link_of)),
      must_wait_(std::move(must_wait)),
      timer_(net.base, [this] { dial_next(); }) {}

void DialPacer::add(const std::string& peer) {
    waiting_.insert(peer);
    wake();
}

void DialPacer::wake() {
    if (!waiting_.empty()) timer_.start_us(0);
}

void DialPacer::dial_next() {
    const uint64_t now_us = net_.host.now_us();
    std::erase_if(in_flight_, [&](const auto& entry) {
        const Link* link = link_of_(entry.first);
        return link == nullptr || !link->dialing() || now_us >= entry.second + kPacedDialPatienceUs;
    });
    std::set<std::string> passed_over;
    while (!waiting_.empty() && in_flight_.size() < kPacedDialsMax) {
        // Each node begins with its successor, so that they do not all call the same peer.
        const auto successor = waiting_.upper_bound(own_id_);
        const auto peer = waiting_.extract(successor == waiting_.end() ? waiting_.begin() : successor);
        Link* link = link_of_(peer.value());
        if (link == nullptr || !link->idle()) continue;
        if (must_wait_(peer.value())) {
            passed_over.insert(peer.value());
            continue;
        }
        link->connect();
        in_flight_[peer.value()] = now_us;
    }
    waiting_.merge(passed_over);
    if (!waiting_.empty()) timer_.start_us(kPacedDialCheckUs);
}

}  // namespace sandstore
