// Any so many parts of a stripe give back all others, whatever the bytes are.
#include "actors/stripe/erasure_code.h"

#include <gtest/gtest.h>

#include "runtime/random.h"

namespace sandstore {
namespace {

struct Shape {
    uint32_t data;
    uint32_t parity;
};

class ErasureCodeTest : public testing::TestWithParam<Shape> {};

TEST_P(ErasureCodeTest, each_part_comes_back_from_any_others_that_are_enough) {
    const auto [data, parity] = GetParam();
    RandomStream random(data, parity);
    std::vector<std::string> parts(data, std::string(1000 + data, '\0'));
    for (std::string& part : parts) {
        for (char& byte : part) byte = static_cast<char>(random.next());
    }
    std::vector<std::string> more = parity_of({parts.begin(), parts.end()}, parity);
    ASSERT_EQ(more.size(), parity);
    parts.insert(parts.end(), more.begin(), more.end());
    for (uint32_t lost = 0; lost < parts.size(); ++lost) {
        for (int i = 0; i < 20; ++i) {
            std::map<uint32_t, std::string_view> known;
            while (known.size() < data) {
                const auto part = static_cast<uint32_t>(random.next() % parts.size());
                if (part != lost) known[part] = parts[part];
            }
            ASSERT_EQ(rebuild_part(lost, data, data + parity, known), parts[lost]) << "part " << lost;
        }
    }
}

TEST_P(ErasureCodeTest, fragments_do_not_depend_on_the_pieces_of_the_payload) {
    const auto [data, parity] = GetParam();
    RandomStream random(data, parity);
    Payload bytes;
    for (const size_t length : {1, 200'000, 31, 65'536, 100'003}) {
        std::string piece(length, '\0');
        for (char& byte : piece) byte = static_cast<char>(random.next());
        bytes.append(Payload(std::move(piece)));
    }
    std::vector<std::string> parts;
    for (const Payload& fragment : fragments_of(bytes, data, parity)) parts.push_back(fragment.to_string());
    EXPECT_TRUE(parity_of({parts.begin(), parts.begin() + data}, parity) ==
                std::vector(parts.begin() + data, parts.end()));
}

TEST(ErasureCode, a_range_of_a_part_needs_the_same_range_of_the_others_only) {
    const std::vector<std::string> parts = {"abcdefgh", "ijklmnop"};
    const std::string parity = parity_of({parts.begin(), parts.end()}, 1).front();
    const std::string_view known = parts[0];
    EXPECT_EQ(rebuild_part(1, 2, 3, {{0, known.substr(3, 2)}, {2, std::string_view(parity).substr(3, 2)}}), "lm");
}

INSTANTIATE_TEST_SUITE_P(Shapes, ErasureCodeTest, testing::Values(Shape{2, 1}, Shape{4, 2}, Shape{5, 3}, Shape{8, 4}),
                         [](const auto& shape) {
                             return std::to_string(shape.param.data) + "and" + std::to_string(shape.param.parity);
                         });

}  // namespace
}  // namespace sandstore
