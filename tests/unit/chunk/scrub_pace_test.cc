// The scrubber's pace in virtual time, on a hard disk with 8 ms per request and 200 MB/s that serves one request at a
// time. Only the first chunks of a large drive exist: the rest are entries in the index, and a pass is extrapolated.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "actors/chunk/chunk_scrubber.h"
#include "actors/chunk/scrub_pacer.h"
#include "actors/log/scrub_rate.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"
#include "tests/unit/chunk/memory_disk.h"

namespace sandstore {
namespace {

constexpr uint64_t kDriveBytes = 16'000'000'000'000;
constexpr double kDayUs = 86'400e6;
constexpr ScrubRate kAutoRate{kAutoScrubBytesPerSecondMin, true};

class ScrubbedDisk final : public Actor {
 public:
    enum Tag : uint32_t { kRetry = 1, kVacuum, kScrub };

    void receive(Message message, Context& context) override {
        if (message->has_disk_reply()) return disk.on_reply(std::move(message), context);
        if (message->has_timer_fired()) return scrubber.on_timer(context);
        std::exchange(step, nullptr)(context);
    }

    // A client that sends its next read when the last one has ended.
    void keep_reading(Context& context) {
        DiskCall call;
        call.read(volume_file(1), 0, 100'000);
        disk.ask(
            std::move(call), [this](DiskOutcome&, Context& now) { keep_reading(now); }, context);
    }

    std::function<void(Context&)> step;
    ChunkIndex index;
    ChunkDisk disk{kRetry};
    VolumeStore volumes{disk, index, kVacuum};
    ChunkScrubber scrubber{disk, index, volumes, kScrub};
};

class ScrubPaceTest : public testing::Test {
 protected:
    void in_actor(std::function<void(Context&)> step) {
        node.step = std::move(step);
        kit.deliver(message_of(pb::Drain()));
    }

    // The chunks with the highest ids are written first, so the order on the disk is not that of the index.
    void store(uint64_t count, uint64_t length) {
        in_actor([&](Context& context) {
            node.volumes.open(
                {.volume_bytes = 16 << 20}, [](Context&) {}, {}, context);
        });
        while (kit.has(pb::Envelope::kDiskRequest)) step();
        in_actor([&](Context& context) {
            const Payload data(std::string(length, 'x'));
            ChunkHead head;
            head.length = length;
            head.allocated_at_us = 1;
            head.block_crc32c = block_checksums(data);
            for (uint64_t number = count; number > 0; number--) {
                head.key = {1, number};
                node.volumes.put(
                    head, data, [](const pb::Status&, int, Context&) {}, context);
            }
        });
        while (kit.has(pb::Envelope::kDiskRequest)) step();
        ASSERT_EQ(node.index.size(), count);
    }

