// The gate of the HTTP port (services/status/http_guard.h). Programs send `Authorization: Bearer KEY:SECRET`. Browsers
// log in and get a cookie that no script can read and no other site can send; with it, whatever is not a GET needs the
// session's X-CSRF-Token as well.
//
//   POST /session {"access_key": ..., "secret_key": ...}   logs in      GET /session   who it is, and the token
//   DELETE /session                                        logs out     /access/...    access_api.h
//
// Any user can log in. A session (web_sessions.h) ends with its access key.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "services/access/gatekeeper.h"
#include "services/access/web_sessions.h"
#include "services/status/http_guard.h"

namespace sandstore {

class WebGate {
 public:
    WebGate(std::shared_ptr<Gatekeeper> keeper, std::shared_ptr<WebSessions> sessions);

    void take(WebRequest request, WebDone done);

 private:
    struct Visit {
        WebRequest request;
        WebDone done;
        Guest guest;
        std::string csrf_token = {};  // Of its session. Empty: it has none.
    };

    void log_in(const std::shared_ptr<Visit>& visit, AccessKey shown);
    void resume_session(const std::shared_ptr<Visit>& visit);
    void log_out(const std::shared_ptr<Visit>& visit);
    void serve(const std::shared_ptr<Visit>& visit);
    HttpAnswerText answer_session(Visit& visit, const std::string& user);

    const std::shared_ptr<Gatekeeper> keeper_;
    const std::shared_ptr<WebSessions> sessions_;
    uint64_t requests_ = 0;
};

}  // namespace sandstore
