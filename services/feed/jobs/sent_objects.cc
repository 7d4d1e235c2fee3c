#include "services/feed/jobs/sent_objects.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include "runtime/crc32c.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kUnsentKeysMax = 300;  // They must fit into a header.
constexpr size_t kUnsentPagesMax = 200;

std::string unsent_hash(std::string_view key) {
    return str_format(",%08x", crc32c(key));
}

bool may_bring_old_data(const ReplicationRule& rule, const pb::JournalRecord& record) {
    // After a removal an older version may appear, and an imported version keeps its time.
    if (!rule.is_directory()) return record.kind() == pb::JournalRecord::REMOVED || !record.imported_id().empty();
    return record.kind() == pb::JournalRecord::PUT || record.kind() == pb::JournalRecord::TREE_ADDED;
}

// Returns false if the journal is incomplete or too long. Lowers `until_us` to before every other unsent write, which
// can be dated before the sent ones if the clock was set back.
Task<bool> add_unsent_keys(Site& site, const ReplicationRule& rule, std::set<std::string>* keys, uint64_t* until_us) {
    const Feed feed = replication_feed(site, rule);
    std::string row;
    uint64_t position = 0;
    for (size_t pages = 0; pages < kUnsentPagesMax && keys->size() <= kUnsentKeysMax; pages += position != 0 ? 1 : 0) {
        const pb::JournalPage page =
            co_await ask_journal(site.router, feed, row, journal_query(feed, position, journal::kPageRecords));
        const pb::Subscription& found = page.subscription();
        if (!page.has_subscription() || found.rewound() || found.gaps() != found.acknowledged_gaps()) break;
        for (const pb::JournalRecord& record : page.records()) {
            const std::string key = record.key().substr(rule.prefix.size());
            if (may_bring_old_data(rule, record)) {
                keys->insert(rule.is_directory() ? key.substr(0, key.find('\0')) : key);
            } else if (record.kind() == pb::JournalRecord::PUT) {
                *until_us = std::min(*until_us, std::max<uint64_t>(record.time_us(), 1) - 1);
            }
        }
        position = page.position() < found.last() ? page.position() : 0;
        if (position != 0) continue;
        row = page.range().to();
        if (row.empty()) co_return keys->size() <= kUnsentKeysMax;
    }
    co_return false;
}

}  // namespace

// A key leaves the journal only when it has arrived or is in the stored progress, so that is read second.
Task<std::string> describe_sent_objects(Site& site, const ReplicationRule& rule, const std::string& name) {
    std::set<std::string> keys;
    uint64_t until_us = UINT64_MAX;
    const bool is_known = co_await add_unsent_keys(site, rule, &keys, &until_us);
    const Document lease = co_await site.get(str_cat(kLeaseRows, kReplication, "/", name));
    const RuleProgress progress = progress_in(lease, rule);
    const auto hides_keys = [&](const std::optional<RuleScan>& scan) {
        return scan && scan->since_us && (scan->has_gap || progress.has_set_aside);
    };
    if (!is_known || hides_keys(progress.scan) || hides_keys(progress.next_scan) ||
        progress.failures.size() >= kListedFailuresMax)
        co_return "";
    for (const auto& failure : progress.failures) keys.insert(failure.first.substr(rule.prefix.size()));
    std::string text = str_cat(std::min(until_us, std::max(rule.complete_us, progress.complete_us)));
    for (const std::string& key : keys) text += unsent_hash(key);
    co_return text;
}

uint64_t sent_until_us(std::string_view text, std::string_view key) {
    for (size_t length = 0; length <= key.size(); ++length) {
        const bool is_named = length == 0 || length == key.size() || key[length - 1] == '/';
        if (is_named && text.find(unsent_hash(key.substr(0, length))) != std::string_view::npos) return 0;
    }
    return s3::whole_number(s3::take_until(&text, ",")).value_or(0);
}

}  // namespace sandstore::feed
