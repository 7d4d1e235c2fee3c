// The permissions on indices and the audit record of one Call, on top of its RequestAccess. Without a Gatekeeper it
// allows everything. Failures are thrown as Error: 401, 403, 429 and 503.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "search/index/attached_source.h"
#include "services/http/request_access.h"
#include "services/search/core/call.h"

namespace sandstore::search {

class CallAccess {
 public:
    CallAccess(const Shared& shared, HttpExchange& exchange, uint64_t number);
    CallAccess(const Shared& shared, const Caller& caller, const Route& route, std::string_view id);  // As in Call.

    Task<> authenticate();
    // Checks the rate limits, and the route's permission as far as it can without knowing the indices.
    Task<> admit(const Route& route);
    // Settles the rate limits and writes the audit record. `status` is 0 if there was no response.
    void finish(int status, uint64_t bytes);

    // As the functions of Call.
    bool may(Permission permission, std::string_view index) const;
    void authorize(Permission permission, std::string_view index);
    Task<> reauthorize(Permission permission, std::string index);
    void audit(std::string_view subject);
    std::string user() const { return pass_ ? pass_->event.user : ""; }
    Caller caller() const;
    const Guest& guest() const { return access_.guest; }

    // Whether sources need checking at all, and the check of one. `index` and `uuid` are empty before it is attached.
    bool checks_sources() const { return pass_ && shared_.sources != nullptr; }
    Task<> inspect_source(AttachedSource source, std::string index, std::string uuid);
    void demand_source(std::string_view index);  // Throws unless inspect_source() has allowed it.

    void set_failure(std::string_view reason);
    uint32_t retry_after_ms() const { return pass_ ? pass_->status.retry_after_ms() : 0; }

 private:
    struct SourceVerdict {
        std::string uuid;
        uint64_t since_us = 0;  // When the check began.
        pb::Status status;
    };

    pb::Status decide(Permission permission, std::string_view index) const;
    void enforce(Permission permission, std::string_view index, const pb::Status& status);
    bool may_use_some_index(Permission permission) const;

    const Shared& shared_;
    HttpExchange* const exchange_ = nullptr;  // Null for background work.
    const uint64_t number_ = 0;
    uint64_t user_epoch_ = 0;
    RequestAccess access_;
    std::optional<Pass>& pass_ = access_.pass;  // Only with a Gatekeeper.
    std::string failure_;
    bool names_resource_ = false;
    // The first refusal of an index. It has an audit record of its own if the request as a whole is not refused.
    std::optional<AuditEvent> denial_;
    std::map<std::string, SourceVerdict, std::less<>> verdicts_;  // By index.
};

}  // namespace sandstore::search
