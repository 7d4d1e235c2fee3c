#include "services/s3/protocol/crc64.h"

#include <gtest/gtest.h>

#include "runtime/random.h"

namespace sandstore::s3 {
namespace {

TEST(Crc64, agrees_with_the_definition_at_every_length_and_alignment) {
    EXPECT_EQ(crc64_nvme("123456789"), 0xAE8B14860A799888);
    std::string bytes;
    for (uint64_t expected = UINT64_MAX; bytes.size() < 2000;) {
        bytes += static_cast<char>(mix64(bytes.size()));
        expected ^= static_cast<uint8_t>(bytes.back());
        for (int bit = 0; bit < 8; ++bit) expected = times_x(expected, kNvmePolynomial);
        const std::string_view head(bytes.data(), bytes.size() / 3);
        ASSERT_EQ(crc64_nvme(bytes), ~expected) << bytes.size();
        ASSERT_EQ(crc64_nvme(std::string_view(bytes).substr(head.size()), crc64_nvme(head)), ~expected) << bytes.size();
    }
}

}  // namespace
}  // namespace sandstore::s3
