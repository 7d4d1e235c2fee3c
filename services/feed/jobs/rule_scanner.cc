#include "services/feed/jobs/rule_scanner.h"

#include "runtime/planted.h"
#include "runtime/text/utf8.h"
#include "services/feed/jobs/replication_rule.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kFullScanEveryUs = 86'400'000'000;
constexpr uint64_t kPausePerScanTime = 10;
constexpr uint64_t kScanTimePerKeyMaxUs = 100'000;  // A slower scan was waiting for an outage to end.
constexpr uint64_t kScanRetryUs = 1'000'000;
constexpr uint64_t kTargetClockLagMaxUs = 900'000'000;  // S3 refuses requests beyond this.
constexpr size_t kExtraDirectoriesMax = 16;

void note_extra_directory(const std::string& key, std::vector<std::string>* directories) {
    const std::string directory = directories->size() < kExtraDirectoriesMax ? directory_of_key(key) : kAnyDirectory;
    if (std::ranges::count(*directories, directory) == 0) directories->push_back(directory);
}

bool is_periodic_scan(const RuleScan& scan) {
    return !scan.since_us && !scan.has_gap && !scan.is_quick && !scan.prunes && scan.request == 0;
}

}  // namespace

uint64_t RuleScanner::pause_after_us(uint64_t duration_us, uint64_t keys) {
    return std::max(kFullScanEveryUs, kPausePerScanTime * std::min(duration_us, keys * kScanTimePerKeyMaxUs));
}

RuleScanner::RuleScanner(const RunningRule& running, SiteComparer& comparer, PairCopier* pair, KeyQueue& keys,
                         std::function<void()> on_end)
    : running_(running),
      progress_(running.progress),
      comparer_(comparer),
      pair_(pair),
      keys_(keys),
      on_end_(std::move(on_end)) {}

RuleScan& RuleScanner::request_quick() {
    if (!progress_.next_scan) progress_.next_scan.emplace().is_quick = true;
    requested_.notify_all();
    return *progress_.next_scan;
}

void RuleScanner::request_full(bool has_gap) {
    RuleScan& scan = request_quick();
    scan.is_quick = false;
    scan.has_gap |= has_gap;
    if (!scan.since_us) scan.since_us = progress_.synced_us.value_or(running_.site.router.wall_us());
}

void RuleScanner::follow(const RuleRequests& requests) {
    const uint64_t known =
        std::max({progress_.finished_request.value_or(0), progress_.scan.value_or(RuleScan()).request,
                  progress_.next_scan.value_or(RuleScan()).request});
    if (requests.scan > known) request_quick().request = requests.scan;
    if (requests.prune > known) request_quick().prunes = true;
}

std::optional<uint64_t> RuleScanner::behind_since_us() const {
    if (progress_.scan && progress_.scan->since_us) return progress_.scan->since_us;
    return progress_.next_scan ? progress_.next_scan->since_us : std::nullopt;
}

bool RuleScanner::is_busy() const {
    return progress_.next_scan || (progress_.scan && (progress_.scan->since_us || progress_.scan->is_quick));
}

bool RuleScanner::has_gap() const {
    return (progress_.scan && progress_.scan->has_gap) || (progress_.next_scan && progress_.next_scan->has_gap);
}

bool RuleScanner::has_listed(bool only_after_gap) const {
    const auto counts = [&](const std::optional<RuleScan>& scan) {
        return scan && (only_after_gap ? scan->has_gap : scan->since_us.has_value());
    };
    return !counts(progress_.next_scan) && (is_listed_ || !counts(progress_.scan));
}

Task<> RuleScanner::keep_scanning() {
    [[maybe_unused]] const auto counted = running_.count_task();
    cluster::Router& router = running_.site.router;
    co_await router.sleep(0);  // The owner makes its first requests.
    while (true) {
        const uint64_t due_us = progress_.scanned_us.value_or(0) + pause_us_, now_us = router.wall_us();
        // After an upgrade, or when the target has lost its versioning.
        const bool lacks_records = !running_.keeps_versions && !progress_.has_recorded_equality;
        if (!progress_.scan && !progress_.next_scan && now_us < due_us && !lacks_records) {
            co_await requested_.wait(Deadline(router, due_us - now_us));
            continue;
        }
        try {
            co_await scan_all();
            on_end_();
            continue;
        } catch (const std::exception& error) {
            error_ = error.what();
        }
        co_await router.sleep(kScanRetryUs);
    }
}

