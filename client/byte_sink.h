// The callback that receives a file's content from Client::read_file().
#pragma once

#include <cerrno>
#include <cstdint>
#include <functional>
#include <type_traits>
#include <utility>

#include "runtime/payload.h"

namespace sandstore {

// Receives the next bytes and returns how many it consumed, or a negated errno. The rest is offered again. Return
// -EAGAIN if nothing could be consumed within about a second, so that the client can renew its leases.
//
// A callback whose return type is `int` may instead return 0 for "consumed everything" and a positive errno for a
// failure. Its result is a count only if it is the number of bytes offered or too large for an errno.
class ByteSink : public std::function<int64_t(const Payload& bytes)> {
 public:
    using Function = std::function<int64_t(const Payload& bytes)>;

    ByteSink() = default;
    ByteSink(std::nullptr_t) {}

    template <typename Callback>
    requires(!std::is_same_v<Callback, ByteSink> && std::is_invocable_r_v<int64_t, Callback&, const Payload&>)
        ByteSink(Callback callback)
        : Function(counting(std::move(callback))) {}

 private:
    template <typename Callback>
    static Function counting(Callback callback) {
        if constexpr (std::is_same_v<std::invoke_result_t<Callback&, const Payload&>, int>) {
            return [callback = std::move(callback)](const Payload& bytes) mutable -> int64_t {
                const int64_t result = callback(bytes);
                const auto offered = static_cast<int64_t>(bytes.size());
                if (result == 0 || result == offered) return offered;
                if (result == EAGAIN) return -EIO;  // A failure here; its negation would ask for a retry.
                return result > 0 && result <= EHWPOISON ? -result : result;
            };
        } else {
            return callback;
        }
    }
};

}  // namespace sandstore
