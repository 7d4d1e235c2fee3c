// TOOLS=all: what helps to watch, measure, try and keep a cluster.
#include "apps/common/commands.h"
#include "apps/common/modules.h"
#include "apps/common/request_log_module.h"

namespace sandstore {

const Module& tools_module() {
    static const Module kModule = [] {
        Module module = request_log_module();
        module.option = "TOOLS";
        module.value = "all";
        module.commands.insert(
            module.commands.begin(),
            {{"demo", demo_command, "run a temporary cluster on this machine until Ctrl-C"},
             {"top", top_command, "show live cluster status, graphs and events in the terminal"},
             {"doctor", doctor_command, "check whether this machine is suitable for a node"},
             {"fsck", fsck_command, "check that all chunks have all their replicas, and repair them"},
             {"scrub", scrub_command, "verify the checksums on a disk, without a running node"},
             {"salvage", salvage_command, "give up the damaged metadata of a stopped single node"},
             {"backup", backup_command, "back up and restore a cluster: create, list, verify, restore, delete, prune"},
             {"lock", lock_command, "run a program under a distributed lock, semaphore or barrier"},
             {"bench", bench_command, "measure throughput and latency: raft, kv, meta, io"}});
        return module;
    }();
    return kModule;
}

}  // namespace sandstore
