// The record of one peer, or of this node's disks: a decaying score of how badly it has worked, and a probation that
// doubles with each relapse, as in BGP's route flap damping. Time is counted in rounds of probes, so a pause of this
// node changes nothing. The times in comments are for four rounds a second.
#pragma once

#include <cstdint>

#include "messages/peers.pb.h"

namespace sandstore {

class HealthScore {
 public:
    enum class Outage : uint8_t { kCrash, kStall, kSilence };  // A stall is long enough for an election.

    // `badness` is from 0 (prompt) to 1. One stall must be one sample, however long it lasts.
    void add_sample(double badness);
    double value() const { return value_; }  // The moving average of the samples.
    bool is_poor() const;                    // About a tenth of the recent samples were bad.

    // Begins the next probation, or restarts the current one.
    void convict(pb::Probation reason);
    // From the second silence or the third outage of any kind, each begins the next probation, even during one.
    void note_outage(Outage outage);
    // Call this for each round in which the subject responds. Probations end, and earlier ones are forgotten.
    void pass_round();

    pb::Probation probation() const { return rounds_left_ > 0 ? reason_ : pb::PROBATION_NONE; }
    uint64_t rounds_left() const { return rounds_left_; }

 private:
    uint64_t probation_rounds() const;

    double value_ = 0;            // The moving average of the samples, from 0 to 1.
    uint32_t outage_points_ = 0;  // Three for each silence and two for each other outage that is not yet forgotten.
    uint32_t probations_ = 0;     // Those that are not yet forgotten. At least 1 during a probation.
    uint64_t rounds_left_ = 0;    // Of the current probation, at most probation_rounds(). 0: there is none.
    uint64_t clean_rounds_ = 0;   // Since the last outage or probation, or since one was forgotten.
    pb::Probation reason_ = pb::PROBATION_NONE;  // Of the current or the last probation.
};

}  // namespace sandstore
