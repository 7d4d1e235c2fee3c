#include "services/s3/protocol/md5.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/thread_mutex.h"

namespace sandstore::s3 {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr size_t kMd5BlockBytes = 64;
constexpr uint32_t kMd5Sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
constexpr int kMd5Rotations[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};

struct Md5Lane {
    std::array<uint32_t, 4>* state = nullptr;
    std::string_view blocks;
};

// The arithmetic is always inlined, so that it is compiled for the instructions of its caller.
template <size_t kStep, bool kIsVector, typename Word>
[[gnu::always_inline]] inline void md5_step(Word* state, const Word* words) {
    constexpr size_t kRound = kStep / 16;
    constexpr size_t kWords[] = {kStep, 5 * kStep + 1, 3 * kStep + 5, 7 * kStep};
    constexpr int kRotation = kMd5Rotations[kRound][kStep % 4];
    Word& a = state[(64 - kStep) % 4];
    const Word b = state[(65 - kStep) % 4], c = state[(66 - kStep) % 4], d = state[(67 - kStep) % 4];
    // Only `b` comes from the previous step, so all that does not need it is added first. The empty statements keep the
    // compiler from reordering the sum. Clang accepts no vector register in a function without its own target.
    Word early = a + words[kWords[kRound] % 16] + kMd5Sines[kStep];
    if constexpr (kIsVector) {
        asm("" : "+m"(early));
    } else {
        if constexpr (kRound == 1) early += c & ~d;
        asm("" : "+r"(early));
    }
    a = early;
    if constexpr (kRound == 0) a += d ^ (b & (c ^ d));
    if constexpr (kRound == 1) a += kIsVector ? c ^ (d & (b ^ c)) : b & d;
    if constexpr (kRound == 2) a += b ^ (c ^ d);
    if constexpr (kRound == 3) a += c ^ (b | ~d);
    a = b + (a << kRotation | a >> (32 - kRotation));
}

template <bool kIsVector, typename Word, size_t... kSteps>
[[gnu::always_inline]] inline void md5_block(Word* state, const Word* words, std::index_sequence<kSteps...>) {
    Word next[] = {state[0], state[1], state[2], state[3]};
    (md5_step<kSteps, kIsVector>(next, words), ...);
    state[0] += next[0];
    state[1] += next[1];
    state[2] += next[2];
    state[3] += next[3];
}

void hash_one_lane(const Md5Lane& lane) {
    std::array<uint32_t, 4> state = *lane.state;
    for (size_t at = 0; at < lane.blocks.size(); at += kMd5BlockBytes) {
        uint32_t words[16];
        std::memcpy(words, lane.blocks.data() + at, sizeof(words));
        md5_block<false>(state.data(), words, std::make_index_sequence<64>());
    }
    *lane.state = state;
}

#if defined(__x86_64__)
using EightWords = uint32_t __attribute__((vector_size(32)));
using FourWords = uint32_t __attribute__((vector_size(16)));

// Sets words[i][lane] to word i of the 16 bytes at data[lane] + offset, for i < 4.
[[gnu::always_inline]] inline void transpose_words(const char* const* data, size_t offset, EightWords* words) {
    EightWords rows[4];
#pragma GCC unroll 4
    for (size_t i = 0; i < 4; ++i) {
        FourWords low, high;
        std::memcpy(&low, data[i] + offset, sizeof(low));
        std::memcpy(&high, data[i + 4] + offset, sizeof(high));
        rows[i] = __builtin_shufflevector(low, high, 0, 1, 2, 3, 4, 5, 6, 7);
    }
    const EightWords pairs[] = {__builtin_shufflevector(rows[0], rows[1], 0, 8, 1, 9, 4, 12, 5, 13),
                                __builtin_shufflevector(rows[2], rows[3], 0, 8, 1, 9, 4, 12, 5, 13),
                                __builtin_shufflevector(rows[0], rows[1], 2, 10, 3, 11, 6, 14, 7, 15),
                                __builtin_shufflevector(rows[2], rows[3], 2, 10, 3, 11, 6, 14, 7, 15)};
#pragma GCC unroll 2
    for (size_t i = 0; i < 4; i += 2) {
        words[i] = __builtin_shufflevector(pairs[i], pairs[i + 1], 0, 1, 8, 9, 4, 5, 12, 13);
        words[i + 1] = __builtin_shufflevector(pairs[i], pairs[i + 1], 2, 3, 10, 11, 6, 7, 14, 15);
    }
}

// Hashes the first `bytes` of each lane. Unused lanes repeat the first one.
[[gnu::always_inline]] inline void hash_vector(std::span<const Md5Lane> lanes, size_t bytes) {
    const char* data[Md5::kLanes];
    uint32_t columns[4][Md5::kLanes];
    for (size_t i = 0; i < Md5::kLanes; ++i) {
        const Md5Lane& lane = lanes[i < lanes.size() ? i : 0];
        data[i] = lane.blocks.data();
        for (size_t word = 0; word < 4; ++word) columns[word][i] = (*lane.state)[word];
    }
    EightWords state[4];
    std::memcpy(state, columns, sizeof(state));
    for (size_t at = 0; at < bytes; at += kMd5BlockBytes) {
        EightWords words[16];
#pragma GCC unroll 4
        for (size_t word = 0; word < 16; word += 4) transpose_words(data, at + 4 * word, words + word);
        md5_block<true>(state, words, std::make_index_sequence<64>());
    }
    std::memcpy(columns, state, sizeof(state));
    for (size_t i = 0; i < lanes.size(); ++i) {
        for (size_t word = 0; word < 4; ++word) (*lanes[i].state)[word] = columns[word][i];
    }
}

[[gnu::target("avx2")]] void hash_with_avx2(std::span<const Md5Lane> lanes, size_t bytes) {
    hash_vector(lanes, bytes);
}

[[gnu::target("avx512vl")]] void hash_with_avx512(std::span<const Md5Lane> lanes, size_t bytes) {
    hash_vector(lanes, bytes);
}
#endif

// All lanes advance together until the shortest has ended, and so on. The last one is faster without vectors.
void hash_lanes([[maybe_unused]] Md5::Instructions instructions, std::span<Md5Lane> lanes) {
#if defined(__x86_64__)
    const auto hash = instructions == Md5::Instructions::kAvx512 ? hash_with_avx512 : hash_with_avx2;
    while (lanes.size() > 1 && instructions != Md5::Instructions::kPortable) {
        std::iter_swap(std::ranges::min_element(lanes, {}, [](const Md5Lane& lane) { return lane.blocks.size(); }),
                       lanes.end() - 1);
        const size_t bytes = lanes.back().blocks.size();
        hash(lanes, bytes);
        for (Md5Lane& lane : lanes) lane.blocks.remove_prefix(bytes);
        lanes = lanes.first(lanes.size() - 1);
    }
#endif
    for (const Md5Lane& lane : lanes) hash_one_lane(lane);
}

}  // namespace

