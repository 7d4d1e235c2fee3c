// sandstore demo: a throw-away cluster on this machine, each node a process of its own. Says how to try it, shows the
// nodes' logs, and removes everything when it ends.
#include <errno.h>
#include <fcntl.h>
#include <gflags/gflags.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <deque>
#include <filesystem>

#include "apps/common/commands.h"
#include "apps/common/common_flags.h"
#include "apps/common/demo_socket.h"
#include "apps/common/files.h"
#include "apps/common/modules.h"
#include "apps/common/saved_settings.h"
#include "apps/demo/child_process.h"
#include "apps/demo/demo_ports.h"
#include "apps/demo/demo_search.h"
#include "apps/demo/demo_users.h"
#include "apps/operator/node_calls.h"
#include "client/client.h"
#include "runtime/event_runtime.h"
#include "runtime/flags.h"
#include "runtime/hex.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "runtime/version.h"
#include "services/status/readiness.h"

DEFINE_uint32(nodes, 3, "number of nodes");
DEFINE_uint32(port, 8081, "port of the first node; the other nodes use the following ports");
DEFINE_uint32(http_port, 9401, "HTTP port of the first node; the other nodes use the following ports");
DEFINE_uint32(s3_port, 9001,
              "S3 port of the first node; the other nodes use the following ports; if not set, busy ports are skipped");
DEFINE_uint32(
    etcd_api_port, 2479,
    "etcd gateway port of the first node; the others use the following ports; if not set, busy ports are skipped");
DEFINE_string(dir, "", "directory that keeps the data between runs; empty: a temporary directory");
DEFINE_bool(
    secure, false,
    "enable TLS, encryption at rest, an audit log and authentication, with an administrator and a regular user");
DEFINE_string(env_file, "", "write client settings to this file as shell exports; load them with `. FILE`");
DEFINE_bool(keep, false, "keep the temporary directory on exit");

