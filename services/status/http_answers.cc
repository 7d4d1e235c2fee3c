#include "services/status/http_answers.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <set>

#include "runtime/text.h"
#include "services/status/feed_status.h"
#include "services/status/health.h"
#include "services/status/history_json.h"
#include "services/status/host_checks.h"
#include "services/status/maintenance.h"
#include "services/status/problems.h"
#include "services/status/readiness.h"
#include "services/status/restart_check.h"
#include "services/status/rollout.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

constexpr int kPreconditionFailed = 412, kServiceUnavailable = 503;
constexpr uint32_t kSecondsMax = 600, kSecondsUsual = 300;
constexpr uint32_t kEventsMax = 256, kEventsUsual = 100;

std::string json_text(std::string_view text) {
    std::string out = "\"";
    for (char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        if (static_cast<unsigned char>(c) < ' ') {
            out += ' ';
        } else {
            out += c;
        }
    }
    return out + "\"";
}

HttpAnswerText text_answer(int code, std::string body) {
    return {code, kTextType, std::move(body)};
}

HttpAnswerText json_answer(std::string body) {
    return {200, kJsonType, std::move(body)};
}

// The first line is the verdict; warnings follow.
HttpAnswerText verdict_answer(const Verdict& verdict, const pb::ClusterStatus& status, int code_of_no) {
    std::string text = verdict.why + "\n";
    for (const std::string& warning : warnings(status)) str_append(&text, "warning: ", warning, "\n");
    return text_answer(verdict.yes ? 200 : code_of_no, std::move(text));
}

// The `problems` are shown, but never make the node unready.
HttpAnswerText ready_answer(const std::vector<ReadyCheck>& checks, const QueryParameters& query,
                            const std::vector<Problem>& problems = {}) {
    std::set<std::string_view> excluded;
    const auto [first, last] = query.equal_range("exclude");
    for (auto name = first; name != last; ++name) excluded.insert(name->second);
    std::string text, why;
    for (const ReadyCheck& check : checks) {
        const bool counts = !excluded.contains(check.name);
        str_append(&text,
                   check.warns    ? "[!] "
                   : check.passed ? "[+] "
                                  : "[-] ",
                   check.name, ": ", check.detail, counts ? "" : " (excluded)", "\n");
        if (!check.passed && counts && why.empty()) why = check.detail;
    }
    text += problems_text(problems, "");
    const bool verbose = query.contains("verbose");
    if (why.empty()) return text_answer(200, verbose ? text + "ready\n" : "ok\n");
    return text_answer(kServiceUnavailable, verbose ? text + "not ready\n" : why + "\n");
}

std::vector<ReadyCheck> ready_checks_of(const pb::ClusterStatus* local_status, const std::string& error) {
    if (local_status == nullptr) return {{"status", false, error}};
    if (local_status->status().code() != pb::STATUS_OK) return {{"status", false, local_status->status().message()}};
    if (local_status->nodes().empty()) return {{"status", false, "the node did not report its status"}};
    return ready_checks(local_status->nodes(0));
}

HttpAnswerText readyz(const pb::ClusterStatus& status, const std::string& self, const QueryParameters& query) {
    if (!query.contains("rollout")) {
        const pb::NodeStatus& node = status.nodes().empty() ? pb::NodeStatus::default_instance() : status.nodes(0);
        return ready_answer(ready_checks_of(&status, ""), query, known_feed_problems(node));
    }
    const auto own = std::ranges::find(status.nodes(), self, &pb::NodeStatus::id);
    if (own == status.nodes().end()) return ready_answer({{"status", false, "the node is still starting"}}, query);
    std::vector<ReadyCheck> checks = ready_checks(*own);
    const std::string hold = rollout_hold(status, self);
    checks.push_back({"rollout", hold.empty(), hold.empty() ? "ok" : hold});
    return ready_answer(checks, query);
}

// The supervisor gives new connections to the nodes that are ready, so the host is ready while one of them is.
HttpAnswerText host_readyz(const pb::ClusterStatus& status, const std::string& self, const QueryParameters& query) {
    const auto own = std::ranges::find(status.nodes(), self, &pb::NodeStatus::id);
    if (own == status.nodes().end()) return readyz(status, self, query);
    const pb::NodeStatus* best = nullptr;
    size_t drives = 0;
    size_t ready = 0;
    std::string reasons;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.host() != own->host()) continue;
        ++drives;
        const std::vector<ReadyCheck> checks = ready_checks(node);
        if (!node.up() || ready_answer(checks, query).code == kServiceUnavailable) {
            str_append(&reasons, "; ", node.id(), ": ", not_ready(node));
            continue;
        }
        ++ready;
        if (best == nullptr) best = &node;
    }
    if (best == nullptr) best = &*own;
    std::vector<ReadyCheck> checks = ready_checks(*best);
    checks.push_back({"drives", true, str_cat(ready, " of ", drives, " are ready", reasons), ready < drives});
    if (query.contains("rollout")) {
        const std::string hold = rollout_hold(status, best->id(), true);
        checks.push_back({"rollout", hold.empty(), hold.empty() ? "ok" : hold});
    }
    std::vector<Problem> problems;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.host() == own->host()) std::ranges::move(known_feed_problems(node), std::back_inserter(problems));
    }
    return ready_answer(checks, query, problems);
}

