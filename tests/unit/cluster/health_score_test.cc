#include "actors/peers/health_score.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

uint64_t serve_probation(HealthScore* score) {
    uint64_t rounds = 0;
    for (; score->probation() != pb::PROBATION_NONE; ++rounds) score->pass_round();
    return rounds;
}

TEST(HealthScore, rare_stalls_are_not_poor_and_frequent_ones_are) {
    HealthScore rare, frequent;
    for (int sample = 0; sample < 400; ++sample) {
        rare.add_sample(sample % 20 == 0 ? 1 : 0);
        frequent.add_sample(sample % 5 == 0 ? 1 : 0);
        EXPECT_FALSE(rare.is_poor());
        EXPECT_TRUE(frequent.is_poor() || sample < 40);
    }
    for (int sample = 0; sample < 40; ++sample) frequent.add_sample(0);
    EXPECT_FALSE(frequent.is_poor());
}

TEST(HealthScore, each_relapse_doubles_the_probation_up_to_a_limit_and_good_work_is_rewarded) {
    HealthScore score;
    for (const uint64_t rounds : {0u, 60u, 120u, 240u, 480u, 960u, 1920u, 3840u, 3840u}) {
        score.note_outage(HealthScore::Outage::kSilence);
        EXPECT_EQ(serve_probation(&score), rounds);
    }
    for (int round = 0; round < 4 * 3600; ++round) score.pass_round();
    for (const uint64_t rounds : {0u, 60u}) {
        score.note_outage(HealthScore::Outage::kSilence);
        EXPECT_EQ(serve_probation(&score), rounds);
    }
}

TEST(HealthScore, one_crash_and_one_silence_are_no_pattern) {
    HealthScore score;
    score.note_outage(HealthScore::Outage::kCrash);
    score.note_outage(HealthScore::Outage::kSilence);
    EXPECT_EQ(score.probation(), pb::PROBATION_NONE);
    score.note_outage(HealthScore::Outage::kStall);
    EXPECT_EQ(score.probation(), pb::PROBATION_OUTAGES);
}

TEST(HealthScore, a_lasting_fault_is_one_probation) {
    HealthScore score;
    for (int round = 0; round < 1000; ++round) {
        score.pass_round();
        score.convict(pb::PROBATION_DELAYS);
        if (round % 100 == 0) score.note_outage(HealthScore::Outage::kSilence);
    }
    EXPECT_EQ(serve_probation(&score), 60u);
}

}  // namespace
}  // namespace sandstore
