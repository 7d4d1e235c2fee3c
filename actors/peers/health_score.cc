#include "actors/peers/health_score.h"

#include <algorithm>

#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr double kSampleWeight = 1.0 / 40;
constexpr double kPoorScore = 0.1;
constexpr uint64_t kFirstProbationRounds = 60;  // 15 s
constexpr uint32_t kProbationsMax = 7;          // The last one takes 16 minutes.
constexpr uint64_t kMemoryRoundsMin = 480;      // 2 minutes

}  // namespace

void HealthScore::add_sample(double badness) {
    // One value that is not a number would stay in the average forever.
    SANDSTORE_CHECK(badness >= 0 && badness <= 1, "a sample is outside the range from 0 to 1");
    value_ += (badness - value_) * kSampleWeight;
}

bool HealthScore::is_poor() const {
    return value_ >= kPoorScore;
}

uint64_t HealthScore::probation_rounds() const {
    return probations_ == 0 ? 0 : kFirstProbationRounds << (probations_ - 1);
}

void HealthScore::convict(pb::Probation reason) {
    SANDSTORE_CHECK(reason != pb::PROBATION_NONE, "a probation without a reason");
    if (rounds_left_ == 0) probations_ = std::min(probations_ + 1, kProbationsMax);
    reason_ = std::max(reason, probation());
    rounds_left_ = probation_rounds();
    clean_rounds_ = 0;
}

void HealthScore::note_outage(Outage outage) {
    constexpr uint32_t kPointsMax = 6;
    clean_rounds_ = 0;
    outage_points_ = std::min(kPointsMax, outage_points_ + (outage == Outage::kSilence ? 3 : 2));
    if (outage_points_ < kPointsMax) return;
    // A lossy link also falls silent now and then. That is the same fault, and no relapse.
    if (probation() != pb::PROBATION_DELAYS) rounds_left_ = 0;
    convict(outage == Outage::kCrash ? pb::PROBATION_CRASHES : pb::PROBATION_OUTAGES);
}

void HealthScore::pass_round() {
    SANDSTORE_CHECK(rounds_left_ <= probation_rounds(), "rounds_left=", rounds_left_, " probations=", probations_);
    if (rounds_left_ > 0) {
        --rounds_left_;
    } else if (++clean_rounds_ >= std::max(kMemoryRoundsMin, probation_rounds())) {
        clean_rounds_ = 0;
        if (probations_ > 0) --probations_;
        if (probations_ == 0) outage_points_ = 0;
    }
}

}  // namespace sandstore
