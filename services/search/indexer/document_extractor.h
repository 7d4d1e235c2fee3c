// Turns PDF and office documents into text, outside this process.
#pragma once

#include <cstdint>
#include <string>

#include "runtime/async/waiting.h"
#include "runtime/payload.h"

namespace sandstore::search {

inline constexpr uint64_t kExtractedFileBytesMax = uint64_t{32} << 20;  // Also bounds the text that comes back.

struct Extraction {
    enum class Outcome : uint8_t { kText, kUnparsable, kTooLarge, kWithheld };

    Outcome outcome = Outcome::kText;
    std::string text = {};         // UTF-8.
    bool is_cut = false;           // The document has more.
    std::string fingerprint = {};  // The job sets it, if the outcome is worth keeping (text_reuse.h).
};

class DocumentExtractor {
 public:
    virtual ~DocumentExtractor() = default;

    // Throws std::runtime_error if another attempt may succeed. The task may be destroyed at any time.
    virtual Task<Extraction> extract(Payload document) = 0;

    Mutex turn;  // A job holds it from reading a document to indexing it, so that a node buffers only one.
};

}  // namespace sandstore::search
