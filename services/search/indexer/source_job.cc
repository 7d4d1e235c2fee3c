// SourceJob: its rounds and scans. source_job_writes.cc turns differences into documents.
#include "services/search/indexer/source_job.h"

#include <algorithm>

#include "runtime/features/search.h"
#include "runtime/logging.h"
#include "runtime/planted.h"
#include "services/objects/directory_store.h"
#include "services/search/sources/bucket_reader.h"
#include "services/search/sources/source_permissions.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kRoundPauseMinUs = 300'000;
constexpr uint64_t kRoundPauseMaxUs = 2'000'000;
constexpr uint64_t kScanTimePerRoundUs = 500'000;
constexpr uint64_t kFullScanIntervalMinUs = 600'000'000;
constexpr uint64_t kFullScanIntervalFactor = 100;  // Times the duration of the last one.
constexpr uint64_t kCountIntervalUs = 10'000'000;
// The new name of a moved directory is scanned first, so that its files find text and vectors under the old one.
constexpr uint64_t kRemovalDelayMaxUs = 60'000'000;
constexpr size_t kKeysPerComparison = 128;
constexpr size_t kInodesPerSearch = 1024;
constexpr size_t kPendingChangesMax = 200'000;  // Beyond these two limits, a full scan replaces what is pending.
constexpr size_t kPendingScansMax = 20'000;
constexpr size_t kJobErrorBytesMax = 512;

std::unique_ptr<SourceReader> make_source_reader(Shared& shared, const AttachedSource& source,
                                                 const std::string& uuid) {
    if (source.is_bucket())
        return std::make_unique<BucketReader>(shared.objects, source.bucket, source.prefix, "index/" + uuid);
    return std::make_unique<DirectoryReader>(shared.router, source.directory, source.exclude);
}

bool is_key_below(const std::string& key, const std::string& directory) {
    return key.size() > directory.size() && key[directory.size()] == kKeySeparator && key.starts_with(directory);
}

// Keeps the elements up to the key `last`.
template <typename Entry>
void cut_after(const std::string& last, std::vector<Entry>* entries) {
    while (!entries->empty() && entries->back().key > last) entries->pop_back();
}

}  // namespace

SourceJob::SourceJob(Shared& shared, IndexPointer index, SourceRecord previous, Extractors extractors)
    : shared_(shared),
      source_(source_of(*index).value()),
      reader_(make_source_reader(shared, source_, index->uuid)),
      classes_(shared.keeper == nullptr || source_.is_bucket() ? nullptr
                                                               : shared.sources->classes_of(source_.directory)),
      index_(shared, std::move(index), std::bind_front(&SourceJob::demand_lease, this), extractors),
      lease_(shared.router, index_.definition()->uuid, std::move(previous)),
      compared_ms_(lease_.record.synced_ms),
      listed_ms_(compared_ms_),
      extracted_ms_(compared_ms_) {
    // An interrupted scan continues. The first poll then adds a full one, for the changes since the last job stopped.
    if (!lease_.record.scan_after.empty()) scans_[""] = {lease_.record.scan_after, compared_ms_, std::nullopt};
    if (std::optional<EmbeddingModel> model = embedding_model_of(*index_.definition())) {
        embedding_.emplace(shared, index_, std::move(*model), [this] { return !is_paused() && lease_.is_held(); });
        if (!lease_.record.embedding) lease_.record.embedding.emplace();
    }
    runner_.emplace(keep_running());
    retrier_.emplace(keep_retrying_unreadable());
    if (!extractors.empty()) extraction_.emplace(keep_extracting());
}

bool SourceJob::is_paused() const {
    const IndexDefinition& index = *index_.definition();
    const IndexSettings::Blocks& blocks = index.settings().blocks;
    return !index.is_open() || blocks.write || blocks.read_only || blocks.read_only_allow_delete;
}

std::string SourceJob::failure() const {
    const SourceRecord& record = lease_.record;
    const std::string& error = record.error.empty() && record.embedding ? record.embedding->error : record.error;
    return error.empty() ? "" : str_cat("index ", index_.definition()->name, ": ", error);
}

