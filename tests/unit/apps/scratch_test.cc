#include "apps/backup/scratch.h"

#include <gtest/gtest.h>

#include <map>

#include "runtime/random.h"

namespace sandstore {
namespace {

TEST(ScratchListTest, keeps_changes_in_any_order) {
    ScratchList<size_t> list;
    for (size_t i = 0; i < 100; ++i) list.push_back(i);
    for (size_t i = 0; i < 100; ++i) list.set(i * 37 % 100, list[i * 37 % 100] + 1);
    for (size_t i = 100; i-- > 0;) EXPECT_EQ(list[i], i + 1);
}

TEST(ScratchMap, agrees_with_a_map_beyond_its_buffer) {
    ScratchMap<uint64_t> map;
    std::map<uint64_t, std::string> model;
    for (uint64_t step = 0; step < 40'000; ++step) {
        const uint64_t key = mix64(step) % 20'000;
        ASSERT_EQ(map.find(key), model.contains(key) ? std::optional(model[key]) : std::nullopt);
        if (step % 5 == 0) {
            map.erase(key);
            model.erase(key);
        } else {
            map.put(key, model[key] = std::string(step % 1000, static_cast<char>(step)));
        }
    }
    map.for_each([&model](uint64_t key, const std::string& value) {
        const auto first = model.extract(model.begin());
        EXPECT_EQ(std::tie(key, value), std::tie(first.key(), first.mapped()));
        return !model.empty();
    });
    EXPECT_TRUE(model.empty());
}

}  // namespace
}  // namespace sandstore
