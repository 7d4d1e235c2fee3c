#include "services/search/sources/waiting.h"

#include <algorithm>

namespace sandstore::search {

Task<bool> await_condition(const s3::Router& router, uint64_t timeout_us, const std::function<bool()>& condition) {
    constexpr uint64_t kFirstPauseUs = 500, kLongestPauseUs = 20'000;
    const uint64_t until_us = router.now_us() + timeout_us;
    for (uint64_t pause_us = kFirstPauseUs; !condition(); pause_us = std::min(2 * pause_us, kLongestPauseUs)) {
        if (router.now_us() >= until_us) co_return false;
        co_await router.world().sleep(pause_us);
    }
    co_return true;
}

}  // namespace sandstore::search
