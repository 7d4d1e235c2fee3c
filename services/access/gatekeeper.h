// Who somebody is and what they may do, on every port: frame_gate.h and services/http/request_access.h ask here.
//
//   log_in()  once: is it who they say?           admit()  each request: still so? allowed? within the limits?
//                                                 confirm() again before a commit or a late response
//                                                 finish() its end: for the limits and the audit log
//
// Which files somebody may use is not decided here but in the state, where they are (actors/fs/permissions.h).
//
// It stands on the loop beside the actors, as TLS does, and is none of them: all that an actor hears may be recorded,
// and this holds the cluster's key and sees secrets.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/event_handle.h"
#include "runtime/metrics.h"
#include "services/access/access_api.h"
#include "services/access/audit_log.h"
#include "services/access/delayed_calls.h"
#include "services/access/directory_cache.h"
#include "services/access/identity_providers.h"
#include "services/access/limiter.h"
#include "services/policy/decision.h"

namespace sandstore {

struct GateOptions {
    ClusterKey key;
    std::optional<AccessKey> root = {};  // One more key of root, beside the one that follows from the cluster's.
    bool required = true;                // As Gate::is_required() says.
    AuditLog::Options audit = {};
};

// Somebody at a door.
struct Guest {
    Guest(std::string remote_address, bool over_tls);

    std::string remote;  // "10.0.0.7:41234",
    std::string source;  // and "10.0.0.7".
    bool secure;
    std::string access_key;        // An ID or a session token (session_token.h). It goes before
    std::string certified;         // the name in their certificate.
    std::string route;             // AuditEvent::route of all lines about this guest.
    std::string subject;           // AuditEvent::subject of the lines that note() writes, such as for a failed login.
    int64_t certified_from_s = 0;  // The start of that certificate's validity, in Unix time.
    std::string certified_by;      // PeerIdentity::ca, on connections that a key rotation does not close.
    uint64_t session = 0;          // The id of the web console session (logouts.h) that stands for the key, or 0.
    const RequestContext* assumed = nullptr;  // When a policy is tried: these replace the request's condition values.
    // Directory::Record::stamp of the key at its first check. A connection must not inherit a later key with this ID.
    mutable uint64_t key_stamp = 0;
};

// Where from, how and when: what conditions of policies may ask at every door.
void add_circumstances(const Guest& guest, uint64_t wall_us, RequestContext* context);

// Decides `need` by the account's policies: OK or EACCES. Leaves in `event` the permission that decided.
pb::Status check_permissions(const Guest& guest, const Account& account, const Need& need, uint64_t wall_us,
                             AuditEvent* event, PolicyVerdict* verdict = nullptr);

// What is decided about one request.
struct Pass {
    // EPERM: nobody who is known. EACCES: not allowed. RESOURCE_EXHAUSTED: over a limit. UNAVAILABLE: not known now.
    pb::Status status;
    const Account* account = nullptr;  // Until the loop goes on. Null and OK: a stranger, where these are believed.
    bool changes = false;
    AuditEvent event;
    std::vector<std::string> buckets;

    bool ok() const { return status.code() == pb::STATUS_OK; }
};

class Gatekeeper {
 public:
    using Proof = std::function<bool(const std::string& secret)>;  // Whether the guest has shown that they know it.
    using CallDone = std::function<void(const pb::Status& refusal, pb::AccessReply reply)>;

    // A function with a `patience_us` waits that long for an election in the root group to end. This is the value for
    // HTTP requests. The native protocol uses 0: its clients retry until their own deadline, and can try other nodes.
    static constexpr uint64_t kPatienceUs = 10'000'000;

    // Throws std::runtime_error as AuditLog does.
    Gatekeeper(DelayedCalls::Sleep sleep, Dispatcher& dispatcher, GateOptions options);

    const GateOptions& options() const { return options_; }
    Dispatcher& dispatcher() { return dispatcher_; }
    DirectoryCache& cache() { return cache_; }
    const TemporaryKeys& temporary_keys() const { return temporary_keys_; }
    IdentityProviders* providers() { return providers_.get(); }  // Null until set_providers().
    void set_providers(std::unique_ptr<IdentityProviders> providers) { providers_ = std::move(providers); }

    // Key rotation. The handler gets the calls of kRotationPath that were made with the cluster key, and responds once.
    static constexpr std::string_view kRotationPath = "rotation";
    using RotationHandler = std::function<void(const pb::AccessCall&, std::function<void(pb::AccessReply)>)>;
    void set_rotation_handler(RotationHandler handler) { rotation_handler_ = std::move(handler); }
    void replace_key(const ClusterKey& key);  // Also in every copy of GateOptions::key.
    void withdraw_ca(std::string fingerprint) { withdrawn_cas_.push_back(std::move(fingerprint)); }
    // While the node cannot know whether its keys were retired, it refuses certificates; or all credentials that come
    // from the cluster key or the CA; or every caller.
    enum class KeyDoubt : uint8_t { kNone, kCertificates, kRotatedKeys, kAll };
    void set_key_doubt(KeyDoubt doubt) { key_doubt_ = doubt; }
    // Notes which of accepted_secrets() the guest has proven, so that a request in progress ends when that is retired.
    void note_proven_secret(const Guest& guest, const std::string& secret) const;

