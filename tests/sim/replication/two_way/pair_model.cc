#include "tests/sim/replication/two_way/pair_model.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::feed {

void PairModel::check(bool holds, const std::string& otherwise) {
    if (!holds && violation.empty()) violation = otherwise;
}

std::string PairModel::name_of(const PairedSites::Version& version) {
    return version.etag.empty() ? version.id : version.etag;
}

PairModel::Writes PairModel::names_in(const std::vector<PairedSites::Version>& versions) {
    Writes names;
    for (const PairedSites::Version& version : versions) names.insert(name_of(version));
    return names;
}

// --- Clients

void PairModel::write(int site, const std::string& key, const std::string& content) {
    const Writes before = names_in(observe(site)[key]);
    const s3::Reply reply = sites_.request(site, str_cat(content.empty() ? "DELETE" : "PUT", " /data/", key), content);
    const std::string name =
        content.empty() ? reply.headers.at("x-amz-version-id") : to_hex(s3::Hash().add(content).finish());
    writes_[name].key = key;
    const PairedSites::Listing after = observe(site);
    Write& write = writes_[name];
    write.is_marker = content.empty();
    if (!twins_.contains(name)) write.follows = before;
    for (const std::string& held : memories_.at(site).held) {
        if (held == name || writes_[held].key != key) continue;
        write.may_follow.insert(held);
        write.may_follow.insert(writes_[held].may_follow.begin(), writes_[held].may_follow.end());
    }
    const bool has_company = names_in(after.at(key)).size() > before.size() + 1;
    check(has_company || name_of(after.at(key).front()) == name, "a client's write is not current: " + key);
}

void PairModel::put(int site, const std::string& key) {
    write(site, key, str_cat("content ", ++contents_));
}

void PairModel::put_at_both(const std::string& key) {
    const std::string content = str_cat("content ", ++contents_);
    twins_.insert(to_hex(s3::Hash().add(content).finish()));
    for (const int site : {0, 1}) write(site, key, content);
}

void PairModel::remove(int site, const std::string& key) {
    write(site, key, "");
}

void PairModel::tag(int site, const std::string& key) {
    const std::vector<PairedSites::Version> versions = observe(site)[key];
    if (versions.empty()) return;
    const PairedSites::Version& version = versions[sites_.dice.below(3) == 0 ? sites_.dice.below(versions.size()) : 0];
    if (version.etag.empty()) return;
    sites_.request(
        site, str_cat("PUT /data/", key, "?tagging&versionId=", version.id),
        str_cat("<Tagging><TagSet><Tag><Key>n</Key><Value>", ++contents_, "</Value></Tag></TagSet></Tagging>"));
}

void PairModel::delete_version(int site, const std::string& key, const PairedSites::Version& version) {
    sites_.request(site, str_cat("DELETE /data/", key, "?versionId=", version.id));
    memories_.at(site).purged.insert(name_of(version));
    memories_.at(site).current.erase(key);
}

void PairModel::purge(int site, const std::string& key) {
    const std::vector<PairedSites::Version> versions = observe(site)[key];
    if (versions.empty()) return;
    purged_keys_.insert(key);
    delete_version(site, key, versions[sites_.dice.below(versions.size())]);
}

void PairModel::expire(int site, const std::string& key) {
    const std::vector<PairedSites::Version> versions = observe(site)[key];
    if (versions.empty() || !versions.front().etag.empty()) return;
    expired_keys_.insert(key);
    for (size_t left = versions.size(); left > 0; --left) delete_version(site, key, versions[left - 1]);
    memories_.at(site).expired_markers.insert(versions.front().id);
    // A lifecycle rule leaves a marker that is not alone. An old version that arrives just now makes this an undelete.
    if (!observe(site)[key].empty()) purged_keys_.insert(key);
}

PairModel::Backup PairModel::back_up(int site) {
    const PairedSites::Link before = sites_.link;
    sites_.link.is_cut = {true, true};
    Backup backup{sites_.back_up(site), {}};
    observe(site);
    backup.memory = memories_.at(site);
    sites_.link = before;
    return backup;
}

void PairModel::replace(int site, const Backup* backup) {
    observe(1 - site);
    sites_.replace(site, backup == nullptr ? nullptr : &backup->data);
    memories_.at(site) = backup == nullptr ? Memory() : backup->memory;
}

