// A map with byte keys, whose inner nodes are searched by key prefixes, against std::set.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "actors/state/cow_map.h"
#include "actors/table/packed_row.h"
#include "runtime/random.h"

namespace sandstore {
namespace {

// Many keys share a long beginning, differ only after more than eight further bytes, or only in trailing zeros.
std::string key_with_ties(RandomStream* random) {
    const std::string parts[] = {std::string(1, '\0'), "\xff", "a", "/registry/pods/", std::string(9, '\0')};
    std::string key;
    for (uint64_t count = random->next() % 12; count > 0; --count) key += parts[random->next() % std::size(parts)];
    return key;
}

TEST(KeyPrefixes, searches_agree_with_a_set_through_splits_merges_and_copies) {
    using Map = CowMap<SharedBytes, uint64_t, std::less<std::string_view>>;
    RandomStream random(1, 1);
    Map map;
    Map copy;
    std::set<std::string> model;
    for (uint64_t step = 1; step <= 200'000; ++step) {
        const std::string key = key_with_ties(&random);
        const auto expected = model.lower_bound(key);
        const Map::Cursor found = map.lower_bound(key);
        ASSERT_EQ(found.valid(), expected != model.end()) << step;
        ASSERT_TRUE(!found.valid() || found.key().view() == *expected) << step;

        if (step % 1000 == 0) copy = map;
        if (step % 5000 == 0) {
            const std::string end = key + "\xff";
            const size_t before = model.size();
            model.erase(expected, model.lower_bound(end));
            ASSERT_EQ(map.extract(key, end).size(), before - model.size()) << step;
        } else if (step % 100'000 < 60'000) {
            ASSERT_EQ(map.insert(SharedBytes(key), step), model.insert(key).second) << step;
        } else if (found.valid()) {
            ASSERT_TRUE(map.erase(*expected)) << step;
            model.erase(expected);
        }
    }
    EXPECT_EQ(map.size(), model.size());
}

}  // namespace
}  // namespace sandstore