Task<> SourceJob::demand_lease(bool /*is_retry*/) {
    if (!lease_.is_held()) fail(503, "exception", "the job's lease has expired");
    co_return;
}

Task<> SourceJob::keep_running() {
    cluster::Router& router = shared_.router;
    SourceRecord& record = lease_.record;
    while (true) {
        co_await lease_.wait_until_held();
        const uint64_t start_us = router.now_us();
        try {
            if (is_paused()) {
                record.state = "paused";
            } else {
                co_await run_round();
            }
            record.error = extraction_error_.substr(0, kJobErrorBytesMax);
        } catch (const std::exception& error) {
            if (record.error.empty()) {
                router.world().dispatcher.logger().write(
                    LogLevel::kWarning, router.wall_us(), "search", "cannot update an attached index; retrying",
                    {{"index", index_.definition()->name}, {"error", error.what()}});
            }
            record.state = "failing";
            record.error = std::string(error.what()).substr(0, kJobErrorBytesMax);
            is_prepared_ = false;
        }
        // A pause as long as the work leaves a file that changes all the time at most half a CPU.
        const uint64_t pause_us = std::clamp(router.now_us() - start_us, kRoundPauseMinUs, kRoundPauseMaxUs);
        const bool has_backlog = !scans_.empty() && is_prepared_ && !is_paused();
        const uint64_t sleep_us = has_backlog ? 0 : pause_us;
        co_await router.world().sleep(sleep_us);
    }
}

Task<> SourceJob::run_round() {
    cluster::Router& router = shared_.router;
    if (!index_.splits_mailboxes && index_.extractors.local != nullptr)
        index_.splits_mailboxes = co_await shared_.objects.directories().has_level(feature::kMailboxMessages);
    // This precedes the poll: what a requirement that it lacks once protected is gone when the round has caught up.
    needed_ = co_await current_requirements();
    co_await poll();
    if (!is_prepared_) co_await prepare();
    co_await record_requirements();
    co_await find_changed_inodes();
    if (reuses_documents()) {
        co_await compare_all_changed_keys(true);
        // A file that is missing may have been renamed since the poll. Its new name needs the old document's text.
        if (!changed_keys_.empty()) {
            co_await poll();
            co_await find_changed_inodes();
        }
        // The two names of a renamed file may be in different comparisons.
        if (changed_keys_.size() > kKeysPerComparison) co_await compare_all_changed_keys(true);
    }
    co_await compare_all_changed_keys(false);
    if (replaced_keys_.empty()) compared_ms_ = polled_ms_;
    const uint64_t until_us = router.now_us() + kScanTimePerRoundUs;
    while (!scans_.empty() && router.now_us() < until_us) {
        last_scanned_ = next_scan();
        co_await advance_scan(last_scanned_);
    }
    co_await end_round();
}

// At the start and after a failure, the index may have writes that searches do not see yet.
Task<> SourceJob::prepare() {
    SourceRecord& record = lease_.record;
    co_await index_.refresh();
    const int64_t documents = record.documents;
    const bool is_counted = counted_us_ != 0 && counted_writes_ == writes_;
    co_await index_.count(&record);
    if (is_counted && documents != record.documents) add_scan("", compared_ms_);
    if (record.documents == 0) {
        stored_.clear();
        record.requirements.clear();
        const Requirements current = co_await current_requirements();
        record.requirements.insert(current.begin(), current.end());
    }
    is_prepared_ = true;
}

Task<> SourceJob::poll() {
    const auto start_ms = static_cast<int64_t>(shared_.router.wall_us() / 1000);
    SourceChanges changes = co_await reader_->poll();
    polled_ms_ = start_ms;
    for (const std::string& key : std::exchange(replaced_keys_, {})) changed_keys_[key] = true;
    for (std::string& key : changes.keys) changed_keys_.emplace(std::move(key), false);
    changed_inodes_.insert(changes.inodes.begin(), changes.inodes.end());
    if (changed_keys_.size() + changed_inodes_.size() > kPendingChangesMax || scans_.size() > kPendingScansMax) {
        for (const auto& scan : scans_) compared_ms_ = std::min(compared_ms_, scan.second.since_ms);
        scans_.erase(scans_.upper_bound(""), scans_.end());
        changed_keys_.clear();
        changed_inodes_.clear();
        changes.is_lost = true;
    }
    if (planted("indexer-skips-scan-after-takeover") && compared_ms_ != 0) co_return;
    if (changes.is_lost) {
        add_scan("", compared_ms_);
    } else if (shared_.router.now_us() >= next_scan_us_ && !scans_.contains("")) {
        add_scan("", kNoLag);
    }
}

