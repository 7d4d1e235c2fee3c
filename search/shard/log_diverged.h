// The failure of Shard::apply() for a batch that does not continue the shard's history.
#pragma once

#include <string>
#include <utility>

#include "search/base/error.h"

namespace sandstore::search {

struct LogDiverged : Error {
    explicit LogDiverged(std::string why) : Error(500, std::string(kCorruptIndex), std::move(why)) {}
};

}  // namespace sandstore::search
