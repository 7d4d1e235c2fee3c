#include "services/feed/jobs/pending_deletes.h"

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

Task<> PendingDeletes::add(const Replica& replica, std::string moved_to, bool needs_confirmation) {
    // After a crash, the row would otherwise wait until the clock has caught up with it.
    if (clock_us() > renewed_clock_us_ + kUnstoredClockMaxUs) co_await running_.job.save();
    Json::Value json;
    write_state(PendingDelete{.etag = replica.etag,
                              .stamp = std::string(replica.header(kStampHeader)),
                              .moved_to = std::move(moved_to),
                              .needs_confirmation = needs_confirmation,
                              .noted_us = clock_us()},
                &json);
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
    const uint64_t delay_us =
        std::min(running_.rule.delete_delay_us, is_spare_key(key) ? kDefaultDeleteDelayUs : UINT64_MAX);
    return state_.is_held ? Deadline::kNever : *pending.ordered_us + delay_us;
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
            std::optional<SourceObject> renamed;
            if (!pending.moved_to.empty()) renamed = co_await comparer_.read_source(pending.moved_to);
            ++tally->unconfirmed;
            if (!renamed && !is_spare_key(row.first)) ++tally->deleted;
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

// It lists only as much of the source as the number of deletes calls for.
Task<bool> PendingDeletes::is_mass_deletion(Tally tally) {
    if (tally.needs_confirmation || tally.deleted == 0) co_return tally.needs_confirmation;
    const uint64_t deleted = state_.recent + tally.deleted;
    if (running_.rule.delete_limit != 0) co_return deleted > running_.rule.delete_limit;
    if (deleted >= kAnyDeletedMin) co_return true;
    if (deleted * kTenths <= objects_min_) co_return false;
    uint64_t left = 0;
    for (std::optional<std::string> after = ""; after && left <= 2 * kTenths * deleted;) {
        const ListedPage page = co_await comparer_.list_source("", *after);
        left += page.keys.size();
        after = page.last;
    }
    objects_min_ = left + deleted;
    co_return (tally.deleted >= kAllDeletedMin && left == 0) || (deleted >= kHalfDeletedMin && deleted >= left) ||
        (deleted >= kTenthDeletedMin && deleted * kTenths > left + deleted);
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
    Tally tally;
    const uint64_t counted_us = clock_us(), confirmed_us = state_.confirmed_us;
    Documents page = co_await running_.site.list_page(rows_, "", kDeletesPerPage);
    while (!page.empty()) {
        co_await review(page, arrival, &tally);
        page = co_await running_.site.list_page(rows_, page.rbegin()->first, kDeletesPerPage);
    }
    // A hold lasts however many objects are added later.
    bool is_held = tally.unconfirmed != 0 && !planted("mass-deletion-not-held");
    if (is_held && !state_.is_held) is_held = co_await is_mass_deletion(tally);
    if (confirmed_us != state_.confirmed_us) co_return 0;
    state_.is_held = is_held;
    state_.pending = tally.pending;

    uint64_t next_us = Deadline::kNever;
    page = co_await running_.site.list_page(rows_, "", kDeletesPerPage);
    while (!page.empty()) {
        for (const auto& row : page) {
            const auto pending = read_state<PendingDelete>(row.second.json);
            // Without an arrival, the deletes that would make this a mass deletion may still be in the journal.
            const uint64_t at_us = due_us(row.first, pending);
            const bool is_due = at_us <= counted_us && (arrival.recorded_us != 0 || is_confirmed(pending));
            const uint64_t again_us = counted_us + (arrival.recorded_us != 0 ? kDeleteRetryUs : 0);
            next_us = std::min(next_us, pending.ordered_us && !is_due ? at_us : again_us);
            if (is_confirmed(pending) && !is_due) schedule_.request();
            if (!pending.ordered_us) schedule_.note_unordered(pending.noted_us);
            if (!is_due && at_us != Deadline::kNever) schedule_.note_due(std::max(at_us, counted_us));
            const Evidence evidence{.due_delete = row.second.version, .is_confirmed = is_confirmed(pending)};
            if (is_due) co_await sink(row.first, evidence, receipt);
        }
        page = co_await running_.site.list_page(rows_, page.rbegin()->first, kDeletesPerPage);
    }
    schedule_.end(clock_us());
    co_return next_us;
}

Task<std::optional<PendingDelete>> PendingDeletes::find_due(std::string key, uint64_t version) {
    const Document row = co_await running_.site.get(rows_ + key);
    const auto pending = read_state<PendingDelete>(row.json);
    if (row.version != version || due_us(key, pending) > clock_us()) co_return std::nullopt;
    co_return pending;
}

void PendingDeletes::count_deleted(const PendingDelete& pending) {
    if (pending.moved_to.empty() && !is_confirmed(pending)) ++state_.recent;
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
