// How busy a table's group is, and where the work would be halved. Kept beside the state, not in it: each replica
// counts for itself. A plain object; who owns it ends a period each second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

class RangeLoad {
 public:
    static constexpr uint64_t kPeriodUs = 1'000'000;
    static constexpr uint64_t kBusyChanges = 5'000;  // In a period. A group with more,
    static constexpr size_t kBusyPeriods = 10;       // in so many on end,
    static constexpr uint64_t kBusyRowsMin = 500;    // and at least so many rows, is split.
    static constexpr uint64_t kSampledOneIn = 61;    // Changes. No round number: programs like to count in those.
    static constexpr size_t kSampleMax = 512;
    static constexpr uint64_t kReadsPerChange = 2;  // So many reads count as one change.

    // Rows were changed, this one among them.
    void note(std::string_view key);
    // Returns whether the period has enough reads to be worth a timer.
    bool note_read(std::string_view key);
    void end_period();
    void begin_anew();  // The range is another one by now.

    uint64_t changes() const { return changes_; }  // In the last period.
    uint64_t reads() const { return reads_; }      // Likewise, on this replica.
    // Where the range is to be split because it is busy. Empty: it is not, or one key has so much of the work that
    // nothing would be won.
    const std::string& middle() const { return middle_; }

 private:
    void sample(std::string_view key);
    std::string find_middle() const;

    uint64_t now_ = 0;  // Changes of this period.
    uint64_t changes_ = 0;
    uint64_t reads_now_ = 0;
    uint64_t reads_ = 0;
    size_t busy_periods_ = 0;
    uint64_t noted_ = 0;
    std::vector<std::string> sample_;  // The latest; the oldest is written over first.
    std::string middle_;
};

}  // namespace sandstore
