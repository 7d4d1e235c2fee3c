#include "services/access/web_sessions.h"

#include <algorithm>
#include <utility>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/access/session_token.h"

namespace sandstore {
namespace {

constexpr uint64_t kSessionPatienceUs = 10'000'000;  // For an election in the root group.
constexpr uint64_t kLogoutAttemptUs = 2'000'000;
constexpr uint64_t kLogoutPauseUs = 200'000;
constexpr size_t kUnstoredLogoutsMax = 1024;
constexpr std::string_view kSessionUnknown =
    "this node cannot reach a majority, so it cannot check the session: try another node";

}  // namespace

WebSessions::WebSessions(DelayedCalls::Sleep sleep, Dispatcher& dispatcher, Options options)
    : dispatcher_(dispatcher),
      options_(std::move(options)),
      timers_(std::move(sleep)),
      own_cache_(dispatcher, std::bind_front(&DelayedCalls::after, &timers_)),
      cache_(options_.cache != nullptr ? *options_.cache : own_cache_) {}

// --- Cookies: ID.ACCESS_KEY.SIGNATURE, in hexadecimal digits, except for a session token

std::string WebSessions::root_secret(std::string_view access_key, size_t secret) const {
    if (options_.key) {
        if (AccessKey root = options_.key->accepted().at(secret).root(); root.id == access_key) return root.secret;
    }
    const auto found = std::ranges::find(options_.root_keys, access_key, &AccessKey::id);
    return found == options_.root_keys.end() ? "" : found->secret;
}

std::string WebSessions::sign(std::string_view use, const std::string& access_key, uint64_t id, size_t secret) const {
    const std::string shared = options_.key ? options_.key->accepted().at(secret).for_sessions() : options_.secret();
    Signer signer(shared + root_secret(access_key, secret));
    return to_hex(signer.sign(str_cat("web session ", use, " ", id, " ", access_key)));
}

// Cookies ignore ports, and one machine may serve several clusters.
std::string WebSessions::cookie_name(size_t secret) const {
    constexpr size_t kDigits = 8;
    return "sandstore-" + sign("name", "", 0, secret).substr(0, kDigits);
}

std::string WebSessions::cookie_line(std::string_view value, uint64_t lifetime_us, bool over_tls) const {
    return str_cat("Set-Cookie: ", cookie_name(), "=", value, "; Path=/; Max-Age=", lifetime_us / 1'000'000,
                   "; HttpOnly; SameSite=Strict", over_tls ? "; Secure" : "", "\r\n");
}

std::optional<WebSessions::Session> WebSessions::parse(std::string_view cookie_header) const {
    if (cookie_header.empty()) return std::nullopt;
    const size_t secrets = options_.key ? options_.key->accepted().size() : 1;
    for (size_t secret = 0; secret < secrets; ++secret) {
        if (std::optional<Session> session = parse_with(cookie_header, secret)) return session;
    }
    return std::nullopt;
}

std::optional<WebSessions::Session> WebSessions::parse_with(std::string_view cookie_header, size_t secret) const {
    const std::string all = str_cat("; ", cookie_header, ";");
    const std::string name = str_cat("; ", cookie_name(secret), "=");
    const size_t found = all.find(name);
    if (found == std::string::npos) return std::nullopt;
    const size_t begin = found + name.size();
    const std::string_view value = std::string_view(all).substr(begin, all.find(';', begin) - begin);
    const size_t first = value.find('.'), last = value.rfind('.');
    if (first != 2 * sizeof(uint64_t) || last == first) return std::nullopt;
    const uint64_t id = from_big_endian(from_hex(value.substr(0, first)).value_or(""));
    const std::string_view key = value.substr(first + 1, last - first - 1);
    const std::string access_key = is_session_token(key) ? std::string(key) : from_hex(key).value_or("");
    if (!same_secret(value.substr(last + 1), sign("cookie", access_key, id, secret))) return std::nullopt;
    const uint64_t wall_us = dispatcher_.wall_us();
    if (std::max(wall_us, id) - std::min(wall_us, id) >= kWebSessionUs) return std::nullopt;
    return Session{access_key, sign("csrf", access_key, id, secret), id};
}

std::string WebSessions::open(const std::string& access_key, bool over_tls, std::string* csrf_token) {
    last_id_ = std::max({dispatcher_.wall_us(), last_id_ + 1, lowest_session_id(cache_.directory(), access_key)});
    *csrf_token = sign("csrf", access_key, last_id_);
    return cookie_line(
        str_cat(to_hex(big_endian(last_id_)), ".", is_session_token(access_key) ? access_key : to_hex(access_key), ".",
                sign("cookie", access_key, last_id_)),
        kWebSessionUs, over_tls);
}

// --- Checking

bool WebSessions::has_ended(const std::string& access_key, uint64_t id) const {
    return is_logged_out(cache_.directory(), access_key, id) ||
           std::ranges::count(closing_, Logout{access_key, id}, &Closing::logout) > 0;
}

void WebSessions::refresh(std::string_view cookie_header, Done done) {
    const std::optional<Session> session = parse(cookie_header);
    if (!session || cache_.is_fresh()) return done({});
    const bool has_key = !root_secret(session->access_key).empty() ||
                         cache_.directory().find("keys", session->access_key) != nullptr ||
                         (is_session_token(session->access_key) && cache_.directory().version() != 0);
    if (has_key && cache_.is_cut_off()) return done({});
    cache_.renew(has_key ? 0 : kSessionPatienceUs, [has_key, done = std::move(done)](bool known) {
        done(known || has_key ? pb::Status() : make_status(pb::STATUS_UNAVAILABLE, kSessionUnknown));
    });
}

const WebSessions::Session* WebSessions::find(std::string_view cookie_header) {
    found_ = parse(cookie_header);
    return found_ && !has_ended(found_->access_key, found_->id) ? &*found_ : nullptr;
}

void WebSessions::confirm(const std::string& access_key, uint64_t id, Done done) {
    const auto decide = [this, access_key, id, done = std::move(done)](bool known) {
        if (has_ended(access_key, id)) return done(make_status(pb::STATUS_EPERM, kLoggedOut));
        done(known ? pb::Status() : make_status(pb::STATUS_UNAVAILABLE, kSessionUnknown));
    };
    if (cache_.is_fresh()) return decide(true);
    cache_.renew(kSessionPatienceUs, decide);
}

// --- Logging out. All waiting logouts share one log entry, so they cannot crowd out other changes of the identities.

void WebSessions::close(std::string_view cookie_header, Done done) {
    const Session* session = find(cookie_header);
    if (session == nullptr) return done({});
    if (closing_.size() >= kUnstoredLogoutsMax)
        return done(make_status(pb::STATUS_UNAVAILABLE, "the session has not ended: too many concurrent logouts"));
    closing_.push_back(
        {{session->access_key, session->id}, dispatcher_.now_us() + kSessionPatienceUs, std::move(done)});
    if (closing_.size() == 1) store_logouts();
}

void WebSessions::store_logouts() {
    cache_.renew(0, [this](bool known) {
        if (!known) return retry_logouts("this node cannot reach a majority");
        std::vector<Logout> logouts(closing_.size());
        std::ranges::transform(closing_, logouts.begin(), &Closing::logout);
        const auto on_reply = [this, count = logouts.size()](const pb::Status& status, const Message&) {
            if (status.code() != pb::STATUS_OK) return retry_logouts(status.message());
            stored_ = count;
            timers_.after(DirectoryCache::kKnownEverywhereUs, [this] { finish_logouts(); });
        };
        pb::Mutation mutation;
        *mutation.mutable_change_identities() = plan_logouts(cache_.directory(), logouts, dispatcher_.wall_us());
        ask_first_group(dispatcher_, message_of(std::move(mutation)), kLogoutAttemptUs, on_reply);
    });
}

void WebSessions::retry_logouts(std::string_view why) {
    std::vector<Done> late;
    for (Closing& closing : closing_) {
        if (closing.done && closing.until_us <= dispatcher_.now_us()) late.push_back(std::exchange(closing.done, {}));
    }
    const uint64_t wall_us = dispatcher_.wall_us();
    std::erase_if(closing_,
                  [wall_us](const Closing& one) { return !one.done && one.logout.id + kWebSessionUs < wall_us; });
    if (!closing_.empty()) timers_.after(kLogoutPauseUs, [this] { store_logouts(); });
    for (const Done& done : late) {
        done(make_status(pb::STATUS_UNAVAILABLE,
                         str_cat("the session has ended on this node, but not yet on the others: ", why)));
    }
}

void WebSessions::finish_logouts() {
    const auto end = closing_.begin() + static_cast<ptrdiff_t>(std::exchange(stored_, 0));
    const std::vector<Closing> finished(closing_.begin(), end);
    closing_.erase(closing_.begin(), end);
    if (!closing_.empty()) store_logouts();
    for (const Closing& closing : finished) {
        if (closing.done) closing.done({});
    }
}

}  // namespace sandstore
