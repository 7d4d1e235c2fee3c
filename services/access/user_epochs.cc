#include "services/access/user_epochs.h"

#include <algorithm>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/policy/named_users.h"

namespace sandstore {
namespace {

constexpr std::string_view kRetired = "retired";
constexpr size_t kListedPoliciesMax =
    256;  // Beyond this, "*" stands for all, so that the record stays within its limit.

const Directory::Record* find_retired(const Directory& directory, std::string_view name) {
    const auto found = directory.retired().find(str_cat(kRetired, "/", name));
    return found == directory.retired().end() ? nullptr : &found->second;
}

std::string_view name_in_path(std::string_view path) {
    return path.substr(path.find('/') + 1);
}

uint64_t epoch_in(const Directory::Record& record) {
    const Json::Value& epoch = record.retired["epoch"];
    return epoch.isUInt64() ? epoch.asUInt64() : 0;
}

uint64_t forgotten_epoch(const Directory& directory) {
    const auto found = directory.retired().find(kRetired);
    return found == directory.retired().end() ? 0 : epoch_in(found->second);
}

void put_retired(std::string path, uint64_t epoch, const Json::Value& policies, pb::ChangeIdentities* change) {
    Json::Value json;
    json["epoch"] = Json::UInt64{epoch};
    if (!policies.empty()) json["policies"] = policies;
    pb::IdentityRecord& record = *change->add_records();
    record.set_path(std::move(path));
    record.set_json(json_line(json));
}

Json::Value policies_naming(const Directory& directory, std::string_view name) {
    Json::Value policies(Json::arrayValue);
    for (const auto& [path, record] : directory.records_in("policies")) {
        if (!record.policy || !users_named_in(*record.policy).contains(std::string(name))) continue;
        policies.append(policies.size() < kListedPoliciesMax ? std::string(name_in_path(path)) : "*");
        if (policies.size() > kListedPoliciesMax) break;
    }
    return policies;
}

// Forgets the oldest unused name if there are too many. A name that a policy still refers to is kept.
void forget_oldest_name(const Directory& directory, pb::ChangeIdentities* change) {
    const Directory::Records::value_type* oldest = nullptr;
    size_t unused = 0;
    for (const auto& entry : directory.records_in(kRetired)) {
        if (directory.find("users", name_in_path(entry.first)) != nullptr) continue;
        if (!entry.second.retired["policies"].empty()) continue;
        ++unused;
        if (oldest == nullptr || epoch_in(entry.second) < epoch_in(oldest->second)) oldest = &entry;
    }
    if (unused < kRetiredNamesMax) return;
    change->add_records()->set_path(oldest->first);
    put_retired(std::string(kRetired), std::max(forgotten_epoch(directory), epoch_in(oldest->second)), {}, change);
}

}  // namespace

uint64_t epoch_of_user(const Directory& directory, std::string_view name) {
    if (const Directory::Record* record = find_retired(directory, name)) return epoch_in(*record);
    if (name.find(':') != std::string_view::npos) return 0;  // The name of a provider's user is never reused.
    return name == "root" || directory.find("users", name) != nullptr ? 0 : forgotten_epoch(directory);
}

bool names_earlier_user(const Directory& directory, std::string_view policy, std::string_view name) {
    const Directory::Record* record = find_retired(directory, name);
    if (record == nullptr) return false;
    const Json::Value& policies = record->retired["policies"];
    return std::any_of(policies.begin(), policies.end(),
                       [policy](const Json::Value& one) { return one == "*" || one == std::string(policy); });
}

void note_user_added(const Directory& directory, std::string_view name, pb::ChangeIdentities* change) {
    const uint64_t epoch = forgotten_epoch(directory);
    if (epoch != 0 && find_retired(directory, name) == nullptr)
        put_retired(str_cat(kRetired, "/", name), epoch, {}, change);
}

void note_user_removed(const Directory& directory, std::string_view name, uint64_t wall_us,
                       pb::ChangeIdentities* change) {
    uint64_t newest = forgotten_epoch(directory);
    for (const auto& [path, record] : directory.records_in(kRetired)) newest = std::max(newest, epoch_in(record));
    put_retired(str_cat(kRetired, "/", name), std::max(wall_us, newest + 1), policies_naming(directory, name), change);
    forget_oldest_name(directory, change);
}

// A policy that is edited while the name is unused still means the earlier user.
void note_policy_changed(const Directory& directory, std::string_view policy, bool is_removed,
                         pb::ChangeIdentities* change) {
    for (const auto& [path, record] : directory.records_in(kRetired)) {
        const Json::Value& before = record.retired["policies"];
        if (before.empty() || (!is_removed && directory.find("users", name_in_path(path)) == nullptr)) continue;
        Json::Value after(Json::arrayValue);
        for (const Json::Value& one : before) {
            if (one != std::string(policy)) after.append(one);
        }
        if (after.size() != before.size()) put_retired(path, epoch_in(record), after, change);
    }
}

}  // namespace sandstore
