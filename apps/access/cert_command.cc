// sandstore cert: a cluster's own authority, and the certificates of its nodes and clients.
#include <gflags/gflags.h>
#include <json/json.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "actors/cluster/member_record.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/common_flags.h"
#include "apps/common/files.h"
#include "apps/common/subcommands.h"
#include "apps/common/volatile_storage.h"
#include "apps/terminal/units.h"
#include "runtime/event_runtime.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/certificate_renewal.h"
#include "services/crypto/certificates.h"
#include "services/crypto/cluster_certificates.h"
#include "services/crypto/revocation.h"

DECLARE_string(node_id);
DEFINE_string(cert_dir, "", "directory of the certificate authority (CA): ca.crt and ca.key");
DEFINE_string(cert_ca_name, "Sandstore CA", "common name of the CA");
DEFINE_string(cert_client_name, "", "name of the client in its certificate");
DEFINE_string(cert_hosts, "", "DNS names and IP addresses of the node, comma separated");
DEFINE_string(cert_nodes, "", "node IDs, comma separated");
DEFINE_string(cert_out, "",
              "write PREFIX.crt and PREFIX.key; empty: name the files after the node or client, next to ca.crt");
DEFINE_bool(cert_replace, false, "overwrite an existing certificate and key, for example to renew them");
DEFINE_uint32(cert_ca_days, 3650, "validity of the CA certificate, in days");
DEFINE_uint32(cert_days, 825, "validity of the certificate, in days; capped at the CA's expiry");
DEFINE_string(cert_ca_out, "", "file to keep filled with the CA certificates to trust; use it as --tls-ca");
DEFINE_string(cert_overlap, "10m",
              "time that all peers need to receive a new CA; the certificate changes after it, and the old CA is "
              "trusted for twice as long");

