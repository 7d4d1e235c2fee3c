#include "apps/common/search_variables.h"

#include <algorithm>
#include <array>
#include <cctype>

#include "actors/cluster/member_record.h"
#include "apps/common/common_flags.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr std::string_view kNeedsSearchNode = "it applies only with --roles, --search-listen, --config or RAFT_PEERS";
constexpr uint64_t kMaxMemoryBytesMin = uint64_t{128} << 20;
constexpr uint64_t kMaxMemoryBytesMax = uint64_t{1} << 40;

// What MAX_MEMORY gives to a flag. The last eighth is left for write buffers, log caches and the program.
struct MemoryShare {
    std::string_view flag;
    uint64_t eighths;
    uint64_t bytes_min;
};

constexpr std::array<MemoryShare, 4> kMemoryShares = {
    {{"state_memory", 3, 0}, {"search_cache", 2, 0}, {"search_buffer", 1, 0}, {"memory_budget", 1, 64 << 20}}};

// Earlier releases had none of these settings, so a node that has one is not part of a deployment that predates them.
bool is_search_node() {
    return AliasSetter::is_set("roles") || AliasSetter::is_set("search_listen") || AliasSetter::is_set("config") ||
           flag_source("peers") == "environment RAFT_PEERS";
}

bool lacks_master_role() {
    return AliasSetter::is_set("roles") && flag_value("roles").find("master") == std::string::npos;
}

std::string lower_case_value(std::string text) {
    for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return text;
}

struct RaftPeerEntry {
    std::string id;  // Empty if the entry is only an address.
    std::string address;
};

std::vector<RaftPeerEntry> raft_peer_entries(const std::string& list) {
    std::vector<RaftPeerEntry> entries;
    for (const std::string& entry : split_list(list)) {
        const size_t mark = entry.find_first_of("=@");
        entries.push_back(mark == std::string::npos ? RaftPeerEntry{"", entry}
                                                    : RaftPeerEntry{entry.substr(0, mark), entry.substr(mark + 1)});
    }
    return entries;
}

// Names the entries without an ID after their hosts, after the first labels of those, or like this node but numbered by
// position (master-1, master-2, ...). Takes the first naming that includes this node, or returns an empty string.
std::string raft_peers_as_flag(const std::vector<RaftPeerEntry>& entries, const std::string& self) {
    const std::string stem = self.substr(0, self.find_last_not_of("0123456789") + 1);
    std::array<std::vector<std::string>, 3> namings;
    for (const auto& [id, address] : entries) {
        const std::string host = address.substr(0, address.rfind(':'));
        namings[0].push_back(id.empty() ? host : id);
        namings[1].push_back(id.empty() ? host.substr(0, host.find('.')) : id);
        namings[2].push_back(id.empty() ? str_cat(stem, namings[0].size()) : id);
    }
    // A list of only the other masters must not be numbered: this node would take another's address.
    if (std::ranges::any_of(namings[0], [&](const std::string& name) { return name.starts_with(stem); })) {
        namings[2].clear();
    }
    for (const std::vector<std::string>& ids : namings) {
        if (std::ranges::count(ids, self) == 0) continue;
        std::string peers;
        for (size_t i = 0; i < ids.size(); ++i) str_append(&peers, i == 0 ? "" : ",", ids[i], "=", entries[i].address);
        return peers;
    }
    return "";
}

std::string raft_peer_addresses(const std::string& list) {
    std::string addresses;
    for (const RaftPeerEntry& entry : raft_peer_entries(list)) {
        str_append(&addresses, addresses.empty() ? "" : ",", entry.address);
    }
    return addresses;
}

// A node without the master role needs only the addresses of the masters.
void apply_master_addresses(AliasSetter& aliases) {
    for (const std::string_view variable : {"MASTER_ADDR", "RAFT_PEERS"}) {
        if (AliasSetter::is_set("etcd_endpoints")) {
            aliases.ignore(variable, "the members come from etcd");
        } else {
            aliases.set(variable, "masters", raft_peer_addresses(aliases.value(variable)));
        }
    }
}

