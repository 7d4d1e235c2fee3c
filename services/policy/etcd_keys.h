// How requests name etcd keys as a resource. decide() gives these forms their meaning:
//
//   arn:aws:kv:::etcd.keyspace          every key
//   arn:aws:kv:::etcd.keyspace/KEY      that key
//   arn:aws:kv:::etcd.keyspace/PREFIX*  every key with that prefix
//   arn:aws:kv:::etcd.keyspace/         any one key, for requests that name none
//
// A pattern that matches the table stands for all its keys. Only one that spells out the table can select keys.
#pragma once

#include <string_view>

namespace sandstore {

inline constexpr std::string_view kEveryEtcdKey = "arn:aws:kv:::etcd.keyspace";
inline constexpr std::string_view kAnyEtcdKey = "arn:aws:kv:::etcd.keyspace/";

inline bool selects_etcd_keys(std::string_view pattern) {
    return pattern.find(":etcd.keyspace/") != std::string_view::npos;
}

}  // namespace sandstore
