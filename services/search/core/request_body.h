// Reads the body of one HTTP request, decompresses it and enforces the limit on its size.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "net/http_stream/http_door.h"
#include "services/search/core/gzip.h"

namespace sandstore::cluster {
struct World;
}

namespace sandstore::search {

class RequestBody {
 public:
    // Throws 413 if the announced length is over `bytes_max`, and 415 for an unknown Content-Encoding.
    RequestBody(HttpExchange& exchange, const cluster::World& world, uint64_t bytes_max);

    // Returns the next bytes, and nothing at the end. Throws 413, 400 for bad compression, and ConnectionLost.
    Task<std::string> read();
    uint64_t bytes() const { return std::max(received_bytes_, inflated_bytes_); }  // So far.

 private:
    void check_size(uint64_t bytes) const;

    HttpExchange& exchange_;
    const cluster::World& world_;
    const uint64_t bytes_max_;
    std::optional<Inflater> inflater_;
    uint64_t received_bytes_ = 0;
    uint64_t inflated_bytes_ = 0;
    uint64_t inflated_in_turn_bytes_ = 0;
};

}  // namespace sandstore::search
