// Waits with a time limit, for tasks that another coroutine owns.
#pragma once

#include <cstdint>
#include <functional>

#include "services/objects/router.h"

namespace sandstore::search {

inline constexpr uint64_t kWaitForever = UINT64_MAX / 2;

// Polls `condition`, at growing intervals of up to 20 ms. Returns false if it does not hold within `timeout_us`.
Task<bool> await_condition(const s3::Router& router, uint64_t timeout_us, const std::function<bool()>& condition);

}  // namespace sandstore::search