namespace sandstore {

namespace {

constexpr int64_t kDayS = 86'400;
constexpr int64_t kWarnDays = 30;

const FlagRule kDirectoryRule("cert_dir", not_empty("directory"));
const FlagRule kAuthorityNameRule("cert_ca_name", {"1 to 64 bytes", [](std::string_view name) {
                                                       return !name.empty() && name.size() <= 64;
                                                   }});
const FlagRule kClientNameRule("cert_client_name", {"letters, digits, '-', '_', '.'; at most 63", is_node_name});
const FlagRule kNodesRule("cert_nodes", {"node IDs, comma separated", [](std::string_view text) {
                                             const std::vector<std::string> ids = split_list(std::string(text));
                                             return std::ranges::all_of(ids, is_node_name);
                                         }});
const FlagRule kAuthorityDaysRule("cert_ca_days", number_between(1, 36'500, "days"));
const FlagRule kDaysRule("cert_days", number_between(1, 36'500, "days"));
const FlagRule kCaOutRule("cert_ca_out", not_empty("file"));
const FlagRule kOverlapRule("cert_overlap", duration_between(0, 365 * kDayS * 1'000'000));

int64_t now_s() {
    return static_cast<int64_t>(SystemClock().wall_us() / 1'000'000);
}

void say(const CommandSpec& spec, const std::string& what) {
    std::fprintf(stderr, "sandstore %s: %s\n", std::string(spec.name).c_str(), what.c_str());
}

int fail(const CommandSpec& spec, const std::string& why) {
    say(spec, why);
    return 1;
}

std::string authority_prefix() {
    return str_cat(FLAGS_cert_dir, FLAGS_cert_dir.ends_with('/') ? "" : "/", "ca");
}

std::string until_text(const CertificateFacts& facts) {
    return format_time(static_cast<uint64_t>(facts.until_s) * 1'000'000);
}

int write_and_tell(const CommandSpec& spec, const std::string& prefix, const Certificate& made) {
    if (const std::string problem = write_certificate(prefix, made); !problem.empty()) return fail(spec, problem);
    const std::string until = until_text(read_certificate_facts(made.certificate).front());
    std::printf("wrote %s.crt and %s.key (keep it secret), valid until %s\n", prefix.c_str(), prefix.c_str(),
                until.c_str());
    // This is how a pod issues its certificate into memory at each start.
    const bool is_reissued = FLAGS_cert_replace && !FLAGS_cert_out.empty();
    if (!is_reissued) warn_if_volatile("the private key", prefix + ".key");
    return 0;
}

// --- ca, node, client ------------------------------------------------------------------------------------------------

int cert_ca(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cert ca",
        .summary = "Create a certificate authority (CA): ca.crt for all nodes and clients, and the signing key ca.key.",
        .usage = "sandstore cert ca --dir=DIR [--name=NAME] [--days=N]",
        .groups = {{"Authority", {"dir=cert_dir", "name=cert_ca_name", "days=cert_ca_days"}}},
        .required = {"dir"},
        .notes =
            "Anyone who has ca.key can issue node and client certificates, so keep it off the nodes. An existing CA is "
            "never\n"
            "replaced.\n"};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    std::error_code failed;
    std::filesystem::create_directories(FLAGS_cert_dir, failed);
    if (failed) return fail(spec, str_cat("cannot create ", FLAGS_cert_dir, ": ", failed.message()));
    std::string error;
    const std::optional<Certificate> made = make_authority(FLAGS_cert_ca_name, {now_s(), FLAGS_cert_ca_days}, &error);
    return made ? write_and_tell(spec, authority_prefix(), *made) : fail(spec, error);
}

// Returns an error, or an empty string if neither file exists any more.
std::string remove_leaf_certificate(const std::string& prefix) {
    std::string error;
    const std::vector<CertificateFacts> old =
        read_certificate_facts(read_pem_file(prefix + ".crt", &error).value_or(""));
    if (!old.empty() && old.front().is_authority) {
        return str_cat(prefix, ".crt is a CA certificate, which --replace does not overwrite; choose another --out");
    }
    for (const std::string& path : {prefix + ".crt", prefix + ".key"}) {
        if (::unlink(path.c_str()) != 0 && errno != ENOENT)
            return str_cat("cannot replace ", path, ": ", strerror(errno));
    }
    return "";
}

// Reads the authority, has it sign, and writes what came of that.
template <typename Make>
int sign_and_write(const CommandSpec& spec, const std::string& name, Make make) {
    std::string error;
    const std::optional<Certificate> authority = read_certificate(authority_prefix(), &error);
    if (!authority) return fail(spec, str_cat(error, " (sandstore cert ca --dir=", FLAGS_cert_dir, " creates the CA)"));
    const std::optional<Certificate> made = make(*authority, Validity{now_s(), FLAGS_cert_days}, &error);
    if (!made) return fail(spec, error);
    const std::string beside = authority_prefix().substr(0, authority_prefix().size() - 2) + name;
    const std::string prefix = FLAGS_cert_out.empty() ? beside : FLAGS_cert_out;
    if (FLAGS_cert_replace) {
        if (error = remove_leaf_certificate(prefix); !error.empty()) return fail(spec, error);
    }
    return write_and_tell(spec, prefix, *made);
}

int cert_node(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cert node",
        .summary = "Create a node's TLS certificate and private key.",
        .usage = "sandstore cert node --dir=DIR --node-id=ID [--hosts=NAME,ADDRESS,...] [flags]",
        .groups = {{"Authority", {"dir=cert_dir"}},
                   {"Certificate",
                    {"node_id", "hosts=cert_hosts", "days=cert_days", "out=cert_out", "replace=cert_replace"}}},
        .required = {"dir", "node_id"},
        .notes =
            "--hosts lists the names and addresses that others connect to, as in the member list. localhost, 127.0.0.1 "
            "and\n"
            "::1 are always included. The node needs ca.crt and the two new files.\n"};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (!is_node_name(FLAGS_node_id))
        return usage_error(spec, "bad value \"\" for --node-id: the node ID must not be empty");
    return sign_and_write(spec, FLAGS_node_id, [](const Certificate& authority, Validity validity, std::string* error) {
        return make_node_certificate(authority, FLAGS_node_id, split_list(FLAGS_cert_hosts), validity, error);
    });
}

int cert_client(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cert client",
        .summary = "Create a client certificate and private key for mTLS.",
        .usage = "sandstore cert client --dir=DIR --name=NAME [flags]",
        .groups = {{"Authority", {"dir=cert_dir"}},
                   {"Certificate",
                    {"name=cert_client_name", "days=cert_days", "out=cert_out", "replace=cert_replace"}}},
        .required = {"dir", "name"}};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    return sign_and_write(spec, FLAGS_cert_client_name,
                          [](const Certificate& authority, Validity validity, std::string* error) {
                              return make_client_certificate(authority, FLAGS_cert_client_name, validity, error);
                          });
}

int cert_cluster(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cert cluster",
        .summary = "Create a CA, a certificate for each node and one client certificate.",
        .usage = "sandstore cert cluster --dir=DIR --nodes=node-1,node-2,... --client=NAME",
        .groups = {{"Certificates", {"dir=cert_dir", "nodes=cert_nodes", "client=cert_client_name"}}},
        .required = {"dir", "nodes", "client"},
        .notes =
            "Intended for single-machine and trial clusters, because all private keys are in one directory. Existing "
            "files\n"
            "are kept, so you can add a node by running the command again with its ID.\n"};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::vector<std::string> nodes = split_list(FLAGS_cert_nodes);
    const std::string problem = make_cluster_certificates(FLAGS_cert_dir, nodes, FLAGS_cert_client_name);
    if (!problem.empty()) return fail(spec, problem);
    std::printf("%s has ca.crt, and a certificate and a key for each of %s and %s\n", FLAGS_cert_dir.c_str(),
                FLAGS_cert_nodes.c_str(), FLAGS_cert_client_name.c_str());
    warn_if_volatile("the private keys", authority_prefix() + ".key");
    return 0;
}

int cert_revoke(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cert revoke",
        .summary = "Revoke certificates, for example after a key was lost or stolen.",
        .usage = "sandstore cert revoke --dir=DIR FILE...",
        .groups = {{"Authority", {"dir=cert_dir"}}},
        .required = {"dir"},
        .positionals_min = 1,
        .positionals_max = 1000,
        .positionals_name = "FILE",
        .notes =
            "The certificate revocation list (CRL) is stored in ca.crt: distribute the new file to all nodes and "
            "clients.\n"
            "They reload it within seconds, without a restart. Existing connections stay open.\n"};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    std::string error;
    std::optional<Certificate> authority = read_certificate(authority_prefix(), &error);
    if (!authority) return fail(spec, error);
    for (const std::string& path : parsed.positionals) {
        const std::optional<std::string> revoked = read_pem_file(path, &error);
        if (!revoked) return fail(spec, str_cat(path, ": ", error));
        const std::string changed = with_revoked(authority->certificate, authority->key, *revoked, now_s(), &error);
        if (changed.empty()) return fail(spec, str_cat(path, ": ", error));
        authority->certificate = changed;
    }
    const std::string path = authority_prefix() + ".crt";
    if (error = replace_file(path, authority->certificate, 0644); !error.empty()) return fail(spec, error);
    std::printf("%s now contains the revocation list; distribute it to all nodes and clients\n", path.c_str());
    return 0;
}

// --- watch -----------------------------------------------------------------------------------------------------------

// Returns why renewing the certificate at `path` would destroy something else, or an empty string.
std::string problem_with_outputs(const std::string& path) {
    std::string error;
    const std::string certificate = read_pem_file(path, &error).value_or("");
    const std::string trusted = read_pem_file(FLAGS_cert_ca_out, &error).value_or("");
    if (str_cat(certificate, trusted).find("PRIVATE KEY") != std::string::npos) {
        return str_cat(path, " and ", FLAGS_cert_ca_out, " must not contain a private key, which would be lost");
    }
    std::error_code ignored;
    const bool is_input = std::filesystem::equivalent(authority_prefix() + ".crt", FLAGS_cert_ca_out, ignored);
    const bool has_ca = std::ranges::any_of(read_certificate_facts(trusted), &CertificateFacts::is_authority);
    const bool is_own = std::filesystem::equivalent(path, FLAGS_cert_ca_out, ignored);
    if (!is_input && !is_own && (trusted.empty() || has_ca)) return "";
    return str_cat("--ca-out would overwrite ", FLAGS_cert_ca_out, "; choose a file of its own");
}

// Returns an error, or an empty string if both files are up to date.
std::string renew_files(const std::string& path, CertificateRenewal* renewal) {
    std::string error;
    const std::optional<Certificate> authority = read_certificate(authority_prefix(), &error);
    if (!authority) return error;
    const std::optional<std::string> certificate = read_pem_file(path, &error);
    if (!certificate) return str_cat("cannot read ", path, ": ", error);
    const std::optional<std::string> trusted =
        exists(FLAGS_cert_ca_out) ? read_pem_file(FLAGS_cert_ca_out, &error) : "";
    if (!trusted) return str_cat("cannot read ", FLAGS_cert_ca_out, ": ", error);
    CertificateRenewal::Files files{*certificate, *trusted};
    const std::string problem = renewal->update(*authority, now_s(), &files);
    if (files.trusted != *trusted) {
        if (error = replace_file(FLAGS_cert_ca_out, files.trusted, 0644); !error.empty()) return error;
        std::printf("wrote %s; trusted CAs: %zu\n", FLAGS_cert_ca_out.c_str(),
                    read_certificate_facts(files.trusted).size());
    }
    if (files.certificate != *certificate) {
        if (error = replace_file(path, files.certificate, 0644); !error.empty()) return error;
        std::printf("wrote %s, valid until %s\n", path.c_str(),
                    until_text(read_certificate_facts(files.certificate).at(0)).c_str());
    }
    std::fflush(stdout);
    return problem.empty() ? "" : str_cat("cannot renew ", path, ": ", problem);
}

int cert_watch(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cert watch",
        .summary = "Renew a certificate automatically, before it expires and when the CA is replaced.",
        .usage = "sandstore cert watch --dir=DIR --ca-out=FILE FILE [flags]",
        .groups = {{"Authority", {"dir=cert_dir"}},
                   {"Renewal", {"ca_out=cert_ca_out", "days=cert_days", "overlap=cert_overlap"}}},
        .required = {"dir", "ca_out"},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "FILE",
        .notes =
            "Runs until it is stopped. The certificate keeps its names and its key. After an error, the files stay as "
            "they\n"
            "are and the command keeps trying; it exits only if the first attempt leaves no --ca-out file.\n"};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (const std::string problem = problem_with_outputs(parsed.positionals[0]); !problem.empty()) {
        return fail(spec, problem);
    }
    CertificateRenewal renewal(FLAGS_cert_days,
                               static_cast<int64_t>(parse_duration_us(FLAGS_cert_overlap).value() / 1'000'000));
    catch_interrupts();
    for (std::string reported; !interrupted(); ::sleep(1)) {
        const std::string problem = renew_files(parsed.positionals[0], &renewal);
        if (!problem.empty() && !exists(FLAGS_cert_ca_out)) return fail(spec, problem);
        if (!problem.empty() && problem != reported) say(spec, problem);
        reported = problem;
    }
    return 0;
}