void apply_raft_peers(AliasSetter& aliases) {
    const std::string list = aliases.value("RAFT_PEERS");
    if (list.empty()) return;
    if (aliases.uses_etcd() || !AliasSetter::is_replaceable("peers")) {
        return aliases.ignore("RAFT_PEERS", "the members come from --peers or from etcd");
    }
    if (flag_value("replicator") == "noop") {
        return aliases.ignore("RAFT_PEERS", "this node runs alone (--replicator=noop)");
    }
    const std::string self = flag_value("node_id");
    const std::string peers = raft_peers_as_flag(raft_peer_entries(list), self);
    if (peers.empty()) {
        return aliases.ignore("RAFT_PEERS", str_cat("cannot tell which entry is node ", self,
                                                    "; list every master, this one included, as id=host:port"));
    }
    std::string error;
    const std::optional<std::vector<pb::Member>> members = parse_peers(peers, &error);
    if (!members) return aliases.ignore("RAFT_PEERS", error);
    aliases.set("RAFT_PEERS", "peers", peers);
    if (AliasSetter::is_set("listen")) return;
    const std::string& address = std::ranges::find(*members, self, &pb::Member::id)->address();
    aliases.set("RAFT_PEERS", "listen", address.substr(address.rfind(':')));
}

// The listed masters form a new cluster together, whichever of them has BOOTSTRAP=true. So the variable matters only to
// a master that lists no other.
void apply_bootstrap(AliasSetter& aliases) {
    const std::string text = aliases.value("BOOTSTRAP");
    const std::optional<bool> bootstraps = parse_switch(text);
    if (!bootstraps) return aliases.ignore("BOOTSTRAP", "expected true or false");
    if (!is_search_node()) return aliases.ignore("BOOTSTRAP", kNeedsSearchNode);
    if (lacks_master_role()) {
        if (*bootstraps) aliases.ignore("BOOTSTRAP", "only masters form a cluster");
        return;
    }
    if (aliases.uses_etcd()) return aliases.ignore("BOOTSTRAP", "the members come from etcd");
    const std::string peers = flag_value("peers");
    if (!*bootstraps) {
        // With no member to join, the node then refuses to start instead of forming a cluster of its own.
        if (split_list(peers).size() == 1) aliases.set("BOOTSTRAP", "join", "true");
        return;
    }
    if (!peers.empty() || flag_value("replicator") == "noop") return;
    if (!aliases.value("RAFT_PEERS").empty()) return aliases.ignore("BOOTSTRAP", "RAFT_PEERS cannot be used");
    aliases.set("BOOTSTRAP", "peers", str_cat(flag_value("node_id"), "=", advertised_address(flag_value("listen"))));
}

void apply_max_memory(AliasSetter& aliases) {
    const std::optional<uint64_t> bytes = parse_size(aliases.value("MAX_MEMORY"));
    if (!bytes || *bytes < kMaxMemoryBytesMin || *bytes > kMaxMemoryBytesMax)
        return aliases.ignore("MAX_MEMORY", "expected a size from 128M to 1T, such as 512M or 2GB");
    // A value that was meant for another program could put the state of an existing node over its limit.
    if (!is_search_node()) return aliases.ignore("MAX_MEMORY", kNeedsSearchNode);
    aliases.set("MAX_MEMORY", "memory_limit", str_cat(*bytes >> 20, "MiB"));
    for (const auto& [flag, eighths, bytes_min] : kMemoryShares) {
        aliases.set("MAX_MEMORY", flag, str_cat(std::max(*bytes / 8 * eighths, bytes_min) >> 20, "MiB"));
    }
}

}  // namespace

void apply_search_member_variables(AliasSetter& aliases) {
    if (lacks_master_role()) {
        apply_master_addresses(aliases);
    } else {
        aliases.ignore("MASTER_ADDR", "it applies only to a node whose --roles do not include master");
        apply_raft_peers(aliases);
    }
    apply_bootstrap(aliases);
}

void apply_search_resource_variables(AliasSetter& aliases) {
    for (const auto& [variable, flag] :
         {std::pair("STORAGE_TIER", "storage_tier"), {"MAX_SHARDS", "max_shards"}, {"NUM_THREADS", "search_threads"}}) {
        if (command_takes_flag("search_threads")) {
            aliases.set(variable, flag, lower_case_value(aliases.value(variable)));
        } else {
            aliases.ignore(variable, "it needs SEARCH=on; this build has off");
        }
    }
    apply_max_memory(aliases);
    aliases.ignore("DIAGON_ENABLED", "it has no effect, because the search engine is built in and has no stub mode");
}

}  // namespace sandstore
