// A transaction's writes, for the audit log.
#pragma once

#include "messages/keyspace.pb.h"

namespace sandstore::keyspace {

// Names keys, never values. With a `response`, only the writes that were applied.
std::string describe_writes(const pb::Etcd::TxnRequest& request, const pb::Etcd::TxnResponse* response);

}  // namespace sandstore::keyspace
