// The commands about identities. All but those of local_commands.cc are calls of services/access/access_api.h.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "apps/common/modules.h"

namespace sandstore {

std::vector<Command> record_commands();         // user, group, key, limit, provider, whoami
std::vector<Command> policy_record_commands();  // Of `sandstore policy`.

// local_commands.cc: they need no cluster.
int key_cluster(int argc, char** argv);
int key_master(int argc, char** argv);
int audit_command(int argc, char** argv);
// Unless it is there. Empty, or a sentence.
std::string make_cluster_key(const std::string& path);

}  // namespace sandstore
