#include "actors/mount/lease_terms.h"

#include <algorithm>
#include <utility>

#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint64_t kUsePeriodUs = 700'000;  // A little less than the part of a lease that a mount relies on.

}  // namespace

uint64_t LeaseTerms::Term::until_us(Time now) const {
    if (planted("lease-outlives-pause")) return duration_us == 0 ? 0 : now.now_us + duration_us;
    const bool lasts = now.now_us < from.now_us + duration_us && now.wall_us - from.wall_us < duration_us;
    return lasts ? from.now_us + duration_us : 0;
}

void LeaseTerms::Term::extend(Time sent, uint64_t new_duration_us) {
    if (new_duration_us != 0 && sent.now_us + new_duration_us > from.now_us + duration_us)
        *this = {sent, new_duration_us};
}

uint64_t LeaseTerms::use(const LeaseKey& key, Time now) {
    uint64_t until_us = all_.until_us(now);
    if (const auto found = renewed_.find(key); found != renewed_.end())
        until_us = std::max(until_us, found->second.until_us(now));
    if (until_us == 0 && !current_.keys.contains(key) && !previous_.keys.contains(key)) needs_all_ = true;
    if (until_us != 0 && !period_began_us_) period_began_us_ = now.now_us;
    note_use(key);
    return until_us;
}

void LeaseTerms::note_use(const LeaseKey& key) {
    if (current_.is_full) return;
    current_.keys.insert(key);
    if (current_.keys.size() > kKeysInUseMax / 2) current_ = {{}, true};
}

// Periods end only with queries, so a program that polls rarely keeps its keys.
void LeaseTerms::choose_renewal(pb::ReadLeaseRequest* request, Time now) {
    if (period_began_us_ && now.now_us >= *period_began_us_ + kUsePeriodUs) {
        period_began_us_.reset();
        std::erase_if(renewed_, [now](const auto& key) { return key.second.until_us(now) == 0; });
        previous_ = std::exchange(current_, {});
    }
    if (std::exchange(needs_all_, false) || current_.is_full || previous_.is_full || planted("unused-keys-renewed"))
        return;
    pb::ReadLeaseRequest::Keys& in_use = *request->mutable_in_use();
    for (const LeaseKey& key : previous_.keys) fill_change(key, in_use.add_keys());
    for (const LeaseKey& key : current_.keys) {
        if (!previous_.keys.contains(key)) fill_change(key, in_use.add_keys());
    }
}

void LeaseTerms::renew_all(Time sent, uint64_t duration_us) {
    all_.extend(sent, duration_us);
    if (duration_us != 0)
        std::erase_if(renewed_, [sent](const auto& key) { return key.second.from.now_us <= sent.now_us; });
}

void LeaseTerms::renew(const LeaseKey& key, Time sent, uint64_t duration_us) {
    if (duration_us != 0) renewed_[key].extend(sent, duration_us);
}

void LeaseTerms::end_all() {
    all_ = {};
    renewed_.clear();
}

}  // namespace sandstore
