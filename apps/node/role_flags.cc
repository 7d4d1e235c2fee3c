#include "apps/node/role_flags.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <optional>

#include "actors/cluster/member_record.h"
#include "apps/common/common_flags.h"
#include "client/client.h"
#include "runtime/flags.h"
#include "runtime/node_profile.h"

DEFINE_string(roles, "master,data,coordination",
              "roles of this node: masters vote in the root group, data nodes hold files, tables and search shards, "
              "and coordination nodes serve the search API");
DEFINE_string(storage_tier, "", "storage tier of this data node, for the placement of search shards");
DEFINE_uint32(max_shards, 0, "maximum number of search shard replicas on this data node; 0: no limit");
DEFINE_string(masters, "",
              "addresses of masters (host:port,...) through which a node without the master role joins the cluster; "
              "see --advertise");
DEFINE_string(advertise, "",
              "address (host:port) at which other nodes reach this one if --peers does not name it; empty: --listen, "
              "with the host name in place of a wildcard");
DEFINE_bool(rejoin_removed, false, "if this node was removed from the cluster, add it again when it starts");
DEFINE_string(zone, "", "zone of this node, which overrides --zones and etcd");
DEFINE_string(rack, "", "rack of this node within its zone, which overrides --racks and etcd");
DEFINE_string(host, "",
              "name of this node's machine, if that runs a node for each drive: data then survives the loss of any two "
              "drives or any one host; empty: the node has a machine to itself");
DEFINE_bool(
    metadata_drive, false,
    "reserve this node's drive, an SSD beside spinning drives, for metadata: it is preferred for votes, tables, "
    "buckets and search shards, and holds no chunks; needs --host");

namespace sandstore {

namespace {

std::optional<pb::NodeProfile> parse_roles(std::string_view text) {
    pb::NodeProfile profile;
    profile.set_no_master(true);
    profile.set_no_data(true);
    profile.set_no_coordination(true);
    const std::vector<std::string> roles = split_servers(text);
    for (const std::string& role : roles) {
        if (role == "master") {
            profile.set_no_master(false);
        } else if (role == "data") {
            profile.set_no_data(false);
        } else if (role == "coordination") {
            profile.set_no_coordination(false);
        } else {
            return std::nullopt;
        }
    }
    return roles.empty() ? std::nullopt : std::optional(std::move(profile));
}

bool are_addresses(std::string_view text) {
    return std::ranges::all_of(split_servers(text),
                               [](const std::string& address) { return address_problem(address).empty(); });
}

const FlagRule kRolesRule("roles", {"one or more of master, data and coordination, comma separated",
                                    [](std::string_view text) { return parse_roles(text).has_value(); }});
const FlagRule kStorageTierRule("storage_tier", {"hot, warm or cold", [](std::string_view text) {
                                                     return text.empty() || is_storage_tier(text);
                                                 }});
const FlagRule kMastersRule("masters", {"host:port,...", are_addresses});
const FlagRule kAdvertiseRule("advertise", {"host:port", [](std::string_view text) {
                                                return text.empty() || address_problem(text).empty();
                                            }});

bool is_domain_name_or_empty(std::string_view text) {
    return text.empty() || is_domain_name(text);
}

const FlagRule kZoneRule("zone", {"up to 64 letters, digits, '-', '_' and '.'", is_domain_name_or_empty});
const FlagRule kRackRule("rack", {"up to 64 letters, digits, '-', '_' and '.'", is_domain_name_or_empty});
const FlagRule kHostRule("host", {"up to 64 letters, digits, '-', '_' and '.'", is_domain_name_or_empty});

}  // namespace

void read_role_flags(NodeOptions* options) {
    options->profile = parse_roles(FLAGS_roles).value_or(pb::NodeProfile());
    options->profile.set_tier(FLAGS_storage_tier);
    options->profile.set_max_shards(FLAGS_max_shards);
    options->profile.set_zone(FLAGS_zone);
    options->profile.set_rack(FLAGS_rack);
    options->profile.set_host(FLAGS_host);
    options->profile.set_metadata_drive(FLAGS_metadata_drive);
    options->address = FLAGS_advertise.empty() ? advertised_address(options->listen) : FLAGS_advertise;
    options->rejoins_after_removal = FLAGS_rejoin_removed;
    options->masters = split_servers(FLAGS_masters);
    if (options->masters.empty() || std::ranges::count(options->peers, options->node_id, &pb::Member::id) > 0) return;
    pb::Member& self = options->peers.emplace_back();
    self.set_id(options->node_id);
    self.set_address(options->address);
    self.set_role(std::string(kMemberRole));
}

}  // namespace sandstore
