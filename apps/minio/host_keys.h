// The keys that all nodes of a host share (docs/reference/drive-details.md#keys).
//
// `sandstore server` has no settings directory. It stores the keys on every drive, and gives its nodes one copy in a
// private directory in memory. Once other hosts accept these keys, the drives hold them only encrypted with root's
// secret, so that a discarded drive gives no access. Functions throw std::runtime_error.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "runtime/disk/disk_files.h"
#include "services/crypto/certificates.h"

namespace sandstore {

struct HostKeys {
    static HostKeys from_json(const Json::Value& json);
    Json::Value to_json() const;

    bool is_empty() const { return cluster_key.empty(); }
    bool has_ca() const { return !authority.key.empty(); }
    bool is_rotating() const;
    // Every step of a key rotation makes keys newer, and so does their first CA.
    bool is_newer_than(const HostKeys& other) const;

    std::string cluster_key;     // The bytes of its file.
    Certificate authority = {};  // Empty on a server that has never been one of several hosts.
};

// Encrypts and authenticates JSON with a key that is derived from root's credentials.
class RootSeal {
 public:
    // Takes 50 ms for each secret. `former_secret` may be empty, and serves only to open.
    RootSeal(const std::string& access_key, const std::string& secret, const std::string& former_secret);

    std::string close(std::string_view purpose, const Json::Value& json) const;  // Returns base64.
    std::optional<Json::Value> open(std::string_view purpose, std::string_view text) const;
    RootSeal without_former() const;

 private:
    std::vector<std::string> keys_;  // The current one first.
};

// Excludes the other processes of a host from a file or directory while it lives. Throws after `patience_ms`.
FileDescriptor lock_host_file(const std::string& path, int patience_ms);

struct HostCertificate {
    // Creates the certificate, or renews it if it lacks one of `names`. The first name is a node's ID.
    void extend(const std::vector<std::string>& names) const;

    std::string ca_path, ca_key_path, path, key_path;
    int64_t lifetime_s = 0;
};

// The directory in memory. The nodes replace its files in a key rotation.
class KeyDirectory {
 public:
    static KeyDirectory create();  // A new, empty one.
    explicit KeyDirectory(std::string path) : path_(std::move(path)) {}

    const std::string& path() const { return path_; }
    std::string cluster_key_path() const { return path_ + "/cluster.key"; }
    HostCertificate certificate(int64_t lifetime_s = 0) const;

    HostKeys read(int patience_ms) const;  // Empty if there are none.
    // Writes `keys` unless the present ones are as new. Returns whether they replace others, which running nodes have.
    bool adopt(const HostKeys& keys) const;
    void remove() const;

 private:
    HostKeys read_locked() const;

    std::string path_;
};

// Returns `keys` with a new cluster key if they have none, and likewise with a CA if `needs_ca`.
HostKeys completed_keys(HostKeys keys, bool needs_ca, const std::string& cluster);

}  // namespace sandstore
