// A request's record in the form that is kept and shown: bounded, without credentials, and placed in its trace.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "runtime/request_trace.h"

namespace sandstore::requests {

inline constexpr std::array<std::string_view, kTimeUses> kTimeUseNames = {"client", "limit",  "memory",   "auth",
                                                                          "chunks", "search", "metadata", "node"};

struct LoggedRequest : RequestRecord {
    LoggedRequest(RequestRecord record, uint64_t ended_wall_us);

    // Whether it failed in a way that programs expect in their normal work: "not found", or a lost compare-and-swap.
    bool is_miss() const;
    // Whether it is only shown to someone who looks for it: a miss that needs no operator, a call that the cluster has
    // made itself, or one of many refused items.
    bool is_routine() const;
    size_t memory_bytes() const;
    // One JSON object, as docs/operations/requests.md describes it. These lines sort by their time.
    std::string json(std::string_view node) const;

    uint64_t wall_us;        // Of its end.
    std::string denied_by;   // The Deny statement or the setting that has refused it. Empty: a permission is missing.
    size_t item_number = 0;  // Among the refused items of one request, from 1. 0: this is a whole request.
    size_t item_count = 0;   // Of the refused items of a whole request.
    // In hexadecimal digits. Both are empty unless the caller has sent a valid traceparent.
    std::string trace_id, parent_span_id;
    bool is_sampled = false;  // By that caller.
};
using RequestPointer = std::shared_ptr<const LoggedRequest>;  // Other threads read it too.

// Appends a JSON string. Control and direction characters and bytes that are not UTF-8 become escapes as in C, so that
// the text is also harmless after it has been parsed and printed.
void append_quoted(std::string* json, std::string_view text);

}  // namespace sandstore::requests
