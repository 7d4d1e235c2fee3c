// A node's side of `sandstore cluster rotate-keys`: takes the steps of services/crypto/key_rotation.h on its files, and
// puts the result into use. Keys are only ever sent to a node, and no response contains one.
//
// The access calls are POST rotation/STEP, with the node's ID in `node`:
//
//   check        replaces_ca                                    whether the node could take the steps
//   distribute   attempt, purpose, cluster_key, ca, ca_key
//   switch       key_id
//   retire       key_id                                         it then closes the connections of the old keys
//
// From feature level 16 on, the command calls only the first two, and the node takes the others when the root log asks
// for them (rotation_follower.h).
//
// Each returns `stage`, `attempt` and `key_id` of its KeyRing, the `file` that holds it, its `ca_key_file`, and
// whether it is `closing`. The Gatekeeper itself serves rotation/exposed (services/access/exposed_secrets.h).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "apps/common/modules.h"

namespace sandstore {

// `renew_certificate` is called on another thread, and returns a problem or an empty string. The calls are served for
// as long as the result lives.
std::shared_ptr<void> start_rotation_service(const NodeDoors& node, std::function<std::string()> renew_certificate);

}  // namespace sandstore
