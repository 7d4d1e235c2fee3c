// Which right each request of a client needs: the one place that says so. What is not named here is for administrators.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/payload.h"

namespace sandstore {

struct Need {
    struct Right {
        std::string action;  // "kv:Write"
        std::string resource = "*";
    };
    std::vector<Right> rights;           // All of them. None: it is enough to be known.
    bool changes = false;                // Something that people care about: it goes into the audit log.
    bool one_is_enough = false;          // Of the rights.
    std::string_view door = "fs";        // The api() when there are none.
    std::vector<Right> not_denied = {};  // No Allow is needed for these, but a Deny of any of them refuses the request.
    bool renews_lease = false;           // It must not wait for the caller's own transfers under a byte limit.

    std::string_view api() const;  // "fs", "kv", "s3", "search", "cluster" or "iam": what limits count by.
    bool only_looks_at_cluster() const;
};

// `table`: whose group the request is for; null: it is for none.
Need need_of(const pb::Envelope& request, const std::string* table);
Need need_of(const pb::ShardCall& call, const Payload& payload);

// For the audit log: "rename", and "/a -> /b". Never content, and never a row's value.
std::string operation_name(const pb::Envelope& request);
std::string subject_of(const pb::Envelope& request);

}  // namespace sandstore
