#include "services/access/gatekeeper.h"

#include <algorithm>
#include "runtime/features.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "runtime/text/log_text.h"
#include "services/access/logouts.h"
#include "services/access/people.h"
#include "services/access/records.h"
#include "services/access/secret_names.h"
#include "services/policy/decision.h"

namespace sandstore {
namespace {

constexpr uint64_t kAuditLookUs = 1'000'000;
constexpr uint64_t kNotedMax = 10;  // In that time: strangers must not be able to push the past out of the log.
constexpr uint32_t kNormalizedKeysLevel = feature::kNormalizedKeys;
constexpr uint64_t kLevelCheckUs = 1'000'000;
constexpr uint64_t kLevelUnknownRetryUs = 50'000;
constexpr size_t kDueMax = 4096;
constexpr size_t kResourceBytesMax = 512;  // Longer than any that is there; matching takes time by the byte.

// The same for a key that is not there: a stranger learns nothing by trying.
constexpr std::string_view kRotationUnknown =
    "the node has restarted during a key rotation, and accepts root's key, temporary keys and certificates again when "
    "it reaches a leader";
constexpr std::string_view kWrongKey = "invalid access key or secret key";
constexpr std::string_view kCutOff =
    "this node cannot reach a majority, so it cannot check permissions: try another node, or use the root key";

Counter& refusals(Dispatcher& dispatcher, const char* reason) {
    return dispatcher.metrics().counter("sandstore_access_refused_total", "Logins and requests that were denied.",
                                        {{"reason", reason}});
}

// A certificate names its user by text alone. `sandstore cert` dates it back by five minutes, for clocks that differ.
bool predates(const Guest& guest, const Account& account) {
    constexpr int64_t kBackdatedS = 300;
    return account.epoch != 0 &&
           guest.certified_from_s + kBackdatedS <= static_cast<int64_t>(account.epoch / 1'000'000);
}

bool is_denial(pb::StatusCode code) {
    return code == pb::STATUS_EACCES || code == pb::STATUS_EPERM || code == pb::STATUS_EROFS;
}

// The ID of a key that exists is no secret, and an investigation needs it.
void redact_unknown_key(const Directory& directory, AuditEvent* event) {
    constexpr std::string_view kAccessPath = " /access/";
    const size_t in_route = event->route.find(kAccessPath);
    const bool is_web_call = event->route.starts_with("http ") && in_route != std::string::npos;
    const std::string path = is_web_call ? event->route.substr(in_route + kAccessPath.size()) : event->subject;
    const bool is_method = event->operation.find_first_not_of("ACDEGHLOPSTU") == std::string::npos;
    const std::string redacted =
        is_web_call || (event->route == "native" && is_method) ? with_secret_name_redacted(path) : "";
    const std::string name = path.substr(path.find('/') + 1, path.find(' ') - path.find('/') - 1);
    if (redacted.empty() || directory.find("keys", name) != nullptr || directory.find("tokens", name) != nullptr)
        return;
    if (is_web_call) event->route.replace(in_route + kAccessPath.size(), std::string::npos, redacted);
    event->subject = redacted;
    for (std::string* text : {&event->resource, &event->why}) {
        if (!text->empty()) *text = kRedacted;
    }
}

}  // namespace

Guest::Guest(std::string remote_address, bool over_tls)
    : remote(std::move(remote_address)), source(remote.substr(0, remote.rfind(':'))), secure(over_tls) {
    if (source.starts_with('[')) source = source.substr(1, source.size() - 2);
    // How a listener for both kinds of addresses sees IPv4.
    if (source.starts_with("::ffff:") && source.find('.') != std::string::npos) source.erase(0, source.rfind(':') + 1);
}

void add_circumstances(const Guest& guest, uint64_t wall_us, RequestContext* context) {
    context->add("aws:SourceIp", guest.source);
    context->add("aws:SecureTransport", str_cat(guest.secure));
    context->add("aws:CurrentTime", iso_time(wall_us));
    context->add("aws:EpochTime", str_cat(wall_us / 1'000'000));
    if (guest.assumed != nullptr) context->replace_with(*guest.assumed);
}

Gatekeeper::Gatekeeper(DelayedCalls::Sleep sleep, Dispatcher& dispatcher, GateOptions options)
    : dispatcher_(dispatcher),
      options_(std::move(options)),
      cluster_root_(options_.key.root()),
      uses_legacy_key_(options_.key.has_legacy()),
      cache_(dispatcher, std::bind_front(&Gatekeeper::after, this)),
      temporary_keys_(options_.key, cache_.directory(), {cluster_root_, options_.root.value_or(cluster_root_)}),
      timers_(std::move(sleep)),
      failed_logins_(refusals(dispatcher, "login")),
      denied_(refusals(dispatcher, "rights")),
      limited_(refusals(dispatcher, "limit")) {
    if (uses_legacy_key_) after(kLevelUnknownRetryUs, [this] { check_feature_level(); });
    if (options_.audit.file.path.empty() && !options_.audit.webhook) return;
    audit_.emplace(options_.audit, options_.key.for_audit(), options_.key.legacy_for_audit());
    look_at_audit();
}

// Once all members normalize their key files, only the normalized key is certain to be known to each of them.
void Gatekeeper::check_feature_level() {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    dispatcher_.ask(pb::ACTOR_STATUS, message_of(std::move(request)), kLevelCheckUs, [this](const Message& reply) {
        const auto& nodes = reply->cluster_status().nodes();
        const uint32_t level = nodes.empty() ? 0 : nodes[0].raft().configuration().feature_level();
        // A new cluster is at level 1 only until its first leader raises the level to what all members support.
        if (level != 0) uses_legacy_key_ = level > 1 && level < kNormalizedKeysLevel;
        if (level >= kNormalizedKeysLevel) return;
        after(level > 1 ? kLevelCheckUs : kLevelUnknownRetryUs, [this] { check_feature_level(); });
    });
}

// --- Key rotation ----------------------------------------------------------------------------------------------------

void Gatekeeper::replace_key(const ClusterKey& key) {
    options_.key.replace(key);
    cluster_root_ = key.root();
    uses_legacy_key_ = false;
    temporary_keys_.replace_keys(key, {cluster_root_, options_.root.value_or(cluster_root_)});
    if (audit_) audit_->sign_with(key.for_audit());
}

void Gatekeeper::note_proven_secret(const Guest& guest, const std::string& secret) const {
    if (guest.access_key == cluster_root_.id) guest.key_stamp = std::hash<std::string>()(secret);
}

bool Gatekeeper::is_rotated(const Guest& guest) const {
    if (guest.access_key.empty()) return !guest.certified.empty();
    return guest.access_key == cluster_root_.id || is_session_token(guest.access_key);
}

bool Gatekeeper::has_retired_credentials(const Guest& guest) const {
    if (guest.access_key.empty()) return std::ranges::count(withdrawn_cas_, guest.certified_by) > 0;
    if (guest.key_stamp == 0 || guest.access_key != cluster_root_.id) return false;
    const std::hash<std::string> stamp_of;
    return guest.key_stamp != stamp_of(cluster_root_.secret) &&
           std::ranges::count(cluster_root_.legacy_secrets, guest.key_stamp, stamp_of) == 0;
}

// --- Who it is -------------------------------------------------------------------------------------------------------

// A certificate that names no user was enough before there were users, and is while they are optional.
bool Gatekeeper::is_stranger(const Guest& guest) const {
    return !options_.required && guest.access_key.empty() && cache_.directory().account(guest.certified) == nullptr;
}

const AccessKey* Gatekeeper::root_key(const Guest& guest) const {
    if (guest.access_key == cluster_root_.id) return &cluster_root_;
    return options_.root && guest.access_key == options_.root->id ? &*options_.root : nullptr;
}

bool Gatekeeper::is_root(const Guest& guest) const {
    return guest.access_key.empty() ? guest.certified == kRootUser : root_key(guest) != nullptr;
}

const Account* Gatekeeper::unexpired(const Account& account, std::string* why) const {
    if (account.expires_us == UINT64_MAX || dispatcher_.wall_us() < account.expires_us) return &account;
    *why = kKeyExpired;
    return nullptr;
}

const Account* Gatekeeper::account_of(const Guest& guest, std::string* why) const {
    const Directory& directory = cache_.directory();
    if (guest.session != 0 && is_logged_out(directory, guest.access_key, guest.session)) {
        *why = kLoggedOut;
        return nullptr;
    }
    if (key_doubt_ == KeyDoubt::kAll) {
        *why =
            "the other members refuse this node's keys, so it accepts no caller. If it has missed a key rotation, run "
            "`sandstore join --refresh-keys TOKEN` on it";
        return nullptr;
    }
    if (key_doubt_ == KeyDoubt::kCertificates && guest.access_key.empty() && !guest.certified.empty()) {
        *why = "the node has restarted during a key rotation, and accepts certificates again when it reaches a leader";
        return nullptr;
    }
    if (key_doubt_ == KeyDoubt::kRotatedKeys && is_rotated(guest)) {
        *why = kRotationUnknown;
        return nullptr;
    }
    if (has_retired_credentials(guest)) {
        *why = "the cluster's keys were replaced, and this key or certificate is no longer valid";
        return nullptr;
    }
    if (is_root(guest)) return directory.account(kRootUser);
    if (is_session_token(guest.access_key)) {
        const TemporaryKeys::Key* key = temporary_keys_.find(guest.access_key);
        if (key != nullptr && key->account.problem.empty()) return unexpired(key->account, why);
        *why = key == nullptr ? kBadSessionToken : std::string_view(key->account.problem);
        return nullptr;
    }
    std::string name = guest.certified;
    const Directory::Record* key = nullptr;
    if (!guest.access_key.empty()) {
        key = directory.find("keys", guest.access_key);
        if (key != nullptr && guest.key_stamp == 0) guest.key_stamp = key->stamp;
        if (key == nullptr || key->stamp != guest.key_stamp || key->fields["disabled"].asBool()) {
            *why = "the access key was removed or disabled";
            return nullptr;
        }
        name = key->fields["user"].asString();
    }
    const Account* account = key == nullptr ? directory.account(name) : directory.account_of_key(*key);
    if (account != nullptr && guest.access_key.empty() && predates(guest, *account)) {
        *why =
            str_cat("the certificate was issued to an earlier user named ", name, ", who was removed: issue a new one");
        return nullptr;
    }
    if (account != nullptr && account->problem.empty()) return unexpired(*account, why);
    if (name.empty()) {
        *why = "authentication required: set --access-key and --secret-key, or use a user certificate";
    } else {
        *why = str_cat("user ", name, " ", account == nullptr ? "does not exist" : account->problem);
    }
    return nullptr;
}

std::optional<std::string> Gatekeeper::secret_of(const Guest& guest) const {
    if (const AccessKey* root = root_key(guest)) return root->secret;
    if (const TemporaryKeys::Key* temporary = temporary_keys_.find(guest.access_key)) return temporary->secret;
    const Directory::Record* key = cache_.directory().find("keys", guest.access_key);
    if (key == nullptr) return std::nullopt;
    return options_.key.open_secret(guest.access_key, key->fields["user"].asString(), key->sealed);
}

std::vector<std::string> Gatekeeper::accepted_secrets(const Guest& guest) const {
    if (const AccessKey* root = root_key(guest)) return root->accepted_secrets();
    const std::optional<std::string> secret = secret_of(guest);
    return secret ? std::vector{*secret} : std::vector<std::string>();
}

std::string Gatekeeper::problem_with_login(const Guest& guest, const Proof& proof) const {
    const auto is_proven = [&](const std::string& secret) {
        if (!proof(secret)) return false;
        note_proven_secret(guest, secret);
        return true;
    };
    if (!guest.access_key.empty() && std::ranges::none_of(accepted_secrets(guest), is_proven)) {
        const bool lacks_token = is_temporary_id(key_id_of(guest.access_key)) && !secret_of(guest);
        return std::string(lacks_token ? kBadSessionToken : kWrongKey);
    }
    std::string why;
    return is_stranger(guest) || account_of(guest, &why) != nullptr ? "" : why;
}

// What is old is good enough to let somebody in: each of their requests is looked at again.
void Gatekeeper::log_in(const Guest& guest, Proof proof, uint64_t patience_us, std::function<void(pb::Status)> done) {
    if (problem_with_login(guest, proof).empty()) return done({});
    const auto decide = [this, guest, proof = std::move(proof), done = std::move(done)](bool known) {
        const std::string problem = problem_with_login(guest, proof);
        if (problem.empty()) return done({});
        // The credentials may be valid, so the client tries another node.
        if (problem == kRotationUnknown) return done(make_status(pb::STATUS_UNAVAILABLE, problem));
        const bool is_guess = known && problem == kWrongKey;
        const uint64_t delay_us = is_guess ? failures_.note(guest.source, dispatcher_.now_us()) : 0;
        const pb::Status status =
            known ? make_status(pb::STATUS_EPERM, problem) : make_status(pb::STATUS_UNAVAILABLE, kCutOff);
        if (known) {
            failed_logins_.add();
            note(guest, "login", status);
        }
        if (timers_.waiting() >= kDueMax) return done(status);
        after(delay_us, [done, status] { done(status); });
    };
    const bool names_nobody = guest.access_key.empty() && guest.certified.empty();
    if (names_nobody || is_root(guest) || cache_.is_fresh()) return decide(true);
    cache_.renew(patience_us, decide);
}

// --- What they may do ------------------------------------------------------------------------------------------------

// The cluster's status matters most during an outage, so the last known permissions may grant it. A denial waits for
// current ones.
bool Gatekeeper::may_use_last_known(const Guest& guest, const Need& need) const {
    return is_stranger(guest) || (need.only_looks_at_cluster() && recheck(guest, need).code() == pb::STATUS_OK);
}

bool Gatekeeper::can_decide(const Guest& guest, const Need& need) {
    if (is_root(guest) && guest.session == 0) return true;  // A session, even root's, can end on another node.
    if ((guest.access_key.empty() && guest.certified.empty()) || cache_.is_fresh()) return true;
    return cache_.is_cut_off() && may_use_last_known(guest, need);
}

void Gatekeeper::await_identities(const Guest& guest, const Need& need, uint64_t patience_us,
                                  std::function<void(bool)> done) {
    if (can_decide(guest, need)) return done(true);
    cache_.renew(may_use_last_known(guest, need) ? 0 : patience_us, std::move(done));
}

Pass Gatekeeper::admit(const Guest& guest, const Need& need, uint64_t bytes, bool known) {
    Pass pass;
    pass.event.access_key = guest.access_key;
    pass.event.source = guest.remote;
    pass.event.route = guest.route;
    // For the lines of requests whose permissions are never checked.
    if (audit_ && !need.rights.empty()) {
        pass.event.action = need.rights.front().action;
        pass.event.resource = need.rights.front().resource.substr(0, kResourceBytesMax);
    }
    if (is_stranger(guest)) {
        pass.changes = need.changes;
        return pass;
    }
    if (!known && !need.only_looks_at_cluster()) {
        pass.status = make_status(pb::STATUS_UNAVAILABLE, kCutOff);
        return pass;
    }
    std::string why;
    pass.account = account_of(guest, &why);
    if (pass.account == nullptr) {
        pass.status = make_status(pb::STATUS_EPERM, why);
        return pass;
    }
    pass.event.user = pass.account->caller.name();
    pass.changes = need.changes;
    pass.status = check_rights(guest, *pass.account, need, &pass.event);
    if (!pass.ok() || pass.event.user == kRootUser) return pass;  // Somebody must be able to lift a limit.
    if (pass.account->is_temporary && !need.rights.empty() && need.api() == "fs") keep_user(guest);
    apply_limits(guest, need, bytes, &pass);
    return pass;
}

void Gatekeeper::keep_user(const Guest& guest) {
    const TemporaryKeys::Key* key = temporary_keys_.find(guest.access_key);
    if (key == nullptr || key->grant.subject.empty() || !providers_) return;
    const std::string& name = key->account.caller.name();
    const Directory::Record* user = cache_.directory().find("users", name);
    if (user == nullptr ? is_person_name(name) : is_expiring(user->fields)) providers_->keep_user(key->grant);
}

Pass Gatekeeper::admit_anonymous(const Guest& guest, const Need& need) {
    if (!cache_.is_fresh() && !cache_.is_cut_off()) cache_.renew(0, [](bool) {});  // For those who come next.
    Pass pass;
    pass.event.source = guest.remote;
    pass.event.route = guest.route;
    apply_limits(guest, need, 0, &pass);
    return pass;
}

pb::Status Gatekeeper::recheck(const Guest& guest, const Need& need) const {
    if (is_stranger(guest)) return {};
    std::string why;
    const Account* account = account_of(guest, &why);
    if (account == nullptr) return make_status(pb::STATUS_EPERM, why);
    AuditEvent unused;
    return check_rights(guest, *account, need, &unused);
}

void Gatekeeper::confirm(const Guest& guest, const Need& need, uint64_t patience_us,
                         std::function<void(pb::Status)> done) {
    if (can_decide(guest, need)) return done(recheck(guest, need));
    await_identities(guest, need, patience_us, [this, guest, need, done = std::move(done)](bool known) {
        const bool is_decided = known || need.only_looks_at_cluster() || is_stranger(guest);
        done(is_decided ? recheck(guest, need) : make_status(pb::STATUS_UNAVAILABLE, kCutOff));
    });
}

void Gatekeeper::apply_limits(const Guest& guest, const Need& need, uint64_t bytes, Pass* pass) {
    constexpr uint64_t kRenewalBytesMax = 1024;
    Limiter::Admission admission = limiter_.admit(cache_.directory(), pass->event.user, guest.source, need.api(), bytes,
                                                  dispatcher_.now_us(), need.renews_lease && bytes <= kRenewalBytesMax);
    pass->buckets = std::move(admission.buckets);
    if (admission.exceeded.empty()) return;
    pass->status = make_status(pb::STATUS_RESOURCE_EXHAUSTED, pb::Status::RATE_LIMITED,
                               str_cat(legacy_words::kRateLimited, " for ", admission.exceeded));
    pass->status.set_retry_after_ms(static_cast<uint32_t>(admission.retry_after_us / 1000 + 1));
}

Limiter::Grant Gatekeeper::pace(std::string_view user, std::string_view source, std::string_view api, uint64_t bytes) {
    if (user == kRootUser) return {bytes, 0};
    if (!cache_.is_fresh() && !cache_.is_cut_off()) cache_.renew(0, [](bool) {});  // The limits may have changed.
    return limiter_.pace(cache_.directory(), user, source, api, bytes, dispatcher_.now_us());
}

pb::Status Gatekeeper::check_rights(const Guest& guest, const Account& account, const Need& need,
                                    AuditEvent* event) const {
    return check_permissions(guest, account, need, account.has_own_policies ? dispatcher_.wall_us() : 0, event);
}

pb::Status check_permissions(const Guest& guest, const Account& account, const Need& need, uint64_t wall_us,
                             AuditEvent* event, PolicyVerdict* verdict) {
    if (need.rights.empty() && need.not_denied.empty() && verdict == nullptr) return {};
    AccessRequest request;
    if (account.has_own_policies) {  // Those that come with Sandstore ask for nothing of this.
        request = access_request(account.principal, "", "");
        add_circumstances(guest, wall_us, &request.context);
    }
    Decision decision{Decision::kAllow};
    for (const Need::Right& right : need.rights) {
        if (right.resource.size() > kResourceBytesMax) {
            if (verdict != nullptr) verdict->why = "denied: the resource name is too long";
            return make_status(pb::STATUS_EACCES, "the resource name is too long");
        }
        request.action = event->action = right.action;
        request.resource = event->resource = right.resource;
        decision = decide(request, account.policies);
        if (decision.is_allowed() == need.one_is_enough) break;
    }
    for (const Need::Right& right : need.not_denied) {
        if (!decision.is_allowed() || !account.has_own_policies) break;
        request.action = right.action;
        request.resource = right.resource;
        for (const Policy* policy : account.policies) {  // One by one: a boundary need not allow these.
            const Decision other = decide(request, {&policy, 1});
            if (other.result != Decision::kExplicitDeny || other.statement == nullptr) continue;
            decision = other;
            event->action = right.action;
            event->resource = right.resource;
            break;
        }
    }
    if (verdict != nullptr) *verdict = {decision.result, decision.why()};
    if (decision.is_allowed()) return {};
    return make_status(pb::STATUS_EACCES,
                       str_cat(request.action, request.resource == "*" ? "" : str_cat(" on ", request.resource),
                               " for user ", account.caller.name(), " is ", decision.why()));
}

// --- What became of it -----------------------------------------------------------------------------------------------

void Gatekeeper::finish(Pass pass, const pb::Status& outcome, uint64_t answer_bytes) {
    limiter_.finish(pass.buckets, answer_bytes);
    const bool is_limited = outcome.retry_after_ms() != 0;
    const bool is_refused = is_limited || is_denial(outcome.code());
    if (is_refused) (is_limited ? limited_ : denied_).add();
    if (is_refused || (pass.changes && outcome.code() != pb::STATUS_NOT_LEADER)) record(std::move(pass.event), outcome);
}

void Gatekeeper::note(const Guest& guest, std::string_view operation, const pb::Status& outcome) {
    AuditEvent event;
    event.operation = operation;
    event.subject = guest.subject;
    note(guest, std::move(event), outcome);
}

void Gatekeeper::note(const Guest& guest, AuditEvent event, const pb::Status& outcome) {
    if (++noted_ > kNotedMax) return;
    const Directory::Record* key = cache_.directory().find("keys", guest.access_key);
    // What is no key may be a secret, typed into the wrong field.
    event.access_key = key != nullptr || root_key(guest) != nullptr ? guest.access_key : "";
    event.user = is_root(guest)   ? std::string(kRootUser)
                 : key != nullptr ? key->fields["user"].asString()
                                  : guest.certified;
    if (const TemporaryKeys::Key* temporary = temporary_keys_.find(guest.access_key)) {
        event.access_key = guest.access_key;
        event.user = temporary->account.caller.name();
    }
    event.source = guest.remote;
    event.route = guest.route;
    record(std::move(event), outcome);
}

void Gatekeeper::record(AuditEvent event, const pb::Status& outcome) {
    if (!audit_) return;
    const bool is_unknown = outcome.code() == pb::STATUS_UNAVAILABLE || outcome.code() == pb::STATUS_DEADLINE_EXCEEDED;
    const std::string& name = pb::StatusCode_Name(outcome.code());
    event.result = is_unknown ? "UNKNOWN" : name.substr(name.find('_') + 1);
    if (const TemporaryKeys::Key* key = temporary_keys_.find(event.access_key))
        event.parent = key->grant.subject.empty() ? key->grant.parent : key->grant.subject;
    event.access_key.resize(key_id_of(event.access_key).size());
    event.why = outcome.message();
    if (outcome.code() != pb::STATUS_OK && !is_unknown) redact_unknown_key(cache_.directory(), &event);
    event.wall_us = dispatcher_.wall_us();
    audit_->write(std::move(event));
}

void Gatekeeper::look_at_audit() {
    if (const uint64_t noted = std::exchange(noted_, 0); noted > kNotedMax) {
        AuditEvent more;
        more.operation = "more_refusals";
        record(std::move(more), make_status(pb::STATUS_EPERM, str_cat(noted - kNotedMax, " more in the last second")));
    }
    const AuditLog::News news = audit_->take_news();
    MetricsRegistry& metrics = dispatcher_.metrics();
    metrics.gauge("sandstore_audit_last_number", "Sequence number of the latest audit log record.")
        .set(static_cast<double>(news.last_number));
    metrics.counter("sandstore_audit_lost_total", "Events that did not reach the audit log's file or webhook.")
        .add(news.lost);
    if (!news.problem.empty()) {
        dispatcher_.logger().write(LogLevel::kWarning, dispatcher_.wall_us(), "access", "audit log error",
                                   {{"error", news.problem}});
    }
    after(kAuditLookUs, [this] { look_at_audit(); });
}

}  // namespace sandstore
