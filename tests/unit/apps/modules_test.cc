#include "apps/common/modules.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "apps/common/variable_aliases.h"
#include "runtime/flag_environment.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// This test is linked with the modules of the default build.
TEST(Modules, what_this_build_lacks_is_what_others_have) {
    std::vector<std::string> absent;
    for (const AbsentFlag& flag : absent_node_flags()) absent.push_back(std::string(flag.name) + " " + flag.why);
    EXPECT_EQ(absent, std::vector<std::string>{"chunk_memory needs CHUNK_STORE=memory; this build has disk"});
    EXPECT_EQ(why_command_is_absent("cluster init"), "");
    EXPECT_EQ(why_command_is_absent("trace"), "");
    EXPECT_EQ(why_command_is_absent("backup"), "");
    EXPECT_EQ(why_command_is_absent("nonsense"), "");
}

TEST(Modules, an_absent_flag_is_explained_and_a_variable_for_it_is_a_warning) {
    const CommandSpec spec = {.name = "node",
                              .absent = {{"etcd_endpoints", "needs DISCOVERY=etcd; this build has static"}}};
    const std::string given[] = {"--etcd-endpoints=a:1"};
    const ParsedCommandLine flag = parse_flags(given, {}, spec);
    EXPECT_EQ(flag.exit_code, 2);
    EXPECT_EQ(flag.error, "sandstore node: --etcd-endpoints needs DISCOVERY=etcd; this build has static");
    const ParsedCommandLine variable =
        parse_flags({}, {{"ETCD_ENDPOINTS", "a:1"}, {"SANDSTORE_ETCD_ENDPOINTS", ""}}, spec);
    EXPECT_FALSE(variable.exit_code);
    ASSERT_EQ(variable.warnings.size(), 1u);
    EXPECT_NE(variable.warnings[0].find("ETCD_ENDPOINTS: --etcd-endpoints needs DISCOVERY=etcd"), std::string::npos);
}

TEST(Modules, each_has_a_name_and_brings_only_flags_that_exist) {
    ASSERT_EQ(modules().size(), 9u);
    for (const Module* module : modules()) {
        EXPECT_FALSE(module->option.empty());
        EXPECT_FALSE(module->value.empty());
        CommandSpec spec = {.name = "node", .groups = {{"All", module->node_flags}}};
        EXPECT_FALSE(parse_flags(std::span<const std::string>(), {}, spec).exit_code);
    }
}

class VariableAliases : public testing::Test {
 protected:
    // Parses a node's flags and applies the aliases. Returns the warnings.
    std::string apply(std::vector<std::string> arguments = {}) {
        const CommandSpec spec = {
            .name = "node",
            .groups = {
                {"Node", {"node_id", "cluster_id", "data_dir", "listen", "http_listen", "peers", "log_level"}},
                {"Roles",
                 {"roles", "storage_tier", "max_shards", "masters", "memory_limit", "state_memory", "memory_budget"}},
                {"Search", search_module().node_flags},
                {"Discovery", discovery_module().node_flags},
                {"Replication", replicator_module().node_flags},
                {"Security", tls_module().node_flags},
                {"S3", tls_module().s3_flags}}};
        EXPECT_EQ(parse_flags(arguments, environment, spec).error, "");
        std::string warnings;
        for (const std::string& warning : apply_variable_aliases(environment)) str_append(&warnings, warning, "\n");
        return warnings;
    }
    void TearDown() override {
        environment.clear();
        apply();
    }

    Environment environment = {{"NODE_ID", "node-2"},
                               {"CLUSTER_SEEDS", "first:7000, second:7000"},
                               {"CLUSTER_NODES", "first,second"},
                               {"REPLICATION_FACTOR", "2   # Both nodes"},
                               {"NODE_RPC_PORT", "7000"},
                               {"NODE_API_PORT", "9000"},
                               {"NODE_ADMIN_PORT", "8080"},
                               {"METRICS_PORT", "8080"},
                               {"RUST_LOG", "ironbucket=warn,cluster=debug"},
                               {"SANDSTORE_ROOT_ACCESS_KEY", "admin"}};
};

TEST_F(VariableAliases, replace_defaults) {
    EXPECT_EQ(apply(), "");
    EXPECT_EQ(flag_value("peers"), "node-1=first:7000,node-2=second:7000");
    EXPECT_EQ(flag_value("copies"), "2");
    EXPECT_EQ(flag_value("listen"), ":7000");
    EXPECT_EQ(flag_value("http_listen"), ":8080");
    EXPECT_EQ(flag_value("s3_listen"), ":9000");
    EXPECT_EQ(flag_value("log_level"), "warn");
    apply({"--node-id=second", "--copies=3"});
    EXPECT_EQ(flag_value("peers"), "first=first:7000,second=second:7000");
    EXPECT_EQ(flag_value("copies"), "3");
}

TEST_F(VariableAliases, do_not_move_a_node_that_is_configured_otherwise) {
    for (const std::string discovery : {"--peers=node-2=second:8080", "--etcd-endpoints=etcd:2379"}) {
        const std::string warnings = apply({discovery});
        EXPECT_EQ(flag_value("listen"), ":8080");
        EXPECT_EQ(flag_value("http_listen"), ":9400");
        EXPECT_EQ(flag_value("peers").find("7000"), std::string::npos);
        for (const char* name : {"CLUSTER_SEEDS", "NODE_RPC_PORT", "NODE_ADMIN_PORT"}) {
            EXPECT_NE(warnings.find(name), std::string::npos) << warnings;
        }
    }
}

