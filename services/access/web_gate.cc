#include "services/access/web_gate.h"

#include <algorithm>
#include <cstdlib>

#include "net/http/browsers.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"

namespace sandstore {
namespace {

constexpr std::string_view kBearer = "Bearer ";
constexpr std::string_view kAccess = "/access/";
constexpr size_t kPathBytesNoted = 256;

HttpAnswerText refusal_of(const pb::Status& status) {
    HttpAnswerText answer = error_answer(503, status.message());
    if (status.code() == pb::STATUS_EPERM) {
        answer.code = 401;
        answer.headers = "WWW-Authenticate: Bearer realm=\"Sandstore\"\r\n";
    } else if (status.code() == pb::STATUS_EACCES) {
        answer.code = 403;
    } else {
        if (status.code() == pb::STATUS_RESOURCE_EXHAUSTED) answer.code = 429;
        answer.headers = str_cat("Retry-After: ", status.retry_after_ms() / 1000 + 1, "\r\n");
    }
    return answer;
}

HttpAnswerText crowded_answer() {
    return refusal_of(make_status(pb::STATUS_UNAVAILABLE, "too many concurrent requests"));
}

bool only_reads(const WebRequest& request) {
    return request.head.first == "GET" || request.head.first == "HEAD";
}

Need need_of(const WebRequest& request) {
    Need need{{}, !only_reads(request)};
    need.door = "cluster";
    if (!request.work) {
        need.rights.push_back(
            {request.path == "/session" || only_reads(request) ? "cluster:GetStatus" : "cluster:Internal"});
    } else if (!request.work->action.empty()) {
        need.rights.push_back({request.work->action, request.work->resource});
    }
    return need;
}

pb::Status outcome_of(const HttpAnswerText& answer) {
    if (answer.code < 300) return {};
    return make_status(answer.code < 500 ? pb::STATUS_EINVAL : pb::STATUS_UNAVAILABLE, str_cat("HTTP ", answer.code));
}

pb::AccessCall call_in(const WebRequest& request) {
    const std::string path = request.path.substr(kAccess.size());
    pb::AccessCall call;
    call.set_method(only_reads(request) ? "GET" : request.head.first);
    call.set_path(percent_decode(path, false).value_or(path));
    call.set_json(request.body);
    return call;
}

}  // namespace

WebGate::WebGate(std::shared_ptr<Gatekeeper> keeper, std::shared_ptr<WebSessions> sessions)
    : keeper_(std::move(keeper)), sessions_(std::move(sessions)) {}

void WebGate::take(WebRequest asked, WebDone done) {
    Guest guest(asked.remote, asked.secure);
    guest.subject = asked.path.substr(0, kPathBytesNoted);
    guest.route = str_cat("http ", asked.head.first, " ", guest.subject);
    const auto visit = std::make_shared<Visit>(Visit{std::move(asked), std::move(done), std::move(guest)});
    const WebRequest& request = visit->request;
    if (request.path == "/session" && request.head.first == "POST") {
        // No form of another site can send a header: so none logs this browser in as somebody else.
        if (request.head.csrf_token.empty())
            return visit->done(error_answer(403, "a login requires an X-CSRF-Token header (any value)"));
        std::string error;
        const std::optional<Json::Value> body = parse_json(request.body, &error);
        if (!body || !body->isObject())
            return visit->done(error_answer(400, "expected a JSON object with access_key and secret_key"));
        return log_in(visit,
                      {json_string(*body, "access_key").value_or(""), json_string(*body, "secret_key").value_or("")});
    }
    if (request.head.authorization.starts_with(kBearer)) {
        const std::string both = request.head.authorization.substr(kBearer.size());
        return log_in(visit, {both.substr(0, both.find(':')), both.substr(both.find(':') + 1)});
    }
    // SameSite does not keep the cookie from pages on other ports of this host, such as uploaded ones.
    const bool is_foreign = is_cross_origin_fetch(request.head.fetch_site);
    if (const WebSessions::Session* session = is_foreign ? nullptr : sessions_->find(request.head.cookie)) {
        visit->csrf_token = session->csrf_token;
        visit->guest.access_key = session->access_key;
        if (!only_reads(request) && !same_secret(request.head.csrf_token, session->csrf_token)) {
            const pb::Status forged =
                make_status(pb::STATUS_EACCES, "the session's X-CSRF-Token is missing or invalid");
            keeper_->note(visit->guest, request.head.first, forged);
            return visit->done(refusal_of(forged));
        }
    } else if (request.path == "/session") {  // The page asks whether it has to log in: that is no attempt.
        return visit->done(answer_session(*visit, ""));
    } else if (keeper_->options().required) {
        const pb::Status nobody = make_status(
            pb::STATUS_EPERM, "authentication required: log in at /, or send Authorization: Bearer KEY:SECRET");
        keeper_->note(visit->guest, request.head.first, nobody);
        return visit->done(refusal_of(nobody));
    } else if (request.is_crowded) {
        return visit->done(crowded_answer());
    }
    serve(visit);
}

void WebGate::log_in(const std::shared_ptr<Visit>& visit, AccessKey shown) {
    if (shown.id.empty()) return visit->done(refusal_of(make_status(pb::STATUS_EPERM, "the access key is missing")));
    visit->guest.access_key = shown.id;
    const auto proof = [shown](const std::string& secret) { return same_secret(secret, shown.secret); };
    if (visit->request.is_crowded && !keeper_->accepts(visit->guest, proof)) return visit->done(crowded_answer());
    keeper_->log_in(visit->guest, proof, Gatekeeper::kPatienceUs, [this, visit](const pb::Status& status) {
        if (status.code() != pb::STATUS_OK) return visit->done(refusal_of(status));
        serve(visit);
    });
}

void WebGate::serve(const std::shared_ptr<Visit>& visit) {
    const WebRequest& request = visit->request;
    const std::string id = str_cat("http-", ++requests_);
    if (request.path.starts_with(kAccess)) {
        return keeper_->call(visit->guest, call_in(request), id, Gatekeeper::kPatienceUs,
                             [visit](const pb::Status& refusal, pb::AccessReply reply) {
                                 if (refusal.code() != pb::STATUS_OK) return visit->done(refusal_of(refusal));
                                 visit->done(HttpAnswerText{static_cast<int>(reply.code()), kJsonType,
                                                            std::move(*reply.mutable_json())});
                             });
    }
    const bool is_session = request.path == "/session";
    if (is_session && request.head.first == "DELETE") return visit->done(answer_session(*visit, ""));
    const Need need = need_of(request);
    const auto decide = [this, visit, need, id, is_session](bool known) {
        // A session needs no permission. Like the status, it is granted by the last known identities.
        Need needed = need;
        if (is_session) needed.rights.clear();
        Pass pass = keeper_->admit(visit->guest, needed, visit->request.body.size(), known || is_session);
        pass.event.operation = visit->request.head.first;
        pass.event.subject = visit->guest.subject;
        pass.event.request = id;
        if (pass.ok() && visit->request.work) {
            return visit->request.work->run(
                visit->guest.access_key, [this, visit, pass](std::optional<HttpAnswerText> answer) {
                    keeper_->finish(pass, outcome_of(answer.value()), answer.value().body.size());
                    visit->done(std::move(answer));
                });
        }
        const pb::Status status = pass.status;
        const std::string user = pass.event.user;
        keeper_->finish(std::move(pass), status);
        if (status.code() != pb::STATUS_OK) return visit->done(refusal_of(status));
        visit->done(is_session ? std::optional(answer_session(*visit, user)) : std::nullopt);
    };
    keeper_->await_identities(visit->guest, need, is_session ? 0 : Gatekeeper::kPatienceUs, decide);
}

HttpAnswerText WebGate::answer_session(Visit& visit, const std::string& user) {
    HttpAnswerText answer{200, kJsonType, ""};
    const WebRequest& request = visit.request;
    if (request.head.first == "DELETE") {
        answer.headers = sessions_->close(visit.csrf_token.empty() ? "" : request.head.cookie, request.secure);
        visit.csrf_token.clear();
    } else if (request.head.first == "POST") {
        answer.headers = sessions_->open(visit.guest.access_key, request.secure, &visit.csrf_token);
    }
    Json::Value json;
    json["identities"] = keeper_->options().required ? "required" : "optional";
    json["open_to_all"] = !keeper_->options().required;
    if (!user.empty()) json["user"] = user;
    if (!visit.csrf_token.empty()) json["csrf_token"] = visit.csrf_token;
    answer.body = json_line(json) + "\n";
    return answer;
}

}  // namespace sandstore
