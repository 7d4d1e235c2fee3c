#include "services/access/people.h"

#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include "actors/root/identity_table.h"
#include "net/tls/signer.h"
#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"
#include "services/access/audit_chain.h"
#include "services/access/identity_space.h"
#include "services/access/user_ids.h"

namespace sandstore {
namespace {

constexpr size_t kPersonNameBytesMax = IdentityTable::kPathBytesMax - std::string_view("limits/user:").size();
constexpr size_t kExpiringBytesMax = IdentityTable::kBytesMax / 4;
// The provider with the most users stops this much earlier than the others, and owners this much later.
constexpr size_t kPeopleMarginBytes = IdentityTable::kBytesMax / 8;
constexpr int kExpiredPerChangeMax = 500;

using StoredUser = Directory::Records::value_type;

void add_user_record(const std::string& path, std::string json, pb::ChangeIdentities* change) {
    pb::IdentityRecord& record = *change->add_records();
    record.set_path(path);
    record.set_json(std::move(json));
}

void remove_dispensable(const Directory& directory, const StoredUser& user, pb::ChangeIdentities* change) {
    SANDSTORE_CHECK(is_person(user.second.fields) && is_dispensable(directory, user), user.first, " must be kept");
    add_user_record(user.first, "", change);
}

// The provider with the most expiring records gives up its oldest, so that its jobs do not displace another's people.
void make_room(const Directory& directory, size_t bytes, pb::ChangeIdentities* change) {
    std::set<std::string_view> changed;
    for (const pb::IdentityRecord& record : change->records()) changed.insert(record.path());
    using Candidates = std::deque<std::pair<std::string, const StoredUser*>>;
    std::map<std::string_view, Candidates> by_provider;
    for (const StoredUser& user : directory.records_in("users")) {
        if (is_dispensable(directory, user) && !changed.contains(user.first))
            by_provider[provider_in_name(user.first)].emplace_back(user.second.fields["expires"].asString(), &user);
    }
    for (auto& [provider, users] : by_provider)
        std::ranges::stable_sort(users, {}, [](const auto& one) -> const std::string& { return one.first; });
    while (bytes > 0 && !by_provider.empty()) {
        const auto largest =
            std::ranges::max_element(by_provider, {}, [](const auto& one) { return one.second.size(); });
        const StoredUser& oldest = *largest->second.front().second;
        remove_dispensable(directory, oldest, change);
        bytes -= std::min(bytes, oldest.first.size() + oldest.second.text.size());
        largest->second.pop_front();
        if (largest->second.empty()) by_provider.erase(largest);
    }
}

}  // namespace

// person_key() encodes the tilde, so a shortened name is nobody's full name.
std::string person_record_name(const std::string& name) {
    constexpr size_t kHashBytes = 12;
    if (name.size() <= kPersonNameBytesMax) return name;
    const std::string end = "~" + to_hex(Signer("name").sign(name).substr(0, kHashBytes));
    return name.substr(0, kPersonNameBytesMax - end.size()) + end;
}

// No local name has a colon, and aws:username would start after a slash.
std::string person_key(std::string_view issuer, std::string_view subject) {
    constexpr size_t kIssuerHashBytes = 4;
    return str_cat(to_hex(Signer("issuer").sign(issuer).substr(0, kIssuerHashBytes)), ":",
                   percent_encode(subject, "-_.@:"));
}

std::string person_key(const Json::Value& user) {
    return person_key(user["issuer"].asString(), user["subject"].asString());
}

bool is_person_name(std::string_view name) {
    constexpr size_t kHashDigits = 8;
    const size_t colon = name.find(':');
    return colon != std::string_view::npos && colon > kHashDigits && name[colon - kHashDigits - 1] == '-' &&
           name.size() <= kPersonNameBytesMax && percent_encode(name, "-_.@:%~") == name;
}

std::string person_revocation_name(std::string_view key) {
    return str_cat("person ", key);
}

std::string keep_person(const Directory& directory, std::string_view name, Json::Value* record) {
    const Directory::Record* stored = directory.find("users", name);
    if (stored == nullptr && is_person_name(name)) return "a provider's user is created by their first sign-on";
    return keep_identity(stored == nullptr ? Json::Value::nullSingleton() : stored->fields, record);
}

std::string keep_identity(const Json::Value& before, Json::Value* record) {
    for (const char* field : {"issuer", "subject", "login"}) {
        if (record->get(field, before[field]) != before[field])
            return str_cat(field, ": only the first sign-on of a provider's user sets this field");
        if (before.isMember(field)) (*record)[field] = before[field];
    }
    if (is_expiring(*record) && !is_person(before)) return "expires: only a provider's user has this field";
    record->removeMember("expires");  // What an administrator has set must last.
    return "";
}

std::string expiry_text(uint64_t wall_us) {
    const std::string text = iso_time(wall_us);
    return text.substr(0, text.find('.')) + "Z";
}

bool is_enrolled(const Directory& directory, const Json::Value& wanted) {
    const StoredUser* stored = directory.find_person(person_key(wanted));
    if (stored == nullptr) return false;
    const Json::Value& fields = stored->second.fields;
    return !is_expiring(fields) ||
           (is_expiring(wanted) && fields["expires"].asString() >= wanted["expires"].asString());
}

pb::ChangeIdentities plan_people(const Directory& directory, const std::map<std::string, Json::Value>& people,
                                 bool are_owners) {
    IdentitySpace space(directory);
    const bool is_shared = std::ranges::distance(directory.records_in("providers")) > 1;
    const std::string largest = is_shared ? space.largest_provider() : "";
    size_t added_bytes = 0;  // Of the new expiring records, which cannot make room for each other.
    pb::ChangeIdentities change;
    change.set_version(directory.version());
    UidAllocator uids(directory);
    std::set<std::string> planned;
    for (auto [name, fields] : people) {
        const std::string key = person_key(fields), path = "users/" + person_record_name(name);
        if (is_enrolled(directory, fields) || !planned.insert(key).second) continue;
        if (const StoredUser* stored = directory.find_person(key)) {
            Json::Value renewed = stored->second.fields;
            renewed.removeMember("expires");
            if (is_expiring(fields)) renewed["expires"] = fields["expires"];
            add_user_record(stored->first, json_line(renewed), &change);
            continue;
        }
        if (directory.records().contains(path)) continue;
        fields["uid"] = uids.allocate(key);
        // The next sign-on could not derive another uid again.
        if (fields["uid"].asUInt() != preferred_uid(key)) fields.removeMember("expires");
        std::string json = json_line(fields);
        const size_t bytes = path.size() + json.size();
        const size_t bytes_max = are_owners                          ? kBytesWithPeopleMax + kPeopleMarginBytes
                                 : provider_in_name(name) == largest ? kBytesWithPeopleMax - kPeopleMarginBytes
                                                                     : kBytesWithPeopleMax;
        if (space.lasting_bytes + added_bytes + bytes > bytes_max) continue;
        (is_expiring(fields) ? added_bytes : space.lasting_bytes) += bytes;
        add_user_record(path, std::move(json), &change);
    }
    const size_t room =
        std::min(kExpiringBytesMax, kBytesWithPeopleMax - std::min(kBytesWithPeopleMax, space.lasting_bytes));
    if (!change.records().empty() && space.expiring_bytes + added_bytes > room)
        make_room(directory, space.expiring_bytes + added_bytes - room, &change);
    return change;
}

pb::ChangeIdentities plan_expiry(const Directory& directory, uint64_t wall_us) {
    const std::string now = expiry_text(wall_us);
    pb::ChangeIdentities change;
    change.set_version(directory.version());
    for (const StoredUser& user : directory.records_in("users")) {
        if (is_dispensable(directory, user) && user.second.fields["expires"].asString() <= now)
            remove_dispensable(directory, user, &change);
        if (change.records_size() == kExpiredPerChangeMax) break;
    }
    return change;
}

}  // namespace sandstore
