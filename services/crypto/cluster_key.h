// The one secret that all nodes of a cluster with identities share (--cluster-key-file), and the keys that follow from
// it, one for each use. It is on no data disk and in no message. Whoever has it can be a node, and so is root.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/tls/access_key.h"

namespace sandstore {

AccessKey draw_access_key();  // Of 20 and 40 letters, as S3 clients expect them.

// Key rotation (key_ring.h) puts other keys beside the current one, which alone signs and encrypts. Copies share their
// state, so that replace() reaches them all: use them on one thread, and do not keep what you derive from them.
class ClusterKey {
 public:
    static constexpr size_t kBytesMin = 32;

    // `legacy_forms` are the bytes that earlier releases may have read from the key's file, starting with those that
    // they read from the file as it is now (KeyText::legacy_forms()). What they signed or sealed stays valid.
    explicit ClusterKey(std::string_view bytes, std::vector<std::string> legacy_forms = {});

    // Returns a key of its own that also knows `other`. That stays valid if `retired_us` is 0. Otherwise it was retired
    // at that wall time, and only opens stored secrets and verifies audit logs. Add the oldest first.
    ClusterKey with(const ClusterKey& other, uint64_t retired_us) const;
    void replace(const ClusterKey& next);
    uint64_t version() const;  // Counts the calls of replace().
    // Returns, each by itself, the current key, the other valid ones, and those retired after `retired_after_us`.
    std::vector<ClusterKey> accepted(uint64_t retired_after_us = UINT64_MAX) const;
    std::string id() const;  // Names the current key. It is no secret.

    // Returns the key that an earlier release reads from the same file, and whether that is a different one.
    ClusterKey legacy() const;
    bool has_legacy() const;

    AccessKey root() const;  // The first administrator's. It is in no record, so it works without a majority, too.
    std::string for_tickets() const { return derive("tickets"); }
    std::string for_sessions() const { return derive("web sessions"); }
    std::string for_temporary_keys() const { return derive("sts"); }
    std::string for_audit() const { return derive("audit"); }
    // For the legacy forms, and for the other keys of accepted().
    std::vector<std::string> legacy_for_tickets(uint64_t retired_after_us = UINT64_MAX) const {
        return derive_legacy("tickets", retired_after_us);
    }
    std::vector<std::string> legacy_for_audit() const { return derive_legacy("audit", 0); }

    // As text. It opens for this id and this user only.
    std::string seal_secret(const AccessKey& key, std::string_view user) const;
    std::optional<std::string> open_secret(std::string_view id, std::string_view user, std::string_view sealed) const;

 private:
    struct State;

    std::string derive(std::string_view use) const;
    std::vector<std::string> derive_legacy(std::string_view use, uint64_t retired_after_us) const;

    std::shared_ptr<State> state_;
};

}  // namespace sandstore
