// sandstore salvage: the command line of replica_salvage.h.
#include <gflags/gflags.h>

#include <cstdio>

#include "apps/common/commands.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/variable_aliases.h"
#include "apps/config/config_file.h"
#include "apps/fsck/offline_replica.h"
#include "apps/fsck/page_check.h"
#include "apps/fsck/replica_salvage.h"
#include "apps/node/node_user.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DECLARE_string(data_dir);
DEFINE_bool(force_salvage, false, "give up the damaged parts; without this flag the command is a dry run");

namespace sandstore {
namespace {

const CommandSpec& salvage_spec() {
    static const CommandSpec kSpec = {
        .name = "salvage",
        .summary =
            "Give up the damaged parts of file metadata, tables and buckets that have no other replica, and name what "
            "is lost. The node must be stopped.",
        .usage = "sandstore salvage --data-dir=DIR [--force]",
        .groups = {{"Options", {"config", "data_dir", "force=force_salvage"}}, {"Encryption", encryption_flags()}},
        .notes =
            "It also rebuilds a page database whose CURRENT or MANIFEST file is lost. It needs free space for a copy "
            "of\n"
            "the largest damaged replica, also in a dry run. Files that have lost their names go to /lost+found.\n"
            "Exit status: 0 no damage is left, 1 damage is left or failure, 2 usage error.",
        .read_config = read_config_file,
        .not_in_config = {"force"},
    };
    return kSpec;
}

// The list of losses cannot be made again once the damaged pages are gone.
bool flush_losses() {
    return std::fflush(stdout) == 0 && std::ferror(stdout) == 0;
}

}  // namespace

int salvage_command(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, salvage_spec());
    if (parsed.exit_code) return finish(parsed);
    apply_variable_aliases(salvage_spec());
    OfflineDirectory directory;
    const std::string refusal = directory.open(FLAGS_data_dir);
    if (refusal.empty() && FLAGS_force_salvage) act_as_node_user(FLAGS_data_dir);
    if (!refusal.empty()) {
        std::fprintf(stderr, "sandstore salvage: %s\n", refusal.c_str());
        return 1;
    }
    const SalvageOptions options = {FLAGS_force_salvage, print_loss, flush_losses};
    size_t salvaged = 0, failed = 0;
    for (const uint32_t group : paged_groups(FLAGS_data_dir)) {
        const std::string problem = thrown_by([&] { salvaged += salvage_replica(directory, group, options) ? 1 : 0; });
        std::fflush(stdout);
        if (problem.empty()) continue;
        ++failed;
        std::fprintf(stderr, "sandstore salvage: cannot salvage Raft group %u: %s\n", group, one_line(problem).c_str());
    }
    if (salvaged + failed == 0) std::puts("No metadata pages are damaged.");
    if (salvaged > 0) {
        std::puts(
            FLAGS_force_salvage
                ? "Salvaged. Start the node, run `sandstore fsck`, and restore from a backup what is still missing."
                : "Nothing was changed. Run the command with --force to salvage.");
    }
    return failed > 0 || (salvaged > 0 && !FLAGS_force_salvage) ? 1 : 0;
}

}  // namespace sandstore
