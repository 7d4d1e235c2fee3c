#include "services/status/host_voice.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/http/route_table.h"
#include "services/status/host_checks.h"

namespace sandstore {
namespace {

constexpr LocalAddress kHostVoiceAddress{pb::ACTOR_HOST};
constexpr uint64_t kHostCallTimeoutUs = 2'000'000;  // Well within the timeout of a scrape.
constexpr uint64_t kHostCheckTimeoutUs = 10'000'000;
constexpr uint64_t kRolloutNoticeTimeoutUs = 200'000;
constexpr size_t kHostChecksMax = 256;
constexpr uint32_t kHostCallOk = 200;

void export_drive(MetricsRegistry& metrics, const MetricLabels& labels, bool is_up) {
    metrics.gauge("sandstore_drive_up", "On a host with a supervisor: whether the node of this drive responds.", labels)
        .set(is_up ? 1 : 0);
}

Message host_call_reply(std::string text = {}) {
    pb::AccessReply reply;
    reply.set_code(kHostCallOk);
    return message_of(std::move(reply), Payload(std::move(text)));
}

}  // namespace

std::string merge_metrics(const std::vector<std::string_view>& texts) {
    constexpr std::string_view kHelp = "# HELP ", kNextHelp = "\n# HELP ";
    std::map<std::string_view, std::vector<std::string_view>> families;
    size_t bytes = 0;
    for (std::string_view text : texts) {
        bytes += text.size();
        while (text.starts_with(kHelp)) {
            std::string_view family = text.substr(0, std::min(text.find(kNextHelp), text.size() - 1) + 1);
            text.remove_prefix(family.size());
            auto& parts = families[family.substr(0, family.find(' ', kHelp.size()))];
            for (int line = 0; line < 2 && !parts.empty(); ++line) take_item(&family, '\n');  // HELP and TYPE.
            parts.push_back(family);
        }
    }
    std::string merged;
    merged.reserve(bytes);
    for (const auto& [name, parts] : families) {
        for (const std::string_view part : parts) merged += part;
    }
    return merged;
}

HostVoice::HostVoice(Dispatcher& dispatcher, Options options)
    : dispatcher_(dispatcher), options_(std::move(options)), others_(options_.first_nodes) {
    others_.erase(dispatcher_.node_id());
    export_drive(dispatcher_.metrics(), {{"directory", options_.directory}}, true);
    dispatcher_.add_port(kHostVoiceAddress, this);
}

HostVoice::~HostVoice() {
    dispatcher_.add_port(kHostVoiceAddress, nullptr);
}

// Without a status, the nodes that were known last remain.
Task<> HostVoice::learn_nodes() {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    const Awaited<Message> answer;
    dispatcher_.ask(pb::ACTOR_STATUS, message_of(request), kHostCallTimeoutUs, answer.callback());
    const Message reply = co_await answer;
    if (reply->cluster_status().nodes().empty()) co_return;
    offline_ = offline_directories(reply->cluster_status());
    const pb::NodeStatus& self = reply->cluster_status().nodes(0);
    const pb::RaftConfiguration& members = self.raft().configuration();
    if (members.voters().empty()) co_return;
    others_ = members_of(members);
    std::erase_if(others_, [&](const std::string& id) {
        const std::string& host = profile_of(members, id).host();
        // A node that has never started has recorded no label.
        return id == self.id() || (host != self.host() && !(host.empty() && options_.first_nodes.contains(id)));
    });
}

Task<HostVoice::Replies> HostVoice::call_others(std::string path, uint64_t timeout_us) {
    co_await learn_nodes();
    if (others_.empty()) co_return Replies();
    pb::AccessCall call;
    call.set_path(std::move(path));
    const auto replies = std::make_shared<Replies>();
    const Awaited<bool> complete;
    const auto finish = complete.callback();
    for (const std::string& node : others_) {
        dispatcher_.ask({node, pb::ACTOR_HOST}, message_of(call), timeout_us,
                        [replies, node, finish, asked = others_.size()](Message reply) {
                            replies->emplace(node, std::move(reply));
                            if (replies->size() == asked) finish(true);
                        });
    }
    co_await complete;
    co_return std::move(*replies);
}

std::string HostVoice::own_metrics() const {
    return dispatcher_.metrics().render({{"drive", dispatcher_.node_id()}});
}

Task<std::string> HostVoice::metrics() {
    std::vector<std::string> texts{own_metrics()};  // Before any wait, which would make its clock seem wrong.
    const Replies replies = co_await call_others("metrics", kHostCallTimeoutUs);
    MetricsRegistry missing;
    for (const auto& [node, reply] : replies) {
        if (reply->access_reply().code() == kHostCallOk) {
            texts.push_back(reply.payload.to_string());
            continue;
        }
        const auto offline = offline_.find(node);
        export_drive(missing, {{"drive", node}, {"directory", offline == offline_.end() ? "" : offline->second}},
                     false);
    }
    texts.push_back(missing.render());
    co_return merge_metrics({texts.begin(), texts.end()});
}

Task<> HostVoice::check_next_starts() {
    if (!options_.check_next_start) co_return;
    Task<Replies> others = call_others("check", kHostCheckTimeoutUs);
    co_await options_.check_next_start();
    co_await std::move(others);
}

Task<> HostVoice::announce_rollout() {
    has_passed_rollout_ = true;
    co_await call_others("rollout", kRolloutNoticeTimeoutUs);
}

Task<> HostVoice::check_and_reply(ReplyTo caller) {
    if (options_.check_next_start) co_await options_.check_next_start();
    dispatcher_.reply(caller, kHostVoiceAddress, host_call_reply());
}

void HostVoice::handle(Message message) {
    const std::string& path = message->access_call().path();
    checks_.remove_if([](const Task<>& check) { return check.is_done(); });
    if (path == "check" && checks_.size() < kHostChecksMax)
        return checks_.push_back(check_and_reply(reply_to(message)));
    has_passed_rollout_ = has_passed_rollout_ || path == "rollout";
    Message reply = path == "metrics"   ? host_call_reply(own_metrics())
                    : path == "rollout" ? host_call_reply()
                    : path == "check"   ? request_failed(pb::STATUS_RESOURCE_EXHAUSTED, "too many maintenance checks")
                                        : request_failed(pb::STATUS_INVALID_ARGUMENT, str_cat("unknown call ", path));
    dispatcher_.reply(reply_to(message), kHostVoiceAddress, std::move(reply));
}

}  // namespace sandstore
