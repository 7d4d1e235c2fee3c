// One request to the console's API. Failures are thrown as cluster::Error. Its destruction settles the rate limits and
// writes the audit record of a denial.
#pragma once

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/console/console_api.h"
#include "services/http/request_access.h"
#include "services/s3/protocol/words.h"

namespace sandstore::console {

using cluster::fail;

inline constexpr cluster::ErrorCode kUnauthorized{401, "Unauthorized"}, kNotFound{404, "NotFound"};
inline constexpr uint64_t kPageItemsDefault = 200, kPageItemsMax = 1000;

enum class Area : uint8_t { kNone, kBuckets, kFiles, kTables, kSearch };

// Why an area is closed to a caller, whatever their permissions.
struct Obstacle {
    std::string_view why;  // Empty: it is open.
    bool login_helps = false;
};

class Call {
 public:
    Call(ConsoleApi& of, HttpExchange& on);
    Call(const Call&) = delete;
    ~Call();

    ConsoleApi& api;
    HttpExchange& exchange;
    cluster::Router& router;
    RequestAccess access;
    Gatekeeper* const keeper = access.keeper;  // Null: authentication is off.
    Guest& guest = access.guest;
    MemoryReservation memory{MemoryUse::kApiRequests};  // For the request's body and the result.
    std::string path;                                   // Without the query, and not decoded.
    std::string name;                                   // What the path has in place of the route's {}.
    Fields query;
    Json::Value result = Json::objectValue;  // The response, unless the handler has sent one.
    int code = 200;

    // --- The request and the response (call.cc)
    const std::string& method() const { return exchange.head().method; }
    bool only_reads() const { return exchange.head().only_reads(); }
    std::string_view header(std::string_view lower_case_name) const { return exchange.head().header(lower_case_name); }
    void parse_query();
    std::string parameter(std::string_view key) const { return std::string(value_in(query, key)); }
    std::string required(std::string_view key) const;  // Throws if it is missing or empty.
    bool flag(std::string_view key) const;
    uint64_t number(std::string_view key, uint64_t otherwise, uint64_t least, uint64_t most) const;
    uint64_t page_limit() const { return number("limit", kPageItemsDefault, 1, kPageItemsMax); }
    Task<std::string> read_body(size_t bytes_max);
    Task<Json::Value> read_json(std::string_view fields);  // An object with no other fields than these.
    Task<> respond(std::string headers = "");

    // --- The caller (call_access.cc)
    void check_origin() const;
    Task<> authenticate();
    void take_slot(std::string owner);  // Counts the request towards the owner's limit of concurrent requests.
    Obstacle obstacle_to(Area area) const;
    void demand_area(Area area) const;
    // The first call admits the request under the rate limits. Each call checks `need` by the current identities.
    Task<> authorize(Need need);
    void admit(const Need& need, bool known = true);  // The first authorize(), by the identities as they are.
    // Null without authentication, or for a stranger while it is optional. Valid until the next wait.
    const Account* account() const;
    bool may(std::string action, std::string resource = "*") const;  // Neither counted nor audited.
    // Authorizes a Mutation or Query as the native protocol does, sends it in the caller's name, and audits a change.
    // An empty `group` is the root group. Throws unless the status is OK or `tolerated`.
    Task<Message> ask(Message request, pb::StatusCode tolerated = pb::STATUS_OK,
                      const pb::Group& group = pb::Group::default_instance());
    void audit_change(std::string_view operation, std::string subject, const pb::Status& outcome);
    void note_failure(const cluster::Error& error);

 private:
    void name_caller(const Need& need, Message& request) const;

    std::optional<std::string> slot_owner_;
};

// Throws unless the status is OK, with the errno's name as the error's code.
void demand_ok(const pb::Status& status);
// For JSON: bytes that are not UTF-8 are percent-encoded.
std::string displayed(std::string_view bytes);
// Returns a string field, or an empty string if it is missing. Throws if it has another type.
std::string text_field(const Json::Value& object, const char* field);
// Replaces each ${aws:username} in a policy's pattern.
std::string with_user_name(std::string pattern, std::string_view user);
std::string url_base64(std::string_view bytes);
std::optional<std::string> from_url_base64(std::string_view text);

// How a browser may treat stored content.
struct Presentation {
    std::string_view type;
    std::string disposition;
};
Presentation presentation_of(std::string_view path, bool is_inline);

}  // namespace sandstore::console
