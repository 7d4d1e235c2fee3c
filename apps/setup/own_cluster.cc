#include "apps/setup/own_cluster.h"

#include <gflags/gflags.h>

#include "actors/cluster/member_record.h"
#include "apps/common/key_flags.h"
#include "apps/common/settings_file.h"
#include "runtime/input_text.h"
#include "runtime/text.h"

namespace sandstore {

void use_keys_of_node(const NodeSettings& settings) {
    gflags::SetCommandLineOption("tls_ca", settings.get("tls_ca").c_str());
    use_cluster_key(settings.get("cluster_key_file"));
}

std::vector<std::string> servers_of_own_cluster(const NodeSettings& settings) {
    std::vector<std::string> servers;
    std::string ignored;
    const std::string recorded = read_settings_text(settings.get("members_file"), &ignored).value_or("");
    const std::string members = recorded.empty() ? settings.get("peers") : std::string(trim_blanks(recorded));
    for (const pb::Member& member : parse_peers(members, &ignored).value_or(std::vector<pb::Member>())) {
        if (member.id() != settings.get("node_id")) servers.push_back(member.address());
    }
    servers.push_back(settings.get("advertise"));
    return servers;
}

}  // namespace sandstore
