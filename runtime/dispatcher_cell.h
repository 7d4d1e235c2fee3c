// What the Dispatcher keeps for each actor: its mailbox, timers and counters. Private to the Dispatcher.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "runtime/dispatcher.h"

namespace sandstore {

struct Dispatcher::Cell {
    ActorSpec spec;
    std::unique_ptr<Actor> actor;
    uint32_t incarnation = 1;
    RingQueue<Message> control;
    RingQueue<Message> data;
    bool is_ready = false;
    RandomStream random;
    uint64_t next_request = 0;
    TimerId next_timer = 1;
    std::set<TimerId> timers;
    std::optional<Message> start;
    uint32_t failures = 0;
    bool overflow_logged = false;
    bool has_ended = false;
    uint32_t ended_instance_max = 0;    // Among the actors that the cell of kEndedInstance stands for.
    ActorRecorder* recorder = nullptr;  // When this actor is recorded in full.

    Cell(ActorSpec the_spec, uint64_t root_seed)
        : spec(std::move(the_spec)),
          actor(spec.make()),
          random(random_stream_of(spec.address, root_seed)),
          next_request(first_request_id(root_seed, spec.address)) {}

    // Moves up to `count` data messages behind the control messages that are waiting, and so ahead of later ones.
    void promote_data(size_t count) {
        for (; count > 0 && !data.empty(); --count) control.push_back(data.take_front());
    }
};

}  // namespace sandstore
