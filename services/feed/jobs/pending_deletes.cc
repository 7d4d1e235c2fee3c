#include "services/feed/jobs/pending_deletes.h"

#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/feed/jobs/spare_keys.h"

namespace sandstore::feed {
namespace {

constexpr uint32_t kDeletesPerPage = 64;
constexpr uint64_t kDeleteRetryUs = 3'000'000;
constexpr uint64_t kClockWritesPerDelay = 64;
constexpr uint64_t kUnstoredClockMaxUs = 2'000'000;
constexpr uint64_t kRecentDeletesUs = 3'600'000'000;
// A deletion is held from these numbers of objects on, if it takes all, half, a tenth, or any share of the source.
constexpr uint64_t kAllDeletedMin = 3, kHalfDeletedMin = 10, kTenthDeletedMin = 100, kAnyDeletedMin = 10'000;
constexpr uint64_t kTenths = 10;

// The new name of a renamed file may have been given to another file since, or the file may have been emptied.
bool has_content_of(const SourceObject& renamed, const PendingDelete& pending) {
    if (!pending.size || planted("only-deletes-are-losses")) return true;
    if (renamed.data.size == 0) return pending.size == 0U;
    // The stamp has no inode, or one from before a restore, if the replica was not written from this file.
    const bool looks_unchanged = renamed.data.size == pending.size &&
                                 (!pending.file_time_us || renamed.data.file_time_us == pending.file_time_us);
    return renamed.version.file().inode() == pending.inode || looks_unchanged;
}

}  // namespace

std::string delete_rows_of(const std::string& name) {
    return str_cat(kDeleteRows, name, "/");
}

std::string delete_rows_of(const std::string& name, const ReplicationRule& rule) {
    return str_cat(delete_rows_of(name), rule.generation, "-", rule.deletes_since_us, "/");
}

PendingDeletes::PendingDeletes(const RunningRule& running, SiteComparer& comparer)
    : running_(running),
      state_(running.progress.deletes),
      comparer_(comparer),
      rows_(delete_rows_of(running.job.name, running.rule)),
      schedule_(running.rule.delete_delay_us),
      ticked_us_(running.site.router.now_us()),
      renewed_clock_us_(state_.clock_us) {}

uint64_t PendingDeletes::clock_us() {
    const uint64_t now_us = running_.site.router.now_us();
    return state_.clock_us += now_us - std::exchange(ticked_us_, now_us);
}

// A restart loses the time since the last update, which lengthens the delay. A confirmation covers only the deletes
// that were noted before the stored time.
void PendingDeletes::tick() {
    uint64_t every_us = cluster::JobLease::kStoredAgeMaxUs;
    if (state_.pending != 0 && !state_.is_held)
        every_us = std::min(every_us, running_.rule.delete_delay_us / kClockWritesPerDelay);
    if (std::exchange(has_added_, false) || schedule_.has_unordered()) every_us = 0;
    if (running_.site.router.now_us() >= ticked_us_ + every_us) clock_us();
    renewed_clock_us_ = state_.clock_us;
}

Task<> PendingDeletes::add(const Replica& replica, PendingDelete reason) {
    SANDSTORE_CHECK(!reason.is_loss || is_spare_key(replica.key), replica.key, " is no spare");
    // After a crash, the row would otherwise wait until the clock has caught up with it.
    if (clock_us() > renewed_clock_us_ + kUnstoredClockMaxUs) co_await running_.job.save();
    reason.etag = replica.etag;
    reason.stamp = replica.header(kStampHeader);
    reason.size = replica.data.size;
    reason.file_time_us = replica.data.file_time_us;
    reason.inode = replica.stamp.inode;
    reason.noted_us = clock_us();
    Json::Value json;
    write_state(std::move(reason), &json);
    pb::ChangeRows request;
    cluster::add_put(&request, rows_ + replica.key, json_line(json));
    co_await running_.site.rows.change(std::move(request));
    ++state_.pending;
    has_added_ = true;
    schedule_.note_change();
}

bool PendingDeletes::confirm(uint64_t noted_before_us) {
    if (noted_before_us <= state_.confirmed_us) return false;
    state_.confirmed_us = noted_before_us;
    state_.is_held = false;
    state_.recent = objects_min_ = 0;
    schedule_.request();
    return true;
}

uint64_t PendingDeletes::due_us(std::string_view key, const PendingDelete& pending) const {
    if (!pending.ordered_us) return Deadline::kNever;
    if (is_confirmed(pending) || planted("delete-without-delay")) return 0;
    const bool is_duplicate = is_spare_key(key) && !pending.is_loss;  // Its data has arrived under another key.
    const uint64_t delay_us =
        std::min(running_.rule.delete_delay_us, is_duplicate ? kDefaultDeleteDelayUs : UINT64_MAX);
    return state_.is_held ? Deadline::kNever : *pending.ordered_us + delay_us;
}

// --- Counting

Task<bool> PendingDeletes::is_unconfirmed_loss(std::string key, PendingDelete pending) {
    if (is_confirmed(pending)) co_return false;
    if (is_spare_key(key)) co_return pending.is_loss;
    if (pending.moved_to.empty()) co_return true;
    const std::optional<SourceObject> renamed = co_await comparer_.read_source(pending.moved_to);
    if (!renamed) co_return true;
    co_return !has_content_of(*renamed, pending);
}

Task<> PendingDeletes::review(const Documents& page, Arrival arrival, Tally* tally) {
    std::list<Task<std::optional<SourceObject>>> reads;
    for (const auto& row : page) reads.push_back(comparer_.read_source(row.first));
    pb::ChangeRows request;
    for (const auto& row : page) {
        const std::optional<SourceObject> object = co_await reads.front();
        reads.pop_front();
        auto pending = read_state<PendingDelete>(row.second.json);
        if (!object) ++tally->pending;
        uint64_t arrived_us = arrival.written_us;
        if (is_confirmed(pending)) {
            // At a full target, the earlier changes may need the space.
            arrived_us = running_.target.is_full() && pending.moved_to.empty() ? UINT64_MAX : arrival.recorded_us;
        } else if (!object) {
            const bool is_lost = co_await is_unconfirmed_loss(row.first, pending);
            ++tally->unconfirmed;
            if (is_lost) ++tally->lost;
            if (is_lost && pending.is_loss) ++tally->overwritten;
            tally->needs_confirmation |= pending.needs_confirmation;
        }
        if (!object && (pending.ordered_us || pending.noted_us >= arrived_us)) continue;
        pending.ordered_us = clock_us();
        Json::Value json = row.second.json;
        write_state(pending, &json);
        const std::string key = rows_ + row.first;
        cluster::add_condition(&request, key, row.second.version);
        object ? cluster::add_removal(&request, key) : cluster::add_put(&request, key, json_line(json));
    }
    if (!request.changes().empty()) co_await running_.site.rows.change(std::move(request));
}

Task<PendingDeletes::Tally> PendingDeletes::count(Arrival arrival) {
    Tally tally;
    Documents page = co_await running_.site.list_page(rows_, "", kDeletesPerPage);
    while (!page.empty()) {
        co_await review(page, arrival, &tally);
        page = co_await running_.site.list_page(rows_, page.rbegin()->first, kDeletesPerPage);
    }
    SANDSTORE_CHECK(
        tally.overwritten <= tally.lost && tally.lost <= tally.unconfirmed && tally.unconfirmed <= tally.pending,
        tally.lost, " lost, ", tally.unconfirmed, " unconfirmed, ", tally.pending, " pending");
    co_return tally;
}

// --- Holding

// It lists only as much of the source as the number of losses calls for.
Task<bool> PendingDeletes::is_mass_deletion(Tally tally) {
    const uint64_t lost = state_.recent + tally.lost;
    if (lost == 0) co_return false;
    if (running_.rule.delete_limit != 0) co_return lost > running_.rule.delete_limit;
    if (lost >= kAnyDeletedMin) co_return true;
    if (lost * kTenths <= objects_min_) co_return false;
    uint64_t left = 0;
    for (std::optional<std::string> after = ""; after && left <= 2 * kTenths * lost;) {
        const ListedPage page = co_await comparer_.list_source("", *after);
        left += page.keys.size();
        after = page.last;
    }
    left -= std::min(left, tally.overwritten);
    objects_min_ = left + lost;
    const bool takes_all = tally.lost >= kAllDeletedMin && left == 0;
    const bool takes_half = lost >= kHalfDeletedMin && lost >= left;
    const bool takes_a_tenth = lost >= kTenthDeletedMin && lost * kTenths > left + lost;
    co_return takes_all || takes_half || takes_a_tenth;
}

Task<bool> PendingDeletes::must_hold(Tally tally) {
    if (tally.unconfirmed == 0 || planted("mass-deletion-not-held")) co_return false;
    // A hold lasts however many objects are added later, or a busy source would dilute the accident.
    if (state_.is_held || tally.needs_confirmation) co_return true;
    co_return co_await is_mass_deletion(tally);
}

// --- Deleting

// Only rows that were due at `counted_us` are released, because the count has seen all that could hold them.
Task<uint64_t> PendingDeletes::release(Arrival arrival, uint64_t counted_us, KeySink sink, Receipt receipt) {
    // Without an arrival, the deletes that would make this a mass deletion may still be in the journal.
    const bool is_count_complete = arrival.recorded_us != 0;
    const uint64_t again_us = counted_us + (is_count_complete ? kDeleteRetryUs : 0);
    uint64_t next_us = Deadline::kNever;
    Documents page = co_await running_.site.list_page(rows_, "", kDeletesPerPage);
    while (!page.empty()) {
        for (const auto& row : page) {
            const auto pending = read_state<PendingDelete>(row.second.json);
            const uint64_t at_us = due_us(row.first, pending);
            const bool is_due = at_us <= counted_us && (is_count_complete || is_confirmed(pending));
            next_us = std::min(next_us, pending.ordered_us && !is_due ? at_us : again_us);
            if (is_confirmed(pending) && !is_due) schedule_.request();
            if (!pending.ordered_us) schedule_.note_unordered(pending.noted_us);
            if (!is_due && at_us != Deadline::kNever) schedule_.note_due(std::max(at_us, counted_us));
            if (!is_due) continue;
            SANDSTORE_CHECK(pending.ordered_us.has_value(), "the delete of ", row.first, " overtakes other changes");
            SANDSTORE_CHECK(!state_.is_held || is_confirmed(pending) || planted("delete-without-delay"),
                            "the delete of ", row.first, " is held");
            const Evidence evidence{.due_delete = row.second.version, .is_confirmed = is_confirmed(pending)};
            co_await sink(row.first, evidence, receipt);
        }
        page = co_await running_.site.list_page(rows_, page.rbegin()->first, kDeletesPerPage);
    }
    co_return next_us;
}

Task<uint64_t> PendingDeletes::sweep(Arrival arrival, KeySink sink, Receipt receipt) {
    if (clock_us() > state_.recent_since_us + kRecentDeletesUs) {
        state_.recent_since_us = clock_us();
        state_.recent = objects_min_ = 0;
    }
    if (const uint64_t at_us = schedule_.next_us(state_.pending, arrival.recorded_us != 0, arrival.written_us);
        at_us > clock_us())
        co_return schedule_.has_unordered() ? std::min(at_us, clock_us() + kDeleteRetryUs) : at_us;
    schedule_.begin();
    const uint64_t counted_us = clock_us(), confirmed_us = state_.confirmed_us;
    const Tally tally = co_await count(arrival);
    const bool is_held = co_await must_hold(tally);
    if (confirmed_us != state_.confirmed_us) co_return 0;  // A confirmation has outdated the count.
    state_.is_held = is_held;
    state_.pending = tally.pending;
    const uint64_t next_us = co_await release(arrival, counted_us, std::move(sink), std::move(receipt));
    schedule_.end(clock_us());
    co_return next_us;
}

Task<std::optional<PendingDelete>> PendingDeletes::find_due(std::string key, uint64_t version) {
    const Document row = co_await running_.site.get(rows_ + key);
    const auto pending = read_state<PendingDelete>(row.json);
    if (row.version != version || due_us(key, pending) > clock_us()) co_return std::nullopt;
    co_return pending;
}

Task<> PendingDeletes::drop(std::string key, uint64_t version) {
    pb::ChangeRows request;
    cluster::add_condition(&request, rows_ + key, version);
    cluster::add_removal(&request, rows_ + key);
    const pb::RowsChanged changed = co_await running_.site.rows.change(std::move(request));
    state_.pending -= std::min(state_.pending, changed.removed());
    schedule_.note_change();
}

}  // namespace sandstore::feed
