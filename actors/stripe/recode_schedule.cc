#include "actors/stripe/recode_schedule.h"

#include <algorithm>
#include <string>
#include <utility>

#include "actors/state/state_hasher.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"

namespace sandstore {

void RecodeSchedule::set_members(const pb::RaftConfiguration& members) {
    StateHasher hasher(StateHasher::Kind::kJob);
    for (const std::string& node : data_nodes_of(members)) {
        if (std::ranges::count(members.leaving(), node) > 0) continue;
        const auto found = std::ranges::find(members.profiles(), node, &pb::NodeProfile::id);
        const pb::NodeProfile& profile =
            found == members.profiles().end() ? pb::NodeProfile::default_instance() : *found;
        hasher.add(node).add(profile.host()).add(profile.rack()).add(profile.zone());
    }
    members_ = hasher.value();
}

void RecodeSchedule::begin_round(const pb::QueryResult& settings, uint64_t now_us, uint64_t after_us) {
    if (std::exchange(clock_us_, settings.clock_us()) != settings.clock_us()) clock_seen_us_ = now_us;
    const uint64_t clock_us = clock_us_ + (now_us - clock_seen_us_);
    const bool is_followed = std::ranges::any_of(settings.schemes(), &pb::Coding::narrows);
    const bool is_recorded = recorded_.hash() == members_;
    note_.reset();
    if (is_followed && !is_recorded) note_.emplace().set_hash(members_);
    const bool is_stable = is_recorded && clock_us >= recorded_.since_us() + after_us;
    const auto job = std::ranges::find(settings.jobs(), pb::JOB_RECODE, &pb::Job::kind);
    const uint64_t job_before = std::exchange(job_, job == settings.jobs().end() ? 0 : job->id());
    const pb::RangesToCode::Recode before = std::exchange(mode_, pb::RangesToCode::RECODE_NONE);
    if (is_followed && (is_stable || planted("recoded-while-members-change")))
        mode_ = pb::RangesToCode::RECODE_AUTOMATIC;
    if (job_ != 0) mode_ = pb::RangesToCode::RECODE_ALL;
    if (mode_ > before || (job_ != 0 && job_ != job_before) || wants_census_) recheck_census();
}

void RecodeSchedule::stop() {
    mode_ = pb::RangesToCode::RECODE_NONE;
    job_ = 0;
    wants_census_ = false;
}

}  // namespace sandstore
