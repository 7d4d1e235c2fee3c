// sandstore server: a node with authentication for each drive, started by MinIO's command line and variables.
#include <gflags/gflags.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <span>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "apps/common/files.h"
#include "apps/common/modules.h"
#include "apps/common/server_socket.h"
#include "apps/gateways/minio_mode.h"
#include "apps/minio/drive_label.h"
#include "apps/minio/drive_list.h"
#include "apps/minio/drive_settings.h"
#include "apps/minio/drive_supervisor.h"
#include "apps/minio/minio_commands.h"
#include "apps/minio/minio_variables.h"
#include "apps/minio/server_directory.h"
#include "apps/node/next_start.h"
#include "apps/node/node_command.h"
#include "net/address.h"
#include "net/tls/public_tls.h"
#include "runtime/disk/disk_files.h"
#include "runtime/flag_environment.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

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
        .summary = "Run a single server in place of `minio server`, with MinIO's flags and environment variables.",
        .usage = "sandstore server DIRECTORY... [flags]",
        .groups = {{"MinIO",
                    {"address=minio_address", "console_address=minio_console_address", "certs_dir=minio_certs_dir",
                     "config_dir=minio_config_dir", "quiet=minio_quiet", "json=minio_json", "anonymous=minio_anonymous",
                     "compat=minio_compat"}}},
        .positionals_max = SIZE_MAX,
        .positionals_name = "DIRECTORY",
        .letters = {{'S', "certs_dir"}, {'C', "config_dir"}},
        .notes =
            "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD set root's access key. Set the flags of `sandstore node` as\n"
            "SANDSTORE_ variables. One directory has no redundancy. Three or more, as in /data{1...4}, survive the\n"
            "loss of any one drive, and five or more that of any two.",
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

// A fixed port could belong to another program, since MinIO's users reserve only two. The socket holds the port until
// the node, which also sets SO_REUSEADDR, listens on it.
std::string reserve_loopback_port(std::vector<FileDescriptor>* reservations) {
    const int probe = reservations->emplace_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)).number();
    const int on = 1;
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof(address);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (bind(probe, generic, length) != 0 || getsockname(probe, generic, &length) != 0 ||
        setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0) {
        throw std::system_error(errno, std::generic_category(), "cannot reserve a port on 127.0.0.1");
    }
    return str_cat("127.0.0.1:", ntohs(address.sin_port));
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
    if (console.empty() || !variables->has_console) console = reserve_loopback_port(reservations);
    if (s3 == console) throw std::invalid_argument("--address and --console-address need different ports");
    variables->node.emplace("SANDSTORE_S3_LISTEN", s3);
    variables->node.emplace("SANDSTORE_HTTP_LISTEN", console);
}

// The addresses for peers and native clients: consecutive ports from SANDSTORE_LISTEN, or else free ones.
std::vector<std::string> node_addresses(const Environment& node, size_t count,
                                        std::vector<FileDescriptor>* reservations) {
    const std::string listen = plain_variable(node, "SANDSTORE_LISTEN");
    if (count == 1 && !listen.empty()) return {listen};
    std::string ignored;
    HostPort next = parse_listen_address(listen, &ignored).value_or(HostPort());
    if (!listen.empty() && (next.port == 0 || next.port + count - 1 > UINT16_MAX))
        throw std::invalid_argument(str_cat("bad value \"", listen, "\" in SANDSTORE_LISTEN: expected host:port"));
    std::vector<std::string> addresses;
    for (; addresses.size() < count; ++next.port)
        addresses.push_back(listen.empty() ? reserve_loopback_port(reservations) : to_string(next));
    return addresses;
}

// What the command line and the variables ask for.
struct ServerPlan {
    MinioVariables variables;
    std::vector<std::string> drives = {};
    std::vector<std::string> peers = {};  // The address of each drive's node.
    std::vector<FileDescriptor> reservations = {};
};

Environment with_directory(Environment node, const ServerDirectory& directory) {
    node["SANDSTORE_DATA_DIR"] = directory.node_path;
    node.emplace("SANDSTORE_CLUSTER_KEY_FILE", directory.cluster_key_path);
    return node;
}

Environment of_only_node(const ServerPlan& plan) {
    const std::string& listen = plan.peers[0];
    Environment node = plan.variables.node;
    node["SANDSTORE_LISTEN"] = listen;
    node.emplace("SANDSTORE_NODE_ID", "node-1");
    // A Raft group of one, because --replicator=noop has neither buckets nor snapshots.
    node.emplace("SANDSTORE_PEERS",
                 str_cat(node["SANDSTORE_NODE_ID"], listen.starts_with(':') ? "=127.0.0.1" : "=", listen));
    return node;
}

int serve_directory(const ServerDirectory& directory, Environment node, const StartCommand& command) {
    minio_mode().directory = directory.path;
    minio_mode().buckets.insert(minio_mode().buckets.end(), directory.buckets.begin(), directory.buckets.end());
    return run_node(with_directory(std::move(node), directory), command);
}

