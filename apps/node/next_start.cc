#include "apps/node/next_start.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/auxv.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <system_error>
#include <utility>

#include "actors/status/next_start_job.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/files.h"
#include "apps/common/next_start_keys.h"
#include "apps/common/security_flags.h"
#include "apps/common/settings_file.h"
#include "client/client.h"
#include "net/address.h"
#include "net/listener.h"
#include "net/sleep.h"
#include "runtime/disk/disk_files.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/job_report.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kNextStartLookUs = 5'000'000;
constexpr uint64_t kNextStartWaitUs = 8'000'000;
constexpr uint64_t kNextStartPollUs = 10'000;
constexpr uint64_t kNextStartStatusUs = 1'000'000;
constexpr int kNextStartAttemptsMax = 3;
constexpr int kNextStartChildMs = 30'000;
constexpr int kNextStartUnknownStatus = 2;  // The usage error of a release that lacks kNextStartArgument.
constexpr size_t kNextStartOutputMax = 4096;
constexpr const char* kOwnProgram = "/proc/self/exe";
constexpr const char* kServiceFileVariable = "SERVICE_ENVIRONMENT_FILE";  // From sandstore.service.

// A start reads the first of these with its options, and the others only later.
constexpr const char* kEarlyFileFlags[] = {"config",  "settings_file",    "tls_ca",          "tls_cert",
                                           "tls_key", "cluster_key_file", "tls_ca_key_file", "root_secret_key_file",
                                           "etcd_ca", "etcd_cert",        "etcd_key"};
constexpr const char* kLateFileFlags[] = {"encryption_key_file", "encryption_former_key_file",
                                          "search_embeddings_key_file"};
constexpr const char* kListenerFlags[] = {"listen",          "http_listen",   "s3_listen",
                                          "etcd_api_listen", "search_listen", "website_listen"};

constexpr const char* kRunningPrefix = "NEXT_START_";  // Then the name of a flag, or of a field of pb::NodeKeyState.

