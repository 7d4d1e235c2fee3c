#include "services/feed/jobs/replicator.h"

#include "runtime/async/scope_exit.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kRoundRetryUs = 1'000'000;
constexpr uint64_t kSettlePauseUs = 500'000;
constexpr uint64_t kCountWhileBehindUs = 5'000'000;
constexpr uint64_t kPausePerSweepTime = 4;

bool is_of_tree(const pb::JournalRecord& record) {
    return record.kind() == pb::JournalRecord::TREE_ADDED || record.kind() == pb::JournalRecord::TREE_REMOVED;
}

bool are_one_rename(const pb::JournalRecord& one, const pb::JournalRecord& next) {
    return one.time_us() == next.time_us() && is_removal(one) != is_removal(next) &&
           is_of_tree(one) == is_of_tree(next) && one.key() != next.key();
}

}  // namespace

Replicator::Replicator(const JobContext& job, const ReplicationRule& rule, RuleProgress& progress, RemoteBucket& target,
                       bool may_be_rolled_back)
    : running_(job, rule, progress, target),
      started_us_(job.site.router.wall_us()),
      router_(job.site.router),
      progress_(progress),
      comparer_(job.site, job.name, rule, target),
      deletes_(running_, comparer_),
      spares_(make_spare_keeper()),
      copier_(running_, comparer_, deletes_, spares_.get()),
      pair_(rule.is_two_way ? std::make_unique<PairCopier>(running_) : nullptr),
      keys_(running_, comparer_, copier_, spares_.get(), pair_.get()),
      scanner_(running_, comparer_, pair_.get(), keys_, std::bind_front(&Replicator::note_scan_end, this)),
      reader_(router_, replication_feed(job.site, rule),
              {std::bind_front(&Replicator::take, this), std::bind_front(&Replicator::note_lost_source, this)}) {
    if (!progress_.scanned_us && !progress_.scan) {
        progress_.found = {};
        scanner_.request_full(false);
    }
    if (progress_.scanned_us && progress_.verified_us == 0) scanner_.request_quick();  // After an upgrade.
    // The keys that an earlier job had set aside are no longer in the journal.
    if (progress_.has_set_aside || may_be_rolled_back) scanner_.request_full(progress_.has_changes_aside);
    if (std::exchange(progress_.deletes_since_us, rule.deletes_since_us) != rule.deletes_since_us) {
        progress_.found.extra_directories = {kAnyDirectory};
        scanner_.request_full(false);
    }
    loops_.push_back(repeat(&Replicator::list_tree, &tree_error_));
    loops_.push_back(repeat(&Replicator::settle, &settle_error_));
}

std::unique_ptr<SpareKeeper> Replicator::make_spare_keeper() {
    if (running_.keeps_versions) return nullptr;
    const UnsentData::Intake intake{std::bind_front(&Replicator::has_queued, this),
                                    std::bind_front(&RuleScanner::has_listed, &scanner_)};
    return std::make_unique<SpareKeeper>(running_, comparer_, deletes_, intake);
}

void Replicator::follow(const RuleRequests& requests) {
    scanner_.follow(requests);
    if (deletes_.confirm(requests.confirmed_us)) note_news();
}

void Replicator::describe(pb::FeedStatus* status) {
    if (running_.target.take_was_missing()) scanner_.request_full(false);
    const uint64_t now_us = router_.wall_us();
    keys_.tick();
    deletes_.tick();
    copier_.history().note_renewal(now_us);
    for (const std::string& error :
         {keys_.outage(), reader_.failure(), scanner_.error(), tree_error_, settle_error_, keys_.failure()}) {
        if (status->error().empty()) status->set_error(error);
    }
    if (status->error().empty() && progress_.found.omitted != 0) {
        status->set_error(str_cat(progress_.found.omitted,
                                  " files or directories have names that cannot be keys; "
                                  "`sandstore s3 replicate diff ",
                                  running_.job.name, "` lists them"));
    }
    status->set_set_aside(keys_.set_aside() + progress_.found.omitted);
    status->set_state(!status->error().empty() ? "failing" : scanner_.is_busy() ? "scanning" : "following");
    status->set_lag_us(
        std::max(reader_.lag_us(), now_us - std::min(now_us, scanner_.behind_since_us().value_or(now_us))));
    status->set_backlog(std::max(reader_.backlog(), keys_.backlog()));
    status->set_gaps(scanner_.has_gap() || reader_.has_gap_ahead() ? 1 : 0);
    progress_.synced_us = now_us - status->lag_us();
}

