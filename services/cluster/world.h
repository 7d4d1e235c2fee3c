// All that the front ends have of the node around them. The simulator supplies its own, and runs them unchanged.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "runtime/dispatcher.h"
#include "runtime/task.h"

namespace sandstore {
struct OutsideCall;  // net/curl/outside_call.h
struct ServiceResponse;
}  // namespace sandstore

namespace sandstore::cluster {

struct World {
    Dispatcher& dispatcher;
    const std::map<std::string, std::string>& nodes;      // Their current addresses, by id.
    std::function<std::unique_ptr<Actor>()> make_client;  // The root group's ClientActor.
    std::function<Task<>(uint64_t delay_us)> sleep;
    std::function<std::string(size_t bytes)> random;
    uint64_t timeout_us = 15'000'000;  // Of one call to the cluster, with its lookups and retries.
    std::function<bool(const std::string& node)> is_connected = {};  // Null: unknown.
    bool is_outside = false;         // In a client's process: it is no peer, and has the ClientActor already.
    std::string mutation_mark = {};  // The `filler` of mutations of tables.
    // Sends one HTTP request to a service outside the cluster. A failure is in the response. Destroying the task
    // cancels the call, but the service may still apply it. Null: this front end calls no such service.
    std::function<Task<ServiceResponse>(OutsideCall call)> send = {};

    bool is_down(const std::string& node) const {
        return node != dispatcher.node_id() && is_connected && !is_connected(node);
    }
};

}  // namespace sandstore::cluster
