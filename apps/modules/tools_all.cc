// TOOLS=all: what helps to watch, measure, try and keep a cluster.
#include "apps/common/commands.h"
#include "apps/common/modules.h"

namespace sandstore {

const Module& tools_module() {
    static const Module kModule = {
        .option = "TOOLS",
        .value = "all",
        .commands = {{"demo", demo_command, "a throw-away cluster on this machine, until Ctrl-C"},
                     {"top", top_command, "what `status` shows, live: a terminal with curves and events"},
                     {"doctor", doctor_command, "whether this machine is fit for a node, and what to change"},
                     {"fsck", fsck_command, "whether all chunks are there, with all their copies; mends them"},
                     {"scrub", scrub_command,
                      "whether the chunks on a disk match their checksums; needs no node and no key"},
                     {"backup", backup_command, "create, list, verify, restore, delete, prune"},
                     {"lock", lock_command, "run a program that at most one node, or N, may run at a time"},
                     {"bench", bench_command, "load generator: raft, meta, io"}},
    };
    return kModule;
}

}  // namespace sandstore
