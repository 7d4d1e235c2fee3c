#include "apps/s3_import/command.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <cstddef>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "apps/common/client_flags.h"
#include "apps/copy/interruption.h"
#include "apps/etcd_import/command.h"
#include "apps/operator/access_call.h"
#include "apps/s3/s3_commands.h"
#include "apps/s3_import/migration.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

DECLARE_bool(migrate_switch);
DECLARE_bool(read_back);
DECLARE_bool(sync_dry_run);
DECLARE_uint32(parallel);
DEFINE_string(from_server, "",
              "URL of the MinIO or other S3 server to move with its history; replaces --from and --to");
DEFINE_string(from_drive, "",
              "a drive of each of MinIO's erasure sets, comma-separated, to find the keys that its listings hide; "
              "empty: they are not sought, and --switch needs --accept=unlisted");
DEFINE_string(migrate_accept, "", "kinds of loss that you accept, comma-separated, as the plan names them");
DEFINE_bool(migrate_compare, false, "only compare both servers, version by version");
DEFINE_bool(migrate_abandon, false, "delete the named buckets at the destination, if they have not been switched yet");

namespace sandstore {
namespace s3_import {
namespace {

constexpr size_t kDefaultImportThreads = 16;

FlagGroup server_flags() {
    return {
        "From a server",
        {"from_server", "from_drive", "accept=migrate_accept", "compare=migrate_compare", "abandon=migrate_abandon"}};
}

bool is_requested(int argc, char** argv) {
    bool names_other_source = false;
    for (std::string word : std::span(argv, static_cast<size_t>(argc))) {
        if (!word.starts_with("--")) continue;
        word = word.substr(0, word.find('=')).substr(2);
        std::ranges::replace(word, '-', '_');
        if (s3::is_among("from_server from_drive accept compare abandon", word)) return true;
        names_other_source = names_other_source || s3::is_among("from from_etcd", word);
    }
    return !names_other_source && !process_environment()["SANDSTORE_FROM_SERVER"].empty();
}

// The secret keys must reach the cluster that has the buckets. So --servers counts only if it is known to be that one.
AccessCaller cluster_identities(s3::Endpoint& target, const s3::Endpoint::Options& options) {
    const bool has_servers = options.is_direct || flag_source("servers") == "command line";
    return [&target, secret = options.who.secret, has_servers](const std::string& method, const std::string& path,
                                                               const Json::Value& body) {
        try {
            return access_call_on_s3_port(target, secret, method, path, body);
        } catch (const s3::Refused& refused) {
            if (refused.code != s3::kNotImplemented.http) throw;
        }
        if (!has_servers) {
            throw std::runtime_error(
                "the cluster needs authentication, and either `sandstore s3 dialect minio` or --servers with root's "
                "key");
        }
        const ClientOptions cluster = client_options_from_flags();
        return access_call(cluster.servers, cluster.timeout_us, method, path, body);
    };
}

void abandon(s3::Endpoint& target, const s3::Arguments& buckets) {
    if (buckets.empty()) throw std::invalid_argument("--abandon needs the names of the buckets");
    TargetCluster::read(target);  // Another server would take the request for something else.
    for (const std::string& name : buckets) {
        abandon_bucket({&target, name, ""});
        print_line("Deleted the closed bucket " + name);
    }
}

void migrate_server(s3::Endpoint& target, s3::Arguments buckets) {
    if (FLAGS_sync_dry_run + FLAGS_migrate_switch + FLAGS_migrate_compare + FLAGS_migrate_abandon > 1)
        throw std::invalid_argument("use only one of --dry-run, --switch, --compare and --abandon");
    if (FLAGS_read_back && !FLAGS_migrate_switch && !FLAGS_migrate_compare)
        throw std::invalid_argument("--read-back needs --compare or --switch");
    for (std::string& name : buckets) {
        if (name.starts_with("s3://")) name = s3::bucket_place(name, target).bucket;
        if (!s3::is_bucket_name(name)) throw std::invalid_argument(str_cat("'", name, "' is not a bucket name"));
    }
    if (FLAGS_migrate_abandon) return abandon(target, buckets);
    if (FLAGS_from_server.empty()) throw std::invalid_argument("--from-server is required");
    const s3::Endpoint::Options from = s3::source_from_flags(FLAGS_from_server), to = s3::endpoint_from_flags();
    s3::Endpoint source(from);
    MigrationOptions options{.buckets = std::move(buckets),
                             .drives = {},
                             .accepted = parse_loss_kinds(FLAGS_migrate_accept),
                             .threads = flag_source("parallel") == "default" ? kDefaultImportThreads : FLAGS_parallel,
                             .reads_back = FLAGS_read_back,
                             .source_access_key = from.who.access_key,
                             .target_access_key = to.who.access_key,
                             .cluster = cluster_identities(target, to)};
    for (const std::string_view drive : s3::list_in(FLAGS_from_drive, ",")) options.drives.emplace_back(drive);
    stop_transfers_on_signals();
    try {
        Migration migration(source, target, std::move(options));
        if (FLAGS_sync_dry_run) return migration.plan();
        if (FLAGS_migrate_compare) return migration.compare();
        FLAGS_migrate_switch ? migration.switch_over() : migration.copy();
    } catch (const std::runtime_error&) {
        if (is_interrupted()) throw std::runtime_error("interrupted. Run the command again to resume");
        throw;
    }
}

int run(int argc, char** argv) {
    const CommandSpec spec{
        .name = "migrate",
        .summary =
            "Move the buckets of a MinIO or other S3 server with their versions, locks, settings and users. It plans "
            "and "
            "copies into closed buckets, and resumes when you run it again. With --switch it copies the rest, opens "
            "the "
            "buckets, and compares them. It never writes to the source.",
        .usage = "sandstore migrate --from-server URL [BUCKET...] [--dry-run | --switch | --compare] [flags]",
        .groups = {server_flags(),
                   {"Options", {"dry_run=sync_dry_run", "switch=migrate_switch", "read_back", "parallel"}},
                   {"Source", {"from_region", "from_access_key", "from_secret_key", "from_session_token"}}},
        .positionals_max = SIZE_MAX,
        .positionals_name = "BUCKET"};
    return s3::run_command(spec, argc, argv, migrate_server);
}

}  // namespace
}  // namespace s3_import

int migrate_command(int argc, char** argv) {
    if (s3_import::is_requested(argc, argv)) return s3_import::run(argc, argv);
    if (etcd_import::is_requested(argc, argv)) return etcd_import::run(argc, argv);
    return s3::migrate_bucket_command(argc, argv, s3_import::server_flags());
}

}  // namespace sandstore
