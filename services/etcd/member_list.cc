#include "services/etcd/member_list.h"

#include <utility>

#include "runtime/message_of.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kMembersFreshUs = 1'000'000;
constexpr uint64_t kMemberTimeoutUs = 700'000;       // Then the member's last known URL is listed.
constexpr uint64_t kNewMemberTimeoutUs = 5'000'000;  // Then the member is left out.

}  // namespace

Task<MemberList::Urls> MemberList::urls() {
    if (world_.dispatcher.now_us() >= fresh_until_us_) {
        const Awaited<bool> refreshed;
        waiting_.emplace_back(refreshed.callback());
        if (!refresher_ || refresher_->is_done()) refresher_.emplace(refresh());
        co_await refreshed;
    }
    co_return urls_;
}

Task<> MemberList::refresh() {
    const std::string& self = world_.dispatcher.node_id();
    std::map<std::string, std::string> members = world_.nodes;
    members.try_emplace(self);  // Until it knows the cluster's members.
    std::erase_if(urls_, [&members](const auto& entry) { return !members.contains(entry.first); });
    std::vector<Task<>> queries;
    for (const auto& [node, address] : members) {
        if (world_.dispatcher.peers().peer(node).route() == pb::PeerView::SILENT) continue;
        if (!world_.is_down(node) || !urls_.contains(node)) queries.push_back(ask_member(node));
    }
    for (const Task<>& query : queries) co_await query;
    fresh_until_us_ = world_.dispatcher.now_us() + kMembersFreshUs;
    for (const auto& resume : std::exchange(waiting_, {})) resume(true);
}

Task<> MemberList::ask_member(std::string node) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    const Awaited<Message> answer;
    const uint64_t timeout_us = urls_.contains(node) ? kMemberTimeoutUs : kNewMemberTimeoutUs;
    world_.dispatcher.ask(Address(node, pb::ACTOR_STATUS), message_of(std::move(request)), timeout_us,
                          answer.callback());
    const Message reply = co_await answer;
    if (reply->cluster_status().nodes().empty()) co_return;
    std::string url = reply->cluster_status().nodes(0).etcd_api_url();
    if (url.empty()) {
        urls_.erase(node);
    } else {
        urls_[node] = std::move(url);
    }
}

}  // namespace sandstore::etcd
