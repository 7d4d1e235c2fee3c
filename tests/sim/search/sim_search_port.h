// PORT_SEARCH in the simulator: the real engine on the node's simulated disk. Each job runs at a random time and is
// answered at a later one, so jobs that would run on different threads overtake each other.
#pragma once

#include <algorithm>
#include <map>
#include <memory>

#include "messages/envelope.pb.h"
#include "runtime/sim/sim_runtime.h"
#include "services/shards/job_runner.h"
#include "tests/sim/sim_disk.h"

namespace sandstore::search {

class SimSearchPort final : public Port {
 public:
    static constexpr uint64_t kCacheBytes = 16 << 10;
    static constexpr uint64_t kIndexingBytes = 8 << 10;  // On some nodes. Their stores spill after a few documents.

    // Destroy it when the node stops. The runtime and the disk must outlive it.
    SimSearchPort(SimRuntime& runtime, Dispatcher& dispatcher, SimDisk& disk, uint64_t seed)
        : runtime_(runtime),
          dispatcher_(dispatcher),
          dice_(seed, pb::PORT_SEARCH),
          runner_(std::bind_front(&SimDisk::execute, &disk), kCacheBytes, StoreOptions::tiny(),
                  kIndexingBytes << seed % 8) {}

    void handle(Message message) override {
        if (message->shard_job().cancelled_search_id() != 0) return;  // A job takes no time here.
        uint64_t at_us = runtime_.now_us() + delay_us();
        if (JobRunner::is_ordered(message)) {
            std::erase_if(ordered_until_us_, [this](const auto& group) { return group.second < runtime_.now_us(); });
            uint64_t& last_us = ordered_until_us_[message->shard_job().group()];
            at_us = last_us = std::max(at_us, last_us + 1);
        }
        const auto job = std::make_shared<Message>(std::move(message));
        later(at_us - runtime_.now_us(), [this, job] {
            const auto done = std::make_shared<Message>(runner_.run(*job, {}));
            later(delay_us(),
                  [this, job, done] { dispatcher_.reply(reply_to(*job), {pb::PORT_SEARCH}, std::move(*done)); });
        });
    }

 private:
    uint64_t delay_us() { return dice_.below(dice_.below(20) == 0 ? 200'000 : 2000); }
    void later(uint64_t delay_us, const std::function<void()>& step) {
        runtime_.schedule(delay_us, [alive = std::weak_ptr(alive_), step] {
            if (!alive.expired()) step();
        });
    }

    SimRuntime& runtime_;
    Dispatcher& dispatcher_;
    RandomStream dice_;
    JobRunner runner_;
    std::map<uint32_t, uint64_t> ordered_until_us_;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>();
};

}  // namespace sandstore::search
