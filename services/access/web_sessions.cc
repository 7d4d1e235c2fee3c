#include "services/access/web_sessions.h"

#include <algorithm>

#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore {

WebSessions::WebSessions(Dispatcher& dispatcher)
    : dispatcher_(dispatcher),
      cookie_name_(str_cat("sandstore-", dispatcher.node_id())),
      blind_(random_bytes(kKeyBytes)) {}

std::string WebSessions::id_in(std::string_view cookie_header) {
    const std::string all = str_cat("; ", cookie_header, ";");
    const std::string name = str_cat("; ", cookie_name_, "=");
    const size_t found = all.find(name);
    if (found == std::string::npos) return "";
    const size_t begin = found + name.size();
    return blind_.sign(all.substr(begin, all.find(';', begin) - begin));
}

std::string WebSessions::cookie_line(std::string_view value, uint64_t lifetime_us, bool over_tls) const {
    return str_cat("Set-Cookie: ", cookie_name_, "=", value, "; Path=/; Max-Age=", lifetime_us / 1'000'000,
                   "; HttpOnly; SameSite=Strict", over_tls ? "; Secure" : "", "\r\n");
}

const WebSessions::Session* WebSessions::find(std::string_view cookie_header) {
    const auto found = sessions_.find(id_in(cookie_header));
    return found != sessions_.end() && dispatcher_.now_us() < found->second.until_us ? &found->second : nullptr;
}

std::string WebSessions::open(const std::string& access_key, bool over_tls, std::string* csrf_token) {
    // A user who logs in again and again evicts their own sessions first.
    const auto worth = [&](const auto& entry) {
        return std::pair(entry.second.access_key != access_key, entry.second.until_us);
    };
    const uint64_t now_us = dispatcher_.now_us();
    std::erase_if(sessions_, [now_us](const auto& entry) { return entry.second.until_us <= now_us; });
    if (sessions_.size() >= kSessionsMax) sessions_.erase(std::ranges::min_element(sessions_, {}, worth));
    const std::string cookie = to_hex(random_bytes(kKeyBytes));
    *csrf_token = to_hex(random_bytes(kKeyBytes));
    sessions_[blind_.sign(cookie)] = {access_key, *csrf_token, now_us + kSessionUs};
    return cookie_line(cookie, kSessionUs, over_tls);
}

std::string WebSessions::close(std::string_view cookie_header, bool over_tls) {
    sessions_.erase(id_in(cookie_header));
    return cookie_line("", 0, over_tls);
}

}  // namespace sandstore