// A scan is how the operator asks for exact counts.
void Replicator::note_scan_end() {
    deletes_.request_sweep();
    note_news();
}

void Replicator::note_news() {
    settle_us_ = 0;
    news_.notify_all();
}

Task<> Replicator::repeat(Task<> (Replicator::*round)(), std::string* error) {
    [[maybe_unused]] const auto counted = running_.count_task();
    while (true) {
        try {
            co_await (this->*round)();
            error->clear();
            continue;
        } catch (const std::exception& failure) {
            *error = failure.what();
        }
        co_await router_.sleep(kRoundRetryUs);
        note_news();
    }
}

// --- Changes

Task<bool> Replicator::note_lost_source() {
    keys_.stop();
    co_return false;
}

bool Replicator::has_queued(const pb::JournalPage& end) const {
    const auto is_added = [](const Tree& tree) { return tree.evidence.removal == Evidence::Removal::kNone; };
    return reader_.has_taken(end) && std::ranges::none_of(trees_, is_added);
}

Task<> Replicator::take(Batch batch) {
    [[maybe_unused]] const auto counted = running_.count_task();
    if (batch.is_rewound) keys_.stop();
    if (has_lost_source()) throw std::runtime_error("the source was restored or recovered");
    const bool changes_omitted = progress_.found.omitted == 0 ? !batch.unserved.empty()
                                                              : std::ranges::any_of(batch.unserved, is_removal) ||
                                                                    std::ranges::any_of(batch.records, is_of_tree);
    if (changes_omitted) scanner_.request_quick();
    if (batch.has_gap) {
        progress_.found.extra_directories = {kAnyDirectory};
        scanner_.request_full(true);
        if (spares_) spares_->unsent().note_gap();
    }
    if (batch.has_gap || changes_omitted) co_await running_.job.save();
    if (pair_) co_await pair_->record_conflicts(batch.records);
    co_await keys_.wait_for_room(KeyQueue::kKeysMax);
    while (trees_.size() >= KeyQueue::kKeysMax) co_await keys_.wait_for_progress();
    const std::vector<pb::JournalRecord>& records = batch.records;
    if (spares_) spares_->unsent().chains().note(records);
    for (size_t at = 0; at < records.size(); ++at) {
        if (!running_.rule.is_directory() || at + 1 == records.size() ||
            !are_one_rename(records[at], records[at + 1])) {
            take_record(records[at], nullptr, batch);
            continue;
        }
        const size_t old_name = is_removal(records[at]) ? at : at + 1, new_name = 2 * at + 1 - old_name;
        take_record(records[new_name], &records[old_name], batch);
        take_record(records[old_name], &records[new_name], batch);
        ++at;
    }
    note_news();
}

void Replicator::take_record(const pb::JournalRecord& record, const pb::JournalRecord* other_half, const Batch& batch) {
    if (pair_) {
        if (const auto evidence = PairCopier::evidence_in(record)) keys_.add(record.key(), *evidence, batch.receipt);
        return;
    }
    const ReplicationRule& rule = running_.rule;
    Evidence evidence{
        .may_have_changed = true, .is_recorded = !is_of_tree(record), .is_new_change = record.time_us() > started_us_};
    if (is_removal(record)) {
        // If the new name cannot be a key, the replica under the old one is all that the target has.
        const bool is_hidden = std::ranges::any_of(batch.unserved, std::bind_front(are_one_rename, std::cref(record)));
        if (is_hidden) progress_.found.extra_directories = {kAnyDirectory};
        if (rule.deletes && record.time_us() >= rule.deletes_since_us && !is_hidden)
            evidence.removal = is_of_tree(record) ? Evidence::Removal::kWithTree : Evidence::Removal::kRecorded;
        if (other_half != nullptr) evidence.moved_to = other_half->key();
    } else if (other_half != nullptr) {
        evidence.moved_from = other_half->key();
    }
    if (!is_of_tree(record)) return keys_.add(record.key().substr(rule.prefix.size()), evidence, batch.receipt);
    if (is_removal(record) && evidence.removal == Evidence::Removal::kNone) return;
    trees_.push_back({record.key(), evidence, batch.receipt, keys_.reserve()});
    // A copy that is in progress may reach the target only after the removed tree has been listed there.
    if (is_removal(record)) keys_.add_again(record.key(), evidence, batch.receipt);
}