// --- show ------------------------------------------------------------------------------------------------------------

std::string_view kind_of(const CertificateFacts& facts) {
    if (facts.is_authority) return "authority";
    if (facts.organization == kNodeOrganization) return "node";
    return facts.organization == kClientOrganization ? "client" : "other";
}

// Empty: nothing to worry about.
std::string warning_of(const CertificateFacts& facts, int64_t now) {
    if (now >= facts.until_s) return "has expired";
    if (now < facts.from_s) return "is not valid yet; check this machine's clock";
    const int64_t days = (facts.until_s - now) / kDayS;
    return days < kWarnDays ? str_cat("expires in ", days, days == 1 ? " day" : " days", "; issue a new one") : "";
}

void print_text(const std::string& file, const CertificateFacts& facts) {
    std::string hosts;
    for (const std::string& host : facts.hosts) str_append(&hosts, hosts.empty() ? "" : ", ", host);
    const std::string from = format_time(static_cast<uint64_t>(facts.from_s) * 1'000'000);
    std::printf("%s\n  %-11s  %s\n  signed by    %s\n  valid        from %s until %s\n", file.c_str(),
                std::string(kind_of(facts)).c_str(), one_line(facts.name).c_str(), one_line(facts.issuer).c_str(),
                from.c_str(), until_text(facts).c_str());
    if (!hosts.empty()) std::printf("  names        %s\n", one_line(hosts).c_str());
    std::printf("  SHA-256      %s\n", facts.fingerprint.c_str());
}

