#include "services/access/user_ids.h"

#include <algorithm>
#include <utility>

#include "net/tls/signer.h"
#include "runtime/features/access.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/access/people.h"
#include "services/access/user_epochs.h"

namespace sandstore {
namespace {

// Above the ranges of SSSD and of containers, and below 2^31, which some programs take for a negative number.
constexpr uint32_t kFirstAutomaticUid = 2'001'000'000;
constexpr uint32_t kAutomaticUids = 146'000'000;

}  // namespace

bool is_automatic_uid(uint32_t uid) {
    return uid >= kFirstAutomaticUid && uid < kFirstAutomaticUid + kAutomaticUids;
}

// Files are stored with derived uids, so this function must never change.
uint32_t preferred_uid(std::string_view identity) {
    const uint64_t hash = from_big_endian(Signer("uid").sign(identity).substr(0, sizeof(uint64_t)));
    return kFirstAutomaticUid + static_cast<uint32_t>(hash % kAutomaticUids);
}

uint32_t take_uid(uint32_t preferred, std::unordered_set<uint32_t>* taken) {
    uint32_t uid = preferred;
    while (!taken->insert(uid).second) uid = is_automatic_uid(uid + 1) ? uid + 1 : kFirstAutomaticUid;
    return uid;
}

std::string identity_of_user(const Directory& directory, std::string_view name, const Json::Value& user) {
    return is_person(user) ? person_key(user) : str_cat(name, " ", epoch_of_user(directory, name));
}

// The uid is the user's gid too, so it must not be that of a group.
uint32_t UidAllocator::allocate(std::string_view identity) {
    const auto for_each_stored = [this](const auto& visit) {
        for (const auto& user : directory_.records_in("users")) visit(user.second.fields["uid"].asUInt());
        for (const auto& group : directory_.records_in("groups")) visit(group.second.fields["gid"].asUInt());
    };
    const uint32_t preferred = preferred_uid(identity);
    bool needs_all = !taken_.empty();  // Most changes add one user, whose first choice is free.
    if (!needs_all) for_each_stored([&](uint32_t id) { needs_all |= id == preferred; });
    if (needs_all && !std::exchange(has_stored_ids_, true)) for_each_stored([this](uint32_t id) { taken_.insert(id); });
    return take_uid(preferred, &taken_);
}

void UidAllocator::complete(std::string_view collection, std::string_view name, Json::Value* record) {
    if (!directory_.has_own_uids()) return;
    const Directory::Record* stored = directory_.find(collection, name);
    const Json::Value& before = stored == nullptr ? Json::Value::nullSingleton() : stored->fields;
    const auto keep = [&](const char* field) {
        if (!record->isMember(field) && before.isMember(field)) (*record)[field] = before[field];
    };
    if (collection == "providers") {  // One without the field is from an earlier release, whose people were nobody.
        if (stored == nullptr && !record->isMember("owns_nobody")) (*record)["owns_nobody"] = false;
        keep("owns_nobody");
    }
    if (collection != "users" || record->isMember("uid")) return;
    if (is_automatic_uid(before["uid"].asUInt())) {
        keep("uid");
        keep("owns_nobody");
    } else {
        (*record)["uid"] = allocate(identity_of_user(directory_, name, *record));
    }
}

std::string problem_with_owner_fields(const Directory& directory, const Json::Value& record) {
    if (directory.has_own_uids() || (!record.isMember("owns_nobody") && !is_person(record))) return "";
    return str_cat("this record requires feature level ", feature::kOwnUids,
                   "; run `sandstore cluster raise-features`");
}

void keep_displaced_uids(const Directory& directory, pb::ChangeIdentities* change) {
    if (change->records().empty()) return;
    for (const std::string& path : directory.displaced_users()) {
        if (std::ranges::count(change->records(), path, &pb::IdentityRecord::path) > 0) continue;
        pb::IdentityRecord& record = *change->add_records();
        record.set_path(path);
        record.set_json(json_line(directory.records().at(path).fields));
    }
}

}  // namespace sandstore