namespace sandstore {

namespace {

namespace fs = std::filesystem;
using SteadyClock = std::chrono::steady_clock;

constexpr auto kReadyPatience = std::chrono::seconds(30);
constexpr auto kStopPatience = std::chrono::seconds(3);
constexpr int kPollMs = 50;
constexpr uint64_t kStatusTimeoutUs = 400'000;
constexpr const char* kClientName = "admin";
constexpr size_t kHeldLinesMax = 10'000;
constexpr const char* kColours[] = {"\033[36m", "\033[33m", "\033[35m", "\033[32m", "\033[34m", "\033[31m"};

const FlagRule kNodesRule("nodes", number_between(1, 9));
const FlagRule kPortRule("port", number_between(1, 65'535 - 9));
const FlagRule kS3PortRule("s3_port", number_between(1, 65'535 - 9));
const FlagRule kEtcdApiPortRule("etcd_api_port", number_between(1, 65'535 - 9));
const FlagRule kHttpPortRule("http_port", number_between(1, 65'535 - 9));

const CommandSpec& spec() {
    static const CommandSpec kSpec = {
        .name = "demo",
        .summary = "Run a temporary cluster on this machine until Ctrl-C, then remove it.",
        .usage = "sandstore demo [flags]",
        .groups = {{"Cluster",
                    {"nodes", "port", "http_port", "s3_port", "etcd_api_port", "search_port", "secure", "env_file"}},
                   {"Data", {"dir", "keep"}},
                   {"Logging", {"log_level"}}},
        .notes =
            "Each node is a child process: `sandstore node --node-id=node-1 ...`. A second Ctrl-C kills the nodes "
            "immediately.",
    };
    return kSpec;
}

// How the user calls this program: relative to where they are, if it lies below.
std::string program_name() {
    std::error_code error;
    const fs::path self = fs::read_symlink("/proc/self/exe", error);
    if (error) return "sandstore";
    const fs::path relative = self.lexically_relative(fs::current_path(error));
    if (error || relative.empty() || *relative.begin() == "..") return self.string();
    return relative.has_parent_path() ? relative.string() : "./" + relative.string();
}

class Demo {
 public:
    ~Demo();
    int run();

 private:
    struct NodeProcess {
        std::string id;
        uint32_t port;
        uint32_t http_port;
        std::string colour;
        ChildProcess process;
        uint32_t s3_port = 0;                      // 0: this build has no S3.
        uint32_t etcd_api_port = 0;                // Likewise, for the etcd gateway.
        FileDescriptor socket = FileDescriptor();  // For `sandstore s3`. Closed with --secure.
    };

    std::string check_ports() const;
    std::string prepare_s3();
    std::string s3_settings(const DemoUser& user) const;
    Environment s3_variables() const;
    std::string about_s3() const;
    std::string choose_etcd_api_ports();
    std::string etcd_api_settings(const DemoUser* user) const;
    std::string about_etcd_api() const;
    std::string choose_search_ports();
    std::string make_directory();
    std::string make_secure();
    std::string settings_file() const;
    std::string write_settings() const;
    std::string write_settings(const std::string& path, const DemoUser* user) const;
    std::string about_users() const;
    std::string certificates() const { return (directory_ / "certificates").string(); }
    std::vector<std::string> security_flags_of(const std::string& node) const;
    std::string start_nodes();
    std::string peers() const;
    std::string servers() const;
    bool wait_until_ready();
    std::string why_unready();
    std::string http_at(const NodeProcess& node) const {
        return str_cat(FLAGS_secure ? "https" : "http", "://127.0.0.1:", node.http_port);
    }
    void print_block() const;
    int relay();
    void stop_nodes();
    int fail(const std::string& why) const;

    void watch_signals();
    bool take_signal();
    void wait_for_output(int timeout_ms);
    void read_output();
    void report_ended();
    size_t running() const;
    void show(const NodeProcess& node, std::string_view line);
    void say(std::string_view line);

    fs::path directory_;
    bool remove_directory_ = false;
    std::vector<NodeProcess> nodes_;
    int signals_ = -1;
    int stop_signals_ = 0;
    bool stopping_ = false;
    bool coloured_ = false;
    bool block_printed_ = false;
    bool output_gone_ = false;
    std::string leader_;
    std::string unready_;  // Why the cluster was not ready at the last check.
    DemoSearch search_;
    DemoUser s3_user_;                    // Without --secure: the one key that S3 knows.
    std::vector<DemoUser> users_;         // With --secure, the administrator first.
    std::deque<std::string> held_lines_;  // What the nodes said before the block.
};

Demo::~Demo() {
    stop_nodes();
    nodes_.clear();
    if (signals_ >= 0) close(signals_);
    std::error_code ignored;
    if (remove_directory_) fs::remove_all(directory_, ignored);
}

int Demo::run() {
    coloured_ = isatty(STDOUT_FILENO) && getenv("NO_COLOR") == nullptr;
    for (uint32_t i = 0; i < FLAGS_nodes; ++i) {
        nodes_.push_back({str_cat("node-", i + 1), FLAGS_port + i, FLAGS_http_port + i,
                          coloured_ ? kColours[i % std::size(kColours)] : "", ChildProcess()});
    }
    if (const std::string problem = check_ports(); !problem.empty()) return fail(problem);
    watch_signals();
    if (const std::string problem = make_directory(); !problem.empty()) return fail(problem);
    if (const std::string problem = make_secure(); !problem.empty()) return fail(problem);
    if (const std::string problem = prepare_s3(); !problem.empty()) return fail(problem);
    if (const std::string problem = choose_etcd_api_ports(); !problem.empty()) return fail(problem);
    if (const std::string problem = choose_search_ports(); !problem.empty()) return fail(problem);
    if (const std::string problem = start_nodes(); !problem.empty()) return fail(problem);
    if (!wait_until_ready()) {
        for (const std::string& line : held_lines_) std::fprintf(stderr, "%s\n", line.c_str());
        if (stop_signals_ > 0) return 0;
        return fail(running() < nodes_.size()
                        ? "a node exited before the cluster was ready; see its log above"
                        : str_cat("not ready after 30 seconds (", unready_, "); see the node logs above"));
    }
    take_root_directory(split_servers(servers()));
    if (FLAGS_secure) users_ = make_demo_users(split_servers(servers()));
    if (const std::string problem = write_settings(); !problem.empty()) return fail(problem);
    print_block();
    block_printed_ = true;
    for (const std::string& line : held_lines_) say(line);
    held_lines_.clear();
    std::fflush(stdout);  // The nodes may have nothing more to say, and relay() waits for that.
    return relay();
}

int Demo::fail(const std::string& why) const {
    std::fflush(stdout);
    std::fprintf(stderr, "sandstore demo: %s\n", why.c_str());
    return 1;
}

// --- Before the start -----------------------------------------------------------------------------------------------

std::string Demo::check_ports() const {
    const uint32_t last = FLAGS_nodes - 1;
    if (FLAGS_port <= FLAGS_http_port + last && FLAGS_http_port <= FLAGS_port + last) {
        return str_cat("--port=", FLAGS_port, " and --http-port=", FLAGS_http_port, " overlap for ", FLAGS_nodes,
                       " nodes");
    }
    for (const NodeProcess& node : nodes_) {
        if (!port_is_free(node.port)) {
            return str_cat("port ", node.port, " for ", node.id, " is in use; choose other ports with --port");
        }
        if (!port_is_free(node.http_port)) {
            return str_cat("port ", node.http_port, " for HTTP of ", node.id,
                           " is in use; choose other ports with --http-port");
        }
    }
    return "";
}

// The secret goes by the environment: everybody on this machine can read command lines.
std::string Demo::prepare_s3() {
    if (!tls_module().open_doors) return "";
    const auto is_taken = [](uint32_t port) {
        return port - FLAGS_port < FLAGS_nodes || port - FLAGS_http_port < FLAGS_nodes || !port_is_free(port);
    };
    uint32_t port = FLAGS_s3_port;
    for (NodeProcess& node : nodes_) {
        while (flag_source("s3_port") == "default" && is_taken(port)) ++port;
        if (is_taken(port))
            return str_cat("port ", port, " for S3 of ", node.id, " is in use; choose other ports with --s3-port");
        node.s3_port = port++;
    }
    if (FLAGS_secure) return "";
    s3_user_ = {"root", "demo", to_hex(big_endian(random_seed_of_system()) + big_endian(random_seed_of_system()))};
    setenv("SANDSTORE_ROOT_ACCESS_KEY", s3_user_.access_key.c_str(), 1);
    setenv("SANDSTORE_ROOT_SECRET_KEY", s3_user_.secret.c_str(), 1);
    for (NodeProcess& node : nodes_) node.socket = listen_on_demo_socket(str_cat("127.0.0.1:", node.port));
    return "";
}

// Names a running node, because the user is invited to kill one.
Environment Demo::s3_variables() const {
    const auto node = std::ranges::find_if(nodes_, [](const NodeProcess& each) { return each.process.running(); });
    if (node == nodes_.end()) return {};
    return {{"AWS_ENDPOINT_URL", str_cat("http://127.0.0.1:", node->s3_port)},
            {"AWS_ACCESS_KEY_ID", s3_user_.access_key},
            {"AWS_SECRET_ACCESS_KEY", s3_user_.secret}};
}

std::string Demo::s3_settings(const DemoUser& user) const {
    if (nodes_[0].s3_port == 0) return "";
    return str_cat("export AWS_ENDPOINT_URL='", FLAGS_secure ? "https" : "http", "://127.0.0.1:", nodes_[0].s3_port,
                   "'\nexport AWS_ACCESS_KEY_ID='", user.access_key, "'\nexport AWS_SECRET_ACCESS_KEY='", user.secret,
                   "'\nexport AWS_REGION='us-east-1'\n",
                   FLAGS_secure ? str_cat("export AWS_CA_BUNDLE='", certificates(), "/ca.crt'\n") : "");
}

std::string Demo::about_s3() const {
    if (nodes_[0].s3_port == 0) return "";
    std::string text = "\nS3, on port";
    for (const NodeProcess& node : nodes_) str_append(&text, " ", node.s3_port);
    text += ":\n  ";
    for (const char c : s3_settings(users_.empty() ? s3_user_ : users_[0])) str_append(&text, c, c == '\n' ? "  " : "");
    return text +
           "aws s3 mb s3://photos && echo hello | aws s3 cp - s3://photos/hello\n"
           "  python3 -c \"import boto3; print(boto3.client('s3').list_objects_v2(Bucket='photos')['Contents'])\"\n";
}

std::string Demo::choose_etcd_api_ports() {
    if (!tls_module().open_doors) return "";
    const auto is_taken = [this](uint32_t port) {
        const auto uses_it = [port](const NodeProcess& node) {
            return port == node.port || port == node.http_port || port == node.s3_port;
        };
        return std::ranges::any_of(nodes_, uses_it) || !port_is_free(port);
    };
    uint32_t port = FLAGS_etcd_api_port;
    for (NodeProcess& node : nodes_) {
        while (flag_source("etcd_api_port") == "default" && is_taken(port)) ++port;
        if (is_taken(port)) {
            return str_cat("port ", port, " for the etcd gateway of ", node.id,
                           " is in use; choose other ports with --etcd-api-port");
        }
        node.etcd_api_port = port++;
    }
    return "";
}

// `user` is null without --secure.
std::string Demo::etcd_api_settings(const DemoUser* user) const {
    if (nodes_[0].etcd_api_port == 0) return "";
    std::string addresses;
    for (const NodeProcess& node : nodes_) {
        str_append(&addresses, addresses.empty() ? "" : ",", "127.0.0.1:", node.etcd_api_port);
    }
    std::string text = str_cat("export ORCHESTRATOR_ADDR='", addresses, "'\n");
    if (user == nullptr) return text;
    return str_cat(text, "export ORCHESTRATOR_USER='", user->access_key, "'\nexport ORCHESTRATOR_PASSWORD='",
                   user->secret, "'\n");
}

std::string Demo::about_etcd_api() const {
    if (nodes_[0].etcd_api_port == 0) return "";
    std::string text = "\netcd's JSON gateway, on port";
    for (const NodeProcess& node : nodes_) str_append(&text, " ", node.etcd_api_port);
    if (FLAGS_secure) return text + " (HTTPS; authenticate with an access key and its secret)\n";
    return str_cat(text, ":\n  curl 127.0.0.1:", nodes_[0].etcd_api_port,
                   R"(/v3/kv/put -d '{"key": "aGVsbG8=", "value": "d29ybGQ="}')", "\n");
}

std::string Demo::choose_search_ports() {
    std::vector<uint32_t> taken;
    for (const NodeProcess& node : nodes_)
        taken.insert(taken.end(), {node.port, node.http_port, node.s3_port, node.etcd_api_port});
    return search_.choose_ports(nodes_.size(), taken);
}

std::string Demo::make_directory() {
    std::error_code error;
    if (!FLAGS_dir.empty()) {
        error = create_private_directory(FLAGS_dir);
        if (!error) directory_ = fs::canonical(FLAGS_dir, error);
        return error ? str_cat("cannot create the directory ", FLAGS_dir, ": ", error.message()) : "";
    }
    const char* temporary = getenv("TMPDIR");
    std::string pattern =
        str_cat(temporary != nullptr && *temporary != '\0' ? temporary : "/tmp", "/sandstore-demo-XXXXXX");
    if (mkdtemp(pattern.data()) == nullptr) {
        return str_cat("cannot create the temporary directory ", pattern, ": ", std::generic_category().message(errno),
                       " (use --dir to choose another location)");
    }
    directory_ = pattern;
    remove_directory_ = !FLAGS_keep;
    return "";
}

std::string Demo::peers() const {
    std::string text;
    for (const NodeProcess& node : nodes_) {
        str_append(&text, text.empty() ? "" : ",", node.id, "=127.0.0.1:", node.port);
    }
    return text;
}

std::string Demo::servers() const {
    std::string text;
    for (const NodeProcess& node : nodes_) str_append(&text, text.empty() ? "" : ",", "127.0.0.1:", node.port);
    return text;
}

std::string Demo::make_secure() {
    if (!FLAGS_secure) return "";
    std::vector<std::string> ids;
    for (const NodeProcess& node : nodes_) ids.push_back(node.id);
    return tls_module().secure(certificates(), ids, kClientName);
}

// Whatever this shell has for other clusters: the demo's nodes are as the demo says.
std::vector<std::string> Demo::security_flags_of(const std::string& node) const {
    if (!tls_module().secure) return {};
    if (!FLAGS_secure) return {"--tls=off", "--cluster-key-file="};
    const std::string prefix = str_cat(certificates(), "/", node);
    return {"--tls=required",
            str_cat("--tls-ca=", certificates(), "/ca.crt"),
            str_cat("--tls-cert=", prefix, ".crt"),
            str_cat("--tls-key=", prefix, ".key"),
            str_cat("--cluster-key-file=", certificates(), "/cluster.key"),
            "--encryption=on",
            str_cat("--encryption-key-file=", certificates(), "/cluster.key"),
            str_cat("--audit-file=", (directory_ / node).string(), ".audit")};
}

// Empty: flags are short enough.
std::string Demo::settings_file() const {
    return FLAGS_env_file.empty() && FLAGS_secure ? (directory_ / "env").string() : FLAGS_env_file;
}

std::string Demo::write_settings() const {
    const std::string path = settings_file();
    if (path.empty()) return "";
    if (users_.empty()) return write_settings(path, nullptr);
    const std::string problem = write_settings(path, &users_[0]);
    return problem.empty() ? write_settings(str_cat(path, ".", users_[1].name), &users_[1]) : problem;
}

std::string Demo::write_settings(const std::string& path, const DemoUser* user) const {
    std::string text = str_cat("export SANDSTORE_SERVERS='", servers(), "'\n");
    if (user != nullptr) {
        str_append(&text, "export SANDSTORE_TLS_CA='", certificates(), "/ca.crt'\nexport SANDSTORE_ACCESS_KEY='",
                   user->access_key, "'\nexport SANDSTORE_SECRET_KEY='", user->secret, "'\n");
    }
    text += s3_settings(user != nullptr ? *user : s3_user_);
    text += etcd_api_settings(user) + search_.settings(user);
    restrict_to_owner(path);
    const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const int error = file < 0 ? errno : write_all(file, text);
    if (file >= 0) close(file);
    return error == 0 ? "" : str_cat("cannot write ", path, ": ", std::generic_category().message(error));
}

std::string Demo::about_users() const {
    if (users_.empty()) return "";
    std::string text = "\nAccess keys and secrets (sign in to the web console as the administrator):\n";
    for (const DemoUser& user : users_)
        text += str_format("  %-12s  %s  %s\n", user.name.c_str(), user.access_key.c_str(), user.secret.c_str());
    return str_cat(text, "  . ", settings_file(), ".", users_[1].name, "      # act as ", users_[1].name,
                   ", who can access only her home directory\n  tail ", (directory_ / leader_).string(),
                   ".audit      # the audit log\n");
}

std::string Demo::start_nodes() {
    for (NodeProcess& node : nodes_) {
        std::vector<std::string> command = {"sandstore",
                                            "node",
                                            str_cat("--node-id=", node.id),
                                            str_cat("--listen=127.0.0.1:", node.port),
                                            str_cat("--http-listen=127.0.0.1:", node.http_port),
                                            str_cat("--data-dir=", (directory_ / node.id).string()),
                                            str_cat("--peers=", peers()),
                                            str_cat("--log-level=", FLAGS_log_level)};
        if (node.s3_port != 0) command.push_back(str_cat("--s3-listen=127.0.0.1:", node.s3_port));
        if (node.etcd_api_port != 0) command.push_back(str_cat("--etcd-api-listen=127.0.0.1:", node.etcd_api_port));
        for (std::string& flag : search_.flags_of(&node - nodes_.data())) command.push_back(std::move(flag));
        for (std::string& flag : security_flags_of(node.id)) command.push_back(std::move(flag));
        const std::string problem = node.process.start(command);
        if (!problem.empty()) return str_cat("cannot start ", node.id, ": ", problem);
    }
    return "";
}

// --- Until the cluster is ready -------------------------------------------------------------------------------------

bool Demo::wait_until_ready() {
    const auto deadline = SteadyClock::now() + kReadyPatience;
    while (SteadyClock::now() < deadline) {
        wait_for_output(kPollMs);
        if (stop_signals_ > 0 || running() < nodes_.size()) return false;
        unready_ = why_unready();
        if (unready_.empty()) return true;
    }
    return false;
}

// Also learns the leader.
std::string Demo::why_unready() {
    std::string error;
    const auto status = NodeCalls(split_servers(servers())).cluster_status(false, kStatusTimeoutUs, &error);
    if (!status) return error;
    leader_ = status->leader_id();
    if (leader_.empty()) return "there is no leader";
    for (const pb::NodeStatus& node : status->nodes()) {
        if (const std::string why = not_ready(node); !why.empty()) return str_cat(node.id(), ": ", why);
    }
    return "";
}

void Demo::print_block() const {
    const std::string program = program_name();
    std::string nodes;
    std::string leader_address;
    for (const NodeProcess& node : nodes_) {
        str_append(&nodes, "  ", node.id, "        127.0.0.1:", node.port, "   ", http_at(node), "/status\n");
        if (node.id == leader_) leader_address = str_cat("127.0.0.1:", node.port);
    }
    const std::string settings = settings_file();
    const std::string servers_flag = settings.empty() ? str_cat(" --servers ", servers()) : "";
    std::string text =
        str_cat("\nSandstore ", version_text(), ": ", nodes_.size(), nodes_.size() == 1 ? " node" : " nodes",
                " on this machine\n\n", nodes, "  leader        ", leader_, " (", leader_address, ")\n");
    str_append(&text, "  web console   ", http_at(nodes_[0]), "/\n");
    str_append(&text, "  data          ", directory_.string(),
               remove_directory_ ? " (removed on exit unless --keep is set)" : "",
               "\n\nTry this in another terminal:\n",
               settings.empty() ? "" : str_cat("  . ", settings, "      # servers and keys\n"), "  ", program,
               " status", servers_flag, "\n", "  echo hello | ", program, " fs put - /hello", servers_flag, "\n", "  ",
               program, " fs cat /hello", servers_flag, "\n", "  ", program, " fs ls /", servers_flag, "\n");
    for (const NodeProcess& node : nodes_) {
        if (node.id == leader_ && nodes_.size() > 2) {
            str_append(&text, "  kill -9 ", node.process.pid(), "      # the leader; the others elect another\n");
        }
    }
    if (const std::string saved = implicit_settings_path(); !saved.empty()) {
        str_append(&text, "\nWARNING: commands without --servers use the cluster in ", saved,
                   ".\nFor this demo, first run: export SANDSTORE_PROFILE=none\n");
    }
    str_append(&text, about_s3(), search_.about(FLAGS_secure), about_etcd_api(), about_users(),
               "\nPress Ctrl-C to stop. Node logs:\n\n");
    std::fputs(text.c_str(), stdout);
    std::fflush(stdout);
}

// --- Until Ctrl-C ---------------------------------------------------------------------------------------------------

int Demo::relay() {
    while (stop_signals_ == 0 && !output_gone_ && running() > 0) wait_for_output(-1);
    if (running() == 0 && stop_signals_ == 0) return fail("all nodes have exited");
    stopping_ = true;
    say("demo: stopping the nodes");
    stop_nodes();
    return 0;
}

// TERM, and KILL for what is left after a while or at the next signal.
void Demo::stop_nodes() {
    stopping_ = true;
    const int signals_before = stop_signals_;
    const auto deadline = SteadyClock::now() + kStopPatience;
    for (NodeProcess& node : nodes_) node.process.signal(SIGTERM);
    bool killed = false;
    while (running() > 0) {
        if (!killed && (SteadyClock::now() > deadline || stop_signals_ > signals_before)) {
            killed = true;
            for (NodeProcess& node : nodes_) node.process.signal(SIGKILL);
        }
        wait_for_output(kPollMs);
    }
}

void Demo::watch_signals() {
    sigset_t watched;
    sigemptyset(&watched);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) sigaddset(&watched, number);
    sigprocmask(SIG_BLOCK, &watched, nullptr);
    signal(SIGPIPE, SIG_IGN);
    signals_ = signalfd(-1, &watched, SFD_CLOEXEC | SFD_NONBLOCK);
}

bool Demo::take_signal() {
    signalfd_siginfo info{};
    if (read(signals_, &info, sizeof(info)) != static_cast<ssize_t>(sizeof(info))) return false;
    if (info.ssi_signo != SIGCHLD) ++stop_signals_;
    return true;
}

// Waits for a line of a node or a signal, and deals with all that is there.
void Demo::wait_for_output(int timeout_ms) {
    std::vector<pollfd> waiting = {{signals_, POLLIN, 0}};
    for (const NodeProcess& node : nodes_) {
        if (node.process.output() >= 0) waiting.push_back({node.process.output(), POLLIN, 0});
        if (node.socket.open()) waiting.push_back({node.socket.number(), POLLIN, 0});
    }
    poll(waiting.data(), waiting.size(), timeout_ms);
    while (take_signal()) {
    }
    read_output();
    report_ended();
    for (const NodeProcess& node : nodes_) {
        if (node.socket.open()) answer_on_demo_socket(node.socket, s3_variables());
    }
}

void Demo::read_output() {
    for (NodeProcess& node : nodes_) {
        node.process.read_lines([&](std::string_view line) { show(node, line); });
    }
    if (block_printed_) std::fflush(stdout);
}

void Demo::report_ended() {
    for (NodeProcess& node : nodes_) {
        std::string how;
        if (!node.process.reap(&how)) continue;
        node.process.read_lines([&](std::string_view line) { show(node, line); });
        if (!stopping_) say(str_cat("demo: ", node.id, " exited ", how));
    }
}

size_t Demo::running() const {
    size_t count = 0;
    for (const NodeProcess& node : nodes_) count += node.process.running();
    return count;
}

void Demo::show(const NodeProcess& node, std::string_view line) {
    say(str_cat(node.colour, node.id, " |", coloured_ ? "\033[0m " : " ", line));
}

void Demo::say(std::string_view line) {
    if (!block_printed_) {
        held_lines_.emplace_back(line);
        if (held_lines_.size() > kHeldLinesMax) held_lines_.pop_front();
        return;
    }
    const bool written = std::fprintf(stdout, "%.*s\n", static_cast<int>(line.size()), line.data()) >= 0;
    if (!written || std::ferror(stdout)) output_gone_ = true;  // Whoever read it has gone: there is nothing to run for.
}

}  // namespace

int demo_command(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec());
    if (parsed.exit_code) return finish(parsed);
    if (replicator_module().value == "noop") {
        if (flag_source("nodes") == "default") FLAGS_nodes = 1;
        if (FLAGS_nodes > 1) {
            return usage_error(spec(), str_cat("--nodes=", FLAGS_nodes, " needs REPLICATOR=raft; this build has noop"));
        }
    }
    if (FLAGS_secure && !tls_module().secure) return usage_error(spec(), "--secure needs TLS=on; this build has off");
    warn_if_unoptimized();
    return Demo().run();
}

}  // namespace sandstore
