// MD5 (RFC 1321) of uploads. One MD5 is a single chain of dependent steps, but a vector register advances eight chains
// at about the cost of one. So the job that hashes one upload also takes the bytes that other uploads have waiting for
// a job. It never waits for more to arrive, and with idle I/O threads every upload still gets a thread of its own.
//
// Debian 12 has no library for this: isa-l_crypto is not packaged, and intel-ipsec-mb is for x86-64 only.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/thread_mutex.h"

namespace sandstore::s3 {

// One thread at a time may use an object. Different objects may be used concurrently.
class Md5 {
 public:
    static constexpr size_t kLanes = 8;
    enum class Instructions : uint8_t { kPortable, kAvx2, kAvx512 };
    static std::vector<Instructions> supported();  // By this CPU, the fastest last.

    // Appends bytes in two halves, between which any other Md5's Offer::take() may hash them. The bytes must not change
    // while it lives. Destruction without take() leaves the Md5 undefined, and waits if the bytes are being hashed.
    class Offer {
     public:
        Offer(Md5* md5, std::string_view bytes);
        Offer(const Offer&) = delete;
        Offer& operator=(const Offer&) = delete;
        ~Offer();

        // On return the bytes are hashed. Returns the number of offers that this call hashed: 0 if another call did,
        // which it waits for. For any thread.
        size_t take();

     private:
        enum class State : uint8_t { kWaiting, kHashing, kHashed };

        // Waits while another thread is hashing the bytes. Returns whether they are still to be hashed.
        bool withdraw(MutexLock* lock) REQUIRES(mutex_);

        // All offers of the process share these.
        static ThreadMutex mutex_;
        static ThreadCondition hashed_;
        static std::deque<Offer*> unclaimed_ GUARDED_BY(mutex_);  // Oldest first. An upload has at most one.

        Md5& md5_;
        std::string_view blocks_;
        State state_ GUARDED_BY(mutex_) = State::kWaiting;
    };

    Md5();
    explicit Md5(Instructions instructions) : instructions_(instructions) {}

    void add(std::string_view bytes);  // Appends them at once.
    std::string finish();              // The 16 bytes of the digest. Call it once.

 private:
    // Buffers what does not make whole blocks, and returns the blocks that are still to be hashed.
    std::string_view split(std::string_view bytes);

    Instructions instructions_ = Instructions::kPortable;
    std::array<uint32_t, 4> state_ = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
    uint64_t length_ = 0;
    std::array<char, 64> partial_{};  // The last `length_ % 64` bytes.
};

}  // namespace sandstore::s3