// --- Checks

PairedSites::Listing PairModel::observe(int site) {
    Memory& memory = memories_.at(site);
    PairedSites::Listing listing = sites_.list(site);
    for (const auto& [key, versions] : listing) {
        const Writes names = names_in(versions);
        check(names.size() == versions.size(), "a write exists twice: " + key);
        for (const std::string& name : names) {
            check(!memory.purged.contains(name) || twins_.contains(name), "a deleted version is back: " + key);
            memory.held.insert(name);
        }
        const std::string current = name_of(versions.front());
        const std::string before = std::exchange(memory.current[key], current);
        check(before.empty() || !writes_[before].follows.contains(current) || purged_keys_.contains(key),
              "an older write displaces a newer one: " + key);
    }
    return listing;
}

std::string PairModel::tags_of(int site, const std::string& key, const std::string& id) {
    return sites_.request(site, str_cat("GET /data/", key, "?tagging&versionId=", id)).body;
}

void PairModel::check_versions(const std::string& key, std::array<std::vector<PairedSites::Version>, 2> versions) {
    for (const int site : {0, 1}) {
        const Writes present = names_in(versions.at(site));
        for (const std::string& name : memories_.at(site).held) {
            check(writes_[name].key != key || present.contains(name) || memories_.at(site).purged.contains(name),
                  "a version is lost: " + key);
        }
    }
    if (purged_keys_.contains(key) || expired_keys_.contains(key)) return;
    check(names_in(versions[0]) == names_in(versions[1]), "a write is at only one site: " + key);
    for (const PairedSites::Version& version : versions[0]) {
        const auto other = std::ranges::find(versions[1], name_of(version), name_of);
        if (other == versions[1].end() || version.etag.empty()) continue;
        check(other->id == version.id || twins_.contains(version.etag), "the version IDs differ: " + key);
        check(tags_of(0, key, version.id) == tags_of(1, key, other->id), "the tags differ: " + key);
    }
}

// `current` is empty if the key is deleted.
void PairModel::check_current(const std::string& key, const std::string& current, const Writes& present) {
    Writes known = present, followed;
    for (const Memory& memory : memories_) {
        for (const std::string& marker : memory.expired_markers) {
            if (writes_[marker].key == key) known.insert(marker);
        }
    }
    for (const std::string& name : known) {
        check(!writes_[name].follows.contains(current),
              str_cat(present.contains(name) ? "a write does not follow one that it has seen: "
                                             : "an expired marker revives ",
                      key));
        followed.insert(writes_[name].may_follow.begin(), writes_[name].may_follow.end());
    }
    size_t last_writes = 0, last_objects = 0;
    for (const std::string& name : present) {
        if (followed.contains(name)) continue;
        ++last_writes;
        if (!writes_[name].is_marker) ++last_objects;
    }
    check(last_objects == 0 || !current.empty(), "a delete beats a concurrent write: " + key);
    check(last_objects == 0 || last_writes == 1 || listed_conflicts_.contains(key) || expired_keys_.contains(key),
          "a conflict is not listed: " + key);
}

void PairModel::check_converged() {
    std::array<PairedSites::Listing, 2> listings{observe(0), observe(1)};
    std::set<std::string> keys;
    for (const int site : {0, 1}) {
        for (const auto& listed : listings.at(site)) keys.insert(listed.first);
        const Json::Value status = sites_.status(site);
        for (const Json::Value& conflict : status["latest_conflicts"])
            listed_conflicts_.insert(conflict["key"].asString());
    }
    for (const std::string& key : keys) {
        const auto current = [&](int site) {
            const std::vector<PairedSites::Version>& versions = listings.at(site)[key];
            return versions.empty() ? "" : versions.front().etag;
        };
        const bool converges = !purged_keys_.contains(key);
        check(!converges || current(0) == current(1), "the current versions differ: " + key);
        check_versions(key, {listings[0][key], listings[1][key]});
        Writes present = names_in(listings[0][key]);
        present.merge(names_in(listings[1][key]));
        if (converges) check_current(key, current(0), present);
    }
}

}  // namespace sandstore::feed
