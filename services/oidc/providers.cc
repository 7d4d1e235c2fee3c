#include "services/oidc/providers.h"

#include <algorithm>
#include <map>
#include <unordered_map>

#include "net/sleep.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "runtime/text/percent.h"
#include "services/access/claim_rules.h"
#include "services/access/logouts.h"
#include "services/access/people.h"
#include "services/access/records.h"
#include "services/access/user_epochs.h"
#include "services/crypto/crypto.h"
#include "services/oidc/enrollment.h"
#include "services/oidc/metadata_cache.h"
#include "services/oidc/user_upkeep.h"

namespace sandstore::oidc {
namespace {

constexpr size_t kRedemptionsMax = 16;
constexpr size_t kChecksMax = 16;
constexpr uint64_t kCheckUs = 5'000'000;
constexpr size_t kExchangedMax = 1024;
constexpr uint64_t kExchangeKeptUs = 60'000'000;
constexpr size_t kShownClaimBytesMax = 200;
constexpr size_t kKeepingsMax = 256;
constexpr uint64_t kKeepingRetryUs = 1'000'000;

WebIdentity refused(pb::StatusCode code, std::string_view why) {
    WebIdentity identity;
    identity.status = make_status(code, why);
    return identity;
}

WebIdentity unreachable(const std::string& name) {
    return refused(pb::STATUS_UNAVAILABLE, str_cat("cannot fetch the keys of the identity provider ", name,
                                                   ": the node's log gives the cause"));
}

std::string shown_claim(const Jwt& token, const char* name) {
    const std::string text = token.text_claim(name);
    return text.size() > kShownClaimBytesMax ? "" : one_line(text);
}

// Google's tokens have either form, as its client libraries document. For any other issuer the text must be equal.
bool has_issuer(const Jwt& token, const std::string& issuer) {
    const auto is_google = [](const std::string& text) {
        return text == "accounts.google.com" || text == "https://accounts.google.com";
    };
    return token.text_claim("iss") == issuer || (is_google(issuer) && is_google(token.text_claim("iss")));
}

// OpenID Connect Core, section 3.1.3.7. Zitadel names the client's project as a further audience, so those are accepted
// in a token that names our client as its authorized party. Returns an empty string, or why the ID token is refused.
std::string problem_with_audiences(const Jwt& token, const Json::Value& provider) {
    if (token.claims.isMember("azp")) {
        if (token.claims["azp"] == provider["client_id"]) return "";
        return str_cat("the ID token was issued to another client (azp): \"", shown_claim(token, "azp"), "\"");
    }
    const Json::Value& trusted = provider["audiences"];
    for (const Json::Value& audience : token.claims["aud"]) {
        if (audience != provider["client_id"] && std::find(trusted.begin(), trusted.end(), audience) == trusted.end())
            return "the ID token has a further audience (aud) that is not among the provider's audiences";
    }
    return "";
}

bool has_email_rule(const Json::Value& provider) {
    return std::ranges::count(ClaimRule::all_of(provider), "email", &ClaimRule::claim) > 0;
}

// Returns the first of the provider's audiences that the token is meant for, or an empty string.
std::string audience_of(const Jwt& token, const Json::Value& provider) {
    for (const Json::Value& audience : provider["audiences"]) {
        if (token.has_audience(audience)) return audience.asString();
    }
    return token.has_audience(provider["client_id"]) ? provider["client_id"].asString() : "";
}

bool acts_as_local_user(const Json::Value& provider, const KeyGrant& grant) {
    return std::ranges::any_of(ClaimRule::all_of(provider), [&grant](const ClaimRule& rule) {
        return rule.collection == "users" && grant.matches.isMember(rule.digest());
    });
}

// Returns a claim that a rule reads and that the token declares as omitted, or an empty string.
std::string omitted_rule_claim(const Json::Value& provider, const Jwt& token) {
    for (const ClaimRule& rule : ClaimRule::all_of(provider)) {
        if (token.omits(rule.claim)) return rule.claim;
        if (rule.claim == "email" && token.omits("email_verified")) return "email_verified";
    }
    return "";
}

// All rules for groups and policies apply, but only the first one for a user. Returns why access is denied, if it is.
std::string apply_rules(const Directory& directory, const Json::Value& provider, const Jwt& token, KeyGrant* grant) {
    // Without its claim a rule would select nothing, although it may select a Deny for this caller.
    if (const std::string claim = omitted_rule_claim(provider, token); !claim.empty())
        return str_cat("the token of ", grant->label, " declares its claim \"", claim,
                       "\" as omitted, but a rule of the provider ", grant->parent,
                       " needs it. Providers omit long lists: make the provider send fewer values, such as only the "
                       "groups that are assigned to this application");
    bool has_user = false;
    for (const ClaimRule& rule : ClaimRule::all_of(provider)) {
        for (const std::string& name : rule.select(token.claims)) {
            if (directory.find_named(rule.collection, name) == nullptr) {
                if (rule.name == "*") continue;
                return str_cat("a rule of the provider ", grant->parent, " names ", rule.collection, "/", name,
                               ", which does not exist");
            }
            if (rule.collection == "users") {
                if (std::exchange(has_user, true)) break;
                grant->user_epoch = epoch_of_user(directory, name);
            }
            grant->issued_us =
                std::max({grant->issued_us, lowest_session_id(directory, rule.revocation_name(grant->parent)),
                          lowest_session_id(directory, str_cat(rule.collection, "/", name))});
            grant->matches[rule.digest()].append(name);
            if (rule.name != "*") break;
        }
    }
    if (!grant->matches.empty()) return "";
    const Json::Value& verified = token.claims["email_verified"];
    const bool is_unverified =
        has_email_rule(provider) && token.claims.isMember("email") && verified != true && verified != "true";
    return str_cat("no rule of the provider ", grant->parent, " matches the claims of ", grant->label,
                   is_unverified ? " (a rule for email needs the claim email_verified to be true)" : "",
                   ": ask an administrator for access");
}

class Providers final : public IdentityProviders {
 public:
    Providers(event_base* loop, Gatekeeper& keeper)
        : loop_(loop),
          outside_(loop),
          keeper_(keeper),
          directory_(keeper.cache().directory()),
          metadata_(loop, outside_, keeper.dispatcher(), keeper.cache()) {}

