#include "services/access/people.h"

#include <algorithm>
#include <set>

#include "actors/root/identity_table.h"
#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"
#include "services/access/user_ids.h"

namespace sandstore {
namespace {

constexpr size_t kPersonNameBytesMax = IdentityTable::kPathBytesMax - std::string_view("limits/user:").size();
constexpr size_t kBytesWithPeopleMax = IdentityTable::kBytesMax / 4 * 3;

// person_key() encodes the tilde, so a shortened name is nobody's full name.
std::string shortened_name(const std::string& name) {
    constexpr size_t kHashBytes = 12;
    if (name.size() <= kPersonNameBytesMax) return name;
    const std::string end = "~" + to_hex(Signer("name").sign(name).substr(0, kHashBytes));
    return name.substr(0, kPersonNameBytesMax - end.size()) + end;
}

}  // namespace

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
    const Json::Value& before = stored == nullptr ? Json::Value::nullSingleton() : stored->fields;
    for (const char* field : {"issuer", "subject", "login"}) {
        if (record->get(field, before[field]) != before[field])
            return str_cat(field, ": only the first sign-on of a provider's user sets this field");
        if (before.isMember(field)) (*record)[field] = before[field];
    }
    return "";
}

pb::ChangeIdentities plan_people(const Directory& directory, const std::map<std::string, Json::Value>& people) {
    size_t bytes = 0;
    for (const Directory::Records* records : {&directory.records(), &directory.retired()}) {
        for (const auto& [path, record] : *records) bytes += path.size() + record.text.size();
    }
    pb::ChangeIdentities change;
    change.set_version(directory.version());
    UidAllocator uids(directory);
    std::set<std::string> planned;
    for (auto [name, fields] : people) {
        const std::string key = person_key(fields), path = "users/" + shortened_name(name);
        if (directory.find_person(key) != nullptr || directory.records().contains(path) || !planned.insert(key).second)
            continue;
        fields["uid"] = uids.allocate(key);
        std::string json = json_line(fields);
        bytes += path.size() + json.size();
        if (bytes > kBytesWithPeopleMax) break;
        pb::IdentityRecord& record = *change.add_records();
        record.set_path(path);
        record.set_json(std::move(json));
    }
    return change;
}

}  // namespace sandstore
