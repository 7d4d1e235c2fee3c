#include "actors/log/page_upkeep.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

#include "actors/log/scrub_rate.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

class PageScrubbing final : public Actor {
 public:
    explicit PageScrubbing(ScrubRate rate) : rate_(rate) {
        held_.emplace_back().set_page(1);
        held_.back().set_bytes(512 << 20);
    }
    void receive(Message message, Context& context) override {
        if (!upkeep_.receive(message, held_, context)) upkeep_.start_scrubbing(rate_, context);
    }

 private:
    const ScrubRate rate_;
    PageUpkeep upkeep_;
    PageUpkeep::Checkpoints held_;
};

// On a node with so many checkpoints of 512 MiB.
double days_of_a_page_scrub(ScrubRate rate, uint32_t databases) {
    StepKit kit(std::make_unique<PageScrubbing>(rate), {pb::ACTOR_SNAPSHOTS, 1});
    kit.deliver(message_of(pb::ScrubRate()));
    for (uint64_t began_us = 0; kit.fire_next_timer();) {
        const Message job = kit.take(pb::Envelope::kPageJob);
        if (job->page_job().offset() == 0) {
            if (began_us != 0) return static_cast<double>(kit.now_us() - began_us) / 86'400e6;
            began_us = kit.now_us();
        }
        pb::PageJobDone done;
        done.set_open_databases(databases);
        kit.answer(job, message_of(done));
    }
    return 0;
}

TEST(PageUpkeep, the_automatic_scrub_rate_follows_the_size_of_the_checkpoints) {
    EXPECT_NEAR(days_of_a_page_scrub({1 << 20, false}, 10'000), 66.6, 0.5);
    EXPECT_NEAR(days_of_a_page_scrub({1 << 20, true}, 10'000), 14, 0.1);
    EXPECT_EQ(days_of_a_page_scrub({1 << 20, true}, 10), days_of_a_page_scrub({1 << 20, false}, 10));
}

}  // namespace
}  // namespace sandstore
