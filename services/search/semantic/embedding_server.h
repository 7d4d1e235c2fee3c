// Turns texts into vectors, outside this process.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "runtime/task.h"

namespace sandstore::search {

struct EmbeddingReply {
    enum class Outcome : uint8_t {
        kVectors,
        kRefused,  // The server has responded with an error that one of the texts may have caused.
        kFailed,   // It has not responded, or with an error that is usually not about the texts.
        kBusy,     // It asks for fewer requests.
    };

    Outcome outcome = Outcome::kFailed;
    std::vector<std::vector<float>> vectors = {};  // One for each text: finite, not zero, and of one dimension.
    std::string error = {};                        // It never quotes the texts,
    std::string server_message = {};               // but this may.
    uint64_t retry_after_us = 0;                   // Of kBusy, if the server has named a time.
};

class EmbeddingServer {
 public:
    enum class Lane : uint8_t { kQueries, kDocuments };  // A request never waits for one of the other lane.

    virtual ~EmbeddingServer() = default;

    // Sends one request, without a time limit. Destroying the task cancels it.
    virtual Task<EmbeddingReply> embed(std::vector<std::string> texts, Lane lane) = 0;
    virtual std::string address() const = 0;  // For messages.
};

}  // namespace sandstore::search