TEST_F(VariableAliases, that_make_no_sense_are_warnings) {
    environment = {{"NODE_ID", "stranger"},     {"CLUSTER_SEEDS", "a:1,b:1"},  {"METRICS_PORT", "tcp://10.0.0.1:80"},
                   {"REPLICATION_FACTOR", "9"}, {"CLUSTER_NAME", "not an id"}, {"NODE_ROLE", "primary"}};
    const std::string warnings = apply();
    for (const auto& [name, value] : environment) {
        EXPECT_EQ(warnings.find(name) == std::string::npos, name == "NODE_ID") << warnings;
    }
    EXPECT_EQ(flag_value("copies"), "3");
}

TEST_F(VariableAliases, raft_peers_takes_every_form_of_entry) {
    const std::pair<const char*, const char*> cases[] = {{"m-1=a:1, m-2=b:2", "m-1=a:1,m-2=b:2"},
                                                         {"m-1@a:1,m-2@b:2", "m-1=a:1,m-2=b:2"},
                                                         {"m-1:1,m-2:2", "m-1=m-1:1,m-2=m-2:2"},
                                                         {"m-1.svc:1,m-2.svc:2", "m-1=m-1.svc:1,m-2=m-2.svc:2"},
                                                         {"127.0.0.1:1,127.0.0.1:2", "m-1=127.0.0.1:1,m-2=127.0.0.1:2"},
                                                         {"m-1:1,m-3:2", ""},
                                                         {"m-1,m-2", ""}};
    for (const auto& [list, peers] : cases) {
        environment = {{"NODE_ID", "m-2"}, {"RAFT_PEERS", list}};
        EXPECT_EQ(apply().empty(), *peers != 0) << list;
        EXPECT_EQ(flag_value("peers"), peers);
        EXPECT_EQ(flag_value("listen"), *peers != 0 ? ":2" : ":8080");
    }
}

TEST_F(VariableAliases, bootstrap_matters_only_to_a_master_that_lists_no_other) {
    environment = {{"NODE_ID", "m-1"}, {"BOOTSTRAP", "true"}};
    EXPECT_EQ(apply({"--roles=master", "--listen=a:1"}), "");
    EXPECT_EQ(flag_value("peers"), "m-1=a:1");
    for (const auto& [list, join] : {std::pair("m-1:1", "true"), {"m-1:1,m-2:1", "false"}}) {
        environment = {{"NODE_ID", "m-1"}, {"BOOTSTRAP", "false"}, {"RAFT_PEERS", list}};
        EXPECT_EQ(apply(), "");
        EXPECT_EQ(flag_value("join"), join);
    }
}

TEST_F(VariableAliases, configure_a_data_node) {
    environment = {{"NODE_ID", "d"},
                   {"MASTER_ADDR", "m:9301"},
                   {"STORAGE_TIER", "WARM"},
                   {"MAX_SHARDS", "7"},
                   {"NUM_THREADS", "3"}};
    for (const char* size : {"2G", "2GB", "2gib", "2048m", "2.0g", "2147483648"}) {
        environment["MAX_MEMORY"] = size;
        EXPECT_EQ(apply({"--roles=data", "--search-buffer=1GiB"}), "");
        std::string values;
        for (const char* flag : {"masters", "storage_tier", "max_shards", "search_threads", "state_memory",
                                 "search_cache", "search_buffer", "memory_budget", "memory_limit"}) {
            str_append(&values, flag_value(flag), " ");
        }
        EXPECT_EQ(values, "m:9301 warm 7 3 768MiB 512MiB 1GiB 256MiB 2048MiB ");
    }
    for (const char* size : {"2048", "-2G", "2X", "nan", "2 G B", "9999T"}) {
        environment["MAX_MEMORY"] = size;
        EXPECT_NE(apply({"--roles=data"}).find("MAX_MEMORY: expected a size"), std::string::npos) << size;
    }
}

TEST_F(VariableAliases, of_search_leave_an_earlier_deployment_alone) {
    for (const std::string discovery : {"--peers=n=n:8080", "--etcd-endpoints=etcd:2379"}) {
        environment = {{"NODE_ID", "n"},       {"RAFT_PEERS", "n:1,m:1"}, {"MASTER_ADDR", "m:1"},
                       {"BOOTSTRAP", "false"}, {"MAX_MEMORY", "256m"},    {"STORAGE_TIER", "standard"},
                       {"MAX_SHARDS", "-1"},   {"NUM_THREADS", "auto"},   {"DIAGON_ENABLED", "true"}};
        const std::string warnings = apply({discovery});
        for (const auto& [name, value] : environment) {
            EXPECT_EQ(warnings.find(name + ":") == std::string::npos, name == "NODE_ID") << warnings;
        }
        for (const char* flag : {"listen", "masters", "join", "state_memory", "memory_budget", "storage_tier"}) {
            EXPECT_EQ(flag_source(flag), "default") << flag;
        }
    }
}

}  // namespace
}  // namespace sandstore
