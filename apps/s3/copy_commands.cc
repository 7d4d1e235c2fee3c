// s3 cp, mv, sync and rm, and migrate, as options of the copy engine.
#include <gflags/gflags.h>
#include <signal.h>

#include "apps/copy/interruption.h"
#include "apps/etcd_import/command.h"
#include "apps/fs/addresses.h"
#include "apps/fs/selection_flags.h"
#include "apps/s3/bucket_tree.h"
#include "apps/s3/left_behind.h"
#include "apps/s3/s3_commands.h"
#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DEFINE_bool(dryrun, false, "the same as --dry-run");
DEFINE_bool(trust_times, false,
            "skip a file of the same size whose time shows no change, without comparing its content; can miss changes");
DEFINE_string(content_type, "", "Content-Type of new objects; empty: guess from the file extension");
DEFINE_uint32(parallel, 8, "number of concurrent requests");
DEFINE_string(migrate_from, "", "source: s3://BUCKET[/PREFIX]");
DEFINE_string(migrate_to, "",
              "destination at --endpoint-url: s3://BUCKET[/PREFIX]; the bucket is created if necessary");
DEFINE_string(from_endpoint_url, "", "endpoint URL of the source; empty: same as the destination");
DEFINE_string(from_region, "", "region of the source; empty: same as the destination");
DEFINE_string(from_access_key, "", "access key ID for the source; empty: same as the destination");
DEFINE_string(from_secret_key, "", "secret key for the source; prefer the environment variable");
DEFINE_string(from_session_token, "", "session token for the source, with temporary credentials");
DEFINE_bool(overwrite, false, "also replace objects that differ and are newer at the destination");
DEFINE_bool(read_back, false, "compare the full content even if the ETags match");

namespace sandstore::s3 {
namespace {

const FlagRule kParallelRule("parallel", number_between(1, 64));

struct AwsCommand : AddressTrees {
    explicit AwsCommand(Endpoint& endpoint, const Arguments& ends = {}) : AddressTrees(nullptr) {
        buckets = bucket_tree(endpoint, cluster);
        if (!ends.empty() && !open(ends[0]).is_bucket() && !open(ends[1]).is_bucket())
            throw std::invalid_argument("the source or the destination must start with s3://");
        stop_transfers_on_signals();
    }

