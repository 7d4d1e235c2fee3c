// DISCOVERY=static: the members are those of --peers.
#include "apps/common/modules.h"

namespace sandstore {

namespace {

std::string check(const NodeOptions& options) {
    return options.peers.empty() && !options.single_node ? "cannot discover the cluster members: set --peers" : "";
}

}  // namespace

const Module& discovery_module() {
    static const Module kModule = {.option = "DISCOVERY", .value = "static", .check = check};
    return kModule;
}

HttpAnswer etcd_call(const std::string&, const std::string&, std::string_view, uint64_t) {
    return {0, "this build has no etcd support", ""};
}

}  // namespace sandstore
