// Temporary access keys: those of STS, and those that stand for a provider's bearer token or console session.
//
// Nothing is stored for a key. Its session token (session_token.h) is a KeyGrant, encrypted and authenticated with the
// cluster key, and its secret is an HMAC of its ID. Its permissions are derived from the current identities, so it
// follows its parent, and ends when that is removed, disabled or replaced.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "services/access/directory.h"
#include "services/access/session_token.h"
#include "services/crypto/cluster_key.h"

namespace sandstore {

struct KeyGrant {
    std::string parent;      // An access key ID, or with `subject` the name of a provider.
    uint64_t stamp = 0;      // Directory::Record::stamp of the parent.
    uint64_t issued_us = 0;  // Both are by the wall clock.
    uint64_t expires_us = 0;
    Json::Value policy;  // The inline policy, or null.
    bool is_from_sts = false;

    std::string subject;      // The provider's user, by a name that no local user can have.
    std::string label;        // Their name for display only.
    Json::Value matches;      // For each ClaimRule::digest() that matched, the list of names that the rule selected.
    uint64_t user_epoch = 0;  // Of the local user, if a rule selected one.
};

class TemporaryKeys {
 public:
    struct Key {
        std::string token;
        std::string secret;
        KeyGrant grant;
        std::optional<Policy> boundary;
        std::optional<uint64_t> version;  // Of the directory that `account` was derived from.
        Account account;                  // Its `problem` is a whole sentence.
    };

    // `directory` must outlive this. `root_keys` are the parents that have no record.
    TemporaryKeys(const ClusterKey& key, const Directory& directory, std::vector<AccessKey> root_keys);
    // Ends the temporary keys that were issued under a cluster key that `key` does not accept.
    void replace_keys(const ClusterKey& key, std::vector<AccessKey> root_keys);

    // Returns a grant, still without an expiry, for a child of a permanent key.
    KeyGrant grant_of(const std::string& access_key, uint64_t wall_us) const;
    std::string issue(const KeyGrant& grant) const;  // Returns the session token of a new key.
    // Returns null unless this cluster has issued the token and it has at most kSessionTokenBytesMax bytes. It does not
    // check the expiry. The result is valid until the loop continues.
    const Key* find(std::string_view token) const;

 private:
    using Cache = std::map<std::string, Key, std::less<>>;  // By key ID.

    std::string derive(std::string_view use, std::string_view text, size_t secret = 0) const;
    const AccessKey* root_key(std::string_view id) const;
    uint64_t stamp_of(const std::string& access_key) const;
    bool has_same_parent(const KeyGrant& grant) const;
    std::optional<Key> open(std::string_view token) const;
    Key* load(std::string_view token) const;
    Account account_of_child(const KeyGrant& grant) const;
    Account account_of_subject(const KeyGrant& grant) const;

    std::vector<std::string> secrets_;  // For each of ClusterKey::accepted().
    const Directory& directory_;
    std::vector<AccessKey> root_keys_;
    mutable Cache recent_;  // When it is full, it replaces `earlier_`.
    mutable Cache earlier_;
    mutable size_t recent_bytes_ = 0;  // Of its tokens.
};

}  // namespace sandstore