    CopyOptions options = {.follows_aws_cli = true,
                           .dry_run = FLAGS_dryrun || FLAGS_sync_dry_run,
                           .threads = FLAGS_parallel,
                           .content_type = FLAGS_content_type};
};

void copy(bool moves, Endpoint& endpoint, const Arguments& given) {
    AwsCommand command(endpoint, given);
    command.options.moves = moves;
    command.copy(command.open(given[0]), command.open(given[1]), command.options);
}

void sync_trees(bool overwrites, Endpoint& endpoint, const Arguments& given) {
    AwsCommand command(endpoint, given);
    command.options.comparison = FLAGS_trust_times ? CopyComparison::kTimeOrContent : CopyComparison::kContent;
    command.options.overwrites = overwrites;
    command.options.deletes = FLAGS_sync_delete;
    command.copy_contents(command.open(given[0]), command.open(given[1]), command.options);
}

void remove_objects(Endpoint& endpoint, const Arguments& given) {
    AwsCommand command(endpoint);
    command.remove(command.open(remote_place(given[0], endpoint).text()), command.options);
}

// --- migrate

void warn_of(const std::vector<std::string>& losses) {
    std::fflush(stdout);
    for (const std::string& loss : losses) std::fprintf(stderr, "warning: %s\n", one_line(loss).c_str());
}

// The two buckets are all the state that it has: so it goes on wherever it was stopped.
void migrate(Endpoint& target, const Arguments&) {
    Endpoint source(source_from_flags(FLAGS_from_endpoint_url));
    const Place from = remote_place(FLAGS_migrate_from, source), to = remote_place(FLAGS_migrate_to, target);
    AwsCommand origin(source), command(target);
    CopyOptions& options = command.options;
    options.comparison = FLAGS_read_back ? CopyComparison::kBytes : CopyComparison::kContent;
    options.migrates = true;
    options.keeps_newer = !FLAGS_overwrite;
    // No bucket is created for a source that cannot be read.
    LeftBehind left(from.as_directory(), to.as_directory(), from.list_first_key());
    options.inspect = std::bind_front(&LeftBehind::inspect, &left);
    try {
        to.list_first_key();
    } catch (const Refused& refused) {
        if (refused.code != 404) throw;
        if (!options.dry_run) make_bucket(to);
        if (options.dry_run) options.comparison = CopyComparison::kNever;  // There is nothing to list.
    }
    CopyCounts counts;
    try {
        counts = command.copy_contents(origin.open(from.text()), command.open(to.text()), options);
    } catch (const IncompleteJob&) {
        warn_of(left.finish());
        throw;
    }
    warn_of(left.finish());
    const char* verb = options.dry_run ? ") would be copied, " : ") copied and verified, ";
    std::puts(
        str_cat(counts.copied, " objects (", format_bytes(counts.bytes), verb, counts.unchanged, " already present")
            .c_str());
}

int run_filtered(CommandSpec spec, int argc, char** argv,
                 const std::function<void(Endpoint&, const Arguments&)>& work) {
    if (const std::string problem = problem_with_filters(argc, argv); !problem.empty())
        return usage_error(spec, problem);
    spec.groups.push_back(
        {"Filters and options", {"exclude", "include", "dry_run=sync_dry_run", "dryrun", "quiet", "parallel"}});
    if (spec.positionals_max != 0) add_selection_flags(&spec);
    return run_command(std::move(spec), argc, argv, work);
}

CommandSpec copy_spec_of(std::string_view name, std::string_view summary, std::string_view usage,
                         std::string_view flag) {
    return {.name = name,
            .summary = summary,
            .usage = usage,
            .groups = {{"Options", {flag, "content_type"}}},
            .positionals_min = 2,
            .positionals_max = 2,
            .positionals_name = "FROM TO"};
}

int run_sync(bool overwrites, int argc, char** argv) {
    CommandSpec spec = copy_spec_of("s3 sync", "Copy files and objects that are missing or differ in content.",
                                    "sandstore s3 sync FROM TO [flags]", "delete=sync_delete");
    spec.groups.push_back({"Comparison", {"trust_times"}});
    return run_filtered(std::move(spec), argc, argv, std::bind_front(sync_trees, overwrites));
}

}  // namespace

int copy_command(int argc, char** argv) {
    return run_filtered(
        copy_spec_of("s3 cp", "Copy files and objects. FROM and TO are s3://BUCKET/KEY, a local path, or - for a pipe.",
                     "sandstore s3 cp FROM TO [flags]", "recursive"),
        argc, argv, std::bind_front(copy, false));
}

int move_command(int argc, char** argv) {
    return run_filtered(
        copy_spec_of("s3 mv", "Move files and objects: copy, verify, then delete the source unless it has changed.",
                     "sandstore s3 mv FROM TO [flags]", "recursive"),
        argc, argv, std::bind_front(copy, true));
}

int sync_command(int argc, char** argv) {
    return run_sync(true, argc, argv);
}

int sync_missing_command(int argc, char** argv) {
    return run_sync(false, argc, argv);
}

void remove_all(const Place& directory) {
    AwsCommand command(*directory.endpoint);
    command.run({}, command.open(directory.text()), {.deletes = true}, true);
}

int remove_command(int argc, char** argv) {
    const CommandSpec spec{.name = "s3 rm",
                           .summary = "Delete objects.",
                           .usage = "sandstore s3 rm s3://BUCKET/KEY [flags]",
                           .groups = {{"Options", {"recursive"}}},
                           .positionals_min = 1,
                           .positionals_max = 1,
                           .positionals_name = "s3://BUCKET/KEY"};
    return run_filtered(spec, argc, argv, remove_objects);
}

std::unique_ptr<Tree> open_buckets(ClusterTree& cluster, bool has_cluster_path) {
    signal(SIGPIPE, SIG_IGN);
    return bucket_tree(std::make_unique<Endpoint>(endpoint_from_flags(has_cluster_path)), cluster);
}

Endpoint::Options source_from_flags(const std::string& url) {
    Endpoint::Options options = endpoint_from_flags();
    if (FLAGS_from_access_key.empty() != FLAGS_from_secret_key.empty())
        throw std::invalid_argument("--from-access-key and --from-secret-key must be set together");
    if (!url.empty()) options.url = url;
    if (!url.empty()) options.is_direct = false;
    if (!url.empty()) options.find_gateway = {};  // It would lead to the destination.
    if (!FLAGS_from_region.empty()) options.who.region = FLAGS_from_region;
    if (!url.empty()) options.session_token = FLAGS_from_session_token;
    if (FLAGS_from_access_key.empty()) return options;
    return {options.url,
            {FLAGS_from_access_key, FLAGS_from_secret_key, options.who.region},
            FLAGS_from_session_token,
            options.ca_file};
}

int migrate_bucket_command(int argc, char** argv, FlagGroup server_flags) {
    const CommandSpec spec{
        .name = "migrate",
        .summary =
            "Copy the current objects of a bucket between S3 services, with metadata and tags, and verify each. Run it "
            "again to resume. No object is deleted. It names what it leaves behind, such as versions and locks. "
            "With --from-server, move a whole server with its history instead. With --from-etcd, import a running "
            "etcd.",
        .usage =
            "sandstore migrate --from s3://BUCKET --to s3://BUCKET [--from-endpoint-url URL] [flags]\n"
            "       sandstore migrate --from-server URL [BUCKET...] [--dry-run | --switch | --compare] [flags]\n"
            "       sandstore migrate --from-etcd URL [--switch] [flags]",
        .groups = {{"What", {"from=migrate_from", "to=migrate_to", "read_back", "overwrite"}},
                   {"Source",
                    {"from_endpoint_url", "from_region", "from_access_key", "from_secret_key", "from_session_token"}},
                   std::move(server_flags),
                   etcd_import::import_flags()},
        .required = {"from", "to"}};
    return run_filtered(spec, argc, argv, migrate);
}

}  // namespace sandstore::s3
