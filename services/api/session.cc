// /session: POST logs in with an access key and sets the cookie, GET tells who is logged in, and DELETE logs out.
// Any user can log in. With the cookie, every change needs the session's X-CSRF-Token too.
#include "runtime/text.h"
#include "services/access/records.h"
#include "services/api/calls.h"

namespace sandstore::api {
namespace {

// Unlike the other errors of this port, those of /session have a code, as under /api/.
HttpAnswerText with_code(HttpAnswerText answer, std::string_view code) {
    answer.body.insert(1, str_cat(R"("code": ")", code, R"(", )"));
    return answer;
}

HttpAnswerText session_error(cluster::ErrorCode code, std::string_view message) {
    return with_code(error_answer(code.http, message), code.name);
}

HttpAnswerText session_refusal(const pb::Status& status) {
    const std::string& name = pb::StatusCode_Name(status.code());
    const bool is_unknown = status.code() == pb::STATUS_EPERM;
    return with_code(refusal_of(status), is_unknown ? "Unauthorized" : name.substr(name.find('_') + 1));
}

// A session needs no permission. Like the status, it is granted by the last known identities.
Task<pb::Status> admit_session(RequestAccess& access, const RequestHead& head, size_t body_bytes) {
    co_await access.try_identities();
    Need need;
    need.changes = !head.only_reads();
    need.door = "cluster";
    co_return access.admit(need, body_bytes);
}

}  // namespace

Task<HttpAnswerText> ClusterApi::serve_session(RequestAccess& access, const RequestHead& head,
                                               const std::string& body) {
    const bool logs_in = head.method == "POST", logs_out = head.method == "DELETE";
    pb::Status status;
    if (logs_in) {
        // No form of another site can send a header, so none can log this browser in as somebody else.
        if (head.header("x-csrf-token").empty())
            co_return session_error(cluster::kAccessDenied, "a login requires an X-CSRF-Token header (any value)");
        std::string error;
        const Json::Value key = parse_json(body, &error).value_or(Json::Value());
        if (!key.isObject())
            co_return session_error(cluster::kInvalidArgument, "expected a JSON object with access_key and secret_key");
        ShownCredentials shown = ShownCredentials::of(json_string(key, "access_key").value_or(""),
                                                      json_string(key, "secret_key").value_or(""));
        status = co_await access.log_in(std::move(shown));
    } else if (logs_out || head.only_reads()) {
        status = co_await access.authenticate_web(*sessions, false);
    } else {
        HttpAnswerText refusal = session_error(s3::kMethodNotAllowed, "method not allowed; use GET, POST or DELETE");
        refusal.headers = "Allow: GET, POST, DELETE\r\n";
        co_return refusal;
    }
    std::string cookie;
    Json::Value json;
    const bool has_session = access.guest.session != 0;
    if (logs_out && (status.code() == pb::STATUS_OK || (has_session && status.code() == pb::STATUS_EPERM))) {
        const Awaited<pb::Status> closed;
        sessions->close(has_session ? head.header("cookie") : "", closed.callback());
        status = co_await closed;
        cookie = sessions->cleared_cookie(access.guest.secure);
    } else if (status.code() == pb::STATUS_OK && !access.guest.access_key.empty()) {
        if (options.keeper) status = co_await admit_session(access, head, body.size());
        if (access.pass) access.pass->event.request = next_request_id();
        json["user"] = access.pass ? access.pass->event.user : std::string(kRootUser);
        if (logs_in && status.code() == pb::STATUS_OK)
            cookie = sessions->open(access.guest.access_key, access.guest.secure, &access.csrf_token);
        if (!access.csrf_token.empty()) json["csrf_token"] = access.csrf_token;
    }
    json["identities"] = !options.keeper ? "off" : options.keeper->options().required ? "required" : "optional";
    json["open_to_all"] = options.keeper ? !options.keeper->options().required : open_to_all;
    HttpAnswerText answer{200, kJsonType, json_line(json) + "\n"};
    if (status.code() != pb::STATUS_OK) answer = session_refusal(status);
    answer.headers += cookie;
    co_return answer;
}

}  // namespace sandstore::api
