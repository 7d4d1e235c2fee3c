// sandstore fs setcopies: how many nodes keep certain files.
#include <gflags/gflags.h>

#include <cinttypes>
#include <cstdio>

#include "actors/chunk/chunk_file.h"
#include "actors/fs/limits.h"
#include "apps/common/relabel_tree.h"
#include "apps/common/remote_path.h"
#include "apps/fs/fs_redundancy.h"
#include "apps/operator/node_calls.h"
#include "runtime/node_pools.h"
#include "runtime/text.h"

DEFINE_bool(new_only, false, "apply the replication factor only to data written from now on");

namespace sandstore {

namespace {

constexpr std::string_view kInherit = "inherit";

}  // namespace

std::optional<uint32_t> parse_copies(std::string_view text) {
    if (text == kInherit) return 0;
    if (text.size() != 1 || text[0] < '1' || text[0] > static_cast<char>('0' + kOwnCopiesMax)) return std::nullopt;
    return static_cast<uint32_t>(text[0] - '0');
}

void warn_if_too_few_nodes(Client& client, uint32_t copies) {
    if (copies <= 1) return;
    std::string ignored;  // The user may lack the permission; health warns too.
    const std::optional<pb::ClusterStatus> status =
        NodeCalls(client.options().servers).cluster_status(false, client.options().timeout_us, &ignored);
    if (!status) return;
    const auto leader = std::ranges::find(status->nodes(), status->leader_id(), &pb::NodeStatus::id);
    if (leader == status->nodes().end()) return;
    const uint32_t nodes = pool_size(expected_nodes(leader->raft().configuration()), kDataPool);
    if (nodes == 0 || copies <= nodes) return;
    std::fprintf(stderr,
                 "sandstore: warning: the replication factor is %u, but the number of data nodes is %u. A node keeps "
                 "one replica, however many disks it has.\n",
                 copies, nodes);
}

void set_copies(Client& client, const std::string& path, uint32_t copies, FsErrors& errors) {
    pb::SetAttributes set;
    set.mutable_at()->set_path(path);
    set.set_copies(copies);
    const Result<pb::Attributes> result = client.set_attributes(std::move(set));
    if (!result.ok()) return errors.say(path, result.status());
    if (result->copies() != copies) {
        std::fprintf(stderr,
                     "sandstore: warning: %s is not lowered: a hard link to it is in a directory with a higher "
                     "replication factor\n",
                     shown(path).c_str());
    }
    if (FLAGS_new_only) return;
    const Result<uint32_t> in_force = client.copies_at(path);
    if (!in_force.ok()) return errors.say(path, in_force.status());
    const Relabeled done = relabel_tree(client, tidy_path(path));
    for (const RelabelFailure& failure : done.failures) errors.say(failure.path, failure.status);
    const std::string number = *in_force == 0 ? "the default number of" : str_cat(*in_force);
    std::printf("%s: %" PRIu64 " file%s, %" PRIu64 " chunk%s will have %s cop%s\n", shown(tidy_path(path)).c_str(),
                done.files, done.files == 1 ? "" : "s", done.chunks, done.chunks == 1 ? "" : "s", number.c_str(),
                *in_force == 1 ? "y" : "ies");
    if (done.kept == 0) return;
    std::printf("%s: %" PRIu64 " chunk%s unchanged, because a clone, snapshot or copied object shares %s\n",
                shown(tidy_path(path)).c_str(), done.kept, done.kept == 1 ? " is" : "s are",
                done.kept == 1 ? "it" : "them");
}

int fs_setcopies(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs setcopies",
                      .summary = "Set the replication factor of a file, or of all files below a directory.",
                      .usage = "sandstore fs setcopies [--new-only] N PATH...",
                      .flags = {"new_only"},
                      .positionals_min = 2,
                      .positionals_max = kAnyNumber,
                      .positionals_name = "N PATH...",
                      .notes = "N is 1 to 5, or `inherit` to use the setting of the nearest ancestor directory that "
                               "has one, and otherwise the\n"
                               "nodes' --copies. Existing data is changed too: the cluster adds or removes replicas in "
                               "the background. Run an\n"
                               "interrupted command again to resume it. Data that is shared with a clone, snapshot, "
                               "hard link or copied object\n"
                               "keeps the highest factor that any of them asks for.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::optional<uint32_t> copies = parse_copies(parsed.positionals.front());
    if (!copies) {
        return usage_error(
            spec, str_cat("bad replication factor \"", parsed.positionals.front(), "\": expected 1..", kOwnCopiesMax,
                          " or ", kInherit, ". A path's own factor is at most ", kOwnCopiesMax, "; for up to ",
                          kChunkReplicasMax, " replicas, start the nodes with --copies and use ", kInherit));
    }
    Client client(fs_client_options());
    FsErrors errors;
    for (size_t i = 1; i < parsed.positionals.size(); ++i) set_copies(client, parsed.positionals[i], *copies, errors);
    if (errors.exit_status() == 0) warn_if_too_few_nodes(client, *copies);
    return errors.exit_status();
}

}  // namespace sandstore