// The stored position advances as the pages before it are done.
Task<> RuleScanner::scan_all() {
    is_listed_ = false;
    if (!progress_.scan) {
        RuleScan& begun = progress_.scan.emplace(std::exchange(progress_.next_scan, {}).value_or(RuleScan()));
        begun.started_us = running_.site.router.wall_us();
        scanned_keys_ = 0;
        if (keys_.take_has_dropped()) {
            begun.is_quick = false;
            begun.since_us = begun.since_us.value_or(begun.started_us);
            begun.has_gap |= progress_.has_changes_aside;
        }
    }
    RuleScan scan = progress_.scan.value();
    if (scan.prunes) co_await running_.target.probe(true);
    std::deque<std::pair<std::weak_ptr<void>, RuleScan>> pages;  // With the state before each.
    for (bool has_more = true; has_more || !pages.empty();) {
        // The next scan checks all that this one would, and lost changes must not wait for both.
        if (is_periodic_scan(scan) && progress_.next_scan && progress_.next_scan->has_gap) {
            progress_.scan.reset();
            co_return;
        }
        if (has_more) {
            const Receipt receipt = std::make_shared<bool>();
            while (!pages.empty() && pages.back().first.expired()) pages.pop_back();
            pages.emplace_back(receipt, scan);
            has_more = co_await scan_page(&scan, receipt);
            is_listed_ = !has_more;
        } else {
            co_await keys_.wait_for_progress();
        }
        while (!pages.empty() && pages.front().first.expired()) pages.pop_front();
        const RuleScan& reached = pages.empty() ? scan : pages.front().second;
        if (is_utf8(reached.after)) progress_.scan = reached;  // It is stored as JSON.
    }
    progress_.scan.reset();
    if (behind_since_us()) scan.found.extra_directories = {kAnyDirectory};
    progress_.found = scan.found;
    progress_.verified_us = progress_.proven_us = scan.started_us;
    progress_.finished_request = std::max(progress_.finished_request.value_or(0), scan.request);
    if (!scan.is_quick) progress_.scanned_us = running_.site.router.wall_us();
    if (!scan.is_quick) progress_.has_recorded_equality = !running_.keeps_versions;
    if (is_periodic_scan(scan)) {
        const uint64_t now_us = running_.site.router.wall_us();
        pause_us_ = pause_after_us(now_us - std::min(now_us, scan.started_us), scanned_keys_);
    }
    if (scan.prunes) request_quick();  // It counts what is left.
}

bool RuleScanner::may_differ(const ListedPage::Pair& pair) const {
    if (!pair.source || !pair.target || pair.source->size != pair.target->size) return true;
    if (pair.source->etag == pair.target->etag) return false;
    return pair.target->modified_us + kTargetClockLagMaxUs >= progress_.proven_us ||
           (!md5_in(pair.source->etag).empty() && !md5_in(pair.target->etag).empty());
}

Task<bool> RuleScanner::scan_page_of_pair(RuleScan* scan, Receipt receipt) {
    const PairCopier::ScannedPage page = co_await pair_->scan_page(scan->after);
    error_.clear();
    const Evidence evidence{.may_have_changed = scan->has_gap};
    for (const std::string& key : page.unsent) co_await keys_.add_slowly(0, key, evidence, receipt);
    scanned_keys_ += page.keys;
    scan->found.different += page.different;
    scan->after = page.last.value_or("");
    co_return page.last.has_value();
}

Task<bool> RuleScanner::scan_page(RuleScan* scan, Receipt receipt) {
    if (pair_ != nullptr) co_return co_await scan_page_of_pair(scan, std::move(receipt));
    const ListedPage page = co_await comparer_.list_both(scan->after);
    error_.clear();
    Evidence evidence{.may_have_changed = scan->has_gap};
    for (const auto& key : page.keys) {
        if (key.second.source && (!scan->is_quick || may_differ(key.second)))
            co_await keys_.add_slowly(0, key.first, evidence, receipt);
    }
    if (scan->prunes || planted("scans-delete")) evidence.removal = Evidence::Removal::kPruned;
    // Their stamps show whether the source was rolled back.
    const bool reads_extra =
        evidence.removal == Evidence::Removal::kPruned || (running_.rule.deletes && scan->since_us);
    const std::vector<std::string> extra = co_await extra_keys(page, scan->after);
    for (const std::string& key : extra) {
        if (running_.rule.is_directory()) note_extra_directory(key, &scan->found.extra_directories);
        if (reads_extra) co_await keys_.add_slowly(0, key, evidence, receipt);
    }
    scanned_keys_ += page.keys.size();
    scan->found.extra += extra.size();
    scan->found.skipped += page.skipped.size();
    scan->found.omitted += std::ranges::count_if(page.skipped, &pb::ObjectsRead::Skipped::has_data);
    scan->after = page.last.value_or("");
    co_return page.last.has_value();
}

// A deletion is first in the journal, then a pending delete, and then gone from the target. This looks in that order.
Task<std::vector<std::string>> RuleScanner::extra_keys(const ListedPage& page, std::string after) {
    std::vector<std::string> extra;
    for (const auto& [key, pair] : page.keys) {
        if (!pair.source) extra.push_back(key);
    }
    if (extra.empty()) co_return extra;
    Site& site = running_.site;
    if (running_.rule.deletes) co_await await_acknowledged(site.router, replication_feed(site, running_.rule));
    const std::string rows = delete_rows_of(running_.job.name, running_.rule);
    const std::vector<pb::TableRow> pending =
        co_await site.rows.list(rows + extra.front(), rows + extra.back() + '\0', true);
    ListedPage again = co_await comparer_.list_both(std::move(after));
    for (const pb::TableRow& row : pending) again.keys.erase(row.key().substr(rows.size()));
    std::erase_if(extra, [&again](const std::string& key) {
        const auto listed = again.keys.find(key);
        return listed == again.keys.end() ? !again.last || key <= again.last : listed->second.source.has_value();
    });
    co_return extra;
}

}  // namespace sandstore::feed