// Scans take turns. Those that yield are passed over, unless only they and the full scan are left.
const std::string& SourceJob::next_scan() const {
    const auto after = [this](auto scan) { return scan == scans_.end() ? scans_.begin() : scan; };
    const auto first = after(scans_.upper_bound(last_scanned_));
    const uint64_t now_us = shared_.router.now_us();
    if (now_us >= first->second.yields_until_us) return first->first;
    for (auto scan = after(std::next(first)); scan != first; scan = after(std::next(scan))) {
        if (!scan->first.empty() && now_us >= scan->second.yields_until_us) return scan->first;
    }
    return first->first;
}

// A scan in progress is not restarted, so that it ends however often it is asked for.
void SourceJob::add_scan(const std::string& below, int64_t since_ms) {
    Scan& scan = scans_[below];
    if (scan.after.empty()) {
        scan.since_ms = std::min(scan.since_ms, since_ms);
    } else {
        scan.again_ms = std::min(scan.again_ms.value_or(kNoLag), since_ms);
    }
}

// The index knows the names of an inode, hard links included.
Task<> SourceJob::find_changed_inodes() {
    while (!changed_inodes_.empty()) {
        const auto end = std::next(changed_inodes_.begin(), std::min(changed_inodes_.size(), kInodesPerSearch));
        const std::vector<uint64_t> inodes(changed_inodes_.begin(), end);
        std::string after;
        do {
            const std::vector<IndexedEntry> found = co_await index_.find_inodes(inodes, after);
            for (const IndexedEntry& entry : found) changed_keys_[entry.key] = true;
            after = found.size() < AttachedIndex::kPageEntries ? "" : found.back().key;
        } while (!after.empty());
        changed_inodes_.erase(changed_inodes_.begin(), end);
    }
}

Task<> SourceJob::compare_all_changed_keys(bool defers_deletions) {
    for (std::string from; !changed_keys_.empty() && from <= changed_keys_.rbegin()->first;)
        co_await compare_changed_keys(&from, defers_deletions);
}

// Compares some keys from `*from` on, and advances that. A key whose deletion is deferred stays among the changed ones.
Task<> SourceJob::compare_changed_keys(std::string* from, bool defers_deletions) {
    const Mutex::Lock lock = co_await index_.writer.lock(Deadline(shared_.router));
    std::vector<std::string> keys;
    for (auto at = changed_keys_.lower_bound(*from); at != changed_keys_.end() && keys.size() < kKeysPerComparison;
         ++at)
        keys.push_back(at->first);
    std::vector<IndexedEntry> indexed = co_await index_.find_keys(keys, !source_.is_bucket());
    // Behind a full page, nothing is known of the index.
    while (indexed.size() == AttachedIndex::kPageEntries && keys.back() > indexed.back().key) keys.pop_back();
    std::vector<std::string> yielding;  // Their scans delete what is missing below them, and do so last.
    for (const std::string& key : keys) {
        const auto next = std::ranges::upper_bound(indexed, key, {}, &IndexedEntry::key);
        if (source_.is_bucket() || next == indexed.end() || !is_key_below(next->key, key)) continue;
        add_scan(key, compared_ms_);
        if (!reuses_documents()) continue;
        scans_.at(key).yields_until_us = shared_.router.now_us() + kRemovalDelayMaxUs;
        yielding.push_back(key);
    }
    std::erase_if(indexed, [&keys](const IndexedEntry& entry) { return !std::ranges::binary_search(keys, entry.key); });
    std::vector<SourceEntry> entries = co_await reader_->look_up(keys);
    for (const SourceEntry& entry : entries) {
        if (!entry.is_directory()) continue;
        add_scan(entry.key, compared_ms_);
        scans_.at(entry.key).yields_until_us = 0;
    }
    *from = keys.back() + '\0';
    Changes changes = differences(std::move(entries), std::move(indexed));
    std::erase_if(changes, [&](const DocumentChange& change) {
        if (change.item) return false;
        const std::string& key = change.indexed->key;
        return std::ranges::any_of(yielding, std::bind_front(is_key_below, key)) ||
               (defers_deletions && std::erase(keys, key) > 0);
    });
    co_await apply(std::move(changes), false);
    for (const std::string& key : keys) changed_keys_.erase(key);
}

