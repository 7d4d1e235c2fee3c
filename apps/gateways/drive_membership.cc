#include "apps/gateways/drive_membership.h"

#include <algorithm>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include "apps/common/drive_defaults.h"
#include "apps/gateways/minio_mode.h"
#include "net/http_stream/http_exchange.h"
#include "runtime/features/membership.h"
#include "runtime/flag_environment.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/tolerance.h"
#include "services/objects/router.h"
#include "services/status/readiness.h"

namespace sandstore {
namespace {

constexpr uint64_t kFoundingPollUs = 50'000;
// Hosts of very unequal size cannot spread their votes.
constexpr uint64_t kFoundingVotesUs = 20'000'000;
constexpr uint64_t kCodingRetryUs = 2'000'000;
constexpr size_t kHostsForSpreadVotes = 3;

bool has_founding_ended = false;

Task<pb::NodeStatus> status_of_drive(cluster::Router& router) {
    try {
        const pb::ClusterStatus status = co_await router.status(true);
        co_return status.nodes().empty() ? pb::NodeStatus() : status.nodes(0);
    } catch (const std::runtime_error&) {
        co_return pb::NodeStatus();  // It is not ready.
    }
}

bool are_votes_settled(const pb::RaftConfiguration& members) {
    std::map<std::string, int> votes;  // By host.
    for (const std::string& id : members_of(members))
        votes[profile_of(members, id).host()] += static_cast<int>(std::ranges::count(members.voters(), id));
    const auto has_majority = [&](const auto& host) { return 2 * host.second > members.voters_size(); };
    return static_cast<size_t>(members.voters_size()) >= root_voters(members) && members.old_voters().empty() &&
           (votes.size() < kHostsForSpreadVotes || std::ranges::none_of(votes, has_majority));
}

}  // namespace

Json::Value cluster_news(cluster::Router& router, const pb::NodeStatus& self) {
    const pb::RaftStatus& raft = self.raft();
    const pb::RaftConfiguration& members = raft.configuration();
    // A non-voting data node has no log, and is told only what is committed.
    const bool is_committed =
        raft.commit_index() >= raft.configuration_index() || std::ranges::count(members.hosts(), self.id()) > 0;
    if (!is_committed || members.voters().empty() || !not_ready(self).empty()) return {};
    Json::Value news;
    news["forming"] = has_founding_ended ? 0 : minio_mode().forming;
    for (const std::string& id : members_of(members)) {
        const auto known = router.world().nodes.find(id);
        Json::Value& member = news["members"].append(Json::objectValue);
        member["id"] = id;
        member["address"] = id == self.id()                       ? flag_value("advertise")
                            : known == router.world().nodes.end() ? ""
                                                                  : known->second;
        member["host"] = profile_of(members, id).host();
    }
    for (const pb::RaftStorage& removed : members.removed()) news["removed"].append(removed.id());
    return news;
}

Task<> serve_host_greeting(cluster::Router& router, HttpExchange& exchange) {
    const std::optional<std::string> request = co_await exchange.read_all(kGreetingBytesMax);
    const pb::NodeStatus self = co_await status_of_drive(router);
    std::optional<std::string> answer = minio_mode().answer_greeting(request.value_or(""), cluster_news(router, self));
    const int code = answer ? 200 : kGreetingRefused;
    std::string body = std::move(answer).value_or("");
    const size_t length = body.size();
    co_await exchange.answer(code, "Server: Sandstore\r\nCache-Control: no-store\r\n", length,
                             Payload(std::move(body)));
}

Task<> follow_growth(cluster::Router& router, pb::NodeStatus self) {
    const pb::RaftStatus& raft = self.raft();
    const pb::RaftConfiguration& members = raft.configuration();
    if (raft.leader_id().empty() || self.node_profile().host().empty() || !members_of(members).contains(self.id()))
        co_return;
    pb::ChangeMembership request;
    const auto recorded = std::ranges::find(members.addresses(), self.id(), &pb::RaftMember::id);
    if (members.feature_level() < feature::kHostLabels) {
        // A server of release 0.6 gets a --host only when it grows, and all its nodes then run this program.
        if (!minio_mode().is_on || raft.role() != pb::RoleChanged::LEADER) co_return;
        request.set_raise_feature_level(raft.feature_level());
    } else if (minio_mode().is_shared &&
               (recorded == members.addresses().end() || recorded->address() != flag_value("advertise"))) {
        // The nodes of its own host reach it anyway, so it would never notice that the others do not.
        pb::ChangeMembership::Change& change = *request.add_changes();
        change.set_kind(pb::ChangeMembership::Change::SET_PROFILE);
        change.set_node_id(self.id());
        change.set_address(flag_value("advertise"));
        change.set_storage(self.founding().storage());
        *change.mutable_profile() = self.node_profile();
    } else {
        co_return;
    }
    co_await router.ask_node("", pb::ACTOR_STATUS, 0, message_of(std::move(request)));
}

Task<> drop_outgrown_coding(cluster::Router& router) {
    while (minio_mode().outgrown_drives != 0) {
        try {
            Message stat;
            stat->mutable_query()->mutable_stat()->mutable_at()->set_path("/");
            const Message reply = co_await router.ask_root(std::move(stat), pb::STATUS_ENOENT);
            const pb::Coding& coding = reply->query_result().attributes().coding();
            if (std::pair(coding.data(), coding.parity()) != fixed_server_coding(minio_mode().outgrown_drives))
                co_return;
            Message change;
            pb::SetAttributes& set = *change->mutable_mutation()->mutable_set_attributes();
            set.mutable_at()->set_path("/");
            set.mutable_coding();  // Empty: it inherits.
            co_await router.ask_root(std::move(change), pb::STATUS_ENOENT);
            co_return;
        } catch (const cluster::Error& error) {
            router.world().dispatcher.logger().write(LogLevel::kWarning, router.wall_us(), "main",
                                                     "Cannot make the erasure coding automatic yet",
                                                     {{"error", error.what()}});
        }
        co_await router.sleep(kCodingRetryUs);
    }
}

Task<> await_founding_drives(cluster::Router& router) {
    while (minio_mode().forming != 0 && !has_founding_ended) {
        const pb::NodeStatus self = co_await status_of_drive(router);
        if (members_of(self.raft().configuration()).size() >= minio_mode().forming) co_return;
        co_await router.sleep(kFoundingPollUs);
    }
}

Task<> await_founding_votes(cluster::Router& router) {
    const uint64_t until_us = router.now_us() + kFoundingVotesUs;
    while (minio_mode().forming != 0 && !has_founding_ended && router.now_us() < until_us) {
        const pb::NodeStatus self = co_await status_of_drive(router);
        if (are_votes_settled(self.raft().configuration())) break;
        co_await router.sleep(kFoundingPollUs);
    }
    has_founding_ended = true;
}

}  // namespace sandstore
