// A host with a supervisor has one HTTP port for all its nodes. Whichever node gets a request therefore responds for
// the host: with the metrics of all drives, and with one verdict on each health route (http_answers.h).
//
// The host's nodes are the members with this node's --host label. A server of release 0.6 has no label, and consists of
// the members without one. As the port of ACTOR_HOST, this answers their AccessCall, whose `path` is one of:
//
//   metrics   The reply's payload has this node's metrics, each series with the label `drive`.
//   check     The reply comes once this node's status says whether it could start again.
//   rollout   The host has passed /readyz?rollout.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/dispatcher.h"
#include "runtime/task.h"

namespace sandstore {

// Joins texts of MetricsRegistry::render(), so that each metric is described once and its series are adjacent.
std::string merge_metrics(const std::vector<std::string_view>& texts);

class HostVoice final : public Port {
 public:
    struct Options {
        std::string directory;                     // Of this node's drive.
        std::set<std::string> first_nodes;         // The host's nodes, until this one knows the members.
        std::function<Task<>()> check_next_start;  // Of this node. May be null.
    };

    // `dispatcher` must outlive this.
    HostVoice(Dispatcher& dispatcher, Options options);
    HostVoice(const HostVoice&) = delete;
    HostVoice& operator=(const HostVoice&) = delete;
    ~HostVoice() override;

    // A node that does not respond within two seconds has only sandstore_drive_up, which is 0.
    Task<std::string> metrics();

    // Ends when the status of each node that responds says whether it could start again.
    Task<> check_next_starts();

    // The rollout check stops counting once it has passed, also after another node has taken over the port.
    Task<> announce_rollout();
    bool has_passed_rollout() const { return has_passed_rollout_; }

    void handle(Message message) override;

 private:
    using Replies = std::map<std::string, Message>;

    Task<> learn_nodes();
    Task<Replies> call_others(std::string path, uint64_t timeout_us);
    Task<> check_and_reply(ReplyTo caller);
    std::string own_metrics() const;

    Dispatcher& dispatcher_;
    const Options options_;
    std::set<std::string> others_;
    std::map<std::string, std::string> offline_;  // As from offline_directories().
    bool has_passed_rollout_ = false;
    std::list<Task<>> checks_;  // For other nodes.
};

}  // namespace sandstore