    Task<WebIdentity> verify(std::string text) override {
        std::string error;
        const std::optional<Jwt> token = Jwt::parse(text, &error);
        if (!token) co_return refused(pb::STATUS_EPERM, error);
        const pb::Status known = co_await await_identities();
        if (known.code() != pb::STATUS_OK) co_return refused(known.code(), known.message());
        const std::vector<std::string> names = candidates_for(*token, &error);
        WebIdentity best = refused(pb::STATUS_EPERM, error);
        for (const std::string& name : names) {
            WebIdentity identity = co_await verify_at(name, *token);
            if (identity.status.code() == pb::STATUS_OK) co_return identity;
            // With the omitted claim this provider might have decided, so a later one must not grant more instead.
            if (identity.status.code() == pb::STATUS_EACCES && enabled(name) != nullptr &&
                !omitted_rule_claim(enabled(name)->fields, *token).empty())
                co_return identity;
            if (best.status.code() == pb::STATUS_EPERM) best = std::move(identity);
        }
        co_return best;
    }

    Task<pb::Status> exchange(std::string token, std::string* access_key) override {
        const pb::Status known = co_await await_identities();
        if (known.code() != pb::STATUS_OK) co_return known;
        const std::string digest = hasher_.sign(token);
        const auto found = exchanged_.find(digest);
        if (found != exchanged_.end() && found->second.version == directory_.version() &&
            wall_us() < found->second.until_us) {
            *access_key = found->second.access_key;
            co_return known;
        }
        WebIdentity identity = co_await verify(std::move(token));
        if (identity.status.code() != pb::STATUS_OK) co_return identity.status;
        *access_key = keeper_.temporary_keys().issue(identity.grant);
        if (access_key->size() > kSessionTokenBytesMax)
            co_return make_status(pb::STATUS_EACCES, "the token matches too many groups");
        if (exchanged_.size() >= kExchangedMax) exchanged_.clear();
        exchanged_[digest] = {*access_key, directory_.version(),
                              std::min(identity.grant.expires_us, wall_us() + kExchangeKeptUs)};
        co_return identity.status;
    }

