// A gateway's way to the cluster: table and row -> range -> group -> the ClientActor of that group, which finds the
// leader, tries again, and has each change carried out once. What is known of ranges is corrected when a group says
// that a row is not its own.
//
// All of services/objects/ reaches the world through this, so the simulator runs it as it is.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/dispatcher.h"
#include "runtime/task.h"
#include "services/objects/errors.h"

namespace sandstore::s3 {

struct World {
    Dispatcher& dispatcher;
    const std::map<std::string, std::string>& nodes;  // Their addresses by id, as they are at any time.
    std::function<std::unique_ptr<Actor>()> make_client;
    std::function<Task<>(uint64_t delay_us)> sleep;
    std::function<std::string(size_t bytes)> random;
    uint64_t timeout_us = 15'000'000;  // Of each step.
};

class Router {
 public:
    explicit Router(World world) : world_(std::move(world)) {}

    const World& world() const { return world_; }
    uint64_t now_us() const { return world_.dispatcher.now_us(); }
    uint64_t wall_us() const { return world_.dispatcher.wall_us(); }

    // A request of the ClientActor, for the first group. Throws unless its status is OK or `tolerated`.
    Task<Message> ask_root(Message request, pb::StatusCode tolerated = pb::STATUS_OK);
    // A Mutation or Query, for whoever has the row. Throws unless it is OK; NoSuchBucket when there is no such table.
    Task<Message> ask_table(std::string table, std::string row, Message request);

    // What the rows of the ranges take that were read lately.
    uint64_t row_bytes() const { return row_bytes_; }

 private:
    struct Route {
        uint32_t group = 0;
        std::vector<std::string> nodes;
    };
    struct Table {
        std::map<std::string, Route> ranges;  // By their first rows.
        uint64_t asked_us = 0;
    };
    struct Client {
        std::vector<std::string> nodes;
        std::map<std::string, std::string> addresses;
        uint64_t used_us = 0;
        uint64_t row_bytes = 0;
    };

    Task<> learn(std::string table);
    void send(const Route& route, Message request, const Awaited<Message>& reply);
    void forget_idle();

    const World world_;
    std::map<std::string, Table> tables_;
    std::map<uint32_t, Client> clients_;  // By group.
    uint64_t row_bytes_ = 0;
    uint64_t forgot_us_ = 0;
    Errands errands_;
};

const pb::Status& status_of(const Message& reply);

}  // namespace sandstore::s3
