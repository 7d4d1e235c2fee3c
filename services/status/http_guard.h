// Who may see what over HTTP. The server asks before it answers anything but probes and the page's own files; in a node
// with identities services/access/web_gate.h answers.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "net/http_head.h"
#include "services/status/http_answers.h"

namespace sandstore {

struct WebRequest {
    HttpHead head;
    std::string path;  // Without the query.
    std::string body;
    std::string remote;  // "10.0.0.7:41234"
    bool secure = false;
};

// Called once, now or later: with the guard's own answer, or with none when the server may give its.
using WebDone = std::function<void(std::optional<HttpAnswerText>)>;
using HttpGuard = std::function<void(WebRequest request, WebDone done)>;

}  // namespace sandstore