Task<> Replicator::list_tree() {
    while (trees_.empty()) co_await news_.wait(Deadline(router_));
    const Tree& tree = trees_.front();
    for (std::optional<std::string> after = ""; after;) {
        ListedPage page;
        if (tree.evidence.removal == Evidence::Removal::kNone) {
            page = co_await comparer_.list_source(tree.below, *after);
        } else {
            const RemoteBucket::Page remote = co_await running_.target.list(tree.below, *after);
            for (const auto& object : remote.objects) page.keys[object.first].target = object.second;
            page.last = remote.last;
        }
        tree_error_.clear();
        if (std::ranges::any_of(page.skipped, &pb::ObjectsRead::Skipped::has_data)) {
            scanner_.request_quick();
            progress_.deletes.is_held |= !tree.evidence.moved_from.empty();  // The new paths may be too long.
            co_await running_.job.save();
        }
        for (const auto& key : page.keys) {
            const Evidence evidence = tree.evidence.below(key.first.substr(tree.below.size()));
            co_await keys_.add_slowly(*tree.place, key.first, evidence, tree.receipt);
        }
        after = page.last;
    }
    trees_.pop_front();
}

// --- Deletes

// A file may be renamed again before it is copied, and then only the later change carries its data. So this continues
// until the journal is empty or, if the source never rests, until no data can have kept moving all the time.
Task<> Replicator::await_arrival() {
    const ScopeExit notify([this] { news_.notify_all(); });
    const Feed feed = replication_feed(running_.site, running_.rule);
    const MoveChains none;  // With versions a delete destroys nothing, so the least number of rounds is enough.
    for (MoveChains::Rounds rounds(spares_ ? spares_->unsent().chains() : none);
         rounds.begin_next() && !planted("replicas-change-in-any-order");) {
        const bool was_empty = co_await await_acknowledged(router_, feed);
        settle_error_.clear();
        if (!scanner_.behind_since_us() && (was_empty || progress_.deletes.pending == 0)) break;
        while (scanner_.behind_since_us()) co_await news_.wait(Deadline(router_));
    }
}

Task<> Replicator::settle() {
    while (deletes_.clock_us() < settle_us_)
        co_await news_.wait(Deadline(router_, settle_us_ - progress_.deletes.clock_us));
    co_await router_.sleep(kSettlePauseUs);
    settle_us_ = Deadline::kNever;
    // Without a count, the rounds that a delete needs are left out, and the sweep only counts.
    const uint64_t clock_us = progress_.deletes.pending == 0 ? 0 : deletes_.clock_us(), wall_us = router_.wall_us();
    FeedSummary summary;
    if (running_.rule.is_directory())
        summary = co_await summarize(router_, replication_feed(running_.site, running_.rule));
    Task<> arrival = await_arrival();
    while (!arrival.is_done()) {
        const Deadline next(router_, kCountWhileBehindUs);
        while (!arrival.is_done() && !next.has_passed()) co_await news_.wait(next);
        if (!arrival.is_done() && progress_.deletes.pending != 0) co_await sweep({});
    }
    arrival.take();
    // Some file may always be open, so it is enough that those of an earlier round are recorded.
    const Moment began{summary.clock_us, clock_us, wall_us};
    if (summary.open_files == 0 || summary.open_since_us > awaited_.cluster_us) {
        written_ = summary.open_files == 0 ? began : awaited_;
        awaited_ = began;
    }
    if (written_.wall_us != 0) progress_.complete_us = written_.wall_us;
    const PendingDeletes::Arrival arrived{clock_us, written_.rule_us};
    co_await sweep(arrived);
}

Task<> Replicator::sweep(PendingDeletes::Arrival arrival) {
    const uint64_t began_us = router_.now_us(), confirmed_us = progress_.deletes.confirmed_us;
    const Receipt receipt = std::make_shared<bool>();
    const KeySink sink = std::bind_front(&KeyQueue::add_slowly, &keys_, 0);
    const uint64_t due_us = co_await deletes_.sweep(arrival, sink, receipt);
    settle_us_ = std::min(settle_us_, due_us);
    const uint64_t counted = progress_.deletes.pending;
    while (receipt.use_count() > 1) co_await keys_.wait_for_progress();
    // Many deletes that wait must not keep the source busy.
    const Deadline pause(router_,
                         progress_.deletes.pending < counted ? 0 : kPausePerSweepTime * (router_.now_us() - began_us));
    while (!pause.has_passed() && confirmed_us == progress_.deletes.confirmed_us) co_await news_.wait(pause);
}

}  // namespace sandstore::feed
