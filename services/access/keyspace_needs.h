// The permissions that requests for etcd keys need, on every port (services/policy/etcd_keys.h).
#pragma once

#include "actors/keyspace/key_span.h"
#include "services/access/needs.h"

namespace sandstore {

// A range counts as all keys with the longest prefix that its keys share.
Need need_for_keys(const char* action, keyspace::KeySpan span);
Need need_of(const pb::Etcd::TxnRequest& request);  // For both branches.
// For a mutation or query of the keyspace's group. No rights: it names no keys, and the table's rule applies.
Need need_in_keyspace(const pb::Envelope& request);

}  // namespace sandstore
