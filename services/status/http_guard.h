// Who may see what over HTTP. The server asks before it answers anything but probes and the page's own files; in a node
// with identities services/access/web_gate.h answers.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "net/http/http_head.h"
#include "services/status/http_answers.h"

namespace sandstore {

// Called once, now or later: with the guard's own answer, or with none when the server may give its.
using WebDone = std::function<void(std::optional<HttpAnswerText>)>;

// A call of the cluster API. The guard runs it, so that the audit log says how it ended.
struct WebWork {
    std::string action;  // The right that it takes. Empty: none.
    std::string resource;
    std::function<void(std::string access_key, WebDone done)> run;  // With the key that was proven, if any.
};

struct WebRequest {
    HttpHead head;
    std::string path;  // Without the query.
    std::string body;
    std::string remote;  // "10.0.0.7:41234"
    bool secure = false;
    std::optional<WebWork> work = {};
    // Many requests already wait for the guard, which must answer this one at once unless its credentials are valid.
    bool is_crowded = false;
};

class HttpApi {
 public:
    virtual ~HttpApi() = default;
    virtual std::optional<WebWork> work_of(const WebRequest& request) = 0;  // Nothing: the path is not its own.
    virtual std::string s3_origin(const WebRequest& request) const = 0;     // "http://host:9000", or empty.
};

using HttpGuard = std::function<void(WebRequest request, WebDone done)>;

}  // namespace sandstore
