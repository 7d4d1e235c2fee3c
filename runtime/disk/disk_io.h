// Calls to the system that go on until they are done. Each gives an errno, 0 when it worked.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>

namespace sandstore {

// Repeats a call that a signal interrupted.
template <typename Call>
auto uninterrupted(Call call) {
    decltype(call()) result;
    do {
        result = call();
    } while (result < 0 && errno == EINTR);
    return result;
}

int sync_descriptor(int number);
int write_all(int number, const char* bytes, size_t length, uint64_t offset);
int write_zeros(int number, uint64_t from, uint64_t length);

}  // namespace sandstore
