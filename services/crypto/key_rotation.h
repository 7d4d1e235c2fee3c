// The steps by which one node replaces the cluster key and the CA. No I/O and no clock.
//
//   distribute   the node also accepts the new key and CA
//   switch       it uses them, and still accepts the old ones
//   retire       it accepts only the new ones
//
// Every member takes a step before any takes the next, so any two accept each other at all times. Steps can be
// repeated. A higher attempt replaces a key that is only distributed; because members take each step in the order of
// their IDs, the first one decides between concurrent attempts.
//
// Functions throw std::runtime_error.
#pragma once

#include <cstdint>
#include <string>

#include "services/crypto/key_ring.h"

namespace sandstore {

struct NewKeys {
    uint64_t attempt = 0;
    std::string purpose;  // As in KeyRing.
    std::string cluster_key;
    Certificate ca;  // Empty: the CA stays.
};

struct NodeKeys {
    void distribute(const NewKeys& next, int64_t now_s);
    void switch_to(const std::string& key_id);
    void note_overlap(const std::string& key_id);
    void retire_all_but(const std::string& key_id, uint64_t wall_us);

    KeyRing ring;
    Certificate authority;  // The files of --tls-ca and --tls-ca-key-file, where the node has them.
};

// Returns a new CA. Its key is followed by a certificate in which `authority` cross-signs it, and by those of earlier
// rotations. Nodes present these, so that clients that trust only an earlier CA still accept them.
Certificate make_next_authority(const Certificate& authority, uint64_t attempt, int64_t now_s);

// Returns the name of the earliest CA whose clients still accept the nodes, if make_next_authority() would end that.
// Otherwise returns "".
std::string authority_dropped_next(const Certificate& authority);

// Returns the CA file with its own CA valid from `from_s`, if that begins later. Key, name and expiry stay, so clients
// that have either certificate accept the nodes while it is valid.
std::string backdated_authority(const Certificate& authority, int64_t from_s);

// False if a path length limit makes some clients, such as Go's, reject that chain.
bool can_cross_sign(const Certificate& authority, int64_t now_s);

}  // namespace sandstore
