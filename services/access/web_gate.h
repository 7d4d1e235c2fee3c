// The gate of the HTTP port (services/status/http_guard.h). Programs send `Authorization: Bearer KEY:SECRET`. Browsers
// log in and get a cookie that no script can read and no other site can send; with it, whatever is not a GET needs the
// session's X-CSRF-Token as well.
//
//   POST /session {"access_key": ..., "secret_key": ...}   logs in      GET /session   who it is, and the token
//   DELETE /session                                        logs out     /access/...    access_api.h
//
// Sessions are this node's own and end with it. They stand for a key: when that goes, so do they.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "services/access/gatekeeper.h"
#include "services/status/http_guard.h"

namespace sandstore {

class WebGate {
 public:
    static constexpr uint64_t kSessionUs = uint64_t{12} * 3'600'000'000;
    static constexpr size_t kSessionsMax = 1024;

    explicit WebGate(std::shared_ptr<Gatekeeper> keeper);

    void take(WebRequest request, WebDone done);

 private:
    struct Session {
        std::string access_key;
        std::string csrf_token;
        uint64_t until_us = 0;
    };
    struct Visit {
        WebRequest request;
        WebDone done;
        Guest guest;
        std::string session = {};  // As sessions_ knows it. Empty: none.
    };

    void log_in(const std::shared_ptr<Visit>& visit, AccessKey shown);
    void serve(const std::shared_ptr<Visit>& visit);
    HttpAnswerText answer_session(Visit& visit, const std::string& user);
    std::string cookie_in(std::string_view header) const;

    const std::shared_ptr<Gatekeeper> keeper_;
    const std::string cookie_name_;  // Cookies know no ports, and several nodes may be on one machine.
    Signer blind_;                   // So that the time of looking for a session tells nothing of its cookie.
    std::map<std::string, Session> sessions_;
    uint64_t requests_ = 0;
};

}  // namespace sandstore
