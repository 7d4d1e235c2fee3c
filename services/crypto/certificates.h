// The certificates of a cluster: its own authority (CA), and what that signs for nodes and clients. X.509 with ECDSA
// keys on P-256, signed with SHA-256.
//
//   authority: common name as given. It signs nodes and clients, and by default no other authorities.
//   node:      O = kNodeOrganization, common name = the node's id. The id is the first of the DNS names too: that is
//              how a node proves to others who it is. For both ends of a connection, since nodes call each other.
//   client:    O = kClientOrganization, common name = the client's name. No DNS names, and for the calling end only.
//
// A CA from elsewhere may be an intermediate one. What it signs is followed by the intermediate CAs of its file.
//
// What fails gives nothing, and a sentence in `error`. Keys are not encrypted: whoever holds one sees to it that nobody
// else reads it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

inline constexpr std::string_view kNodeOrganization = "Sandstore node";
inline constexpr std::string_view kClientOrganization = "Sandstore client";

// Both as PEM.
struct Certificate {
    std::string certificate;
    std::string key;  // The private one, PKCS #8.
};

// For so many days from `now_s` on (Unix time), and five minutes before: clocks differ.
struct Validity {
    int64_t now_s = 0;
    uint32_t days = 0;
};

// With `may_cross_sign` the CA has no path length limit, so that it can vouch for its successor.
std::optional<Certificate> make_authority(std::string_view name, const Validity& validity, std::string* error,
                                          bool may_cross_sign = false);

// Signed by `authority`, and never valid for longer than that is. `hosts` are the DNS names and IP addresses at which
// the node is reached; localhost, 127.0.0.1 and ::1 are always among them.
std::optional<Certificate> make_node_certificate(const Certificate& authority, std::string_view node_id,
                                                 const std::vector<std::string>& hosts, const Validity& validity,
                                                 std::string* error);
std::optional<Certificate> make_client_certificate(const Certificate& authority, std::string_view name,
                                                   const Validity& validity, std::string* error);

// Like make_node_certificate(), but for the private key `key` (PEM; empty: a new one), and valid from `from_s` until
// `until_s` (Unix time) or the CA's expiry.
std::optional<Certificate> sign_node_key(const Certificate& authority, std::string_view node_id,
                                         const std::vector<std::string>& hosts, std::string_view key, int64_t from_s,
                                         int64_t until_s, std::string* error);

// Returns the certificate among those of `authority` that belongs to its key, as PEM. Fails if that cannot sign at
// `now_s`.
std::optional<std::string> signing_certificate(const Certificate& authority, int64_t now_s, std::string* error);

// Has `authority` sign the subject, public key and extensions of `certificate` (PEM) again, until `until_s` or its own
// expiry. Returns PEM.
std::optional<std::string> reissue_certificate(const Certificate& authority, std::string_view certificate,
                                               int64_t now_s, int64_t until_s, std::string* error);

// --- Files: PREFIX.crt, and PREFIX.key for its owner alone -----------------------------------------------------------

// Both whole and synced, or neither; what is there already is never replaced. Empty, or a sentence.
std::string write_certificate(const std::string& prefix, const Certificate& certificate);
// Any file, likewise, for its owner alone.
std::string write_secret_file(const std::string& path, std::string_view text);
// Any file, whole and synced, in place of the one that is there.
std::string replace_file(const std::string& path, std::string_view text, mode_t mode);
std::optional<Certificate> read_certificate(const std::string& prefix, std::string* error);

}  // namespace sandstore