// In the child.
std::optional<std::string> running_value(std::string_view name) {
    const char* value = std::getenv(str_cat(kRunningPrefix, name).c_str());
    return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

pb::NodeKeyState running_keys() {
    const auto number = [](const char* name) {
        return std::strtoull(running_value(name).value_or("").c_str(), nullptr, 10);
    };
    pb::NodeKeyState keys;
    keys.set_key_id(running_value("key_id").value_or(""));
    keys.set_stage(static_cast<pb::NodeKeyState::Stage>(number("stage")));
    keys.set_attempt(number("attempt"));
    return keys;
}

bool is_same_path(const std::string& a, const std::string& b) {
    std::error_code ignored;
    return a == b || std::filesystem::equivalent(a, b, ignored);
}

std::string text_of_errno(int error) {
    return std::generic_category().message(error);
}

// A directory's times change with every file in it, so only its identity and permissions count.
std::string marks_of_start(const NodeStart& start) {
    std::string marks;
    for (const std::vector<std::string>* paths : {&start.files, &start.directories}) {
        for (const std::string& path : *paths) {
            struct stat facts {};
            if (::stat(path.c_str(), &facts) != 0) facts = {};
            str_append(&marks, facts.st_ino, " ", facts.st_mode, " ", facts.st_uid, " ", facts.st_gid, " ");
            if (paths == &start.files)
                str_append(&marks, facts.st_size, " ", facts.st_ctim.tv_sec, " ", facts.st_ctim.tv_nsec, " ");
        }
    }
    return marks;
}

// Applies the changes of the service's file. A variable that something else has overridden stays as it is.
Environment next_environment(const NodeStart& start, const Environment& file) {
    Environment environment = start.environment;
    const auto is_overridden = [&start](const std::string& name) {
        const auto old = start.service_variables.find(name), given = start.environment.find(name);
        return old != start.service_variables.end() &&
               (given == start.environment.end() || given->second != old->second);
    };
    for (const auto& variable : start.service_variables) {
        if (!is_overridden(variable.first)) environment.erase(variable.first);
    }
    for (const auto& [name, value] : file) {
        if (!is_overridden(name)) environment[name] = value;
    }
    return environment;
}

std::vector<char*> pointers_to(std::vector<std::string>* words) {
    std::vector<char*> pointers(words->size() + 1);
    for (size_t i = 0; i < words->size(); ++i) pointers[i] = (*words)[i].data();
    return pointers;
}

// Unlike kOwnProgram, the path that exec() was given leads to a program that was installed since, also through a link.
std::string installed_program() {
    const auto* given = reinterpret_cast<const char*>(::getauxval(AT_EXECFN));  // NOLINT(performance-no-int-to-ptr)
    std::error_code ignored;
    const std::string path = given == nullptr ? "" : std::filesystem::absolute(given, ignored).string();
    const bool is_own = !path.starts_with("/dev/") && !path.starts_with("/proc/") &&
                        std::filesystem::equivalent(path, kOwnProgram, ignored);
    return is_own ? path : kOwnProgram;
}

std::string problem_of_child(const std::string& program, std::vector<std::string> arguments,
                             const Environment& environment) {
    std::vector<std::string> variables;
    for (const auto& [name, value] : environment) variables.push_back(str_cat(name, "=", value));
    std::array<int, 2> ends = {};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return "cannot run the check: " + text_of_errno(errno);
    const FileDescriptor reader(ends[0]);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    pid_t child = 0;
    const int error = ::posix_spawn(&child, program.c_str(), &actions, nullptr, pointers_to(&arguments).data(),
                                    pointers_to(&variables).data());
    posix_spawn_file_actions_destroy(&actions);
    ::close(ends[1]);
    if (error != 0) return str_cat("cannot run ", program, ": ", text_of_errno(error));
    std::string output;
    std::array<char, kNextStartOutputMax> buffer = {};
    bool has_ended = false;
    while (!has_ended && output.size() < kNextStartOutputMax) {
        pollfd readable{reader.number(), POLLIN, 0};
        const int ready = ::poll(&readable, 1, kNextStartChildMs);
        if (ready < 0 && errno == EINTR) continue;
        const ssize_t count = ready > 0 ? ::read(reader.number(), buffer.data(), buffer.size()) : -1;
        if (count < 0) break;
        output.append(buffer.data(), static_cast<size_t>(count));
        has_ended = count == 0;
    }
    if (!has_ended) ::kill(child, SIGKILL);
    int status = 0;
    while (::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
    if (!output.empty() || status == 0) return output;
    if (WIFEXITED(status) && WEXITSTATUS(status) == kNextStartUnknownStatus && program != kOwnProgram)
        return problem_of_child(kOwnProgram, std::move(arguments), environment);
    return has_ended ? str_cat(program, " ended with wait status ", status) : "reading the settings does not finish";
}

// The node creates a missing directory.
std::string problem_with_directory(std::string_view what, const std::string& directory) {
    std::error_code ignored;
    std::filesystem::path existing = std::filesystem::absolute(directory, ignored);
    while (!exists(existing) && existing.has_relative_path()) existing = existing.parent_path();
    if (::access((existing / "").c_str(), W_OK | X_OK) == 0) return "";
    return str_cat("cannot write to the ", what, " ", directory, ": ", text_of_errno(errno));
}

// A file that the node appends to. Only the access log's directory and --log-dir are created if they are missing.
std::string problem_with_output(const char* flag, bool creates_directory) {
    const std::string path = flag_value(flag);
    const bool is_descriptor =
        path.starts_with("/dev/std") || path.starts_with("/dev/fd/") || path.starts_with("/proc/");
    if (path.empty() || is_descriptor) return "";  // The child has its own descriptors.
    std::error_code ignored;
    int error = ::access(path.c_str(), W_OK) == 0 ? 0 : errno;
    if (std::filesystem::is_directory(path, ignored) || path.ends_with('/')) error = EISDIR;
    if (error == ENOENT) {
        const std::filesystem::path parent = std::filesystem::absolute(path, ignored).parent_path() / "";
        if (creates_directory || parent == std::filesystem::absolute(flag_value("log_dir"), ignored) / "")
            return problem_with_directory(str_cat("directory of ", flag_with_source(flag), ","), parent);
        error = ::access(parent.c_str(), W_OK | X_OK) == 0 ? 0 : errno;
    }
    return error == 0 ? "" : str_cat(flag_with_source(flag), ": cannot write to ", path, ": ", text_of_errno(error));
}

std::string problem_with_outputs() {
    std::string problem = problem_with_output("audit_file", false);
    if (problem.empty()) problem = problem_with_output("access_log", true);
    if (problem.empty()) problem = problem_with_output("trace_file", false);
    const std::string access_log = flag_value("access_log");
    if (problem.empty() && !access_log.empty() && !access_log.starts_with("/dev/std") &&
        is_same_path(access_log, flag_value("audit_file")))
        return "--access-log and --audit-file must be different files";
    return problem;
}

// Only disks that were added to the list are tested. One of the others may have failed or hang, and the node starts
// without it.
std::string problem_with_new_disks(const NodeOptions& options) {
    const std::optional<std::string> list = running_value("chunk_dirs");
    if (!list || *list == flag_value("chunk_dirs")) return "";
    std::vector<std::string> running = split_servers(*list);
    for (std::string& directory : running) {
        while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
    }
    for (const std::string& directory : options.chunk_directories) {
        if (std::ranges::count(running, directory) > 0) continue;
        if (::access((directory + "/").c_str(), W_OK | X_OK) != 0)
            return str_cat("cannot write to ", directory, " of --chunk-dirs: ", text_of_errno(errno));
        const FileDescriptor lock(::open((directory + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC));
        const bool is_locked = lock.open() && ::flock(lock.number(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
        if (is_locked && std::ranges::none_of(running, std::bind_front(is_same_path, directory)))
            return str_cat(directory, " of --chunk-dirs is in use by another sandstore process");
    }
    return "";
}

// Whether the running node itself may keep the child from binding `place`.
bool may_be_own_address(const HostPort& place) {
    const auto is_one_address = [](const HostPort& address) {
        return !address.host.empty() && address.host != "0.0.0.0" && address.host != "::" && numeric_address(address);
    };
    return std::ranges::any_of(kListenerFlags, [&](const char* flag) {
        const std::optional<std::string> running = running_value(flag);
        if (!running) return true;
        std::string ignored;
        const std::optional<HostPort> held = parse_listen_address(*running, &ignored);
        return held && held->port == place.port &&
               (held->host == place.host || !is_one_address(*held) || !is_one_address(place));
    });
}

// Of an address that the running node holds, this tests only the host.
std::string problem_with_listeners() {
    std::vector<FileDescriptor> sockets;  // They stay open, as in a start.
    for (const char* flag : kListenerFlags) {
        std::string error;
        const std::string address = flag_value(flag);
        std::optional<HostPort> place = parse_listen_address(address, &error);
        if (!place) continue;
        const auto has_same_address = [&](const char* other) {
            return std::string_view(other) != flag && flag_value(other) == address;
        };
        if (place->port != 0 && running_value(flag) != address && std::ranges::any_of(kListenerFlags, has_same_address))
            return str_cat(flag_with_source(flag), ": another listener of this node has the address ", address);
        if (may_be_own_address(*place)) place->port = 0;
        if (!sockets.emplace_back(open_listening_socket(to_string(*place), &error)).open())
            return str_cat(flag_with_source(flag), ": ", error);
    }
    return "";
}

}  // namespace

std::optional<NodeStart> describe_start(StartCommand command) {
    if (!exists(kOwnProgram)) return std::nullopt;
    NodeStart start;
    start.program = installed_program();
    start.files = std::move(command.files);
    start.files.push_back(start.program);
    start.arguments = {"sandstore",
                       command.name,
                       std::string(kNextStartArgument),
                       flag_value("node_id"),
                       flag_value("cluster_id"),
                       flag_value("data_dir")};
    start.arguments.insert(start.arguments.end(), command.arguments.begin(), command.arguments.end());
    for (const char* flag : kEarlyFileFlags) start.files.push_back(flag_value(flag));
    for (const char* flag : kLateFileFlags) start.files.push_back(flag_value(flag));
    std::erase(start.files, "");
    for (const std::string& path : start.files) {
        std::error_code ignored;
        if (path == "-" || path.starts_with("/dev/std") || std::filesystem::is_other(path, ignored))
            return std::nullopt;
    }
    std::string error;
    const std::string service_file = plain_variable(command.environment, kServiceFileVariable);
    if (const auto text = service_file.empty() ? std::nullopt : read_settings_text(service_file, &error)) {
        start.files.push_back(start.service_file = service_file);
        start.service_variables = parse_settings(*text);
    }
    start.directories = {flag_value("data_dir"), flag_value("log_dir")};
    for (const char* flag : {"audit_file", "access_log"}) start.directories.push_back(flag_value(flag));  // They grow.
    start.environment = std::move(command.environment);
    for (const char* flag : kListenerFlags) start.environment[str_cat(kRunningPrefix, flag)] = flag_value(flag);
    start.environment[str_cat(kRunningPrefix, "chunk_dirs")] = flag_value("chunk_dirs");
    start.marks = marks_of_start(start);
    return start;
}

bool is_next_start_child(std::span<const std::string> arguments) {
    return arguments.size() >= kNextStartArguments && arguments[0] == kNextStartArgument;
}

std::string problem_after_options(const NodeOptions& options, std::span<const std::string> running) {
    const std::string &node_id = running[1], &cluster_id = running[2], &directory = running[3];
    // Even a copy of the directory lacks what the node has acknowledged since.
    if (!is_same_path(options.data_directory, directory))
        return str_cat("its data is in ", directory, ", but --data-dir is now ", options.data_directory);
    if (options.node_id != node_id)
        return str_cat(directory, " belongs to ", node_id, ", but --node-id is now ", options.node_id);
    if (!cluster_id.empty() && !options.cluster_id.empty() && options.cluster_id != cluster_id)
        return str_cat(directory, " belongs to cluster ", cluster_id, ", but --cluster-id is now ", options.cluster_id);
    if (options.identities == IdentityUse::kOff && !options.insecure &&
        exists(options.data_directory + "/identities-required"))
        return "this node runs with authentication, but --cluster-key-file is no longer set";
    std::string problem = problem_with_directory("data directory", options.data_directory);
    if (problem.empty() && !flag_value("log_dir").empty())
        problem = problem_with_directory("log directory", flag_value("log_dir"));
    if (problem.empty()) problem = problem_with_outputs();
    if (problem.empty()) problem = problem_with_new_disks(options);
    if (problem.empty()) problem = problem_with_listeners();
    if (problem.empty()) problem = problem_with_next_cluster_key(running_keys());
    if (!problem.empty()) return problem;
    for (const char* flag : kLateFileFlags) {
        const std::string path = flag_value(flag);
        if (!path.empty() && ::access(path.c_str(), R_OK) != 0)
            return str_cat("cannot read the key from ", path, ": ", text_of_errno(errno));
    }
    problem = problem_with_master_key(options.data_directory);
    if (!problem.empty()) return problem;
    // Open connections outlive a certificate, but peers refuse new ones. A node with the CA's key renews it first.
    if (options.single_node) return "";
    if (!flag_value("tls_ca_key_file").empty()) return problem_with_next_issuer();
    const auto now_s = static_cast<int64_t>(SystemClock().wall_us() / 1'000'000);
    const std::optional<CertificateCheck> check = check_own_certificate(options.node_id, now_s);
    return check && !check->problem.empty() ? str_cat(flag_value("tls_cert"), ": ", check->problem) : "";
}

NextStartCheck::NextStartCheck(EventRuntime& runtime, NodeStart start)
    : runtime_(runtime),
      start_(std::move(start)),
      marks_(start_.marks),
      checked_us_(runtime.dispatcher().now_us()),
      watching_(watch()) {}

NextStartCheck::Outcome NextStartCheck::examine(const NodeStart& start, const std::string& known_marks,
                                                const pb::NodeKeyState& keys) {
    Outcome outcome{marks_of_start(start), std::nullopt};  // First, so that a concurrent change is checked again.
    if (outcome.marks == known_marks) return outcome;
    std::string error;
    const std::optional<std::string> text =
        start.service_file.empty() ? "" : read_settings_text(start.service_file, &error);
    outcome.problem = error;
    if (!text) return outcome;
    Environment environment = next_environment(start, parse_settings(*text));
    environment[str_cat(kRunningPrefix, "key_id")] = keys.key_id();
    environment[str_cat(kRunningPrefix, "stage")] = str_cat(static_cast<int>(keys.stage()));
    environment[str_cat(kRunningPrefix, "attempt")] = str_cat(keys.attempt());
    // A rotation or renewal replaces one file after another, so the child may have read some before and some after it.
    std::string marks = outcome.marks;
    for (int attempt = 0; attempt < kNextStartAttemptsMax; ++attempt) {
        outcome.problem = problem_of_child(start.program, start.arguments, environment);
        if (outcome.problem->empty()) break;
        const std::string before = std::exchange(marks, marks_of_start(start));
        if (before == marks) break;
    }
    return outcome;
}

Task<> NextStartCheck::learn_keys() {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    const Awaited<Message> awaited;
    runtime_.dispatcher().ask(pb::ACTOR_STATUS, message_of(request), kNextStartStatusUs, awaited.callback());
    const Message reply = co_await awaited;
    const pb::ClusterStatus& own = reply->cluster_status();
    if (!own.leader_id().empty() && !own.nodes().empty() && own.nodes(0).has_keys()) keys_ = own.nodes(0).keys();
}

Task<> NextStartCheck::refresh(uint64_t age_max_us) {
    if (!flag_value("cluster_key_file").empty()) co_await learn_keys();
    const Dispatcher& dispatcher = runtime_.dispatcher();
    const uint64_t wanted = rounds_started_ + 1;  // A round in progress may have read the files before their change.
    const uint64_t until_us = dispatcher.now_us() + kNextStartWaitUs;
    while (true) {
        if (round_.valid() && round_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
            Outcome outcome = round_.get();
            ++rounds_finished_;
            marks_ = std::move(outcome.marks);
            if (outcome.problem) checked_us_ = dispatcher.now_us();
            report(outcome.problem.value_or(""));
        }
        if (rounds_finished_ >= wanted) co_return;
        if (dispatcher.now_us() >= until_us) co_return report("reading its settings and directories does not finish");
        if (!round_.valid()) {
            const bool is_due = !problem_.empty() || dispatcher.now_us() - checked_us_ > age_max_us;
            round_ = std::async(std::launch::async, examine, std::cref(start_), is_due ? "" : marks_, keys_);
            ++rounds_started_;
        }
        co_await sleep_on(runtime_.base(), kNextStartPollUs);
    }
}

Task<> NextStartCheck::watch() {
    while (true) {
        co_await sleep_on(runtime_.base(), kNextStartLookUs);
        co_await refresh(UINT64_MAX);
    }
}

void NextStartCheck::report(std::string problem) {
    if (problem.empty() && problem_.empty()) return;
    problem_ = std::move(problem);
    report_job(runtime_.dispatcher(), kNextStartJob, problem_);
}

}  // namespace sandstore
