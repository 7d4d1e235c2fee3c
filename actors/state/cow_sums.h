// The defaults for the sums that a CowMap (cow_map.h) keeps over its entries.
#pragma once

#include <cstdint>

namespace sandstore {

struct NoWeight {
    template <typename Value>
    uint64_t operator()(const Value&) const {
        return 0;
    }
};

// A further sum over the entries. A tally is a function of key and value whose results have += and -=.
struct NoTally {
    struct Sum {
        void operator+=(const Sum&) {}
        void operator-=(const Sum&) {}
    };
    template <typename Key, typename Value>
    Sum operator()(const Key&, const Value&) const {
        return {};
    }
};

}  // namespace sandstore
