// A batch of decided writes, as the shard's log holds it (docs/reference/formats.md). Applying one needs no decision:
// versions, conflicts and updates were settled when it was made.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

// The views point into the encoded bytes, or into whatever the batch is made from.
struct WriteBatch {
    struct Operation {
        enum class Kind : uint8_t { kAdd, kReplace, kDelete };  // kAdd: no live document has the id.

        Kind kind = Kind::kAdd;
        std::string_view id;
        std::string_view routing;
        int64_t version = 0;
        std::string_view source;
    };
    struct Reply {
        std::string_view request_id;
        std::string_view bytes;  // WriteReply::encode()
    };

    std::string encode() const;
    static WriteBatch decode(std::string_view bytes);  // Throws corrupt().

    uint64_t number = 0;
    uint64_t id = 0;           // Random. With `previous_id`, it ties a replica's files to one history of the log.
    uint64_t previous_id = 0;  // 0 in the first batch.
    int64_t wall_ms = 0;
    int64_t first_seq_no = 0;  // Each operation takes the next one.
    bool refresh = false;
    std::string_view definition;  // If not empty, the IndexDefinition for this batch and later ones.
    std::vector<Operation> operations;
    std::vector<Reply> replies;
};

}  // namespace sandstore::search
