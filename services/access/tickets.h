// Chunks and sessions are known by numbers that anybody can guess, and the node that holds a chunk knows nothing of
// files. So whoever is told such a number gets a ticket with it, signed for this user under a key of all nodes, and has
// to show it: to read a chunk, to store, commit or abandon a new one, to use a session. As the block tokens of HDFS.
//
// Tickets live between a gate and its client only: no actor, log or trace sees one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/envelope.pb.h"
#include "services/crypto/crypto.h"

namespace sandstore {

class Tickets {
 public:
    // Of those for chunks, by the nodes' wall clocks, which may differ by a good part of it.
    static constexpr uint64_t kLifetimeUs = 3'600'000'000;

    // Tickets that were signed with one of `legacy_keys` are valid too (ClusterKey::legacy_for_tickets()).
    explicit Tickets(std::string_view key, const std::vector<std::string>& legacy_keys = {});

    // Selects the key for new tickets: the first legacy key, which must exist, or the current one.
    void sign_with_legacy_key(bool legacy) { signing_ = legacy ? 1 : 0; }

    void add(std::string_view user, uint64_t wall_us, pb::Envelope* reply);
    // Takes all of them out. EACCES when one is missing or wrong; SESSION_EXPIRED when it is a session's. A ChunkGet
    // without any passes: it needs another right (needs.h).
    pb::StatusCode take(std::string_view user, uint64_t wall_us, pb::Envelope* request);

 private:
    std::string sign(std::string_view user, uint64_t until_us, std::string_view what);
    bool holds(std::string_view ticket, std::string_view user, uint64_t wall_us, std::string_view what);

    std::vector<Signer> signers_;  // The current key, then the legacy ones.
    size_t signing_ = 0;
};

}  // namespace sandstore
