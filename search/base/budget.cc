#include "search/base/budget.h"

#include "search/base/error.h"

namespace sandstore::search {

void Budget::refuse(uint64_t bytes, std::string_view purpose) const {
    const uint64_t wanted = bytes > UINT64_MAX - memory_bytes_ ? UINT64_MAX : memory_bytes_ + bytes;
    Error error(
        429, "circuit_breaking_exception",
        str_cat("[request] Data too large, data for [", purpose, "] would be [", wanted,
                "] bytes, which is larger than the limit of [", memory_bytes_max_, "]; ask for fewer hits or buckets"));
    error.with("bytes_wanted", wanted).with("bytes_limit", memory_bytes_max_).with("durability", "TRANSIENT");
    throw Error(error);
}

void Budget::check_deadline() {
    until_check_ = kWorkBetweenChecks;
    if (is_expired_ && is_expired_()) fail(504, kTimeout, "the request exceeded its time limit");
}

}  // namespace sandstore::search
