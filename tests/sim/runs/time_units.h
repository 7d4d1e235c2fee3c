// Virtual time in the tests of this folder is in microseconds.
#pragma once

#include <cstdint>

namespace sandstore {

constexpr uint64_t kSecond = 1'000'000;

}  // namespace sandstore
