// Only for a target without versions: finds out whether the source has a replica's data under another key that has not
// arrived yet, as after a rename.
//
// Every such key is in the journal or in the queue, or is a file that a mount has not closed yet. A survey notes the
// sizes of these files, waits until the journal has reached the queue, and reads the queued keys at the source. Data
// that moves on before its key is read escapes, but then that key changes again, and the survey takes another round.
// One survey serves all keys queued before it, and asks the target nothing.
#pragma once

#include "services/feed/jobs/move_chains.h"
#include "services/feed/jobs/running_rule.h"
#include "services/feed/jobs/site_comparer.h"

namespace sandstore::feed {

class UnsentData {
 public:
    // How far the producers of the queue have got.
    struct Intake {
        std::function<bool(const pb::JournalPage& end)> has_taken;  // All records of that range, with their trees.
        std::function<bool(bool only_after_gap)> has_scanned;       // No scan has missing keys left to list.
    };

    // Both must outlive it.
    UnsentData(const RunningRule& running, SiteComparer& comparer, Intake intake);

    // --- What happens in the queue
    void note_queued(const std::string& key);
    void note_attempt(const std::string& key);  // It has ended, and may have changed the replica.
    void note_done(const std::string& key);
    void note_tree() { repeated_at_ = ++clock_; }
    MoveChains& chains() { return chains_; }
    void note_gap();
    uint64_t gaps() const { return gaps_; }
    void note_written(const std::string& key, uint64_t gaps_before_read);

    // For a replica whose key has other data at the source, in the file `successor_inode` or 0. Also true if that
    // cannot be found out soon.
    Task<bool> may_include(const Replica& replica, uint64_t successor_inode);

 private:
    static constexpr uint64_t kNotEnded = UINT64_MAX;

    // Times are by clock_, which counts events.
    struct Sighting {
        std::string key;
        DataTraits data;
        uint64_t ended_at = kNotEnded;  // When the key changed again or arrived.
        uint64_t open_inode = 0;        // Of an unclosed file, whose key is not known.
    };
    // The size, and the start of the MD5 if that is known. Many objects may have the same size.
    using SightingKey = std::pair<uint64_t, std::string>;
    struct Queued {
        uint64_t since = 0;  // The replica is unchanged from then on.
        uint64_t changed_at = 0;
        Sighting* sighting = nullptr;
    };

    void end_sighting(Queued* queued);
    // With `own_inode`, neither that file nor the replica's own key counts.
    bool was_seen(const Replica& replica, uint64_t since, std::optional<uint64_t> own_inode) const;
    Task<> await_intake(std::function<bool()> is_complete);
    Task<> await_journal();
    Task<> note_open_files(uint64_t sought_bytes);  // For a directory. It includes await_journal().
    Task<> read_key(std::string key, uint64_t sought_bytes);
    Task<> survey(uint64_t sought_bytes);  // The size of the replica that has caused it.

    const RunningRule& running_;
    SiteComparer& comparer_;
    const Intake intake_;
    MoveChains chains_;
    uint64_t clock_ = 0;
    std::map<std::string, Queued> queued_;
    std::set<std::string> unread_;
    std::multimap<SightingKey, Sighting> sightings_;
    Mutex surveying_;
    std::optional<std::set<std::string>> done_;  // The keys that have left the queue during the running survey.
    uint64_t repeated_at_ = 0;                   // When a key last changed again.
    uint64_t surveyed_at_ = 0;                   // The start of the last complete survey.
    bool had_scanned_ = false;                   // Intake::has_scanned(false) at the start of the last survey.
    bool had_scanned_gap_ = false;               // Intake::has_scanned(true) at the start of the last survey.
    uint64_t failed_at_ = 0;                     // The end of the last incomplete survey.
    uint64_t impatient_until_us_ = 0;
    uint64_t gaps_ = 0;
    std::set<std::string>
        written_since_gap_;  // Some keys that were written after the last gap. The journal has all moves of their data.
};

}  // namespace sandstore::feed