Json::Value as_json(const std::string& file, const CertificateFacts& facts, int64_t now) {
    Json::Value value;
    value["file"] = file;
    value["kind"] = std::string(kind_of(facts));
    value["name"] = facts.name;
    value["signed_by"] = facts.issuer;
    value["from_s"] = Json::Int64(facts.from_s);
    value["until_s"] = Json::Int64(facts.until_s);
    value["names"] = Json::arrayValue;
    for (const std::string& host : facts.hosts) value["names"].append(host);
    value["sha256"] = facts.fingerprint;
    value["warning"] = warning_of(facts, now);
    return value;
}

int cert_show(int argc, char** argv) {
    const CommandSpec spec = {.name = "cert show",
                              .summary = "Show the subject, issuer and validity period of certificates.",
                              .usage = "sandstore cert show FILE... [--json]",
                              .groups = {{"Output", {"json"}}},
                              .positionals_min = 1,
                              .positionals_max = 1000,
                              .positionals_name = "FILE",
                              .notes =
                                  "A certificate that expires within 30 days causes a warning on stderr. The chain of "
                                  "trust is not verified.\n"};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    int status = 0;
    Json::Value all(Json::arrayValue);
    for (const std::string& file : parsed.positionals) {
        std::string error = "the file contains no certificate";
        const std::vector<CertificateFacts> found = read_certificate_facts(read_pem_file(file, &error).value_or(""));
        if (found.empty()) status = fail(spec, str_cat(file, ": ", error));
        for (const CertificateFacts& facts : found) {
            if (FLAGS_json) all.append(as_json(file, facts, now_s()));
            if (!FLAGS_json) print_text(file, facts);
            const std::string warning = warning_of(facts, now_s());
            if (!warning.empty()) say(spec, str_cat("warning: ", file, " (", one_line(facts.name), ") ", warning));
        }
    }
    if (FLAGS_json) std::puts(Json::writeString(Json::StreamWriterBuilder(), all).c_str());
    return status;
}

constexpr Command kCommands[] = {
    {"ca", cert_ca, "create the certificate authority (CA)", "ca --dir=DIR"},
    {"node", cert_node, "create a node certificate", "node --dir=DIR --node-id=ID [--hosts=NAME,ADDRESS,...]"},
    {"client", cert_client, "create a client certificate", "client --dir=DIR --name=NAME"},
    {"cluster", cert_cluster, "create a CA and all certificates for a single-machine cluster",
     "cluster --dir=DIR --nodes=ID,... --client=NAME"},
    {"revoke", cert_revoke, "revoke certificates", "revoke --dir=DIR FILE..."},
    {"watch", cert_watch, "renew a certificate automatically", "watch --dir=DIR --ca-out=FILE FILE"},
    {"show", cert_show, "show subject, issuer and validity period", "show FILE..."},
};

}  // namespace

int cert_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {"cert", "manage the cluster's certificate authority (CA) and TLS certificates.",
                                       "[flags]", "Run `sandstore cert COMMAND --help` for details."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

}  // namespace sandstore