HttpAnswerText readyz_failure(const std::string& error, const QueryParameters& query) {
    return ready_answer(ready_checks_of(nullptr, error), query);
}

// People stop hosts, so a node that may be stopped also says if its host may not.
Verdict maintenance_verdict(const pb::ClusterStatus& status, const std::string& self, bool of_host) {
    const std::string host = host_label_of(status, self);
    if (of_host && host.empty())
        return {false, str_cat(self, " has no --host, so it is not known which nodes stop with it")};
    if (of_host) return host_may_be_restarted(status, host);
    Verdict verdict = may_be_restarted(status, self);
    if (!verdict.yes || host.empty()) return verdict;
    const Verdict whole = host_may_be_restarted(status, host);
    if (!whole.yes) str_append(&verdict.why, "\nwarning: do not stop all of host ", host, ": ", whole.why);
    return verdict;
}

HttpAnswerText health(const pb::ClusterStatus& status, const std::string& self, const QueryParameters& query) {
    if (const auto asked = query.find("maintenance"); asked != query.end())
        return verdict_answer(maintenance_verdict(status, self, asked->second == "host"), status, kPreconditionFailed);
    const std::string margin = margin_text(status);
    const ClusterHealth verdict = health_of(status);
    const Verdict survives = survives_node_loss(status);
    const bool passes = verdict.passes && (survives.yes || !query.contains("fault-tolerant"));
    return text_answer(
        passes ? 200 : kServiceUnavailable,
        str_cat(verdict.summary, "\n", problems_text(verdict.problems, verdict.summary),
                margin.empty() ? "" : margin + "\n", survives.why == verdict.summary ? "" : survives.why + "\n"));
}

HttpAnswerText host_health(const pb::ClusterStatus& status, const std::string& self, const QueryParameters& query) {
    if (!query.contains("maintenance")) return health(status, self, query);
    return verdict_answer(own_host_may_be_restarted(status, self), status, kPreconditionFailed);
}

HttpAnswerText health_failure(const std::string& error, const QueryParameters& query) {
    return text_answer(query.contains("maintenance") ? kPreconditionFailed : kServiceUnavailable, error + "\n");
}

HttpAnswerText status_answer(const pb::ClusterStatus& status, const std::string&, const QueryParameters&) {
    return json_answer(status_json_text(status));
}

HttpAnswerText history_answer(const pb::ClusterStatus& status, const std::string&, const QueryParameters&) {
    return json_answer(history_json_text(status));
}

HttpAnswerText events_answer(const pb::ClusterStatus& status, const std::string&, const QueryParameters&) {
    return json_answer(events_json_text(status));
}

HttpAnswerText overview_answer(const pb::ClusterStatus& status, const std::string& self, const QueryParameters&) {
    return json_answer(overview_json_text(status, self));
}

constexpr StatusRoute kRoutes[] = {
    {"/readyz", true, readyz, readyz_failure, host_readyz},
    {"/healthz", true, readyz, readyz_failure, host_readyz},
    {"/health", false, health, health_failure, host_health},
    {"/status", false, status_answer},
    {"/history", false, history_answer},
    {"/events", false, events_answer},
    {"/overview", false, overview_answer},
};

// A whole number of the query, at most `most`; `usual` when it is not given.
bool number_of(const QueryParameters& query, const std::string& name, uint32_t usual, uint32_t most, uint32_t* value,
               std::string* error) {
    const auto found = query.find(name);
    *value = usual;
    if (found == query.end()) return true;
    const std::string& text = found->second;
    const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), *value);
    if (problem == std::errc() && end == text.data() + text.size() && *value <= most) return true;
    *error = str_cat(name, " must be a number from 0 to ", most);
    return false;
}

}  // namespace

HttpAnswerText error_answer(int code, std::string_view error) {
    return {code, kJsonType, str_cat("{\"error\": ", json_text(error), "}\n")};
}

const StatusRoute* find_status_route(std::string_view path) {
    const auto found = std::ranges::find(kRoutes, path, &StatusRoute::path);
    return found == std::end(kRoutes) ? nullptr : &*found;
}

bool question_of(const StatusRoute& route, const QueryParameters& query, pb::ClusterStatusRequest* question,
                 std::string* error) {
    question->set_local(route.local && !query.contains("rollout"));
    const auto [first, last] = query.equal_range("exclude");
    for (auto name = first; name != last; ++name) {
        if (std::ranges::find(kReadyChecks, name->second) != std::end(kReadyChecks)) continue;
        *error = "unknown check in exclude; expected one of:";
        for (const std::string_view check : kReadyChecks) str_append(error, " ", check);
        return false;
    }
    uint32_t seconds = 0, events = 0;
    if (!number_of(query, "seconds", kSecondsUsual, kSecondsMax, &seconds, error)) return false;
    if (!number_of(query, "events", kEventsUsual, kEventsMax, &events, error)) return false;
    const bool overview = route.answer == overview_answer;
    if (overview || route.answer == history_answer) question->set_samples_max(seconds);
    if (overview || route.answer == events_answer) question->set_events_max(events);
    return true;
}

}  // namespace sandstore