    Task<pb::Status> begin_login(LoginAttempt* attempt, std::string* url) override {
        LoginService service;
        const pb::Status status = co_await find_login_service(attempt->provider, &service);
        if (status.code() != pb::STATUS_OK) co_return status;
        attempt->redirect_url = service.record.fields.get("redirect_url", attempt->redirect_url).asString();
        attempt->state = base64url_encode(random_bytes(kKeyBytes));
        attempt->nonce = base64url_encode(random_bytes(kKeyBytes));
        attempt->verifier = base64url_encode(random_bytes(kKeyBytes));
        *url = login_url(service.record.fields, service.metadata, *attempt);
        co_return status;
    }

    // The request can be destroyed at any time, and must not wait for a thread then.
    Task<WebIdentity> finish_login(LoginAttempt attempt, std::string code) override {
        redemptions_.remove_if(std::mem_fn(&Task<>::is_done));
        if (redemptions_.size() >= kRedemptionsMax)
            co_return refused(pb::STATUS_UNAVAILABLE,
                              str_cat("too many concurrent logins (limit ", kRedemptionsMax, ")"));
        const Awaited<WebIdentity> redeemed;
        redemptions_.push_back(deliver(redeem(std::move(attempt), std::move(code)), redeemed.callback()));
        co_return co_await redeemed;
    }

    void check(Json::Value provider, std::function<void(pb::Status)> done) override {
        const auto finish = [pending = std::make_shared<decltype(done)>(std::move(done))](pb::Status status) {
            if (*pending) std::exchange(*pending, nullptr)(std::move(status));
        };
        checks_.remove_if(std::mem_fn(&Task<>::is_done));
        if (checks_.size() >= kChecksMax)
            return finish(make_status(pb::STATUS_UNAVAILABLE, "too many concurrent checks"));
        keeper_.after(kCheckUs, [finish] { finish(make_status(pb::STATUS_UNAVAILABLE, "timeout")); });
        checks_.push_back(run_check(std::move(provider), finish));
    }

    // If this fails, or too many are in progress, the user's next request tries again.
    void keep_user(const KeyGrant& grant) override {
        if (!directory_.has_own_uids()) return;
        std::erase_if(keepings_, [](const auto& entry) { return entry.second.is_done(); });
        const WorkClassScope background({});
        if (keepings_.size() < kKeepingsMax && !keepings_.contains(grant.subject))
            keepings_.emplace(grant.subject, store_owner(grant));
    }

 private:
    struct Exchanged {
        std::string access_key;
        uint64_t version = 0;  // Of the directory.
        uint64_t until_us = 0;
    };
    struct LoginService {
        Directory::Record record;
        ProviderMetadata metadata;
    };

    static Task<> deliver(Task<WebIdentity> task, std::function<void(WebIdentity)> done) {
        WebIdentity identity = co_await task;
        done(std::move(identity));
    }

    Task<> run_check(Json::Value provider, std::function<void(pb::Status)> done) {
        pb::Status status;
        try {
            const ProviderMetadata metadata = co_await fetch_metadata(outside_, provider);
            if (has_email_rule(provider) && !metadata.may_verify_email)
                status.set_message(
                    "the provider does not list the claim email_verified, without which no rule for email matches; "
                    "use another claim, such as groups, roles or sub");
        } catch (const ProviderUnavailable& failure) {
            status = make_status(pb::STATUS_UNAVAILABLE, failure.what());
        } catch (const std::runtime_error& failure) {
            status = make_status(pb::STATUS_INVALID_ARGUMENT, failure.what());
        }
        done(std::move(status));
    }

    uint64_t wall_us() const { return keeper_.dispatcher().wall_us(); }

