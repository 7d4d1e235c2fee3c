// Job leases that are renewed by heartbeats, on three simulated nodes.
#include <gtest/gtest.h>

#include "actors/frontend/row_heartbeats.h"
#include "runtime/planted.h"
#include "services/cluster/job_lease.h"
#include "services/cluster/lease_watch.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::cluster {
namespace {

struct IdleJob {
    static constexpr uint64_t kRenewalUs = 1'000'000, kValidUs = 4'500'000, kExpiryUs = 5'000'000;

    IdleJob() {
        nodes.start_all();
        nodes.runtime().run_for(2 * kRenewalUs);
        router = std::make_unique<Router>(gateways.world("node-1"));
        lease = std::make_unique<JobLease>(rows(), terms(), 0);
        tick();
    }
    JobLease::Terms terms() {
        return {.key = "job",
                .valid_us = kValidUs,
                .encode = [this](pb::ChangeRows*) { return state + std::to_string(time); },
                .adopt = nullptr,
                .durable_part = [this] { return state; }};
    }
    Rows rows() const { return {*router, "jobs"}; }
    pb::TableRow row() { return gateways.finish(rows().get("job")); }
    // Returns whether the renewal was a write.
    bool tick() {
        const uint64_t token = lease->token();
        nodes.runtime().run_for(kRenewalUs);
        ++time;
        EXPECT_TRUE(gateways.finish(lease->keep_alive()) && lease->is_held());
        return lease->token() != token;
    }
    bool looks_expired() {
        const uint64_t asked_us = router->now_us();
        const pb::TableRow found = row();
        watch.note(found.version(), found.heartbeat(), router->now_us());
        return watch.has_expired(asked_us, kExpiryUs);
    }

    SimCluster nodes{3, 1};
    SimGateways gateways{nodes, 1};
    std::unique_ptr<Router> router;
    std::unique_ptr<JobLease> lease;
    LeaseWatch watch;
    std::string state = "idle";
    int time = 0;
};

TEST(SimJobLease, an_idle_job_stays_held_and_current_without_writes) {
    IdleJob job;
    while (job.time < 20) {
        EXPECT_FALSE(job.tick());
        EXPECT_FALSE(job.looks_expired());
    }
    EXPECT_EQ(job.row().value(), "idle20");
    job.state = "busy";
    EXPECT_TRUE(job.tick());
    EXPECT_EQ(job.row().value(), "busy21");
}

TEST(SimJobLease, times_are_stored_on_demand_and_when_they_are_old) {
    IdleJob job;
    job.tick();
    for (const bool writes : {true, false}) {
        const uint64_t token = job.lease->token();
        job.gateways.finish(job.lease->wait_until_stored());
        EXPECT_EQ(job.lease->token() != token, writes);
    }
    int writes = 0;
    for (uint64_t us = 0; us <= JobLease::kStoredAgeMaxUs; us += IdleJob::kRenewalUs) writes += job.tick() ? 1 : 0;
    EXPECT_EQ(writes, 1);
}

TEST(SimJobLease, a_heartbeat_after_a_takeover_ends_the_job) {
    IdleJob job;
    JobLease later(job.rows(), job.terms(), job.row().version());
    EXPECT_TRUE(job.gateways.finish(later.renew()));
    EXPECT_FALSE(job.gateways.finish(job.lease->keep_alive()));
    EXPECT_TRUE(job.lease->is_lost());
}

// The holder returns between another node's decision to take over and its write.
bool has_two_holders_after_a_pause() {
    IdleJob job;
    EXPECT_FALSE(job.looks_expired());
    job.nodes.runtime().run_for(IdleJob::kExpiryUs);
    EXPECT_TRUE(job.looks_expired());
    JobLease later(job.rows(), job.terms(), job.row().version());
    job.tick();
    return job.gateways.finish(later.renew());
}

TEST(SimJobLease, a_heartbeat_does_not_revive_an_expired_lease) {
    EXPECT_FALSE(has_two_holders_after_a_pause());
    planted_fault = "heartbeat-revives-job-lease";
    EXPECT_TRUE(has_two_holders_after_a_pause());
    planted_fault.clear();
}

struct HeartbeatLeader {
    pb::RowsRead answer(const std::string& key, const pb::ReadRows& query = {}) {
        pb::RowsRead result;
        pb::TableRow& row = *result.add_rows();
        row.set_key(key);
        row.set_value("stored");
        row.set_version(1);
        heartbeats.answer(query, term, now_us, &result);
        return result;
    }
    bool accepts(const std::string& key, uint64_t after = 0, size_t bytes = 1) {
        pb::ReadRows query;
        query.mutable_heartbeat()->set_version(1);
        query.mutable_heartbeat()->set_heartbeat(after);
        query.mutable_heartbeat()->set_value(std::string(bytes, 'x'));
        return answer(key, query).heartbeat_accepted();
    }

    RowHeartbeats heartbeats;
    uint64_t term = 1;
    uint64_t now_us = 0;
};

TEST(RowHeartbeats, one_claim_wins_and_an_election_counts_as_a_heartbeat) {
    HeartbeatLeader leader;
    const uint64_t seen = leader.answer("job").rows(0).heartbeat();
    EXPECT_TRUE(leader.accepts("job", seen));
    EXPECT_FALSE(leader.accepts("job", seen));
    ++leader.term;
    EXPECT_NE(leader.answer("job").rows(0).heartbeat(), seen);
    EXPECT_EQ(leader.answer("job").rows(0).value(), "stored");
}

TEST(RowHeartbeats, memory_is_bounded) {
    HeartbeatLeader leader;
    EXPECT_FALSE(leader.accepts("job", 0, RowHeartbeats::kValueBytesMax + 1));
    for (size_t i = 0; i < RowHeartbeats::kRowsMax; ++i) EXPECT_TRUE(leader.accepts(std::to_string(i)));
    EXPECT_FALSE(leader.accepts("job"));
    EXPECT_TRUE(leader.accepts("0"));
    leader.now_us += RowHeartbeats::kKeptUs;
    EXPECT_TRUE(leader.accepts("job"));
}

}  // namespace
}  // namespace sandstore::cluster
