#include "services/feed/jobs/pair_comparer.h"

#include <utility>

#include "actors/objects/object_keys.h"
#include "services/feed/jobs/pair_peer.h"
#include "services/feed/jobs/replication_rule.h"

namespace sandstore::feed {
namespace {

constexpr uint32_t kFirstPairListed = 8;  // Most keys have few versions, and the listing continues with other keys.
constexpr size_t kComparedVersionsMax = 50'000;

}  // namespace

PairComparer::PairComparer(Site& site, const ReplicationRule& rule, RemoteBucket& peer)
    : site_(site), rule_(rule), peer_(peer), source_(source_of(rule)) {}

Task<pb::ObjectsRead> PairComparer::list(bool is_own, std::string prefix, std::string from_row, uint32_t limit) {
    return is_own ? list_histories(site_, source_, std::move(prefix), std::move(from_row), limit)
                  : list_peer(peer_, std::move(prefix), std::move(from_row), limit);
}

// Of a key with more versions than fit the memory, both sites compare only the newest.
Task<KeyVersions> PairComparer::read_versions(bool is_own, std::string key) {
    KeyVersions found{.first_site = is_own ? rule_.first_site : rule_.peer_first_site};
    std::string row = row_of(key);
    for (uint32_t limit = kFirstPairListed; home_of(row) == row_of(key); limit = kPairListedMax) {
        const pb::ObjectsRead page = co_await list(is_own, key, row, limit);
        for (const pb::ObjectEntry& entry : page.entries()) {
            if (entry.key() == key) found.add(entry);
        }
        if (found.versions.size() >= kComparedVersionsMax) break;
        row = page.next();
    }
    co_return found;
}

Task<PairedKeyState> PairComparer::read_key(std::string key) {
    PairedKeyState state;
    state.peer = co_await read_versions(false, key);
    state.own = co_await read_versions(true, key);
    co_return state;
}

Task<PairedPage> PairComparer::read_page(std::string after) {
    const std::string from = after.empty() ? "" : behind_home(row_of(after));
    const pb::ObjectsRead remote = co_await list(false, "", from, kPairListedMax);
    const pb::ObjectsRead local = co_await list(true, "", from, kPairListedMax);
    PairedPage page;
    for (const pb::ObjectsRead* listed : {&remote, &local}) {
        for (const pb::ObjectEntry& entry : listed->entries()) {
            PairedKeyState& state = page.keys[entry.key()];
            state.own.first_site = rule_.first_site;
            state.peer.first_site = rule_.peer_first_site;
            (listed == &local ? state.own : state.peer).add(entry);
        }
        if (listed->next().empty()) continue;
        const std::string& last = listed->entries().rbegin()->key();
        if (!page.last || last < *page.last) page.last = last;
    }
    if (!page.last) co_return page;
    const std::string last = *page.last;
    page.keys.erase(page.keys.upper_bound(last), page.keys.end());
    PairedKeyState whole = co_await read_key(last);  // Its versions may continue on the next page.
    page.keys[last] = std::move(whole);
    co_return page;
}

}  // namespace sandstore::feed
