// sandstore server: a node with authentication for each drive, started by MinIO's command line and variables.
#include <gflags/gflags.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <span>
#include <stdexcept>
#include <utility>

#include "apps/common/files.h"
#include "apps/common/modules.h"
#include "apps/common/server_socket.h"
#include "apps/gateways/minio_mode.h"
#include "apps/minio/drive_contents.h"
#include "apps/minio/drive_supervisor.h"
#include "apps/minio/minio_commands.h"
#include "apps/minio/minio_variables.h"
#include "apps/minio/mounts.h"
#include "apps/minio/server_directory.h"
#include "apps/minio/server_hosts.h"
#include "apps/node/next_start.h"
#include "apps/node/node_command.h"
#include "net/address.h"
#include "net/tls/public_tls.h"
#include "runtime/disk/disk_files.h"
#include "runtime/flag_environment.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DEFINE_string(minio_address, "", "listen address for S3; empty: MINIO_ADDRESS, or :9000");
DEFINE_string(minio_console_address, "",
              "listen address for the web console; empty: MINIO_CONSOLE_ADDRESS, or a free port on 127.0.0.1");
DEFINE_string(minio_certs_dir, "", "directory with public.crt and private.key for HTTPS; empty: ~/.minio/certs");
DEFINE_string(minio_config_dir, "", "MinIO's old configuration directory; only its certs directory is read");
DEFINE_bool(minio_quiet, false, "log only warnings and errors");
DEFINE_bool(minio_json, false, "log in JSON");
DEFINE_bool(minio_anonymous, false, "no effect: the log never contains credentials");
DEFINE_bool(minio_compat, true, "no effect: ETags are always as in S3");

