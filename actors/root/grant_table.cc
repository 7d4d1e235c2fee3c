#include "actors/root/grant_table.h"

#include <algorithm>
#include <vector>

#include "actors/state/state_hasher.h"

namespace sandstore {

bool GrantTable::empty() const {
    return std::ranges::all_of(grants_, [](const Grants& grants) { return grants.empty(); });
}

void GrantTable::set(Kind kind, uint64_t id, Grant grant) {
    hash_ += hash_of(kind, id, grant);
    if (kind == kDelegation || kind == kRecall) earliest_end_us_ = std::min(earliest_end_us_, grant.ends_us);
    if (Grant* earlier = grants_.at(kind).edit(id)) {
        SANDSTORE_CHECK(kind != kBlock, "block ", id, " is opened twice");
        SANDSTORE_CHECK(kind != kInodes || (grant.holder == earlier->holder && (grant.value & ~earlier->value) == 0),
                        "inode numbers from ", id, " are given out twice");
        hash_ -= hash_of(kind, id, *earlier);
        *earlier = std::move(grant);
    } else {
        grants_.at(kind).insert(id, std::move(grant));
    }
}

void GrantTable::erase(Kind kind, uint64_t id) {
    const Grant* grant = find(kind, id);
    if (grant == nullptr) return;
    hash_ -= hash_of(kind, id, *grant);
    grants_.at(kind).erase(id);
}

void GrantTable::expire(uint64_t clock_us) {
    if (clock_us < earliest_end_us_) return;
    earliest_end_us_ = UINT64_MAX;
    for (const Kind kind : {kDelegation, kRecall}) {
        std::vector<uint64_t> ended;
        for (auto at = all(kind).begin(); at.valid(); at.next()) {
            if (at.value().ends_us <= clock_us) {
                ended.push_back(at.key());
            } else {
                earliest_end_us_ = std::min(earliest_end_us_, at.value().ends_us);
            }
        }
        for (const uint64_t id : ended) erase(kind, id);
    }
}

uint64_t GrantTable::due_us() const {
    return all(kDelegation).empty() && all(kRecall).empty() ? 0 : earliest_end_us_;
}

uint64_t GrantTable::hash_of(Kind kind, uint64_t id, const Grant& grant) {
    StateHasher hasher(StateHasher::Kind::kGrant);
    return hasher.add(kind).add(id).add(grant.holder).add(grant.ends_us).add(grant.value).add(grant.table).value();
}

uint64_t GrantTable::walk_hash() const {
    uint64_t sum = 0;
    for (const Kind kind : {kDelegation, kRecall, kInodes, kBlock, kMount}) {
        for (auto at = all(kind).begin(); at.valid(); at.next()) sum += hash_of(kind, at.key(), at.value());
    }
    return sum;
}

bool GrantTable::discard(size_t* nodes) {
    return std::ranges::all_of(grants_, [nodes](Grants& grants) { return grants.discard(nodes); });
}

}  // namespace sandstore
