#include "services/feed/jobs/unsent_data.h"

#include "runtime/async/scope_exit.h"
#include "runtime/planted.h"
#include "services/feed/jobs/replication_rule.h"

namespace sandstore::feed {
namespace {

constexpr size_t kSurveyReadsAtOnce = 32, kLargeSurveyReadsAtOnce = 4;
constexpr uint64_t kAlwaysHashedBytes = 64 << 10;  // Small files often have the same size by chance.
constexpr size_t kWrittenSinceGapMax = 8192;
// The producers may be waiting for the very slots that wait for them. So a wait is short, and rare once it has failed.
constexpr uint64_t kIntakeWaitUs = 2'000'000, kImpatientUs = 10'000'000;
constexpr uint64_t kIntakeFirstPauseUs = 5'000, kIntakeLongestPauseUs = 100'000;
constexpr uint64_t kCloseWaitUs = 1'000'000, kClosePauseUs = 50'000;

}  // namespace

UnsentData::UnsentData(const RunningRule& running, SiteComparer& comparer, Intake intake)
    : running_(running), comparer_(comparer), intake_(std::move(intake)) {}

// --- The queue

void UnsentData::end_sighting(Queued* queued) {
    if (queued->sighting != nullptr) std::exchange(queued->sighting, nullptr)->ended_at = ++clock_;
}

void UnsentData::note_queued(const std::string& key) {
    const auto [at, is_new] = queued_.try_emplace(key, Queued{.since = ++clock_});
    at->second.changed_at = clock_;
    if (!is_new || (done_ && done_->contains(key))) repeated_at_ = clock_;
    end_sighting(&at->second);
    unread_.insert(key);
}

void UnsentData::note_attempt(const std::string& key) {
    if (queued_.contains(key)) queued_.at(key).since = ++clock_;
}

void UnsentData::note_done(const std::string& key) {
    if (!queued_.contains(key)) return;
    end_sighting(&queued_.at(key));
    queued_.erase(key);
    unread_.erase(key);
    if (done_) done_->insert(key);
}

void UnsentData::note_gap() {
    ++gaps_;
    written_since_gap_.clear();
}

// Otherwise a key that changes often would get a spare for each change, for as long as the scan takes.
void UnsentData::note_written(const std::string& key, uint64_t gaps_before_read) {
    if (intake_.has_scanned(true) || written_since_gap_.size() >= kWrittenSinceGapMax) written_since_gap_.clear();
    if (gaps_before_read == gaps_) written_since_gap_.insert(key);
}

// --- Surveys

Task<> UnsentData::await_intake(std::function<bool()> is_complete) {
    cluster::Router& router = running_.site.router;
    for (Backoff backoff(Deadline(router, kIntakeWaitUs), kIntakeFirstPauseUs, kIntakeLongestPauseUs);
         !is_complete();) {
        if (router.now_us() < impatient_until_us_) throw std::runtime_error("not all changes are queued");
        const bool has_time = co_await backoff.pause();
        if (!has_time) impatient_until_us_ = router.now_us() + kImpatientUs;
    }
}

Task<> UnsentData::await_journal() {
    const Feed feed = replication_feed(running_.site, running_.rule);
    std::string row;
    do {
        const pb::JournalPage end = co_await ask_journal(running_.site.router, feed, row, journal_query(feed, 0, 0));
        const std::function<bool()> is_taken = [&] { return intake_.has_taken(end); };
        co_await await_intake(is_taken);
        row = end.range().to();
    } while (!row.empty());
}

// Only its size is known of an open file. Most are closed in a moment and can then be read, which saves a spare.
Task<> UnsentData::note_open_files(uint64_t sought_bytes) {
    cluster::Router& router = running_.site.router;
    const Feed feed = replication_feed(running_.site, running_.rule);
    Message query = journal_query(feed, 0, 0);
    query->mutable_query()->mutable_read_journal()->set_with_open_files(true);
    pb::JournalPage page = co_await ask_journal(router, feed, "", query.clone());
    const uint64_t began_us = page.clock_us();
    const auto was_open = [began_us](const pb::JournalRecord& file) { return file.time_us() <= began_us; };
    const auto may_close_soon = [&](const pb::JournalRecord& file) {
        return was_open(file) && file.size() == sought_bytes && file.time_us() + kCloseWaitUs > page.clock_us();
    };
    for (const Deadline deadline(router, kCloseWaitUs);
         !deadline.has_passed() && std::ranges::any_of(page.records(), may_close_soon);) {
        co_await router.sleep(kClosePauseUs);
        page = co_await ask_journal(router, feed, "", query.clone());
    }
    if (page.open_files() != static_cast<uint64_t>(page.records_size()))
        throw std::runtime_error("not all open files are known");
    for (const pb::JournalRecord& file : page.records()) {
        if (!was_open(file)) continue;
        sightings_.emplace(SightingKey{file.size(), ""},
                           Sighting{"", DataTraits{.size = file.size()}, ++clock_, file.tree().inode()});
    }
    const std::function<bool()> is_taken = [&] { return intake_.has_taken(page); };
    co_await await_intake(is_taken);
}

Task<> UnsentData::read_key(std::string key, uint64_t sought_bytes) {
    if (!unread_.contains(key)) co_return;
    const uint64_t began_at = clock_;
    const std::optional<SourceObject> object = co_await comparer_.read_source(key);
    DataTraits data = object ? object->data : DataTraits();
    // A copy has a time of its own, so only its data tells it from another file of that size. Reading that data is
    // cheaper than a spare. A larger replica has no MD5 to compare with.
    if (!planted("copies-have-another-time")) data.file_time_us.reset();
    const bool is_cheap = data.size <= (data.size == sought_bytes ? kReplicaPartBytes : kAlwaysHashedBytes);
    if (object && data.md5.empty() && is_cheap && queued_.size() > 1 && !data.file_time_us)
        data.md5 = co_await comparer_.compute_md5(*object);
    const bool is_current = queued_.contains(key) && queued_.at(key).changed_at <= began_at;
    if (is_current) unread_.erase(key);
    if (!object) co_return;
    const SightingKey at{data.size, data.md5.substr(0, kStampMd5Digits)};
    const auto added = sightings_.emplace(at, Sighting{key, data, is_current ? kNotEnded : ++clock_});
    if (is_current) queued_.at(key).sighting = &added->second;
}

Task<> UnsentData::survey(uint64_t sought_bytes) {
    const uint64_t began_at = ++clock_, gaps = gaps_;
    surveyed_at_ = 0;
    std::erase_if(sightings_, [](const auto& one) { return one.second.ended_at != kNotEnded; });
    had_scanned_ = intake_.has_scanned(false);
    had_scanned_gap_ = intake_.has_scanned(true);
    done_.emplace();
    const ScopeExit finish([this] {
        done_.reset();
        if (surveyed_at_ == 0) failed_at_ = ++clock_;
    });
    const bool reads_much = running_.rule.is_directory() && sought_bytes > kReplicaPartBytes / 8;
    const size_t at_once = reads_much ? kLargeSurveyReadsAtOnce : kSurveyReadsAtOnce;
    uint64_t round_began_at = began_at;
    if (!running_.rule.is_directory()) co_await await_journal();
    for (MoveChains::Rounds rounds(chains_); rounds.begin_next();) {
        if (rounds.is_overdue()) co_return;
        if (running_.rule.is_directory()) co_await note_open_files(sought_bytes);
        const std::vector<std::string> keys(unread_.begin(), unread_.end());
        for (auto next = keys.begin(); next != keys.end();) {
            std::vector<Task<>> reads;
            while (next != keys.end() && reads.size() < at_once) reads.push_back(read_key(*next++, sought_bytes));
            co_await when_all(std::move(reads));
        }
        const uint64_t next_began_at = ++clock_;
        co_await await_journal();
        if (repeated_at_ < std::exchange(round_began_at, next_began_at)) break;
    }
    if (gaps == gaps_) surveyed_at_ = began_at;
}

bool UnsentData::was_seen(const Replica& replica, uint64_t since, std::optional<uint64_t> own_inode) const {
    const DataTraits& data = replica.data;
    const auto is_between = [&](const SightingKey& first, const SightingKey& last) {
        return std::any_of(sightings_.lower_bound(first), sightings_.upper_bound(last), [&](const auto& one) {
            const Sighting& seen = one.second;
            const bool is_own = seen.open_inode == 0 ? seen.key == replica.key : seen.open_inode == own_inode;
            return seen.ended_at >= since && seen.data.may_equal(data) && !(own_inode && is_own);
        });
    };
    const std::string md5 = (data.md5.empty() ? data.md5_start : data.md5).substr(0, kStampMd5Digits);
    return is_between({data.size, md5}, {data.size, md5 + "g"}) || is_between({data.size, ""}, {data.size, ""});
}

Task<bool> UnsentData::may_include(const Replica& replica, uint64_t successor_inode) {
    const uint64_t asked_at = ++clock_;
    // Unless it has a gap, the journal has every move of data that this generation has sent.
    const bool is_own = replica.stamp.generation == running_.rule.generation;
    const auto needs_scan = [&] { return !is_own || !written_since_gap_.contains(replica.key); };
    const auto is_covered = [&](uint64_t since) {
        return surveyed_at_ > since && (!needs_scan() || (is_own ? had_scanned_gap_ : had_scanned_));
    };
    // At the time of an earlier survey, the data may still have been under its own key.
    if (queued_.contains(replica.key) && is_covered(queued_.at(replica.key).since) &&
        !was_seen(replica, surveyed_at_, std::nullopt))
        co_return false;
    if (was_seen(replica, kNotEnded, successor_inode)) co_return true;
    try {
        const std::function<bool()> is_scanned = [&] { return !needs_scan() || intake_.has_scanned(is_own); };
        co_await await_intake(is_scanned);
        const Mutex::Lock lock = co_await surveying_.lock(Deadline(running_.site.router));
        if (!is_covered(asked_at) && failed_at_ < asked_at) co_await survey(replica.data.size);
    } catch (const std::runtime_error&) {
        // A spare is always safe.
    }
    co_return !is_covered(asked_at) || was_seen(replica, surveyed_at_, successor_inode);
}

}  // namespace sandstore::feed