namespace sandstore {
namespace {

const ValueRule kMinioAddress{"host:port or :port",
                              [](std::string_view text) { return text.empty() || listen_address().accepts(text); }};
const FlagRule kMinioAddressRule("minio_address", kMinioAddress);
const FlagRule kMinioConsoleRule("minio_console_address", kMinioAddress);

const CommandSpec& server_spec() {
    static const CommandSpec kSpec = {
        .name = "server",
        .summary = "Run a server in place of `minio server`, with MinIO's flags and environment variables.",
        .usage = "sandstore server DIRECTORY...|URL... [flags]",
        .groups = {{"MinIO",
                    {"address=minio_address", "console_address=minio_console_address", "certs_dir=minio_certs_dir",
                     "config_dir=minio_config_dir", "quiet=minio_quiet", "json=minio_json", "anonymous=minio_anonymous",
                     "compat=minio_compat"}},
                   {"Drives", {"metadata_drives"}}},
        .positionals_max = SIZE_MAX,
        .positionals_name = "DIRECTORY",
        .letters = {{'S', "certs_dir"}, {'C', "config_dir"}},
        .notes =
            "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD set root's access key. Set the flags of `sandstore node` as\n"
            "SANDSTORE_ variables. One directory has no redundancy. Three or more, as in /data{1...4}, survive the\n"
            "loss of any one drive, and five or more that of any two. For several hosts, give each the same URLs:\n"
            "http://host{1...4}:9000/data{1...4}.",
        .absent = {{"ftp", "is not supported: Sandstore has no FTP server"},
                   {"sftp", "is not supported: Sandstore has no SFTP server"}},
        .command_line_only = {"address", "console_address", "certs_dir", "config_dir", "quiet", "json", "anonymous",
                              "compat"},
    };
    return kSpec;
}

void print_server_warning(std::string_view text) {
    std::fprintf(stderr, "sandstore server: warning: %s\n", one_line(text).c_str());
}

// MinIO serves HTTPS whenever it finds a certificate.
void find_minio_certificates(const Environment& environment, Environment* node) {
    if (environment.contains("SANDSTORE_TLS_CERT")) return;  // Its clients may trust only that certificate.
    std::string directory = FLAGS_minio_certs_dir;
    if (directory.empty() && !FLAGS_minio_config_dir.empty()) directory = FLAGS_minio_config_dir + "/certs";
    if (directory.empty()) directory = plain_variable(environment, "HOME") + "/.minio/certs";
    // Compose files mount the directory in root's home, whichever user this is.
    if (!exists(directory)) directory = "/root/.minio/certs";
    // A directory that was named, but is closed to this user, must not lead to plain HTTP.
    const bool is_closed =
        directory == FLAGS_minio_certs_dir && exists(directory) && ::access(directory.c_str(), X_OK) != 0;
    if (!is_closed && certificate_directories(directory).empty()) {
        if (!FLAGS_minio_certs_dir.empty() && !node->contains("SANDSTORE_CERTS_DIR"))
            print_server_warning(str_cat("serving plain HTTP, because ", FLAGS_minio_certs_dir, " has no public.crt"));
        return;
    }
    if (!node->emplace("SANDSTORE_CERTS_DIR", directory).second) return;
    if (std::string error; !make_public_tls({directory, nullptr}, &error)) throw std::invalid_argument(error);
}

// Returns the address from the flag, or else from the variable.
std::string chosen_address(const std::string& flag, const std::string& variable, std::string_view variable_name) {
    if (!flag.empty()) return flag;
    if (kMinioAddress.accepts(variable)) return variable;
    throw std::invalid_argument(
        str_cat("bad value \"", variable, "\" in ", variable_name, ": expected host:port or :port"));
}

void choose_addresses(MinioVariables* variables, std::vector<FileDescriptor>* reservations) {
    std::string s3 = chosen_address(FLAGS_minio_address, variables->address, "MINIO_ADDRESS");
    std::string console =
        chosen_address(FLAGS_minio_console_address, variables->console_address, "MINIO_CONSOLE_ADDRESS");
    if (s3.empty()) s3 = ":9000";
    if (console.empty() || !variables->has_console) console = to_string(reserve_loopback_port(reservations));
    if (s3 == console) throw std::invalid_argument("--address and --console-address need different ports");
    variables->node.emplace("SANDSTORE_S3_LISTEN", s3);
    variables->node.emplace("SANDSTORE_HTTP_LISTEN", console);
}

// What the command line and the variables ask for.
struct ServerPlan {
    // One directory that has never had another beside it needs no supervisor.
    bool is_single() const {
        return host.wishes.paths.size() == 1 && !host.seal && !exists(host.wishes.paths[0] + "/.sandstore/drive.json");
    }

