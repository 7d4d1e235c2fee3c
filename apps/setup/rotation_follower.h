// Makes a node follow the key rotation that the root log records, and on the root group's leader advances that record.
// The decisions are in runtime/rotation_record.h. It polls the node's own status, on the event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "messages/cluster.pb.h"
#include "net/event_handle.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/message.h"
#include "runtime/rotation_record.h"

namespace sandstore {

// The keys that the node runs with.
class FollowedKeys {
 public:
    virtual ~FollowedKeys() = default;
    virtual const pb::NodeKeyState& state() const = 0;
    virtual void take_step(KeyStep step) = 0;  // Returns at once. Does nothing while another step runs.
    virtual void confirm_overlap() = 0;        // Ends NodeKeyState::unconfirmed.
    virtual bool waits_to_close() const = 0;   // The connections of the retired keys are open until begin_closing().
    virtual void begin_closing() = 0;
    virtual void set_shut_out(bool is_shut_out) = 0;  // Whether a majority of the voters refuses the node's keys.
};

class RotationFollower {
 public:
    RotationFollower(EventRuntime& runtime, const Transport& transport, std::string node_id, FollowedKeys& keys);

    void on_keys_changed();  // Publishes the state, and polls quickly for a while.

 private:
    void poll();
    void publish();
    void ask_status(const std::string& node, std::function<void(const pb::NodeStatus&, const pb::Status&)> done);
    void on_own_status(const pb::NodeStatus& own);
    void follow(const pb::KeyRotation& committed);
    void on_leader_status(const pb::RaftStatus& leader);
    void close_in_turn(const pb::RaftConfiguration& members);
    void probe_voters(const pb::RaftStatus& own);
    void lead(const pb::RaftConfiguration& members);
    void propose(const pb::RaftConfiguration& members, const pb::ClusterStatus& status);
    void ask(const Address& to, Message request, std::function<void(const Message&)> done);

    Dispatcher& dispatcher_;
    const Transport& transport_;
    const std::string node_id_;
    FollowedKeys& keys_;
    pb::KeyRotation committed_;  // The newest committed record that this process has seen.
    OverlapCountdown countdown_;
    uint64_t interval_us_ = 0;
    uint64_t next_gathering_us_ = 0;
    uint64_t next_probe_us_ = 0;
    uint64_t turn_us_ = 0;  // When the node stops waiting for the member before it to close its connections.
    bool is_gathering_ = false;
    bool is_probing_ = false;
    const std::shared_ptr<bool> alive_ = std::make_shared<bool>();  // Responses may arrive after the destructor.
    LoopTimer timer_;
};

}  // namespace sandstore