    const Directory::Record* enabled(const std::string& name) const {
        const Directory::Record* record = directory_.find("providers", name);
        return record == nullptr || record->fields.isNull() || record->fields["disabled"].asBool() ? nullptr : record;
    }

    Task<pb::Status> await_identities() {
        if (keeper_.cache().is_fresh()) co_return pb::Status();
        const Awaited<bool> renewed;
        keeper_.cache().renew(Gatekeeper::kPatienceUs, renewed.callback());
        const bool is_known = co_await renewed;
        if (is_known) co_return pb::Status();
        co_return make_status(pb::STATUS_UNAVAILABLE,
                              "this node cannot reach a majority, so it cannot check tokens: try another node");
    }

    // Sets `*error` for the case that there is none.
    std::vector<std::string> candidates_for(const Jwt& token, std::string* error) const {
        constexpr std::string_view kPrefix = "providers/";
        *error = str_cat("no enabled identity provider has the token's issuer \"", shown_claim(token, "iss"), "\"");
        std::vector<std::string> names;
        const Directory::Records& records = directory_.records();
        for (auto at = records.lower_bound(kPrefix); at != records.end() && at->first.starts_with(kPrefix); ++at) {
            std::string name = at->first.substr(kPrefix.size());
            const Json::Value& provider = at->second.fields;
            if (enabled(name) == nullptr ||
                (provider.isMember("issuer") && !has_issuer(token, provider["issuer"].asString())))
                continue;
            *error = str_cat("the token's audience (aud) is not among those of the provider ", name);
            if (!audience_of(token, provider).empty()) names.push_back(std::move(name));
        }
        // With a provider for each form of an issuer, a person keeps the identity that they have.
        std::ranges::stable_partition(names, [&](const std::string& name) {
            return enabled(name)->fields.get("issuer", token.claims["iss"]) == token.claims["iss"];
        });
        return names;
    }

    Task<WebIdentity> verify_at(std::string name, const Jwt& token) {
        constexpr std::string_view kChanged = "the identity provider's settings have just changed: try again";
        if (enabled(name) == nullptr) co_return refused(pb::STATUS_UNAVAILABLE, kChanged);
        const Directory::Record record = *enabled(name);
        const auto entry = co_await metadata_.get(name, record.fields, &token);
        if (enabled(name) == nullptr || enabled(name)->text != record.text)
            co_return refused(pb::STATUS_UNAVAILABLE, kChanged);
        const ProviderMetadata& metadata = entry->metadata;
        if (metadata.issuer.empty() || metadata.keys.is_empty()) co_return unreachable(name);
        if (!has_issuer(token, metadata.issuer))
            co_return refused(pb::STATUS_EPERM, str_cat("the token's issuer is not that of the provider ", name));
        if (!token.key_id.empty() && !metadata.keys.has_key(token.key_id)) {
            if (entry->is_failing) co_return unreachable(name);
            co_return refused(pb::STATUS_EPERM,
                              str_cat("the token's key (kid) is not a signing key of the provider ", name));
        }
        if (!metadata.keys.verifies(token)) co_return refused(pb::STATUS_EPERM, "the token's signature is invalid");
        WebIdentity identity = identity_of(name, record, metadata.issuer, token);
        if (identity.status.code() == pb::STATUS_OK && directory_.has_own_uids() &&
            !acts_as_local_user(record.fields, identity.grant))
            identity.status = co_await enroll(identity);
        co_return identity;
    }

    static Json::Value person_record(const std::string& issuer, const std::string& subject, const KeyGrant& grant) {
        Json::Value user;
        user["issuer"] = issuer;
        user["subject"] = subject;
        if (grant.label != subject) user["login"] = grant.label;
        return user;
    }