    void fill_drive() {
        for (uint64_t number = 1; node.index.intact_bytes() < kDriveBytes; number++) {
            node.index.put({.key = {2, number}, .length = 4'000'000'000, .volume = kVolumeNumberMax});
        }
    }

    void start(ScrubRate rate, int clients) {
        in_actor([&](Context& context) {
            const auto on_damage = [](ChunkKey, const std::string& why, Context&) { ADD_FAILURE() << why; };
            node.scrubber.start(rate, {.on_damage = on_damage}, context);
            node.scrubber.tell_state();
            for (int i = 0; i < clients; i++) node.keep_reading(context);
        });
    }

    void step() {
        const std::optional<Message> asked = kit.try_take(pb::Envelope::kDiskRequest);
        if (!asked) {
            ASSERT_TRUE(kit.fire_next_timer());
            return;
        }
        Payload read;
        pb::DiskReply reply = memory.execute((*asked)->disk_request(), asked->payload, &read);
        const uint64_t took_us = 8'000 + read.size() / 200;
        if ((*asked)->disk_request().operations(0).read().from_disk()) scrub_disk_us += took_us;
        kit.advance(took_us);
        kit.answer(*asked, message_of(std::move(reply), std::move(read)));
    }

    uint64_t checked_bytes() { return node.scrubber.tell_state().checked_bytes(); }

    // Over the next `bytes`, after a start that is left out.
    double measure_bytes_per_s(uint64_t bytes) {
        for (const uint64_t until = checked_bytes() + bytes / 4; checked_bytes() < until;) step();
        const uint64_t from = checked_bytes();
        began_us = kit.now_us();
        scrub_disk_us = 0;
        while (checked_bytes() < from + bytes) step();
        return static_cast<double>(checked_bytes() - from) * 1e6 / static_cast<double>(kit.now_us() - began_us);
    }

    StepKit kit{std::make_unique<ScrubbedDisk>(), {pb::ACTOR_CHUNKS, 0}};
    ScrubbedDisk& node = static_cast<ScrubbedDisk&>(kit.actor());
    MemoryDisk memory;
    uint64_t began_us = 0;
    uint64_t scrub_disk_us = 0;
};

TEST_F(ScrubPaceTest, a_full_drive_of_small_chunks_is_verified_within_21_days_under_constant_load) {
    constexpr uint64_t kChunkBytes = 100'000;
    store(1'000, kChunkBytes);
    fill_drive();
    start(kAutoRate, 4);
    const double reading_us = kDriveBytes / measure_bytes_per_s(70'000'000) * 1e6;
    const double disk_share = static_cast<double>(scrub_disk_us) / static_cast<double>(kit.now_us() - began_us);
    // Nothing is read while the next window is found and sorted. Each turn is taken to last as long as its pause.
    constexpr uint64_t kChunks = kDriveBytes / kChunkBytes;
    const uint64_t walks = kChunks / ChunkScrubber::window_chunks(kChunks) + 1;
    const uint64_t turns = walks * kChunks / (ChunkScrubber::kBlocksPerTurn * ChunkIndex::kBlockEntries / 2) +
                           kChunks / ChunkScrubber::kSortedPerTurn;
    const double days = (reading_us + static_cast<double>(turns * 2 * ChunkScrubber::kTurnUs)) / kDayUs;
    std::printf("figure scrub_days %.1f\nfigure scrub_disk_percent %.0f\n", days, disk_share * 100);
    EXPECT_GT(days, 13);
    EXPECT_LT(days, 21);
    EXPECT_LT(disk_share, 0.2);
    EXPECT_NEAR(static_cast<double>(node.scrubber.tell_state().pass_us()) / kDayUs, 14, 0.1);
}

TEST_F(ScrubPaceTest, an_explicit_rate_is_reached_under_load_and_can_be_reloaded) {
    store(250, 300'000);  // At the lowest rate, each is longer than a piece.
    fill_drive();
    start({1 << 20, false}, 2);
    EXPECT_NEAR(measure_bytes_per_s(8'000'000), 1 << 20, 50'000);
    EXPECT_NEAR(static_cast<double>(node.scrubber.tell_state().pass_us()) / kDayUs, 177, 1);
    node.scrubber.set_rate({32 << 20, false});
    EXPECT_NEAR(measure_bytes_per_s(40'000'000), 32 << 20, 2 << 20);
}

TEST_F(ScrubPaceTest, a_pass_over_several_windows_reads_each_chunk_once) {
    constexpr uint64_t kChunks = 2 * ChunkScrubber::kWindowChunksMin + 100;
    store(kChunks, 1);
    start({uint64_t{1} << 40, false}, 0);
    while (node.scrubber.passes() == 0) step();
    EXPECT_EQ(kit.metrics().counter("sandstore_scrub_checked_bytes_total", "").value(), kChunks);
}

TEST(ScrubPacer, a_small_disk_is_scrubbed_at_the_minimum_rate) {
    EXPECT_EQ(kAutoRate.bytes_per_s_for(1'000'000'000'000), kAutoScrubBytesPerSecondMin);
}

TEST(ScrubPacer, a_disk_that_stays_too_slow_lengthens_the_estimate_and_earns_no_burst) {
    ScrubPacer pacer;
    pacer.set_rate(kAutoRate);
    pacer.set_pass_bytes(kDriveBytes);
    uint64_t now_us = 0;
    pacer.begin_pass(now_us);
    const auto read_slowly_for = [&](uint64_t seconds) {
        for (uint64_t i = 0; i < seconds; i++) pacer.charge(2'000'000, now_us += 1'000'000);
        return static_cast<double>(pacer.pass_us()) / kDayUs;
    };
    EXPECT_NEAR(read_slowly_for(600), 14, 0.1);
    EXPECT_NEAR(read_slowly_for(86'400), 92.6, 0.1);
    EXPECT_FALSE(pacer.may_yield(now_us));
    uint64_t burst_bytes = 0;
    while (pacer.charge(1'000'000, now_us) == 0) burst_bytes += 1'000'000;
    EXPECT_LE(burst_bytes, kAutoRate.bytes_per_s_for(kDriveBytes));
}

}  // namespace
}  // namespace sandstore