std::vector<Md5::Instructions> Md5::supported() {
    std::vector<Instructions> all = {Instructions::kPortable};
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx2")) all.push_back(Instructions::kAvx2);
    if (__builtin_cpu_supports("avx512vl")) all.push_back(Instructions::kAvx512);
#endif
    return all;
}

Md5::Md5() {
    static const Instructions kFastest = supported().back();
    instructions_ = kFastest;
}

std::string_view Md5::split(std::string_view bytes) {
    const size_t buffered = length_ % kMd5BlockBytes;
    length_ += bytes.size();
    if (buffered != 0) {
        const size_t copied = bytes.copy(partial_.data() + buffered, kMd5BlockBytes - buffered);
        if (buffered + copied == kMd5BlockBytes) hash_one_lane({&state_, {partial_.data(), kMd5BlockBytes}});
        bytes.remove_prefix(copied);
    }
    const size_t whole = bytes.size() - bytes.size() % kMd5BlockBytes;
    bytes.copy(partial_.data(), kMd5BlockBytes, whole);
    return bytes.substr(0, whole);
}

void Md5::add(std::string_view bytes) {
    hash_one_lane({&state_, split(bytes)});
}

std::string Md5::finish() {
    const auto bits = std::bit_cast<std::array<char, 8>>(8 * length_);
    std::string padding(kMd5BlockBytes - (length_ + bits.size()) % kMd5BlockBytes, '\0');
    padding[0] = '\x80';
    add(padding.append(bits.data(), bits.size()));
    const auto digest = std::bit_cast<std::array<char, 16>>(state_);
    return {digest.data(), digest.size()};
}

ThreadMutex Md5::Offer::mutex_;
ThreadCondition Md5::Offer::hashed_;
std::deque<Md5::Offer*> Md5::Offer::unclaimed_;

Md5::Offer::Offer(Md5* md5, std::string_view bytes) : md5_(*md5), blocks_(md5->split(bytes)) {
    const MutexLock lock(mutex_);
    unclaimed_.push_back(this);
}

Md5::Offer::~Offer() {
    MutexLock lock(mutex_);
    withdraw(&lock);
}

bool Md5::Offer::withdraw(MutexLock* lock) {
    hashed_.wait(*lock, [this]() REQUIRES(mutex_) { return state_ != State::kHashing; });
    if (state_ == State::kHashed) return false;
    unclaimed_.erase(std::ranges::find(unclaimed_, this));
    return true;
}

size_t Md5::Offer::take() {
    MutexLock lock(mutex_);
    if (!withdraw(&lock)) return 0;
    // Without vectors, the others would only make this job longer.
    const size_t lanes_max = md5_.instructions_ == Instructions::kPortable ? 1 : kLanes;
    std::array<Offer*, kLanes> claimed = {this};
    size_t count = 1;
    std::erase_if(unclaimed_, [&](Offer* other) {
        // The caller has chosen its thread by the length of its own bytes.
        if (count == lanes_max || other->blocks_.size() > 2 * blocks_.size()) return false;
        claimed[count++] = other;
        return true;
    });
    std::array<Md5Lane, kLanes> lanes;
    for (size_t i = 0; i < count; ++i) {
        claimed[i]->state_ = State::kHashing;
        lanes[i] = {&claimed[i]->md5_.state_, claimed[i]->blocks_};
    }
    lock.unlock();
    hash_lanes(md5_.instructions_, std::span(lanes).first(count));
    lock.lock();
    for (size_t i = 0; i < count; ++i) claimed[i]->state_ = State::kHashed;
    hashed_.notify_all();
    return count;
}

}  // namespace sandstore::s3