    // `done` is called once, now or later: OK, EPERM or UNAVAILABLE.
    void log_in(const Guest& guest, Proof proof, uint64_t patience_us, std::function<void(pb::Status)> done);

    // Whether log_in() would succeed at once.
    bool accepts(const Guest& guest, const Proof& proof) const { return problem_with_login(guest, proof).empty(); }

    // For doors whose requests are signed one by one. Nothing: there is no such access key.
    std::optional<std::string> secret_of(const Guest& guest) const;
    // Returns secret_of() followed by its legacy forms (AccessKey::legacy_secrets). Empty: there is no such access key.
    std::vector<std::string> accepted_secrets(const Guest& guest) const;
    // Whether tickets and new secrets need ClusterKey::legacy(), because a member may run an earlier release.
    bool uses_legacy_key() const { return uses_legacy_key_; }
    bool is_root(const Guest& guest) const;  // Whose rights depend on no record.
    // Whether admit() can be asked at once; if not, after await_identities().
    bool can_decide(const Guest& guest, const Need& need);
    // Renews the directory unless can_decide(). Calls `done` once, now or later, with admit()'s argument `known`.
    void await_identities(const Guest& guest, const Need& need, uint64_t patience_us, std::function<void(bool)> done);
    // Of a guest who has logged in. `known`: can_decide(), or what a renewal returned. Refusals are finished, too.
    Pass admit(const Guest& guest, const Need& need, uint64_t bytes, bool known);
    Pass admit_anonymous(const Guest& guest, const Need& need);  // The limits alone: all such are one user.
    // The second check of a request that was admitted and then waited: for a body, a watch or another node. It counts
    // towards no limit. recheck() requires can_decide(), and returns OK, EPERM or EACCES.
    pb::Status recheck(const Guest& guest, const Need& need) const;
    // As recheck(), but first renews the directory if necessary, and retries that for `patience_us`. Calls `done` once,
    // now or later; with UNAVAILABLE if the directory could not be renewed.
    void confirm(const Guest& guest, const Need& need, uint64_t patience_us, std::function<void(pb::Status)> done);
    const Account* account_of(const Guest& guest, std::string* why) const;  // Null, and why: not a valid user.
    // The guest may own files from now on. If they are a provider's user, their record stops expiring (people.h).
    void keep_user(const Guest& guest);
    // Charges part of a running transfer to the byte limits as they are now. `user` is empty for an anonymous caller.
    Limiter::Grant pace(std::string_view user, std::string_view source, std::string_view api, uint64_t bytes);
    uint64_t debt_us(const Pass& pass) { return limiter_.debt_us(pass.buckets, dispatcher_.now_us()); }
    void finish(Pass pass, const pb::Status& outcome, uint64_t answer_bytes = 0);
    void note(const Guest& guest, std::string_view operation, const pb::Status& outcome);  // Straight to the audit log.
    void note(const Guest& guest, AuditEvent event, const pb::Status& outcome);

    // A call of access_api.h, from admit() to finish(). A change is answered when it holds on every node.
    void call(const Guest& guest, pb::AccessCall call, std::string request_id, uint64_t patience_us, CallDone done);

    void after(uint64_t delay_us, std::function<void()> work) { timers_.after(delay_us, std::move(work)); }

 private:
    struct Call;

    bool is_stranger(const Guest& guest) const;
    bool may_use_last_known(const Guest& guest, const Need& need) const;
    const AccessKey* root_key(const Guest& guest) const;
    bool is_rotated(const Guest& guest) const;  // A key rotation ends its credentials.
    bool has_retired_credentials(const Guest& guest) const;
    const Account* unexpired(const Account& account, std::string* why) const;
    std::string problem_with_login(const Guest& guest, const Proof& proof) const;
    pb::Status check_rights(const Guest& guest, const Account& account, const Need& need, AuditEvent* event) const;
    void apply_limits(const Guest& guest, const Need& need, uint64_t bytes, Pass* pass);
    void record(AuditEvent event, const pb::Status& outcome);
    void look_at_audit();
    void check_feature_level();

    // gatekeeper_calls.cc
    void try_call(const std::shared_ptr<Call>& call, bool known);
    void call_rotation(const std::shared_ptr<Call>& call);
    bool start_provider_check(const std::shared_ptr<Call>& call);
    void try_again(const std::shared_ptr<Call>& call, const pb::Status& why);
    void end_call(Call& call, const pb::Status& outcome, pb::AccessReply reply);

    Dispatcher& dispatcher_;
    GateOptions options_;
    AccessKey cluster_root_;
    bool uses_legacy_key_;
    DirectoryCache cache_;
    TemporaryKeys temporary_keys_;
    Limiter limiter_;
    LoginFailures failures_;
    std::optional<AuditLog> audit_;
    uint64_t noted_ = 0;  // Calls of note(), since the last look at the audit log.
    size_t calls_ = 0;    // Changes under way.
    DelayedCalls timers_;
    Counter& failed_logins_;
    Counter& denied_;
    Counter& limited_;
    std::unique_ptr<IdentityProviders> providers_;
    RotationHandler rotation_handler_;
    KeyDoubt key_doubt_ = KeyDoubt::kNone;
    std::vector<std::string> withdrawn_cas_;  // One for each key rotation since the start of the process.
};

}  // namespace sandstore