Task<> SourceJob::advance_scan(std::string below) {
    const Mutex::Lock lock = co_await index_.writer.lock(Deadline(shared_.router));
    const uint64_t start_us = shared_.router.now_us();
    Scan& scan = scans_.at(below);
    std::vector<IndexedEntry> indexed = co_await index_.find_below(below, scan.after);
    SourcePage page = co_await reader_->list(below, scan.after, AttachedIndex::kPageEntries);
    if (indexed.size() == AttachedIndex::kPageEntries && (page.last.empty() || indexed.back().key < page.last))
        page.last = indexed.back().key;
    if (!page.last.empty()) {
        cut_after(page.last, &indexed);
        cut_after(page.last, &page.entries);
    }
    co_await apply(differences(std::move(page.entries), std::move(indexed)), false);
    scan.after = page.last;
    if (below.empty()) {
        lease_.record.scan_after = page.last;
        scan_work_us_ += shared_.router.now_us() - start_us;
    }
    if (!page.last.empty()) co_return;
    if (below.empty()) {
        if (index_.splits_mailboxes) mailboxes_.review();
        const uint64_t interval_us = kFullScanIntervalFactor * std::exchange(scan_work_us_, 0);
        next_scan_us_ = shared_.router.now_us() + std::max(kFullScanIntervalMinUs, interval_us);
    }
    if (scan.again_ms) {
        scan.since_ms = std::min(scan.since_ms, *scan.again_ms);
        scan.again_ms.reset();
    } else {
        scans_.erase(below);
    }
}

Task<> SourceJob::end_round() {
    SourceRecord& record = lease_.record;
    const bool counts =
        counted_writes_ != writes_ || counted_us_ == 0 || shared_.router.now_us() >= counted_us_ + kCountIntervalUs;
    if (counts) {
        const int64_t documents = record.documents;
        const uint64_t writes = writes_;
        co_await index_.count(&record);
        has_pending_ = co_await index_.has_pending();
        has_outdated_mailbox_ = co_await index_.has_outdated_mailbox();
        // A forced recovery of a shard, or a delayed write of an earlier job, has changed the index.
        if (counted_us_ != 0 && counted_writes_ == writes_ && documents != record.documents) add_scan("", compared_ms_);
        counted_writes_ = writes;
        counted_us_ = shared_.router.now_us();
    }
    int64_t behind_ms = kNoLag;
    for (const auto& scan : scans_)
        behind_ms = std::min({behind_ms, scan.second.since_ms, scan.second.again_ms.value_or(kNoLag)});
    const bool is_complete = behind_ms == kNoLag;
    const bool was_following = record.state == "following";
    if (replaced_keys_.empty()) listed_ms_ = std::min(behind_ms, polled_ms_);
    if (replaced_keys_.empty() && is_complete) record.listed_position = reader_->position();
    if (!has_pending_) {
        extracted_ms_ = listed_ms_;
        extraction_error_.clear();
    }
    record.synced_ms = std::min(listed_ms_, extracted_ms_);
    round_ended_.notify_all();
    if (embedding_) co_await embedding_->end_round(record.synced_ms, counts, &record.embedding.value());
    record.state = !is_complete ? "scanning" : reader_->identity().empty() ? "missing" : "following";
    if (!extraction_error_.empty()) record.state = "failing";
    if (!is_complete || !replaced_keys_.empty()) co_return;
    // The documents of messages may still have what a mailbox held while fewer users could read it.
    const bool has_fewer = record.requirements != needed_ && !has_outdated_mailbox_;
    if (has_fewer) stored_ = record.requirements = needed_;
    if (has_fewer || (!was_following && record.state == "following")) co_await lease_.save();
}

}  // namespace sandstore::search
