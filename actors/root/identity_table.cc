#include "actors/root/identity_table.h"

#include <algorithm>
#include <set>

#include "actors/state/state_hasher.h"

namespace sandstore {

namespace {

bool is_path(std::string_view path) {
    return !path.empty() && path.size() <= IdentityTable::kPathBytesMax &&
           std::ranges::all_of(path, [](char c) { return c > ' ' && c <= '~'; });
}

}  // namespace

Outcome IdentityTable::change(const pb::ChangeIdentities& change, uint64_t index) {
    if (change.version() != version_)
        return {pb::STATUS_ESTALE, "the identities were modified concurrently; try again"};
    IdentityTable changed = *this;
    std::vector<std::string> paths;
    for (const pb::IdentityRecord& record : change.records()) {
        if (!is_path(record.path()) || record.json().size() > kRecordBytesMax) {
            return {pb::STATUS_INVALID_ARGUMENT, "an identity record has an invalid name or exceeds 32 KiB"};
        }
        changed.set(record.path(), record.json());
        paths.push_back(record.path());
    }
    if (changed.bytes_ > kBytesMax)
        return {pb::STATUS_ENOSPC, "identity records exceed the total limit of 2 MiB; remove some"};
    changed.version_ = index;
    changed.recent_.insert(version_, std::move(paths));
    if (changed.recent_.size() > kRecentChangesMax) changed.recent_.erase(recent_.begin().key());
    *this = std::move(changed);
    return {};
}

void IdentityTable::set(const std::string& path, const std::string& json) {
    if (const std::string* before = records_.find(path)) {
        bytes_ -= path.size() + before->size();
        hash_ -= hash_of(path, *before);
        records_.erase(path);
    }
    if (json.empty()) return;
    bytes_ += path.size() + json.size();
    hash_ += hash_of(path, json);
    records_.insert(path, json);
}

void IdentityTable::fill(const pb::ReadIdentities& known, pb::Identities* identities) const {
    identities->set_version(version_);
    if (known.version() == version_) return;
    if (known.takes_record_changes() && recent_.find(known.version()) != nullptr) {
        std::set<std::string> paths;
        for (auto at = recent_.lower_bound(known.version()); at.valid(); at.next())
            paths.insert(at.value().begin(), at.value().end());
        identities->set_only_record_changes(true);
        for (const std::string& path : paths) {
            pb::IdentityRecord& record = *identities->add_records();
            record.set_path(path);
            if (const std::string* json = records_.find(path)) record.set_json(*json);
        }
        return;
    }
    for (auto at = records_.begin(); at.valid(); at.next()) {
        pb::IdentityRecord& record = *identities->add_records();
        record.set_path(at.key());
        record.set_json(at.value());
    }
}

uint64_t IdentityTable::hash_of(std::string_view path, std::string_view json) {
    return StateHasher(StateHasher::Kind::kIdentity).add(path).add(json).value();
}

uint64_t IdentityTable::walk_hash() const {
    uint64_t sum = version_;
    for (auto at = records_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    return sum;
}

bool IdentityTable::restore(const std::string& path, const std::string& json) {
    if (!is_path(path) || json.empty() || records_.lower_bound(path).valid()) return false;
    set(path, json);
    return bytes_ <= kBytesMax;
}

}  // namespace sandstore
