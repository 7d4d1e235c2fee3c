// The JSON of etcd's gateway, derived from the protobuf messages in messages/keyspace.proto: bytes are base64, 64-bit
// numbers are strings, and fields with default values are left out.
//
// Protobuf's own JSON parser does not fit. etcd ignores unknown fields but refuses unknown enum names, and that parser
// has one switch for both: a misspelled comparison target would silently compare versions.
#pragma once

#include <json/value.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace google::protobuf {
class Message;
}

namespace sandstore::etcd {

// Parses a request body: a sequence of at most `objects_max` JSON objects. Throws Error.
std::vector<Json::Value> parse_objects(std::string_view body, size_t objects_max);

// Sets the fields of `message` that `object` names. Throws Error for a value of the wrong type.
void read_message(const Json::Value& object, google::protobuf::Message* message);

std::string to_json(const google::protobuf::Message& message);
// Appends the members of to_json() without the braces around them.
void append_members(const google::protobuf::Message& message, std::string* out);

}  // namespace sandstore::etcd
