// The content of the cluster key's file (docs/reference/formats.md): a single key, or after the first key rotation
// every key that the cluster has had. No I/O and no clock.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "services/crypto/certificates.h"
#include "services/crypto/cluster_key.h"

namespace sandstore {

struct KeyRing {
    enum class Stage : uint8_t {
        kStable,       // The last key is the only valid one.
        kDistributed,  // The last two are valid, and the older one signs.
        kSwitched,     // The last two are valid, and the newer one signs.
    };
    struct Key {
        std::string bytes;        // As in a file with a single key.
        uint64_t retired_us = 0;  // By the wall clock. 0: it is valid.
    };

    // Both throw std::runtime_error, with a clause that can follow the file's name.
    static KeyRing parse(std::string_view file);
    static ClusterKey single(std::string_view bytes);

    std::string text() const;
    ClusterKey cluster_key() const;
    ClusterKey newest_key() const;  // As cluster_key() will be when the rotation has ended.
    std::string newest_id() const { return single(keys.back().bytes).id(); }
    std::string oldest_id() const { return single(keys.front().bytes).id(); }  // No rotation changes it.

    std::vector<Key> keys;  // Oldest first; never empty.
    Stage stage = Stage::kStable;
    uint64_t attempt = 0;  // Counts the rotations that were begun.
    std::string purpose;   // Of the last one: a digest of whom it shuts out and what it replaces.

    // The rest describes an unfinished rotation.
    Certificate next_ca;                    // Empty: the CA stays.
    std::vector<std::string> obsolete_cas;  // Their ca_fingerprint().
    bool is_overlapping = false;            // In kSwitched: all members have switched, and the overlap may be over.
};

}  // namespace sandstore
