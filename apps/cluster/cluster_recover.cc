// sandstore cluster recover: the last resort when a majority of the voters is lost for good. Works on the data
// directory of a node that is stopped.
#include <gflags/gflags.h>

#include <cstdio>

#include "actors/cluster/identity.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/cluster/forced_recovery.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/variable_aliases.h"
#include "apps/config/config_file.h"
#include "apps/node/node_user.h"
#include "apps/node/offline_directory.h"
#include "runtime/event_runtime.h"
#include "runtime/features/membership.h"
#include "runtime/flags.h"
#include "runtime/text.h"

DECLARE_string(data_dir);
DEFINE_bool(force_recovery, false, "perform the recovery; without this flag the command is a dry run");
DEFINE_string(founding, "",
              "on the other surviving nodes: the cluster incarnation that the recovery of the first node printed");

namespace sandstore {

namespace {

using Names = google::protobuf::RepeatedPtrField<std::string>;

const CommandSpec& spec() {
    static const CommandSpec kSpec = {
        .name = "cluster recover",
        .summary =
            "Recover from the permanent loss of a majority of the voters by making one surviving node the only voter. "
            "Acknowledged writes may be lost. The node must be stopped.",
        .usage = "sandstore cluster recover --data-dir=DIR [--force [--founding=FOUNDING]]",
        .groups = {{"Options", {"config", "data_dir", "force=force_recovery", "founding"}},
                   {"Encryption", encryption_flags()}},
        .notes =
            "Without --force nothing is changed: run the command on each surviving node, then choose one. With "
            "--founding,\n"
            "another survivor joins the chosen node as a new member and keeps its file data.\n"
            "Exit status: 0 success, 1 failure, 2 usage error.",
        .read_config = read_config_file,
        .not_in_config = {"force", "founding"},
    };
    return kSpec;
}

std::string listed(const Names& names, std::string_view self) {
    std::string text;
    for (const std::string& name : names) {
        str_append(&text, text.empty() ? "" : ", ", name, name == self ? " (this node)" : "");
    }
    return text;
}

void print_what_is_there(const pb::Identity& identity, const OfflineLog& log) {
    const pb::RaftConfiguration& members = log.configuration;
    std::string text =
        str_cat("node      ", identity.node_id(), " of cluster ", identity.cluster_id(), "\n", "founding  ",
                members.founding().empty() ? "unknown" : members.founding(), "\n", "log       last entry ",
                log.last_index, " of term ", log.last_term, ", current term ", log.term, "\n");
    if (log.snapshot_index != 0) str_append(&text, "          snapshot up to entry ", log.snapshot_index, "\n");
    str_append(&text, "voters    ", listed(members.voters(), identity.node_id()), "\n");
    if (!members.old_voters().empty()) {
        str_append(&text, "          membership change in progress, from ",
                   listed(members.old_voters(), identity.node_id()), "\n");
    }
    if (!members.learners().empty()) {
        str_append(&text, "learners  ", listed(members.learners(), identity.node_id()), "\n");
    }
    if (members.standby() == identity.node_id()) {
        text += members.feature_level() >= feature::kStandbyCopies
                    ? "standby   this node; it received its copies in the background. After the recovery, `sandstore\n"
                      "          cluster recover-tables` and `sandstore fsck` name what had not been copied\n"
                    : "standby   this node; at the cluster's feature level it received only metadata\n";
    }
    std::fputs(text.c_str(), stdout);
}

constexpr std::string_view kWhatItCosts =
    "Risks:\n"
    "- Acknowledged writes that only the lost nodes stored are lost, and cannot be identified.\n"
    "- Unacknowledged writes in this log become committed.\n"
    "- File data that had replicas only on the lost nodes becomes unreadable.\n"
    "- Connected clients must be restarted, because their cached state may refer to lost writes.\n"
    "If you can restore a majority by starting another node, do that instead. Former members that return after the\n"
    "recovery are rejected.\n";

void print_plan(const pb::Identity& identity, std::string_view directory) {
    const std::string text =
        str_cat("\nWith --force, ", identity.node_id(),
                " becomes the only voter at its next start, and continues from ", "its own log.\n", kWhatItCosts,
                "\nNothing was changed. Run this on each surviving node, and choose the one whose last entry has the ",
                "highest\nterm and, among those, the highest index. Then run on that node:\n",
                "  sandstore cluster recover --force --data-dir=", directory, "\n");
    std::fputs(text.c_str(), stdout);
}

void print_next_steps(const pb::Identity& identity) {
    const std::string text = str_cat(
        "\n", identity.node_id(), " becomes the only voter at its next start. Next steps:\n",
        "1. Start it. It elects itself leader; check with `sandstore status`.\n",
        "2. To keep the file data of each other surviving node, stop that node, run\n",
        "     sandstore cluster recover --force --founding=", identity.recover_founding(), " --data-dir=DIR\n",
        "   and start it. Start new nodes with --join.\n",
        "3. Run sandstore cluster add NODE HOST:PORT for each of them.\n",
        "4. Before admitting clients, run sandstore cluster recover-tables. Ranges of tables and buckets that\n",
        "   changed after the end of this log stay offline until then.\n",
        "5. /health fails while too few nodes remain. Add nodes, or accept the size with sandstore cluster shrink.\n"
        "Former members that skip step 2 are rejected; empty their data directories before restarting them.\n");
    std::fputs(text.c_str(), stdout);
}

// --- The two commands -----------------------------------------------------------------------------------------------

std::string recover(OfflineDirectory& directory) {
    const pb::Identity& identity = directory.identity();
    if (!identity.recover_founding().empty()) {  // By a run before this one; the node has not been started since.
        print_next_steps(identity);
        return "";
    }
    OfflineLog log;
    if (std::string problem = directory.read_log(&log); !problem.empty()) return problem;
    if (std::string problem = why_not_recoverable(identity, log); !problem.empty()) return problem;
    print_what_is_there(identity, log);
    if (!FLAGS_force_recovery) {
        print_plan(identity, FLAGS_data_dir);
        return "";
    }
    if (std::string problem = prepare_to_lead(directory, log, random_seed_of_system()); !problem.empty())
        return problem;
    std::fputs(str_cat("\n", kWhatItCosts).c_str(), stdout);
    print_next_steps(identity);
    return "";
}

std::string follow(OfflineDirectory& directory) {
    const std::string node = directory.identity().node_id();
    const Kinship kinship = kinship_with(directory.identity(), FLAGS_founding);
    if (kinship == Kinship::kFounder) return str_cat(node, " is the recovered node itself; start it");
    if (kinship == Kinship::kMember) {
        std::printf(
            "%s already belongs to that cluster incarnation; start it and run `sandstore cluster add %s HOST:PORT`\n",
            node.c_str(), node.c_str());
        return "";
    }
    // A damaged log must not keep the node's file data out of the cluster.
    if (OfflineLog log; directory.read_log(&log).empty() && log.last_index != 0) {
        std::puts(str_cat("The log of ", node, " ends with entry ", log.last_index, " of term ", log.last_term,
                          ". If the recovered node's log ended earlier, the writes\nin between remain only in the "
                          "files that are now set aside.")
                      .c_str());
    }
    std::string aside;
    if (std::string problem = prepare_to_follow(directory, FLAGS_founding, random_seed_of_system(), &aside);
        !problem.empty())
        return problem;
    std::printf(
        "%s will join %s as a new node and keep its file data%s%s. Now start it, and run\n"
        "  sandstore cluster add %s HOST:PORT\n"
        "Files that were set aside can be deleted once the cluster is healthy.\n",
        node.c_str(), FLAGS_founding.c_str(), aside.empty() ? "" : "; set aside: ", aside.c_str(), node.c_str());
    return "";
}

}  // namespace

int cluster_recover(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec());
    if (parsed.exit_code) return finish(parsed);
    apply_variable_aliases(spec());
    if (!FLAGS_founding.empty() && !is_founding(FLAGS_founding)) {
        return usage_error(spec(),
                           "bad value for --founding: expected the value that cluster recover printed (founding-...)");
    }
    if (!FLAGS_founding.empty() && !FLAGS_force_recovery) {
        return usage_error(spec(), "--founding sets the node's log aside, so it needs --force");
    }
    OfflineDirectory directory;
    std::string problem = directory.open(FLAGS_data_dir);
    if (problem.empty() && FLAGS_force_recovery) act_as_node_user(FLAGS_data_dir);
    if (problem.empty() && directory.identity().cluster_id().empty()) {
        problem = str_cat(directory.identity().node_id(), " has not joined a cluster yet");
    }
    if (problem.empty()) problem = FLAGS_founding.empty() ? recover(directory) : follow(directory);
    if (problem.empty()) return 0;
    std::fprintf(stderr, "sandstore cluster recover: %s\n", problem.c_str());
    return 1;
}

}  // namespace sandstore