void prepare_directory(const ServerDirectory& directory, const MinioVariables& variables) {
    directory.prepare(variables.has_default_credentials);
    for (const std::string& warning : directory.warnings) print_server_warning(warning);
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

int serve_one_drive(const ServerPlan& plan, const StartCommand& command) {
    const std::string& path = plan.drives[0];
    const ServerDirectory directory(path);
    if (exists(directory.label_path))
        throw std::runtime_error(str_cat(path, " is one of several drives; name them all"));
    prepare_directory(directory, plan.variables);
    Environment node = of_only_node(plan);
    print_server_summary(plan.variables);
    // The image's health check, `sandstore health`, does not see this command line.
    announce_http_address("", node["SANDSTORE_HTTP_LISTEN"]);
    return serve_directory(directory, std::move(node), command);
}

int serve_drives(const ServerPlan& plan, const StartCommand& command) {
    const MinioVariables& variables = plan.variables;
    const DriveSettings settings(variables.node, plan.peers, minio_mode().tolerate);
    const auto run = [&](const std::string& path, const DriveLabel& label) {
        const ServerDirectory directory(path);
        if (label.host.empty()) minio_mode().tolerate = 0;  // An older server keeps its settings.
        prepare_directory(directory, variables);
        return serve_directory(directory, settings.of_node(label), command);
    };
    LogOptions log;
    log.node_id = "server";
    log.json = plain_variable(variables.node, "SANDSTORE_LOG_FORMAT") == "json";
    parse_log_level(plain_variable(variables.node, "SANDSTORE_LOG_LEVEL"), &log.level);
    print_server_summary(variables);
    supervise_drives({plan.drives, settings.shared_addresses(), variables.has_default_credentials, log, run});
    return 0;
}

// Also sets minio_mode().
ServerPlan plan_server(const std::vector<std::string>& directories) {
    if (replicator_module().value == "noop") throw std::invalid_argument("needs REPLICATOR=raft; this build has noop");
    const Environment environment = process_environment();
    ServerPlan plan{MinioVariables(environment)};
    MinioVariables& variables = plan.variables;
    plan.drives = expand_drives(directories.empty() ? variables.volumes : directories);
    Environment& node = variables.node;
    find_minio_certificates(environment, &node);
    choose_addresses(&variables, &plan.reservations);
    plan.peers = node_addresses(node, plan.drives.size(), &plan.reservations);
    if (FLAGS_minio_quiet) node.emplace("SANDSTORE_LOG_LEVEL", "warning");
    if (FLAGS_minio_json) node.emplace("SANDSTORE_LOG_FORMAT", "json");
    minio_mode() = {true, !node.contains("SANDSTORE_S3_REGION"), {}, variables.cors_origins};
    minio_mode().drives = plan.drives.size();
    if (variables.parity >= kPromisedFailuresMax && plan.drives.size() > 2 * kPromisedFailuresMax) {
        minio_mode().tolerate = kPromisedFailuresMax;
        std::erase(variables.unused, kMinioParityVariable);
    }
    minio_mode().providers = variables.providers;
    for (const auto& [name, policy] : variables.buckets) {
        minio_mode().buckets.push_back(name);
        if (!policy.empty()) minio_mode().bucket_policies[name] = policy;
    }
    return plan;
}

int run_server(const std::vector<std::string>& arguments, const std::vector<std::string>& directories) {
    const ServerPlan plan = plan_server(directories);
    const StartCommand command{"server", arguments, process_environment(), plan.variables.files};
    return plan.drives.size() == 1 ? serve_one_drive(plan, command) : serve_drives(plan, command);
}

// The child process of apps/node/next_start.h. Of several drives it reads only its parent's, because another may hang.
std::string problem_of_next_server(std::span<const std::string> running) {
    const ParsedCommandLine parsed = parse_flags(running.subspan(kNextStartArguments), {}, server_spec());
    if (parsed.exit_code) return parsed.error;
    try {
        const ServerPlan plan = plan_server(parsed.positionals);
        const auto holds_node = [&](const std::string& drive) {
            return running[3].starts_with(drive + "/.sandstore/");
        };
        const auto own = std::ranges::find_if(plan.drives, holds_node);
        if (own == plan.drives.end()) return str_cat(running[3], " is no longer on one of the server's drives");
        const ServerDirectory directory(*own);
        directory.check(plan.variables.has_default_credentials);
        if (plan.drives.size() == 1 && !exists(directory.label_path))
            return problem_of_next_run(with_directory(of_only_node(plan), directory), running);
        const DriveContents contents = DriveContents::read(*own);
        if (!contents.error.empty()) return contents.error;
        if (contents.label.drives != plan.drives.size())
            return str_cat(*own, " does not belong to a server with ", plan.drives.size(), " drives");
        const Environment node =
            DriveSettings(plan.variables.node, plan.peers, minio_mode().tolerate).of_node(contents.label);
        return problem_of_next_run(with_directory(node, directory), running);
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
