// What identities are made of: six kinds of records, each a JSON object under a path like "users/ada". This one table
// is what the REST API checks by, and what the commands take their flags and columns from.
#pragma once

#include <json/value.h>

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "messages/access.pb.h"

namespace sandstore {

inline constexpr std::string_view kRootUser = "root";  // Has no record.
inline constexpr uint64_t kTemporaryKeyMaxUs = uint64_t{12} * 3'600'000'000;

struct RecordField {
    enum class Type {
        kRole,      // "admin", "operator", "reader" or "none"
        kId,        // A uid or gid.
        kAmount,    // 0: no bound.
        kSwitch,    // true or false
        kNames,     // A list of the names of records; the field is called as their collection is.
        kUser,      // One such name.
        kExports,   // A list like ["/users/ada:rw", "/pub:ro:squash"].
        kDocument,  // A policy.
        kBoundary,  // An optional policy that restricts a key.
        kTime,      // "2030-01-31T12:00:00Z"
        kLifetime,  // In seconds.
        kText,
        kTexts,
        kUrl,
        kRules,         // A list of claim_rules.h.
        kCertificates,  // PEM text.
        kKeySet,        // A JSON Web Key Set.
        kClaim,         // Text from the token of a first sign-on (people.h).
    };
    const char* name;
    Type type;
};

struct RecordKind {
    std::string_view collection;  // "users"
    std::string_view noun;        // "user"
    std::string_view in_actions;  // "User", as in iam:PutUser.
    std::span<const RecordField> fields;
};

const RecordKind* find_record_kind(std::string_view collection);  // Null: there is none.

// A sentence, or nothing when it is good. Whether the records are there that it names is not looked at.
std::string problem_with_name(const RecordKind& kind, std::string_view name);
std::string problem_with_record(const RecordKind& kind, const Json::Value& record);

bool is_record_name(std::string_view name);
std::optional<pb::Export> parse_export(std::string_view text);

}  // namespace sandstore
