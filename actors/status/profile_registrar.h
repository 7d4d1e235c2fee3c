// Keeps this node's profile (runtime/node_profile.h) recorded in the root group's configuration. A part of the
// StatusService. It sends nothing for a node with the default profile in a cluster whose members all have all roles.
//
// It does the same for the node's data directory, so that a removal or a replacement is recorded for the right one
// (actors/raft/removals.h).
//
// Where roles are separated it also records the node's address, because a node that joined through one master has no
// other way to learn the addresses of the initial members.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/cluster.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class ProfileRegistrar {
 public:
    static constexpr uint64_t kTimeoutUs = 5'000'000;

    void set_leader(const std::string& node) { leader_ = node; }
    void set_restarted(bool restarted) { restarted_ = restarted; }  // As in BootProgress.
    void set_storage(uint64_t storage) { storage_ = storage; }      // Of the data directory.

    // Asks the leader to update the record if it differs and no request is in flight. The caller repeats this
    // periodically. `address` may be empty.
    void reconcile(const pb::StartStatus& self, const std::string& address, const pb::ConfigurationChanged& known,
                   Context& context);

    // Returns whether the message answered the request in flight.
    bool on_answer(const Message& message, Context& context);

 private:
    std::string leader_;
    bool restarted_ = false;
    uint64_t storage_ = 0;
    RequestId request_ = 0;
    bool reports_directory_ = false;  // That request does.
    uint64_t recorded_index_ = 0;     // Of the configuration that the last request produced.
    std::string last_refusal_;
};

}  // namespace sandstore