    Task<pb::Status> enroll(const WebIdentity& identity) {
        Json::Value user = person_record(identity.issuer, identity.subject, identity.grant);
        if (directory_.has_expiring_people()) user["expires"] = expiry_text(wall_us() + kPersonLifetimeUs);
        if (const auto* known = directory_.find_person(person_key(user))) {
            const Json::Value& stored = known->second.fields;
            if (stored["issuer"] != user["issuer"])
                co_return make_status(pb::STATUS_EACCES, str_cat(known->first, " belongs to another issuer"));
            // One renewal in half a lifetime is enough, and the sign-on need not wait for it.
            if (is_expiring(stored) && stored["expires"].asString() < expiry_text(wall_us() + kPersonLifetimeUs / 2))
                enrollment_.add(identity.grant.subject, std::move(user), [](const pb::Status&) {});
            co_return pb::Status();
        }
        const Awaited<pb::Status> stored;
        enrollment_.add(identity.grant.subject, std::move(user), stored.callback());
        co_return co_await stored;
    }

    // The record may have made room for others since the sign-on, so it is rebuilt from the key.
    Task<> store_owner(KeyGrant grant) {
        co_await sleep_on(loop_, 0);  // The caller holds pointers into the directory.
        if (enabled(grant.parent) == nullptr) co_return;
        const std::string key = grant.subject.substr(grant.parent.size() + 1);
        std::string issuer = enabled(grant.parent)->fields["issuer"].asString();
        if (const auto* known = directory_.find_person(key)) issuer = known->second.fields["issuer"].asString();
        if (issuer.empty()) {
            const auto entry = co_await metadata_.get(grant.parent, enabled(grant.parent)->fields, nullptr);
            issuer = entry->metadata.issuer;
        }
        Json::Value user =
            person_record(issuer, percent_decode(key.substr(key.find(':') + 1), false).value_or(""), grant);
        const Awaited<pb::Status> stored;
        if (person_key(user) == key) {
            owners_.add(grant.subject, std::move(user), stored.callback());
            co_await stored;
        }
        co_await sleep_on(loop_, kKeepingRetryUs);
    }

    // The token's signature and issuer are verified.
    WebIdentity identity_of(const std::string& name, const Directory::Record& record, const std::string& issuer,
                            const Jwt& token) const {
        const uint64_t now_us = wall_us();
        if (const std::string problem = token.problem_with_claims(now_us); !problem.empty()) {
            WebIdentity refusal = refused(pb::STATUS_EPERM, problem);
            if (token.has_expired(now_us)) refusal.status.set_reason(pb::Status::TOKEN_EXPIRED);
            return refusal;
        }
        WebIdentity identity;
        identity.issuer = issuer;
        identity.subject = token.text_claim("sub");
        identity.audience = audience_of(token, record.fields);
        if (identity.audience.empty()) return refused(pb::STATUS_EPERM, "the token's audience (aud) is not accepted");
        identity.lifetime_us = record.fields["lifetime"].asUInt64() * 1'000'000;
        KeyGrant& grant = identity.grant;
        grant.parent = name;
        grant.stamp = record.stamp;
        grant.issued_us = wall_us();
        grant.expires_us = std::min(token.expires_us(), grant.issued_us + kTemporaryKeyMaxUs);
        const std::string key = person_key(identity.issuer, identity.subject);
        grant.subject = str_cat(name, "-", key);
        grant.issued_us = std::max(grant.issued_us, lowest_session_id(directory_, person_revocation_name(key)));
        for (const char* claim : {"preferred_username", "email", "sub"}) {
            if (grant.label.empty()) grant.label = shown_claim(token, claim);
        }
        if (const std::string denial = apply_rules(directory_, record.fields, token, &grant); !denial.empty())
            identity.status = make_status(pb::STATUS_EACCES, denial);
        return identity;
    }

    Task<pb::Status> find_login_service(std::string name, LoginService* service) {
        const pb::Status known = co_await await_identities();
        if (known.code() != pb::STATUS_OK) co_return known;
        if (enabled(name) == nullptr || !enabled(name)->fields.isMember("client_id"))
            co_return make_status(pb::STATUS_EACCES, "no enabled identity provider of this name has a client_id");
        service->record = *enabled(name);
        const auto entry = co_await metadata_.get(name, service->record.fields, nullptr);
        service->metadata = entry->metadata;
        if (!service->metadata.authorization_url.empty()) co_return known;
        if (entry->is_fetching) co_return unreachable(name).status;
        co_return make_status(pb::STATUS_EACCES,
                              str_cat("the provider ", name, " has no login page (authorization_endpoint)"));
    }

