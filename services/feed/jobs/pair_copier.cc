#include "services/feed/jobs/pair_copier.h"

#include <algorithm>
#include <exception>
#include <stdexcept>
#include <utility>

#include "runtime/async/job_runner.h"
#include "runtime/planted.h"
#include "services/feed/jobs/replica_writer.h"
#include "services/feed/jobs/replication_rule.h"

namespace sandstore::feed {
namespace {

constexpr size_t kQueuedVersionsMax = 1024;  // Of one key. A comparison finds any number.
// So many new versions of a key are sent one by one, and each causes its event at the other site. With more, the
// newest goes first and the others concurrently, or a key that is written faster than once a round trip would never
// catch up.
constexpr size_t kOrderedVersionsMax = 8;
constexpr size_t kOldVersionsAtOnce = 16;

std::vector<PairTransfer> plan_new_versions(const std::vector<uint64_t>& versions) {
    std::vector<PairTransfer> plan(versions.size());
    for (size_t at = 0; at < versions.size(); ++at) {
        plan[at].version.set_named(true);
        plan[at].version.set_sequence(versions[at]);
        plan[at].is_head = versions.size() <= kOrderedVersionsMax || at + 1 == versions.size();
    }
    if (versions.size() > kOrderedVersionsMax) std::ranges::reverse(plan);
    return plan;
}

}  // namespace

void PairWork::add(uint64_t new_version) {
    if (new_version == 0 || versions.size() == kQueuedVersionsMax) {
        needs_comparison = true;
    } else if (std::ranges::count(versions, new_version) == 0) {
        versions.push_back(new_version);
    }
}

void PairWork::add_earlier(const PairWork& failed) {
    const PairWork later = std::exchange(*this, failed);
    for (const uint64_t version : later.versions) add(version);
    needs_comparison |= later.needs_comparison;
}

PairCopier::PairCopier(const RunningRule& running)
    : running_(running),
      source_(source_of(running.rule)),
      comparer_(running.site, running.rule, running.target),
      sender_(running),
      conflicts_(running.site, running.job.name) {}

std::optional<Evidence> PairCopier::evidence_in(const pb::JournalRecord& record) {
    using Record = pb::JournalRecord;
    const bool is_version = record.kind() == Record::PUT || record.kind() == Record::MARKER_ADDED;
    const bool is_of_tags = record.kind() == Record::TAGS_PUT || record.kind() == Record::TAGS_REMOVED;
    if ((record.is_arrival() && !planted("arrivals-echo")) || (!is_version && !is_of_tags)) return std::nullopt;
    // A large object is worth a round trip, in case its record has come a second time.
    const bool is_sent_at_once = is_version && record.version() > kNullVersion && record.size() <= kSmallReplicaBytes;
    return Evidence{
        .may_have_changed = true, .is_recorded = true, .new_version = is_sent_at_once ? record.version() : 0};
}

Task<> PairCopier::record_conflicts(const std::vector<pb::JournalRecord>& records) {
    std::vector<KeyConflict> found;
    for (const pb::JournalRecord& record : records) {
        for (const pb::PairConflict& conflict : record.conflicts())
            found.push_back({record.key(), conflict, record.time_us()});
    }
    return conflicts_.record(std::move(found), false);
}

Task<bool> PairCopier::update(std::string key, PairWork work, uint64_t bytes_max) {
    uint64_t vanished = 0;
    const std::vector<PairTransfer> recorded = plan_new_versions(work.versions);
    co_await carry_out(key, recorded, &vanished);
    // Without a version that was deleted for good, the key may need another: an expired marker, or an old version that
    // has become current.
    for (bool is_due = work.needs_comparison || vanished != 0; is_due; is_due = vanished != 0) {
        const PairedKeyState state = co_await comparer_.read_key(key);
        const std::vector<PairTransfer> plan = plan_transfers(state.own, state.peer);
        const auto is_too_large = [bytes_max](const PairTransfer& one) {
            return one.kind == PairTransfer::Kind::kVersion && one.version.size() > bytes_max;
        };
        if (std::ranges::any_of(plan, is_too_large)) co_return false;
        vanished = 0;
        co_await carry_out(key, plan, &vanished);
    }
    co_return true;
}

// A version that cannot be sent delays no other of its key.
Task<> PairCopier::carry_out(std::string key, const std::vector<PairTransfer>& plan, uint64_t* vanished) {
    std::exception_ptr failure;
    for (auto next = plan.begin(); next != plan.end();) {
        const bool are_heads = next->is_head;
        std::vector<Task<bool>> transfers;
        for (; next != plan.end() && transfers.size() < (are_heads ? 1 : kOldVersionsAtOnce); ++next)
            transfers.push_back(transfer(key, *next));
        for (const Task<bool>& one : transfers) {
            try {
                const bool exists = co_await one;
                if (!exists) ++*vanished;
            } catch (const Outage&) {
                throw;
            } catch (const std::runtime_error&) {
                if (!failure) failure = std::current_exception();
            }
        }
        // The others were planned as superseded by this head.
        if (are_heads && *vanished != 0 && next != plan.end() && !next->is_head) break;
    }
    if (failure) std::rethrow_exception(failure);
}

Task<bool> PairCopier::transfer(std::string key, const PairTransfer& planned) {
    pb::ObjectsRead found;
    if (planned.kind == PairTransfer::Kind::kVersion) {
        found = co_await running_.site.store.get(*source_, key, version_of(planned.version), true);
        if (found.object().sequence() != planned.version.sequence()) co_return false;
    }
    const pb::ObjectVersion& version = found.has_object() ? found.object() : planned.version;
    // The other site notes lost tags only in its journal, which a restore, a resync or an overflow drops.
    if (planned.overruled) {
        std::vector<KeyConflict> lost{{key, {}, planned.overruled->paired().tags().write().sequence()}};
        lost[0].versions.set_winner(version_of(version));
        lost[0].versions.set_is_of_tags(true);
        *lost[0].versions.mutable_lost_tags() = planned.overruled->tags();
        co_await conflicts_.record(std::move(lost), false);
    }
    const Task<> sending = planned.kind == PairTransfer::Kind::kTags
                               ? sender_.send_tags(key, version, planned.there)
                               : sender_.send(key, version, planned.is_superseded);
    co_await sending;
    co_return true;
}

Task<PairCopier::ScannedPage> PairCopier::scan_page(std::string after) {
    const PairedPage page = co_await comparer_.read_page(std::move(after));
    ScannedPage scanned{.unsent = {}, .keys = page.keys.size(), .last = page.last};
    std::vector<KeyConflict> conflicts;
    for (const auto& [key, state] : page.keys) {
        if (!plan_transfers(state.own, state.peer).empty()) {
            scanned.unsent.push_back(key);
        } else if (!have_same_current(state.own, state.peer) && plan_transfers(state.peer, state.own).empty()) {
            ++scanned.different;
        }
        for (const pb::ObjectVersion& version : state.own.versions) {
            if (!version.paired().has_lost()) continue;
            KeyConflict& conflict = conflicts.emplace_back(KeyConflict{key, {}, version.replaced_us()});
            conflict.versions.set_winner(version_of(state.own.versions[0]));
            conflict.versions.set_loser(version_of(version));
            conflict.versions.set_is_loser_marker(version.marker());
        }
    }
    co_await conflicts_.record(std::move(conflicts), true);
    co_return scanned;
}

}  // namespace sandstore::feed
