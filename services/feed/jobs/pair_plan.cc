#include "services/feed/jobs/pair_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <tuple>

#include "actors/objects/ancestry.h"
#include "actors/objects/key_history.h"
#include "runtime/planted.h"

namespace sandstore::feed {
namespace {

class PlannedSite {
 public:
    explicit PlannedSite(const KeyVersions& listed)
        : key(listed), history(key.stored, key.versions.empty() ? nullptr : key.versions.data(), key.first_site) {
        for (const pb::ObjectVersion& version : key.versions) by_write_[id_of(write_of(version), version)] = &version;
    }

    pb::SiteWrite write_of(const pb::ObjectVersion& version) const {
        return ancestry_of(version, key.first_site).write();
    }
    const pb::ObjectVersion* find(const pb::SiteWrite& write, const pb::ObjectVersion& like) const {
        const auto found = by_write_.find(id_of(write, like));
        return found == by_write_.end() ? nullptr : found->second;
    }
    // The key may have been written while it was listed, so a version that is no head need not be an old one.
    bool is_superseded(const pb::ObjectVersion& version) const {
        return !history.is_head(version.sequence()) && (!has_ancestry(version) || history.has_seen(write_of(version)));
    }

    const KeyVersions& key;
    const KeyHistory history;

 private:
    using WriteId = std::tuple<uint64_t, uint64_t, bool>;

    static WriteId id_of(const pb::SiteWrite& write, const pb::ObjectVersion& version) {
        return {write.site(), write.sequence(), version.marker()};
    }

    std::map<WriteId, const pb::ObjectVersion*> by_write_;
};

class TransferPlanner {
 public:
    TransferPlanner(const KeyVersions& from, const KeyVersions& to) : from_(from), to_(to) {
        for (const pb::ObjectVersion& version : to.versions) {
            const pb::SiteWrite write = to_.write_of(version);
            if (write.etag().empty() || from_.find(write, version) != nullptr) continue;
            if (!twins_.contains(write.etag()) || to_.history.is_head(version.sequence()))
                twins_[write.etag()] = &version;
        }
    }

    std::vector<PairTransfer> run() {
        for (const pb::ObjectVersion& version : from_.key.versions) plan_version(version);
        if (from_.history.state().has_expired()) plan_expired_marker(from_.history.state().expired());
        // Without a current version, the other site could store no old one.
        if (to_.key.versions.empty() && std::ranges::none_of(plan_, &PairTransfer::is_head)) return {};
        std::ranges::stable_sort(plan_, {}, [](const PairTransfer& one) { return !one.is_head; });
        return std::move(plan_);
    }

 private:
    // An equal object that the other site had before the pairing stands for this version, unless that would leave the
    // sites with different current versions or different tags.
    const pb::ObjectVersion* find_twin(const pb::ObjectVersion& version, const pb::SiteWrite& write, bool is_head) {
        const auto found = twins_.find(write.etag());
        if (found == twins_.end() || planted("equal-objects-sent")) return nullptr;
        const pb::ObjectVersion& twin = *found->second;
        const bool tags_converge =
            has_same_tags(version, twin) || version.paired().has_tags() || twin.paired().has_tags();
        return !is_head || (to_.history.is_head(twin.sequence()) && tags_converge) ? &twin : nullptr;
    }

    void plan_version(const pb::ObjectVersion& version) {
        const pb::SiteWrite write = from_.write_of(version);
        const bool is_superseded = from_.is_superseded(version);
        const bool is_head = !is_superseded && !to_.history.has_seen(write);
        const pb::ObjectVersion* there = to_.find(write, version);
        if (there == nullptr) there = find_twin(version, write, is_head);
        if (there != nullptr) {
            const bool is_first_match = matched_.insert(there).second;
            if (is_first_match && is_later_write(version.paired().tags().write(), there->paired().tags().write()))
                plan_tags(version, *there);
        } else if (!to_.history.has_removed(write, is_superseded)) {
            plan_.push_back({.version = version, .is_superseded = is_superseded, .is_head = is_head});
        }
    }

    void plan_tags(const pb::ObjectVersion& version, const pb::ObjectVersion& there) {
        plan_.push_back({.kind = PairTransfer::Kind::kTags, .version = version, .there = to_.write_of(there)});
        const pb::Ancestry& replaced = there.paired().tags();
        if (replaced.has_write() && !covers(version.paired().tags().seen(), replaced.write()) &&
            !has_same_tags(version, there))
            plan_.back().overruled = there;
    }

    // The other site needs it only if it still serves an object that the marker has deleted, as after a restore.
    void plan_expired_marker(const pb::ObjectVersion& marker) {
        const pb::Ancestry& ancestry = marker.paired().ancestry();
        const bool is_needed = std::ranges::any_of(to_.history.state().heads(), [&](const KeyHistory::Head& head) {
            return !head.marker() && covers(ancestry.seen(), head.write());
        });
        const bool is_known = to_.find(ancestry.write(), marker) != nullptr || to_.history.has_seen(ancestry.write());
        if (is_needed && !is_known && !planted("expired-marker-unsent"))
            plan_.push_back({.kind = PairTransfer::Kind::kExpiredMarker, .version = marker, .is_head = true});
    }

    const PlannedSite from_;
    const PlannedSite to_;
    std::map<std::string, const pb::ObjectVersion*> twins_;  // By fingerprint: old objects that only `to_` has.
    std::set<const pb::ObjectVersion*> matched_;
    std::vector<PairTransfer> plan_;
};

}  // namespace

void KeyVersions::add(const pb::ObjectEntry& entry) {
    if (entry.has_history()) {
        stored = entry.history();
    } else {
        versions.push_back(entry.object());
    }
}

std::vector<PairTransfer> plan_transfers(const KeyVersions& from, const KeyVersions& to) {
    return TransferPlanner(from, to).run();
}

bool have_same_current(const KeyVersions& one, const KeyVersions& other) {
    const auto is_deleted = [](const KeyVersions& key) { return key.versions.empty() || key.versions[0].marker(); };
    if (is_deleted(one) || is_deleted(other)) return is_deleted(one) == is_deleted(other);
    const pb::SiteWrite write = ancestry_of(one.versions[0], one.first_site).write();
    const pb::SiteWrite other_write = ancestry_of(other.versions[0], other.first_site).write();
    return is_same_write(write, other_write) || (!write.etag().empty() && write.etag() == other_write.etag());
}

}  // namespace sandstore::feed
