// A ChunkService whose tests fill volumes with numbered chunks, and delete them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "tests/unit/chunk/chunk_fixture.h"

namespace sandstore {

class VolumeTest : public ChunkServiceTest {
 protected:
    pb::Status remove(const std::vector<ChunkKey>& keys) {
        pb::ChunkDelete request;
        for (const ChunkKey key : keys) *request.add_ids() = id_of(key);
        const uint64_t id = kit->request(message_of(request), repairer_);
        run_disk();
        return status_answer(id);
    }

    void store_some(uint64_t from, uint64_t to, size_t bytes) {
        for (uint64_t number = from; number <= to; number++) store({1, number}, sample_bytes(bytes, number));
    }

    void expect_chunks(const std::set<uint64_t>& numbers, size_t bytes) {
        std::set<uint64_t> found;
        const pb::ChunkListReply listed = list();
        for (const pb::ChunkStatus& chunk : listed.chunks()) {
            EXPECT_FALSE(chunk.damaged());
            found.insert(chunk.id().number());
        }
        EXPECT_EQ(found, numbers);
        for (const uint64_t number : numbers) {
            EXPECT_EQ(get({1, number}, 0, bytes).payload.to_string(), sample_bytes(bytes, number)) << number;
        }
    }

    size_t volume_bytes_on_disk() {
        size_t bytes = 0;
        for (uint32_t number = 1; number < 100; number++) {
            if (disk.has(volume_file(number))) bytes += disk.bytes_of(volume_file(number)).size();
        }
        return bytes;
    }
};

inline std::set<uint64_t> numbers(uint64_t from, uint64_t to) {
    std::set<uint64_t> all;
    for (uint64_t number = from; number <= to; number++) all.insert(number);
    return all;
}

class VacuumTest : public VolumeTest {
 protected:
    void SetUp() override {
        vacuum_percent = 30;
        start();
    }
};

}  // namespace sandstore