    MinioVariables variables;
    DrivesHost host = {};
    std::vector<FileDescriptor> reservations = {};
};

Environment with_directory(Environment node, const ServerDirectory& directory) {
    node["SANDSTORE_DATA_DIR"] = directory.node_path;
    node.emplace("SANDSTORE_CLUSTER_KEY_FILE", directory.cluster_key_path);
    return node;
}

Environment of_only_node(ServerPlan* plan) {
    Environment node = plan->variables.node;
    if (plain_variable(node, "SANDSTORE_LISTEN").empty())
        node["SANDSTORE_LISTEN"] = to_string(reserve_loopback_port(&plan->reservations));
    const std::string listen = plain_variable(node, "SANDSTORE_LISTEN");
    node.emplace("SANDSTORE_NODE_ID", "node-1");
    // A Raft group of one, because --replicator=noop has neither buckets nor snapshots.
    node.emplace("SANDSTORE_PEERS",
                 str_cat(node["SANDSTORE_NODE_ID"], listen.starts_with(':') ? "=127.0.0.1" : "=", listen));
    return node;
}

void serve_subdirectories(const ServerDirectory& directory) {
    for (const std::string& warning : directory.warnings) print_server_warning(warning);
    minio_mode().directory = directory.path;
    minio_mode().buckets.insert(minio_mode().buckets.end(), directory.buckets.begin(), directory.buckets.end());
}

void print_server_summary(const MinioVariables& variables) {
    std::string unused;
    for (const std::string& name : variables.unused) str_append(&unused, " ", name);
    if (!unused.empty()) print_server_warning("these variables have no effect:" + unused);
    if (variables.has_default_credentials) {
        print_server_warning(
            "using the default credentials minioadmin:minioadmin; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD");
    }
    if (!FLAGS_minio_quiet && !FLAGS_minio_json) {
        std::printf("API: %s\nWebUI: %s\n", variables.node.at("SANDSTORE_S3_LISTEN").c_str(),
                    variables.node.at("SANDSTORE_HTTP_LISTEN").c_str());
        std::fflush(stdout);
    }
}

// Returns false if the process is told to stop first.
bool await_mount(const HostWishes& wishes) {
    const std::string& path = wishes.paths[0];
    const auto why_wait = [&]() -> std::string {
        if (has_hidden_server(path)) return advice_on_hidden_server(path);
        if (exists(path + "/.sandstore") || has_new_drive_mark(path)) return "";
        std::string sign = missing_mount(path);
        if (sign.empty()) sign = why_system_disk(file_system_bytes(path), wishes.system_disk_bytes_max);
        if (sign.empty()) return "";
        return str_cat(sign, ". Mount it, or to create a new server there, run `touch ", new_drive_mark(path), "`");
    };
    const std::string why = why_wait();
    if (why.empty()) return true;
    print_server_warning(str_cat("waiting for ", path, ": ", why));
    sigset_t stops, before;
    sigemptyset(&stops);
    for (const int number : {SIGTERM, SIGINT}) sigaddset(&stops, number);
    pthread_sigmask(SIG_BLOCK, &stops, &before);
    constexpr timespec kPause{0, 250'000'000};
    while (!why_wait().empty()) {
        if (::sigtimedwait(&stops, nullptr, &kPause) > 0) return false;
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return true;
}

int serve_single_directory(ServerPlan* plan, const StartCommand& command) {
    const ServerDirectory directory(plan->host.wishes.paths[0]);
    directory.prepare(plan->variables.has_default_credentials);
    remember_mount(directory.path);
    ::unlink(new_drive_mark(directory.path).c_str());
    serve_subdirectories(directory);
    Environment node = of_only_node(plan);
    print_server_summary(plan->variables);
    // The image's health check, `sandstore health`, does not see this command line.
    announce_http_address("", node["SANDSTORE_HTTP_LISTEN"]);
    return run_node(with_directory(std::move(node), directory), command);
}

void check_drive_variables(const DrivesHost& host) {
    for (const char* name : {"SANDSTORE_PEERS", "SANDSTORE_ADVERTISE", "SANDSTORE_MEMBERS_FILE"}) {
        if (host.variables.contains(name))
            throw std::invalid_argument(str_cat(name, " cannot be set with several drives"));
    }
}

int serve_drives(ServerPlan* plan, StartCommand command) {
    DrivesHost& host = plan->host;
    check_drive_variables(host);
    host.settings();  // It refuses settings before anything is printed.
    host.run_node = [&](const DeriveVariables& derive) {
        serve_subdirectories(ServerDirectory(minio_mode().drive));
        command.environment = process_environment();
        return run_node(derive(host.variables), command);
    };
    print_server_summary(plan->variables);
    supervise_drives(host);
    return 0;
}

// Also sets minio_mode().
ServerPlan plan_server(const std::vector<std::string>& directories, bool may_wait) {
    if (replicator_module().value == "noop") throw std::invalid_argument("needs REPLICATOR=raft; this build has noop");
    const Environment environment = process_environment();
    ServerPlan plan{MinioVariables(environment)};
    MinioVariables& variables = plan.variables;
    Environment& node = variables.node;
    find_minio_certificates(environment, &node);
    choose_addresses(&variables, &plan.reservations);
    if (FLAGS_minio_quiet) node.emplace("SANDSTORE_LOG_LEVEL", "warning");
    if (FLAGS_minio_json) node.emplace("SANDSTORE_LOG_FORMAT", "json");
    if (node.contains("SANDSTORE_DRIVES")) throw std::invalid_argument("SANDSTORE_DRIVES is for `sandstore node`");
    plan.host = describe_server_host(directories.empty() ? variables.volumes : directories,
                                     flag_value("metadata_drives"), variables, may_wait);
    minio_mode() = {true, !node.contains("SANDSTORE_S3_REGION"), {}, variables.cors_origins};
    if (plan.host.tolerate != 0) std::erase(variables.unused, kMinioParityVariable);
    minio_mode().providers = variables.providers;
    for (const auto& [name, policy] : variables.buckets) {
        minio_mode().buckets.push_back(name);
        if (!policy.empty()) minio_mode().bucket_policies[name] = policy;
    }
    return plan;
}

int run_server(const std::vector<std::string>& arguments, const std::vector<std::string>& directories) {
    ServerPlan plan = plan_server(directories, true);
    const StartCommand command{"server", arguments, process_environment(), plan.variables.files};
    if (plan.is_single() && !await_mount(plan.host.wishes)) return 0;
    return plan.is_single() ? serve_single_directory(&plan, command) : serve_drives(&plan, command);
}

// The child process of apps/node/next_start.h.
std::string problem_of_next_server(std::span<const std::string> running) {
    const ParsedCommandLine parsed = parse_flags(running.subspan(kNextStartArguments), {}, server_spec());
    if (parsed.exit_code) return parsed.error;
    try {
        ServerPlan plan = plan_server(parsed.positionals, false);
        if (!plan.is_single()) {
            check_drive_variables(plan.host);
            return plan.host.problem_of_next_start(running);
        }
        const ServerDirectory directory(plan.host.wishes.paths[0]);
        if (!running[3].starts_with(directory.own_path + "/"))
            return str_cat(running[3], " is no longer on one of the server's drives");
        directory.check(plan.variables.has_default_credentials);
        return problem_of_next_run(with_directory(of_only_node(&plan), directory), running);
    } catch (const std::exception& why) {
        return one_line(why.what());
    }
}

}  // namespace

int server_command(int argc, char** argv) {
    const std::string_view path = argv[0];
    const std::string_view program = path.substr(path.find_last_of('/') + 1);
    if (program == "mc") return mc_command(argc, argv);
    if (program == "curl") return curl_command(argc, argv);
    std::vector<std::string> arguments(argv + 1, argv + argc);
    if (is_next_start_child(arguments))
        return std::fputs(problem_of_next_server(arguments).c_str(), stdout) < 0 ? 1 : 0;
    if (program != "server") {  // [minio] [flags] server ...
        if (!arguments.empty() && arguments[0] == "minio") arguments.erase(arguments.begin());
        const auto command = std::ranges::find(arguments, "server");
        if (command != arguments.end()) {
            arguments.erase(command);
        } else if (!arguments.empty() && !arguments[0].starts_with('-')) {
            return usage_error(server_spec(),
                               str_cat("`minio ", arguments[0], "` is not supported; only `minio server`"));
        }
    }
    for (std::string& argument : arguments) {  // Go programs also take long flags with one dash.
        if (argument.starts_with("-address") || argument.starts_with("-console-address")) argument.insert(0, "-");
    }
    const ParsedCommandLine parsed = parse_flags(arguments, {}, server_spec());
    if (parsed.exit_code) return finish(parsed);
    try {
        return run_server(arguments, parsed.positionals);
    } catch (const std::invalid_argument& why) {
        return usage_error(server_spec(), why.what());
    } catch (const std::runtime_error& why) {
        std::fprintf(stderr, "sandstore server: %s\n", one_line(why.what()).c_str());
        return 1;
    }
}

}  // namespace sandstore
