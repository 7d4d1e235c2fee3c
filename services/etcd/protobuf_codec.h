// etcd's protobuf requests, read into the messages of messages/keyspace.proto and messages/etcd_wire.proto.
#pragma once

#include <google/protobuf/message.h>

#include <string_view>

namespace sandstore::etcd {

// Replaces `message`. Unknown fields are dropped, because a log entry may have none. Throws Error.
void parse_protobuf(std::string_view bytes, google::protobuf::Message* message);

}  // namespace sandstore::etcd
