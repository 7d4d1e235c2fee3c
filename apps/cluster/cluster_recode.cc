// sandstore cluster recode: starts, shows or cancels the job that gives all stripes the scheme of their directory.
#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>

#include "apps/cluster/cluster_tools.h"
#include "apps/common/client_flags.h"
#include "apps/salvage/damaged_pages.h"
#include "client/calls.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

int fail_recode(const std::string& why) {
    std::fprintf(stderr, "sandstore cluster recode: %s\n", why.c_str());
    return 1;
}

// `harmless` means that the job is already as the caller wants it.
int change_recode_job(Client& client, pb::Mutation mutation, pb::StatusCode harmless, const char* done) {
    const Message reply = ask_cluster(client, message_of(std::move(mutation)));
    const ClientStatus status(status_of_reply(reply));
    if (!status.ok() && status.code != harmless) return fail_recode(status.text());
    std::puts(done);
    return 0;
}

}  // namespace

int cluster_recode(int argc, char** argv) {
    static const CommandSpec kSpec = {
        .name = "cluster recode",
        .summary = "Give erasure-coded data the current scheme of its directory, in the background.",
        .usage = "sandstore cluster recode [start | status | cancel] [flags]",
        .groups = {cluster_flags()},
        .positionals_max = 1,
        .positionals_name = "ACTION",
        .notes =
            "The default action is `status`. Each stripe is written and read back before the old one is released, "
            "within the\n"
            "nodes' --repair-rate. Parity is never lowered, and a stripe that files share is recoded only to gain "
            "protection.\n"
            "The job survives leader changes and stops automatically.\n"
            "Exit status: 0 success, 1 failure, 2 usage error.",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, kSpec);
    if (parsed.exit_code) return finish(parsed);
    const std::string action = parsed.positionals.empty() ? "status" : parsed.positionals.front();
    if (action != "start" && action != "status" && action != "cancel")
        return usage_error(kSpec, "the action must be start, status or cancel");
    Client client(client_options_from_flags());
    pb::Mutation mutation;
    if (action == "start") {
        mutation.mutable_start_job()->set_kind(pb::JOB_RECODE);
        return change_recode_job(client, std::move(mutation), pb::STATUS_EEXIST,
                                 "recoding is in progress; `sandstore cluster recode status` shows when it has ended");
    }
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->set_limit(1);
    const Message found = ask_cluster(client, message_of(std::move(query)));
    if (const ClientStatus status(status_of_reply(found)); !status.ok()) return fail_recode(status.text());
    const auto& jobs = found->query_result().jobs();
    const auto job = std::ranges::find(jobs, pb::JOB_RECODE, &pb::Job::kind);
    if (job == jobs.end() || action == "status") {
        std::puts(job == jobs.end() ? "no recoding job is in progress" : "recoding is in progress");
        return 0;
    }
    mutation.mutable_end_job()->set_job_id(job->id());
    return change_recode_job(client, std::move(mutation), pb::STATUS_ENOENT,
                             "recoding cancelled; stripes that were already recoded stay as they are");
}

}  // namespace sandstore
