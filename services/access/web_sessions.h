// The web console's login sessions. A session stands for an access key, belongs to one node and ends when that node
// stops. Its cookie is hidden from scripts and is not sent by other sites.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "net/tls/signer.h"
#include "runtime/dispatcher.h"

namespace sandstore {

class WebSessions {
 public:
    static constexpr uint64_t kSessionUs = uint64_t{12} * 3'600'000'000;
    static constexpr size_t kSessionsMax = 1024;

    struct Session {
        std::string access_key;
        std::string csrf_token;  // Required with every request that is not a GET or HEAD.
        uint64_t until_us = 0;
    };

    explicit WebSessions(Dispatcher& dispatcher);

    // Returns the session that a Cookie header names, or null. It is valid until the next open() or close().
    const Session* find(std::string_view cookie_header);
    // Both return the Set-Cookie line for the response. The caller of open() has verified the key.
    std::string open(const std::string& access_key, bool over_tls, std::string* csrf_token);
    std::string close(std::string_view cookie_header, bool over_tls);

 private:
    std::string id_in(std::string_view cookie_header);
    std::string cookie_line(std::string_view value, uint64_t lifetime_us, bool over_tls) const;

    Dispatcher& dispatcher_;
    const std::string cookie_name_;  // Cookies ignore ports, and one machine may run several nodes.
    Signer blind_;                   // Keeps the time of a lookup from revealing anything about a cookie.
    std::map<std::string, Session> sessions_;
};

}  // namespace sandstore