    Task<WebIdentity> redeem(LoginAttempt attempt, std::string code) {
        LoginService service;
        const pb::Status status = co_await find_login_service(attempt.provider, &service);
        if (status.code() != pb::STATUS_OK) co_return refused(status.code(), status.message());
        const Json::Value& provider = service.record.fields;
        const std::string secret =
            keeper_.options().key.open_secret(attempt.provider, "", service.record.sealed).value_or("");
        Json::Value tokens;
        std::string error;
        try {
            tokens = co_await redeem_code(outside_, provider, service.metadata, secret, attempt, code);
        } catch (const std::runtime_error& failure) {
            co_return refused(pb::STATUS_EPERM, str_cat("the provider did not confirm the login: ", failure.what()));
        }
        std::optional<Jwt> token = Jwt::parse(json_string(tokens, "id_token").value_or(""), &error);
        if (!token) co_return refused(pb::STATUS_EPERM, error);
        if (!token->has_audience(provider["client_id"]) || !same_secret(token->text_claim("nonce"), attempt.nonce))
            co_return refused(pb::STATUS_EPERM, "the ID token belongs to another login: its audience or nonce differs");
        if (const std::string problem = problem_with_audiences(*token, provider); !problem.empty())
            co_return refused(pb::STATUS_EPERM, problem);
        const std::string access_token = json_string(tokens, "access_token").value_or("");
        const pb::Status completed = co_await complete_claims(service, access_token, &*token);
        if (completed.code() != pb::STATUS_OK) co_return refused(completed.code(), completed.message());
        co_return co_await verify_at(attempt.provider, *token);
    }

    // An ID token need only name the subject (OpenID Connect Core, section 5.4). A login can do without the user's
    // name, but not without a rule's claim, which may select a Deny.
    Task<pb::Status> complete_claims(const LoginService& service, std::string access_token, Jwt* token) {
        const Json::Value& provider = service.record.fields;
        const auto has_claims = [token](const ClaimRule& rule) { return rule.can_decide(token->claims); };
        const bool can_decide = std::ranges::all_of(ClaimRule::all_of(provider), has_claims) &&
                                omitted_rule_claim(provider, *token).empty();
        const bool has_name = token->claims.isMember("preferred_username") || token->claims.isMember("email");
        if ((can_decide && has_name) || service.metadata.userinfo_url.empty() || access_token.empty())
            co_return pb::Status();
        Json::Value info;
        try {
            info = co_await fetch_user_info(outside_, provider, service.metadata.userinfo_url, access_token);
        } catch (const std::runtime_error& failure) {
            if (can_decide) co_return pb::Status();
            co_return make_status(pb::STATUS_UNAVAILABLE, str_cat("cannot fetch the user's claims: ", failure.what()));
        }
        if (json_string(info, "sub") != token->text_claim("sub"))
            co_return make_status(pb::STATUS_EPERM, "the provider's UserInfo is about another subject (sub)");
        token->add_user_info(std::move(info));
        co_return pb::Status();
    }

    event_base* const loop_;
    OutsideClient outside_;  // Its own threads, so that slow webhooks cannot delay a login.
    Gatekeeper& keeper_;
    const Directory& directory_;
    MetadataCache metadata_;
    Enrollment enrollment_{keeper_, false};
    Enrollment owners_{keeper_, true};
    UserUpkeep upkeep_{keeper_};
    Signer hasher_{random_bytes(kKeyBytes)};
    std::unordered_map<std::string, Exchanged> exchanged_;  // By the hash of the bearer token.
    std::list<Task<>> redemptions_;
    std::list<Task<>> checks_;
    std::map<std::string, Task<>> keepings_;  // By the name of the user.
};

}  // namespace

std::unique_ptr<IdentityProviders> make_providers(event_base* loop, Gatekeeper& keeper) {
    return std::make_unique<Providers>(loop, keeper);
}

}  // namespace sandstore::oidc
