#include "apps/etcd_import/command.h"

#include <gflags/gflags.h>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <sstream>
#include <thread>

#include "actors/keyspace/import.h"
#include "apps/common/client_flags.h"
#include "apps/copy/interruption.h"
#include "apps/etcd_import/fence.h"
#include "apps/etcd_import/mirror.h"
#include "apps/etcd_import/missed_changes.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

DEFINE_string(from_etcd, "", "client URLs of the etcd to import, comma-separated; replaces --from and --to");
DEFINE_bool(migrate_switch, false,
            "end the import: copy the last changes, and admit clients; etcd is made to refuse writes");
DEFINE_bool(keep_source_writable, false, "with --switch: leave etcd unchanged, for a rehearsal");
DEFINE_string(from_cacert, "", "CA file that verifies etcd; empty: the system's CAs");
DEFINE_string(from_cert, "", "client certificate file for etcd");
DEFINE_string(from_key, "", "private key file of --from-cert");
DEFINE_string(from_user, "", "etcd user with the role root; empty: no login");
DEFINE_string(from_password, "", "password of --from-user; prefer the environment variable");

namespace sandstore::etcd_import {
namespace {

constexpr auto kFollowPause = std::chrono::milliseconds(500);
constexpr int kRoundsPerReport = 20;

SourceOptions source_options() {
    SourceOptions options{
        {}, {FLAGS_from_cacert, FLAGS_from_cert, FLAGS_from_key}, FLAGS_from_user, FLAGS_from_password};
    if (FLAGS_from_cert.empty() != FLAGS_from_key.empty())
        throw std::invalid_argument("--from-cert and --from-key must be set together");
    if (FLAGS_from_user.empty() != FLAGS_from_password.empty())
        throw std::invalid_argument("--from-user and --from-password must be set together");
    std::istringstream list(FLAGS_from_etcd);
    for (std::string url; std::getline(list, url, ',');) {
        bool has_tls = !FLAGS_from_cacert.empty() || !FLAGS_from_cert.empty();
        if (url.starts_with("http://") || url.starts_with("https://")) {
            has_tls = url.starts_with("https");
            url.erase(0, url.find("//") + 2);
        }
        if (url.ends_with('/')) url.pop_back();
        std::string problem;
        const std::optional<HostPort> address = parse_address(url, &problem);
        if (!address) throw std::invalid_argument(str_cat("bad value for --from-etcd: ", problem));
        options.endpoints.push_back({*address, has_tls});
    }
    if (options.endpoints.empty()) throw std::invalid_argument("--from-etcd needs a URL");
    return options;
}

Source open_source() {
    try {
        return Source(source_options());
    } catch (const RpcError& error) {
        throw std::runtime_error(
            str_cat(error.what(), error.code == grpc::Code::kUnavailable
                                      ? ". Check the URL and its scheme, --from-cacert and --from-cert"
                                      : ". Check --from-user; the user must be able to read all keys"));
    }
}

void say(const std::string& line) {
    std::puts(line.c_str());
    std::fflush(stdout);
}

std::string describe_copy(Target& target, const Mirror& mirror) {
    const pb::KeyspaceResult totals = target.totals();
    return str_cat(totals.key_count(), " keys and ", totals.lease_count(), " leases (",
                   format_bytes(totals.size_bytes()), ") at revision ", mirror.revision());
}

void follow(Target& target, Mirror& mirror) {
    say("Following changes. To switch, run this command with --switch.");
    try {
        for (int64_t reported = mirror.revision();;) {
            for (int round = 0; round < kRoundsPerReport; ++round) {
                std::this_thread::sleep_for(kFollowPause);
                mirror.catch_up();
            }
            if (std::exchange(reported, mirror.revision()) != mirror.revision())
                say(str_cat("In sync: ", describe_copy(target, mirror), "."));
        }
    } catch (const Superseded& reason) {
        say(str_cat("Stopped: ", reason.what(), "."));
    }
}

// A run that was killed while it admitted clients has not looked for last changes, so the next run does.
Target open_target(Source& source) {
    ClientOptions options = client_options_from_flags();
    options.changes_service_storage = true;
    try {
        return {std::move(options), source.cluster_id()};
    } catch (const KeyspaceInUse& error) {
        if (error.copied_revision_max <= 0) throw;
        const std::string missed = missed_key_changes(source, error.copied_revision_max);
        if (missed.empty()) throw;
        throw std::runtime_error(str_cat(error.what(), ". If it was copied from this etcd, it lacks ", missed));
    }
}

// Somebody may have disarmed the alarm, for example while this process was paused.
void check_frozen(Source& source, const Mirror& mirror) {
    const bool is_fenced = source.refuses_changes();
    if (const std::string missed = missed_changes(source, mirror.revision(), mirror.leases()); !missed.empty())
        throw std::runtime_error(str_cat("etcd has accepted changes that were not copied: ", missed));
    if (!is_fenced) throw std::runtime_error("etcd's CORRUPT alarm was disarmed");
}

// Copies the last changes from behind the fence. Returns a description of the copy.
std::string freeze(Source& source, Target& target, Mirror& mirror) {
    Fence fence(source);
    say("Raising etcd's CORRUPT alarm, which makes it refuse writes and harms no data. If this command stops here, run "
        "it again, or undo with `etcdctl alarm disarm`.");
    try {
        fence.raise();
        mirror.verify_count();
        mirror.refresh_ttls();
        std::string copied = describe_copy(target, mirror);
        check_frozen(source, mirror);
        throw_if_interrupted();
        return copied;
    } catch (const Superseded&) {
        throw;  // The other run may rely on the alarm.
    } catch (const std::runtime_error& error) {
        if (target.is_superseded()) throw Superseded();
        throw std::runtime_error(str_cat(error.what(), ". Nothing was switched, and ", fence.undo()));
    }
}

void admit_clients(Target& target, const Mirror& mirror, std::string_view copied) {
    try {
        const int64_t revision = target.finish(mirror.revision() + kRevisionGap);
        say(str_cat("Switched with ", copied, ". Sandstore continues at revision ", revision, "."));
    } catch (const std::runtime_error& error) {
        throw std::runtime_error(str_cat(error.what(),
                                         ". The switch may have happened, so etcd keeps its alarm. Run the command "
                                         "again: if the keyspace is then in use and etcd is still at revision ",
                                         mirror.revision(), ", the switch is complete"));
    }
}

// This check starts after clients were admitted, so it sees all that etcd acknowledged before that.
void confirm_switch(Source& source, const Mirror& mirror) {
    try {
        check_frozen(source, mirror);
    } catch (const std::runtime_error& error) {
        throw std::runtime_error(str_cat(
            error.what(), ". Sandstore admits clients, but may lack etcd's changes after revision ", mirror.revision(),
            ". Before you move a client, drop the keyspace and start again (docs/guides/migrating.md)"));
    }
    say("etcd now refuses puts and deletes. Stop it, and point the clients at Sandstore.");
    if (mirror.shortest_ttl_s() == 0) return;
    say(str_cat("The shortest lease ends in ", mirror.shortest_ttl_s(),
                " s. A client that still renews it on etcd would hold a lock that Sandstore grants again."));
}

// The user has asked that etcd continue, so its last changes are no error.
void rehearse_switch(Source& source, Target& target, Mirror& mirror) {
    mirror.verify_count();
    mirror.refresh_ttls();
    const std::string copied = describe_copy(target, mirror);
    throw_if_interrupted();
    admit_clients(target, mirror, copied);
    say("etcd was not changed. Its later writes are not copied.");
    if (const std::string missed = missed_changes(source, mirror.revision(), mirror.leases()); !missed.empty())
        std::fprintf(stderr, "warning: the copy already lacks %s\n", missed.c_str());
}

void check_quota(Target& target) {
    constexpr int kRoundsMax = 120;
    for (int round = 0; target.totals().quota_bytes() == keyspace::kUnknownQuota; ++round) {
        if (round == kRoundsMax) throw std::runtime_error("cannot switch: no node with --etcd-api-listen responds");
        throw_if_interrupted();
        std::this_thread::sleep_for(kFollowPause);
    }
    target.flush();
    if (const pb::KeyspaceResult totals = target.totals(); totals.size_bytes() >= totals.quota_bytes()) {
        throw std::runtime_error(str_cat("cannot switch: the keys take ", format_bytes(totals.size_bytes()),
                                         ", and the quota is ", format_bytes(totals.quota_bytes()),
                                         ". Raise --etcd-api-quota on all nodes"));
    }
}

void switch_over(Source& source, Target& target, Mirror& mirror) {
    check_quota(target);
    mirror.catch_up();
    source.waits_out_outages = false;
    if (FLAGS_keep_source_writable) return rehearse_switch(source, target, mirror);
    const std::string copied = freeze(source, target, mirror);
    admit_clients(target, mirror, copied);
    confirm_switch(source, mirror);
}

std::vector<AbsentFlag> bucket_flags() {
    std::vector<AbsentFlag> flags;
    for (const char* name :
         {"from", "to", "dry_run", "dryrun", "include", "exclude", "overwrite", "read_back", "parallel"})
        flags.push_back({name, "applies only to buckets, not with --from-etcd"});
    return flags;
}

void migrate_keys() {
    Source source = open_source();
    Target target = open_target(source);
    Mirror mirror(source, target);
    stop_transfers_on_signals();
    source.waits_out_outages = true;
    say(str_cat("Copying ", source.count(0), " keys."));
    mirror.catch_up();
    mirror.verify();
    say(str_cat("Verified ", describe_copy(target, mirror), "."));
    if (mirror.shortest_ttl_s() != 0) say(str_cat("The shortest lease TTL is ", mirror.shortest_ttl_s(), " s."));
    FLAGS_migrate_switch ? switch_over(source, target, mirror) : follow(target, mirror);
}

}  // namespace

FlagGroup import_flags() {
    return {"From etcd",
            {"from_etcd", "switch=migrate_switch", "keep_source_writable", "from_cacert", "from_cert", "from_key",
             "from_user", "from_password"}};
}

bool is_requested(int argc, char** argv) {
    const FlagGroup flags = import_flags();
    for (std::string word : std::span(argv, static_cast<size_t>(argc))) {
        if (!word.starts_with("--")) continue;
        word = word.substr(0, word.find('=')).substr(2);
        std::ranges::replace(word, '-', '_');
        if (word == "switch" || std::ranges::count(flags.names, word) > 0) return true;
    }
    return !process_environment()["SANDSTORE_FROM_ETCD"].empty();
}

int run(int argc, char** argv) {
    const CommandSpec spec{.name = "migrate",
                           .summary =
                               "Import a running etcd with its leases and revisions, verify the copy, and follow "
                               "changes until the switch.",
                           .usage = "sandstore migrate --from-etcd URL [--switch] [flags]",
                           .groups = {import_flags(), with_security({"Cluster", {"servers", "timeout"}})},
                           .required = {"from_etcd"},
                           .absent = bucket_flags(),
                           .command_line_only = {"switch"}};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    std::signal(SIGPIPE, SIG_IGN);
    try {
        migrate_keys();
        return 0;
    } catch (const std::invalid_argument& error) {
        return usage_error(spec, error.what());
    } catch (const std::runtime_error& error) {
        std::fprintf(stderr, "sandstore migrate: %s%s\n", error.what(),
                     is_interrupted() ? ". Run the command again to resume" : "");
        return 1;
    }
}

}  // namespace sandstore::etcd_import
