// sandstore key cluster, key master and audit verify: the commands for key files, which need no node.
#include <gflags/gflags.h>

#include <cstdio>
#include <filesystem>

#include "apps/access/access_commands.h"
#include "apps/common/key_flags.h"
#include "apps/common/subcommands.h"
#include "apps/common/volatile_storage.h"
#include "runtime/text.h"
#include "services/access/audit_chain.h"
#include "services/crypto/certificates.h"

DEFINE_bool(show_root, false, "print root's access key even if the file already exists");
DEFINE_uint64(reaches, 0,
              "record number that the log must reach, from a webhook or sandstore_audit_last_number; 0: do not check");

namespace sandstore {

namespace {

std::string write_new_key(const std::string& path) {
    return write_secret_file(path, to_hex(random_bytes(kKeyBytes)) + "\n");
}

int audit_verify(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "audit verify",
        .summary = "Verify that no line of a node's audit log was changed, added or removed.",
        .usage = "sandstore audit verify --cluster-key-file=KEY FILE",
        .groups = {{"Options", {"cluster_key_file", "reaches"}}},
        .required = {"cluster_key_file"},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "FILE",
        .notes =
            "Rotated files (FILE.1, FILE.2, ...) are read first. Only --reaches can detect a truncated log.\n"
            "Exit status: 0 intact, 1 not intact, 2 usage error.",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::optional<ClusterKey> key = cluster_key_from_flags();
    if (!key) return usage_error(spec, "--cluster-key-file must name the cluster key file");
    AuditCheck check = verify_audit_log(parsed.positionals[0], key->for_audit(), key->legacy_for_audit());
    if (check.problem.empty() && check.last < FLAGS_reaches)
        check.problem = str_cat("the log ends at record ", check.last, ", but --reaches is ", FLAGS_reaches);
    if (!check.problem.empty()) {
        std::fprintf(stderr, "sandstore audit verify: %s\n", check.problem.c_str());
        return 1;
    }
    const std::string whole = str_cat("lines ", check.first, " to ", check.last, " are intact",
                                      check.first > 1 ? "; earlier lines are no longer present" : "");
    std::puts(check.last == 0 ? "the log is empty" : whole.c_str());
    // A line of the current key vouches for all lines before it.
    if (check.last_signer > key->accepted().front().legacy_for_audit().size())
        std::puts("the log ends with a replaced cluster key, so a holder of that key could have written it");
    return 0;
}

}  // namespace

std::string make_cluster_key(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored) ? "" : write_new_key(path);
}

int key_cluster(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "key cluster",
        .summary = "Create the cluster key that all nodes share, and print root's access key.",
        .usage = "sandstore key cluster FILE",
        .groups = {{"Options", {"show_root"}}},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "FILE",
        .notes =
            "Pass FILE to each node as --cluster-key-file. An existing file is not changed. FILE must survive a\n"
            "reboot, so the command warns about /run, /tmp and tmpfs.",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string& path = parsed.positionals[0];
    const bool was_there = std::filesystem::exists(path);
    if (const std::string problem = make_cluster_key(path); !problem.empty()) throw std::runtime_error(problem);
    const AccessKey root = cluster_key_in(path).root();
    if (!was_there || !risk_of_key_file(path, "").empty()) warn_if_volatile("the cluster key", path);
    if (flag_source("show_root") == "default" ? was_there : !FLAGS_show_root) {
        std::fprintf(stderr, "%s %s; --show-root shows root's access key\n", path.c_str(),
                     was_there ? "already exists" : "created");
    } else {
        std::printf("export SANDSTORE_ACCESS_KEY=%s\nexport SANDSTORE_SECRET_KEY=%s\n", root.id.c_str(),
                    root.secret.c_str());
        warn_if_stdout_is_volatile("root's access key");
    }
    return 0;
}

int key_master(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "key master",
        .summary = "Create a master key, which encrypts a node's disks or backups.",
        .usage = "sandstore key master FILE",
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "FILE",
        .notes =
            "Pass FILE as --encryption-key-file, and keep a second copy: without the key the data is unrecoverable.\n"
            "An existing file is never replaced. FILE must survive a reboot, so the command warns about /run, /tmp\n"
            "and tmpfs.",
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string& path = parsed.positionals[0];
    if (path == "-") return usage_error(spec, "FILE must name a file; the key is never printed");
    if (const std::string problem = write_new_key(path); !problem.empty()) throw std::runtime_error(problem);
    std::printf("wrote %s; keep it secret, and store a second copy elsewhere\n", path.c_str());
    warn_if_volatile("the master key", path);
    return 0;
}

int audit_command(int argc, char** argv) {
    constexpr Command kCommands[] = {{"verify", audit_verify, "verify the integrity of an audit log", "verify FILE"}};
    constexpr CommandFamily kFamily = {"audit", "verify the audit log of changes and denied requests.", "[flags]",
                                       "A node writes its audit log to --audit-file."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

}  // namespace sandstore
