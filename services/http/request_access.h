// Authentication, authorization, rate limits and the audit record of one HTTP request, on every port:
//
//   authenticate() or authenticate_web()  ->  authorize()  ->  confirm(), after each long wait  ->  finish()
//
// The Gatekeeper decides. Without one, everything is allowed. Results are statuses, which each front end puts into its
// own error format: EPERM (unknown caller), EACCES, RESOURCE_EXHAUSTED (rate limit), and UNAVAILABLE if an election in
// the root group outlasts `patience_us`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "net/http_stream/http_door.h"
#include "services/access/gatekeeper.h"
#include "services/http/credentials.h"

namespace sandstore {

class WebSessions;

class RequestAccess {
 public:
    static constexpr size_t kAuditedPathBytesMax = 256;

    // The audited route is `port`, the method and the start of the path. The query is left out, since it may hold a
    // signature. A request that the console has forwarded keeps its caller and its route.
    RequestAccess(Gatekeeper* gatekeeper, HttpExchange& exchange, std::string_view port,
                  size_t path_bytes_max = kAuditedPathBytesMax);
    // For work that continues without its connection.
    RequestAccess(Gatekeeper* gatekeeper, Guest caller) : keeper(gatekeeper), guest(std::move(caller)) {}
    RequestAccess(const RequestAccess&) = delete;
    ~RequestAccess();  // Calls finish().

    // --- Authentication. Failures are already audited.
    // For a port without browsers; it goes by current identities. `problem` is the error if `shown` has no access key.
    Task<pb::Status> authenticate(ShownCredentials shown, std::string_view problem);
    // For the HTTP port, which also accepts a session, and goes by the last known identities where these suffice.
    // Without `needs_caller`, only a bearer key or a session counts, and having neither is no failure.
    Task<pb::Status> authenticate_web(WebSessions& sessions, bool needs_caller = true);
    Task<pb::Status> log_in(ShownCredentials shown);  // Requires a keeper or a root key.

    // --- Authorization. A Need must live until the Task ends.
    bool can_decide(const Need& need = {}) const { return keeper == nullptr || keeper->can_decide(guest, need); }
    Task<pb::Status> await_identities();  // Until can_decide(). Returns OK or UNAVAILABLE.
    Task<bool> try_identities();          // The same with one attempt, for what must also work on a cut-off node.
    // Checks the permissions and the rate limits, and sets `pass`. `request_bytes` are charged to the byte limits.
    Task<pb::Status> authorize(const Need& need, uint64_t request_bytes = 0);
    // The same for a caller that has waited for the identities, and the rate limits alone. Both require a keeper.
    const pb::Status& admit(const Need& need, uint64_t request_bytes = 0, bool known = true);
    const pb::Status& admit_anonymous(const Need& need);
    Task<pb::Status> confirm(const Need& need);  // Checks the key and the permissions again, but no limit.
    void pace(std::string_view api);             // From now on, both bodies move within the caller's byte limits.

    // --- The audit log
    pb::Status refuse(pb::Status why) const;  // Records a refusal that precedes admission, and returns it.
    void finish();                            // Settles the rate limits, writes the record, and resets `pass`.

    Gatekeeper* const keeper;             // Null: the cluster has no authentication,
    const AccessKey* root_key = nullptr;  // and this is the only key, if any.
    Guest guest;
    uint64_t patience_us = Gatekeeper::kPatienceUs;
    std::string csrf_token;  // Of the request's session. Empty: it has none.
    std::optional<Pass> pass;
    std::string operation;  // For refuse(), and for a `pass` whose event has none.
    pb::Status outcome;
    RequestTrace* trace = nullptr;  // Learns the caller and the refusals. It must outlive this.
    uint64_t uncharged_bytes = 0;   // finish() charges them to the byte limits.
    bool is_anonymous = false;      // Its failure is audited under the Gatekeeper's limit for strangers.

 private:
    bool has_provider_token(const ShownCredentials& shown) const;
    Task<pb::Status> log_in_with_token(std::string token);
    Task<pb::Status> resume_session(WebSessions& sessions);
    const pb::Status& keep(Pass admitted);

    HttpExchange* const exchange_ = nullptr;
    std::string paced_api_;
};

}  // namespace sandstore
