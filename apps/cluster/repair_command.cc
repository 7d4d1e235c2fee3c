// sandstore repair: whether all chunks have their copies, and what is done about those that lack some.
#include <gflags/gflags.h>

#include <cstdio>

#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/subcommands.h"
#include "apps/operator/node_calls.h"
#include "apps/terminal/repair_view.h"
#include "services/status/maintenance.h"
#include "services/status/status_json.h"

namespace sandstore {

namespace {

int repair_status(int argc, char** argv) {
    static const CommandSpec kSpec = {
        .name = "repair status",
        .summary =
            "Show whether all chunks are fully replicated, which repairs are running, and the estimated time left.",
        .usage = "sandstore repair status [flags]",
        .groups = {cluster_flags(), {"Output", {"json"}}},
        .notes =
            "Exit status: 0 all chunks are fully replicated, 1 some are under-replicated or no node responds, 2 usage "
            "error.",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, kSpec);
    if (parsed.exit_code) return finish(parsed);
    std::string error;
    NodeCalls calls(servers_from_flags());
    const std::optional<pb::ClusterStatus> status =
        calls.cluster_status(false, client_options_from_flags().timeout_us, &error);
    if (!status) {
        std::fprintf(stderr, "sandstore repair status: %s\n", calls.why_no_status(error).c_str());
        return 1;
    }
    const Verdict intact = copies_are_intact(*status);
    if (FLAGS_json) {
        std::fputs(repair_json_text(*status).c_str(), stdout);
    } else {
        std::printf("%s\n", intact.why.c_str());
        for (const std::string& line : repair_lines(*status)) std::printf("%s\n", line.c_str());
    }
    return intact.yes ? 0 : 1;
}

constexpr Command kRepairCommands[] = {
    {"status", repair_status, "show replica health and repair progress", "status"},
};

}  // namespace

int repair_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {
        "repair", "inspect the repair of chunk replicas.", "[flags]",
        "These commands connect to any node; see --servers (SANDSTORE_SERVERS, SANDSTORE_ADDR) and --timeout. Run\n"
        "`sandstore repair COMMAND --help` for details."};
    return run_subcommand(kFamily, kRepairCommands, argc, argv);
}

}  // namespace sandstore
