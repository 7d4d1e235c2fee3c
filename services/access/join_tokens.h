// Join tokens: secrets with which a new node gets the cluster's keys. Each is an identity record "tokens/ID" with its
// expiry and its encrypted secret. They are part of the API under /access/ (access_api.h):
//
//   POST    tokens      {"ttl_seconds": N} creates one, and returns its secret. Only root may, as it grants root
//   GET     tokens      lists those that have not expired
//   DELETE  tokens/ID   revokes one
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "services/access/gatekeeper.h"

namespace sandstore {

inline constexpr size_t kJoinTokenIdBytes = 6;  // Both are written in hexadecimal.
inline constexpr size_t kJoinTokenSecretBytes = 22;
inline constexpr uint64_t kJoinTokenTtlMaxS = 365 * 86'400;

bool is_join_token_call(const pb::AccessCall& call);
AccessPlan plan_join_token_call(const pb::AccessCall& call, const Account& caller, const Directory& directory,
                                const ClusterKey& key, uint64_t wall_us);

// Returns why the token is not valid at `wall_us`, or an empty string. Changing the cluster key invalidates all tokens.
std::string problem_with_join_token(const Directory& directory, const ClusterKey& key, std::string_view id,
                                    const Gatekeeper::Proof& proof, uint64_t wall_us);

}  // namespace sandstore
