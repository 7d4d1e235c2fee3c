#include "apps/node/next_start.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <functional>
#include <system_error>
#include <utility>

#include "actors/status/next_start_job.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/files.h"
#include "apps/common/security_flags.h"
#include "apps/common/settings_file.h"
#include "net/address.h"
#include "net/listener.h"
#include "net/sleep.h"
#include "runtime/disk/disk_files.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/job_report.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kNextStartLookUs = 5'000'000;
constexpr uint64_t kNextStartWaitUs = 8'000'000;
constexpr uint64_t kNextStartPollUs = 10'000;
constexpr int kNextStartChildMs = 30'000;
constexpr int kNextStartUnknownStatus = 2;  // The usage error of a release that lacks kNextStartArgument.
constexpr size_t kNextStartOutputMax = 4096;
constexpr const char* kOwnProgram = "/proc/self/exe";
constexpr const char* kServiceFileVariable = "SERVICE_ENVIRONMENT_FILE";  // From sandstore.service.

// A start reads the first of these with its options, and the others only later.
constexpr const char* kEarlyFileFlags[] = {"config",  "settings_file",    "tls_ca",          "tls_cert",
                                           "tls_key", "cluster_key_file", "tls_ca_key_file", "root_secret_key_file"};
constexpr const char* kLateFileFlags[] = {"encryption_key_file", "encryption_former_key_file",
                                          "search_embeddings_key_file"};
constexpr const char* kListenerFlags[] = {"listen",          "http_listen",   "s3_listen",
                                          "etcd_api_listen", "search_listen", "website_listen"};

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

// The running node holds the ports, so this tests only the hosts.
std::string problem_with_listeners() {
    for (const char* flag : kListenerFlags) {
        std::string error;
        const std::optional<HostPort> place = parse_listen_address(flag_value(flag), &error);
        if (!place || FileDescriptor(open_listening_socket(to_string(HostPort{place->host, 0}), &error)).open())
            continue;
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
    start.environment = std::move(command.environment);
    start.marks = marks_of_start(start);
    return start;
}

bool is_next_start_child(std::span<const std::string> arguments) {
    return arguments.size() >= kNextStartArguments && arguments[0] == kNextStartArgument;
}

std::string problem_after_options(const NodeOptions& options, std::span<const std::string> running) {
    const std::string &node_id = running[1], &cluster_id = running[2], &directory = running[3];
    if (options.data_directory == directory) {
        if (options.node_id != node_id)
            return str_cat(directory, " belongs to ", node_id, ", but --node-id is now ", options.node_id);
        if (!cluster_id.empty() && !options.cluster_id.empty() && options.cluster_id != cluster_id)
            return str_cat(directory, " belongs to cluster ", cluster_id, ", but --cluster-id is now ",
                           options.cluster_id);
    }
    if (options.identities == IdentityUse::kOff && !options.insecure &&
        exists(options.data_directory + "/identities-required"))
        return "this node runs with authentication, but --cluster-key-file is no longer set";
    std::string problem = problem_with_directory("data directory", options.data_directory);
    if (problem.empty() && !flag_value("log_dir").empty())
        problem = problem_with_directory("log directory", flag_value("log_dir"));
    if (problem.empty()) problem = problem_with_listeners();
    if (!problem.empty()) return problem;
    for (const char* flag : kLateFileFlags) {
        const std::string path = flag_value(flag);
        if (!path.empty() && ::access(path.c_str(), R_OK) != 0)
            return str_cat("cannot read the key from ", path, ": ", text_of_errno(errno));
    }
    problem = problem_with_master_key(options.data_directory);
    if (!problem.empty()) return problem;
    // Open connections outlive a certificate, but peers refuse new ones. A node with the CA's key renews it first.
    if (options.single_node || !flag_value("tls_ca_key_file").empty()) return "";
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

NextStartCheck::Outcome NextStartCheck::examine(const NodeStart& start, const std::string& known_marks) {
    Outcome outcome{marks_of_start(start), std::nullopt};  // First, so that a concurrent change is checked again.
    if (outcome.marks == known_marks) return outcome;
    std::string error;
    const std::optional<std::string> text =
        start.service_file.empty() ? "" : read_settings_text(start.service_file, &error);
    outcome.problem =
        text ? problem_of_child(start.program, start.arguments, next_environment(start, parse_settings(*text))) : error;
    return outcome;
}

Task<> NextStartCheck::refresh(uint64_t age_max_us) {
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
            round_ = std::async(std::launch::async, examine, std::cref(start_), is_due ? "" : marks_);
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
