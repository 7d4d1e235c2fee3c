// The sorter and the filter of the copy engine.
#include <gtest/gtest.h>

#include <map>
#include <random>

#include "apps/copy/external_sorter.h"
#include "apps/copy/path_filter.h"

namespace sandstore {
namespace {

TEST(ExternalSorter, returns_every_record_in_order_whatever_the_size_of_its_runs) {
    for (const size_t run_bytes : {1U, 20'000U, 1U << 30}) {
        std::mt19937 random(1);
        std::map<std::string, std::string> expected;
        ExternalSorter sorter(run_bytes);
        for (int i = 0; i < 2000; ++i) {
            const std::string key = std::to_string(random());
            const std::string value(random() % (i % 50 == 0 ? 10'000 : 50), static_cast<char>(i));
            if (expected.emplace(key, value).second) sorter.add(key, value);
        }
        sorter.finish();
        for (const auto& [key, value] : expected) {
            ASSERT_FALSE(sorter.empty());
            ASSERT_EQ(sorter.key(), key);
            ASSERT_EQ(sorter.value(), value);
            sorter.pop();
        }
        EXPECT_TRUE(sorter.empty());
    }
}

TEST(ExternalSorter, the_contents_of_a_directory_directly_follow_its_name) {
    EXPECT_TRUE(path_less("a", "a/z"));
    EXPECT_TRUE(path_less("a/z", "a.b"));
    EXPECT_FALSE(path_less("a", "a"));
}

TEST(PathFilter, spares_whatever_a_pattern_can_mean) {
    for (const bool covers_contents : {false, true}) {
        const auto spares = [&](const char* pattern) {
            return PathFilter(pattern, "", covers_contents, {"site/", ":/site/"}).spares("app/[id]/.env");
        };
        for (const char* pattern :
             {".env", ".*", "app", "app/", "/app", "./app/", "[id]", "[id]/.env", ".env/", "**/app", "*/app/*",
              "app/**/.env", "/site/app", "site/app", ":/site/app", "x, .env"})
            EXPECT_TRUE(spares(pattern)) << pattern;
        for (const char* pattern : {"/.env", "./.env", "env", "ap", "other/app", "*.tmp"})
            EXPECT_FALSE(spares(pattern)) << pattern;
    }
    EXPECT_FALSE(PathFilter("*/,*/*", "").spares("file"));
    EXPECT_FALSE(PathFilter("*", "*.tmp").spares("a/b.tmp"));
    EXPECT_THROW(check_patterns_can_spare("*.{jpg,png}"), std::runtime_error);
}

}  // namespace
}  // namespace sandstore
