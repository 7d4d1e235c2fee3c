#include "services/s3/protocol/md5.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "runtime/random.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::s3 {
namespace {

std::string md5_input(size_t length, uint64_t seed) {
    RandomStream random(seed, 5);
    std::string bytes(length, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random.next());
    return bytes;
}

std::string openssl_md5(std::string_view bytes) {
    return Hash().add(bytes).finish();
}

TEST(Md5, agrees_with_openssl_at_every_length_and_split) {
    const std::string all = md5_input(200, 1);
    for (size_t length = 0; length <= all.size(); ++length) {
        const std::string_view bytes(all.data(), length);
        for (size_t split = 0; split <= length; ++split) {
            Md5 md5;
            md5.add(bytes.substr(0, split));
            md5.add(bytes.substr(split));
            ASSERT_EQ(md5.finish(), openssl_md5(bytes)) << length << " split at " << split;
        }
    }
}

TEST(Md5, lanes_of_any_number_and_length_agree_with_openssl) {
    RandomStream dice(1, 2);
    for (const Md5::Instructions instructions : Md5::supported()) {
        for (size_t count = 1; count <= 2 * Md5::kLanes + 1; ++count) {
            std::vector<Md5> hashes(count, Md5(instructions));
            std::vector<std::string> inputs(count);
            for (int round = 0; round < 10; ++round) {
                std::deque<std::string> pieces;
                std::deque<Md5::Offer> offers;
                for (size_t i = 0; i < count; ++i) {
                    inputs[i] += pieces.emplace_back(md5_input(dice.below(round % 2 == 0 ? 3000 : 130), dice.next()));
                    offers.emplace_back(&hashes[i], pieces.back());
                }
                for (Md5::Offer& offer : offers) offer.take();
            }
            for (size_t i = 0; i < count; ++i) ASSERT_EQ(hashes[i].finish(), openssl_md5(inputs[i])) << count;
        }
    }
}

TEST(Md5, takes_what_is_waiting_unless_it_is_withdrawn_or_much_longer) {
    const std::string bytes = md5_input(4096, 3);
    const std::string_view piece(bytes.data(), 1024);
    const bool has_vectors = Md5::supported().size() > 1;
    std::vector<Md5> hashes(5);
    EXPECT_EQ(Md5::Offer(hashes.data(), piece).take(), 1U) << "a lone upload does not wait";
    Md5::Offer first(&hashes[1], piece);
    { const Md5::Offer withdrawn(&hashes[2], piece); }
    Md5::Offer longer(&hashes[3], bytes);
    Md5::Offer last(&hashes[4], piece);
    EXPECT_EQ(first.take(), has_vectors ? 2U : 1U);
    EXPECT_EQ(last.take(), has_vectors ? 0U : 1U);
    EXPECT_EQ(longer.take(), 1U);
    EXPECT_EQ(hashes[4].finish(), openssl_md5(piece));
}

TEST(Md5, threads_may_hash_and_withdraw_each_others_offers) {
    const auto upload = [](uint64_t seed) {
        const std::string bytes = md5_input(20'000, seed);
        for (int round = 0; round < 100; ++round) {
            Md5 md5;
            for (size_t at = 0; at < bytes.size(); at += 5000) {
                Md5::Offer offer(&md5, std::string_view(bytes).substr(at, 5000));
                Md5 abandoned;
                const Md5::Offer withdrawn(&abandoned, std::string_view(bytes).substr(0, 5000));
                offer.take();
            }
            ASSERT_EQ(md5.finish(), openssl_md5(bytes));
        }
    };
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (uint64_t seed = 0; seed < 4; ++seed) threads.emplace_back(upload, seed);
}

}  // namespace
}  // namespace sandstore::s3
