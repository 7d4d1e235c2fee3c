// What a two-way rule does with a key, in the place of ObjectCopier. It sends the versions that the journal names
// without asking the other site first, or else compares all versions of the key. Tasks throw std::runtime_error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/feed/jobs/conflict_log.h"
#include "services/feed/jobs/pair_comparer.h"
#include "services/feed/jobs/running_rule.h"
#include "services/feed/jobs/version_sender.h"

namespace sandstore::feed {

// What is left to do for a key.
struct PairWork {
    void add(uint64_t new_version);  // As in Evidence.
    void add_earlier(const PairWork& failed);

    std::vector<uint64_t> versions;  // In the order of their writes.
    bool needs_comparison = false;
};

class PairCopier {
 public:
    struct ScannedPage {
        std::vector<std::string> unsent;  // The keys that have something to send.
        uint64_t keys = 0;
        uint64_t different = 0;           // As in ScanFindings.
        std::optional<std::string> last;  // As in PairedPage.
    };

    explicit PairCopier(const RunningRule& running);

    // The evidence for a record of the journal. Nothing: the other site does not need the change.
    static std::optional<Evidence> evidence_in(const pb::JournalRecord& record);
    Task<> record_conflicts(const std::vector<pb::JournalRecord>& records);

    // Returns false, and has sent nothing large, if a version has more than `bytes_max`.
    Task<bool> update(std::string key, PairWork work, uint64_t bytes_max);
    Task<ScannedPage> scan_page(std::string after);  // It also records the conflicts that the journal has lost.

 private:
    Task<> carry_out(std::string key, const std::vector<PairTransfer>& plan, uint64_t* vanished);
    Task<bool> transfer(std::string key, const PairTransfer& planned);  // False: the version is gone.

    const RunningRule& running_;
    const s3::BucketPointer source_;
    PairComparer comparer_;
    VersionSender sender_;
    ConflictLog conflicts_;
};

}  // namespace sandstore::feed
