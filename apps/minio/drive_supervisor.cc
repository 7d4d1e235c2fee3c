#include "apps/minio/drive_supervisor.h"

#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <system_error>
#include <utility>

#include "apps/common/files.h"
#include "apps/gateways/drive_link.h"
#include "apps/minio/drive_process.h"
#include "apps/minio/supervisor_core.h"
#include "apps/minio/waiting_port.h"
#include "apps/node/service_notifier.h"
#include "net/listener.h"
#include "net/passed_connections.h"
#include "runtime/descriptors.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"

namespace sandstore {
namespace {

constexpr int kSupervisorTickMs = 250;
constexpr int kPassAgainMs = 10;
constexpr int kPassesPerTurn = 64;
constexpr int kDecisionsPerTurn = 4;            // Keys are created, put into use, and then given to the nodes.
constexpr uint64_t kDriveKillUs = 500'000;      // For a dismissed node to shut down its sockets.
constexpr uint64_t kDriveDrainUs = 20'000'000;  // For requests in progress,
constexpr uint64_t kDriveExitUs = 8'000'000;    // and then for the nodes to exit.
constexpr uint64_t kKeyLookUs = 5'000'000;
constexpr uint64_t kServiceReadyUs = 15'000'000;  // A host without a quorum must not hold up the boot.

LogOptions supervisor_log_options(const Environment& variables) {
    LogOptions log;
    log.node_id = "server";
    log.json = plain_variable(variables, "SANDSTORE_LOG_FORMAT") == "json";
    parse_log_level(plain_variable(variables, "SANDSTORE_LOG_LEVEL"), &log.level);
    return log;
}

DriveHeartbeat heartbeat_in(const Json::Value& message) {
    DriveHeartbeat heartbeat{message["ready"].asBool(), message["hung"].asBool(), message["drained"].asBool(),
                             message["removed"].asBool()};
    if (message["news"].isObject()) heartbeat.news = ClusterNews::from_json(message["news"]);
    heartbeat.news_index = message["news_index"].asUInt64();
    return heartbeat;
}

class DriveSupervisor {
 public:
    explicit DriveSupervisor(const DrivesHost& host)
        : host_(host),
          paths_(host.wishes.paths),
          logger_(supervisor_log_options(host.variables)),
          core_(host.wishes),
          children_(paths_.size()) {
        raise_descriptor_limit();
        program_.addresses = host.settings().shared_addresses();
        program_.seal = host.seal ? &*host.seal : nullptr;
        program_.run = [this](const std::string& directory, const Json::Value& admission) {
            return host_.run_drive(directory, Admission::from_json(admission), keys_);
        };
        program_.on_orphaned = [this] { keys_.remove(); };
        for (const std::string& address : program_.addresses) {
            std::string error;
            ports_.emplace_back().socket = FileDescriptor(open_listening_socket(address, &error));
            if (!error.empty()) throw std::runtime_error(error);
        }
        ::signal(SIGPIPE, SIG_IGN);
        ::signal(SIGCHLD, SIG_DFL);
        sigset_t handled;
        sigemptyset(&handled);
        for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGCHLD}) sigaddset(&handled, number);
        pthread_sigmask(SIG_BLOCK, &handled, nullptr);
        signals_ = FileDescriptor(::signalfd(-1, &handled, SFD_NONBLOCK | SFD_CLOEXEC));
        if (!signals_.open()) throw std::system_error(errno, std::generic_category(), "cannot watch signals");
        if (host.has_key_directory()) keys_ = KeyDirectory::create();
    }
    ~DriveSupervisor() { keys_.remove(); }
    DriveSupervisor(const DriveSupervisor&) = delete;
    DriveSupervisor& operator=(const DriveSupervisor&) = delete;

    void run() {
        while (stop_signals_ == 0) {
            if (std::exchange(has_news_, false) || now_us_ >= next_decision_us_) decide();
            if (now_us_ >= next_key_look_us_) look_at_keys();
            if (!has_notified_ && (core_.is_open() || now_us_ > kServiceReadyUs))
                has_notified_ = notifier_.send("READY=1");
            for (size_t port = 0; accepts() && port < ports_.size(); ++port) pass_connections(port);
            serve_waiting();
            wait_for_events();
        }
        // A request needs several nodes, so none stops before all have finished theirs.
        ports_.clear();
        waiting_ = {};
        const auto has_ended = [this](size_t i) { return !is_serving(i) || core_.is_hung(i); };
        await_all(kDriveDrainUs, [&](size_t i) { return has_ended(i) || core_.is_drained(i); });
        signal_nodes(SIGTERM);
        await_all(kDriveExitUs, has_ended);
        for (size_t i = 0; i < children_.size(); ++i) dismiss(i);
        signal_child(greeter_.pid, SIGKILL);
        await_all(2 * kDriveKillUs, [this](size_t) { return dismissed_.empty(); });
    }

 private:
    using Step = SupervisorCore::Step;
    using Kind = SupervisorAction::Kind;
    struct Child {
        DriveProcess process;
        bool awaits_reload = false;  // SIGHUP came while its node was starting.
    };
    struct Port {
        FileDescriptor socket{-1};
        FileDescriptor waiting{-1};  // A connection that no node could take yet.
        size_t next_drive = 0;
    };

    void log(LogLevel level, std::string_view text, std::initializer_list<LogField> fields) {
        logger_.write(level, clock_.wall_us(), "drives", text, fields);
        logger_.flush();
    }

    bool is_serving(size_t i) const { return core_.step(i) == Step::kRunning || core_.step(i) == Step::kStopping; }
    bool accepts() const { return core_.is_open() || is_unavailable_; }

    // --- Events

    void wait_for_events() {
        std::vector<pollfd> watched = {{signals_.number(), POLLIN, 0}, {greeter_.output.number(), POLLIN, 0}};
        const size_t first_link = watched.size();
        for (const Child& child : children_) watched.push_back({child.process.link.number(), POLLIN, 0});
        int timeout_ms = kSupervisorTickMs;
        for (const Port& port : ports_) {
            if (port.waiting.open()) timeout_ms = kPassAgainMs;
            if (accepts() && !port.waiting.open()) watched.push_back({port.socket.number(), POLLIN, 0});
        }
        waiting_.watch(&watched);
        ::poll(watched.data(), watched.size(), timeout_ms);
        // A pause of the whole container or machine does not count against the nodes.
        const uint64_t before_us = std::exchange(clock_us_, clock_.monotonic_us());
        now_us_ += std::min(clock_us_ - before_us, uint64_t{2'000} * kSupervisorTickMs);
        core_.set_time(now_us_);
        for (size_t i = 0; i < first_link + children_.size(); ++i) has_news_ = has_news_ || watched[i].revents != 0;
        for (size_t i = 0; i < children_.size(); ++i) {
            if (watched[first_link + i].revents != 0) read_link(i);
            if ((watched[first_link + i].revents & POLLHUP) != 0) children_[i].process.link = FileDescriptor();
        }
        if (watched[1].revents != 0) read_greetings();
        if (watched[0].revents != 0) read_signals();
        std::erase_if(dismissed_, [this](const auto& child) {
            return now_us_ >= child.second && ::kill(child.first, SIGKILL) == 0;
        });
    }

    void await_all(uint64_t limit_us, const std::function<bool(size_t drive)>& is_done) {
        const uint64_t until_us = now_us_ + limit_us;
        for (size_t i = 0; i < children_.size(); ++i) {
            while (stop_signals_ < 2 && now_us_ < until_us && !is_done(i)) wait_for_events();
        }
    }

    void read_signals() {
        for (signalfd_siginfo info{}; ::read(signals_.number(), &info, sizeof(info)) > 0;) {
            const auto number = static_cast<int>(info.ssi_signo);
            if (number == SIGHUP || number == SIGUSR1) signal_nodes(number);
            if (number == SIGTERM || number == SIGINT) ++stop_signals_;
            for (size_t i = 0; i < children_.size(); ++i) {
                children_[i].awaits_reload |= number == SIGHUP && core_.step(i) == Step::kStarting;
                if (stop_signals_ > 0) instruct(i);
            }
        }
        int status = 0;
        for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
            for (size_t i = 0; i < children_.size(); ++i) {
                if (children_[i].process.pid != pid) continue;
                children_[i] = {};
                core_.on_ended(i, WIFSIGNALED(status) ? str_cat("its node ended on signal ", WTERMSIG(status))
                                                      : str_cat("its node exited with status ", WEXITSTATUS(status)));
            }
            dismissed_.erase(pid);
            if (pid == greeter_.pid) greeter_.pid = 0;
        }
    }

    void signal_nodes(int number) const {
        for (size_t i = 0; i < children_.size(); ++i) {
            if (core_.step(i) == Step::kRunning) signal_child(children_[i].process.pid, number);
        }
    }

    static void signal_child(pid_t pid, int number) {
        if (pid != 0) ::kill(pid, number);
    }

    void read_link(size_t i) {
        Child& child = children_[i];
        while (const std::optional<Json::Value> message = receive_drive_message(child.process.link.number())) {
            if (!message->isMember("ready")) {
                core_.on_contents(i, DriveContents::from_json(*message));
                continue;
            }
            core_.on_heartbeat(i, heartbeat_in(*message));
            if (std::exchange(child.awaits_reload, false)) signal_child(child.process.pid, SIGHUP);
            instruct(i);
        }
    }

    void read_greetings() {
        std::array<char, 64 << 10> buffer;
        const ssize_t bytes = ::recv(greeter_.output.number(), buffer.data(), buffer.size(), MSG_DONTWAIT);
        if (bytes > 0) greeted_.append(buffer.data(), static_cast<size_t>(bytes));
        if (bytes > 0 || (bytes < 0 && errno == EAGAIN)) return;
        greeter_ = {};
        std::string ignored;
        const Json::Value answers = parse_json(std::exchange(greeted_, ""), &ignored).value_or(Json::Value());
        std::vector<HostGreeting> greetings(host_.other_hosts.size(),
                                            {.problem = "the other hosts could not be asked"});
        for (Json::ArrayIndex i = 0; i < answers.size(); ++i) greetings.at(i) = HostGreeting::from_json(answers[i]);
        core_.on_greetings(std::move(greetings));
    }

    void instruct(size_t i) const {
        Json::Value message;
        if (stop_signals_ > 0) message["drain"] = true;
        for (const auto& [path, offline] : core_.offline()) {
            message["offline"][escape_invalid_utf8(path)] = escape_invalid_utf8(offline.reason);
            if (!offline.node.empty()) message["offline_nodes"][escape_invalid_utf8(path)] = offline.node;
        }
        if (is_serving(i) && !message.isNull()) send_drive_message(children_[i].process.link.number(), message);
    }

    // --- Actions

    void decide() {
        next_decision_us_ = now_us_ + uint64_t{1'000} * kSupervisorTickMs / 2;
        for (int round = 0; round < kDecisionsPerTurn; ++round) {
            const std::vector<SupervisorAction> actions = core_.decide();
            if (std::ranges::count(actions, Kind::kAdmit, &SupervisorAction::kind) > 0) prepare_admissions();
            for (const SupervisorAction& action : actions) carry_out(action);
            if (actions.empty()) break;
        }
        is_unavailable_ = core_.is_unavailable();
    }

    void carry_out(const SupervisorAction& action) {
        const size_t i = action.drive;
        switch (action.kind) {
            case Kind::kSpawn:
                return spawn(i);
            case Kind::kDismiss:
                return dismiss(i);
            case Kind::kStop:
                return signal_child(children_[i].process.pid, SIGTERM);
            case Kind::kMarkAll:
                for (const std::string& directory : paths_) mark_drive_new(directory);
                return;
            case Kind::kCreateKeys:
                return core_.on_keys(completed_keys(core_.drives().keys(), host_.seal.has_value(),
                                                    core_.drives().record().value().cluster_id()));
            case Kind::kUseKeys:
                if (host_.has_key_directory() && keys_.adopt(core_.drives().keys())) core_.restart_nodes();
                return;
            case Kind::kAdmit:
                return admit(i, action.label);
            case Kind::kRelabel:
                return send_drive_message(children_[i].process.labels.number(), action.label.to_json());
            case Kind::kGreet:
                return greet();
            case Kind::kLog:
                if (action.field.empty()) return log(action.level, action.text, {{"drive", paths_[i]}});
                return log(action.level, action.text, {{"drive", paths_[i]}, {action.field, action.detail}});
        }
    }

    void spawn(size_t i) {
        try {
            children_[i].process = DriveProcess::start(paths_[i], program_);
        } catch (const std::system_error& why) {
            core_.on_ended(i, why.what());
        }
    }

    void dismiss(size_t i) {
        if (children_[i].process.pid != 0) dismissed_[children_[i].process.pid] = now_us_ + kDriveKillUs;
        children_[i] = {};
    }

    void greet() {
        greeter_ = ErrandProcess::start([this] {
            Json::Value answers(Json::arrayValue);
            for (const HostGreeting& greeting : greet_hosts(host_.seal.value(), host_.other_hosts))
                answers.append(greeting.to_json());
            return json_line(answers);
        });
    }

    // The nodes replace the keys in a rotation, and a cleaner of temporary files may delete them.
    void look_at_keys() {
        next_key_look_us_ = now_us_ + kKeyLookUs;
        if (!host_.has_key_directory() || core_.drives().keys().is_empty()) return;
        try {
            if (keys_.adopt(core_.drives().keys())) core_.restart_nodes();
            core_.on_keys(keys_.read(0));
            if (host_.seal && !exists(keys_.certificate().path)) prepare_admissions();
        } catch (const std::runtime_error& why) {
            log(LogLevel::kDebug, "Cannot read the keys now", {{"error", why.what()}});
        }
    }

    // Gives every drive's node an address, and its name in the host's certificate.
    void prepare_admissions() {
        const HostRecord& record = core_.drives().record().value();
        const HostPort& first = host_.wishes.first_address;
        std::vector<std::string> names;
        std::erase_if(addresses_, [&record](const auto& node) { return record.retired.contains(node.first); });
        for (const uint32_t number : record.active()) {
            names.push_back(record.node_id(number));
            if (!addresses_.contains(number))
                addresses_[number] =
                    first.port == 0 ? reserve_loopback_port(&reservations_) : address_of_drive(first, number);
        }
        const std::optional<HostCertificate> certificate = host_.certificate(keys_);
        if (!certificate || names.empty()) return;
        names.push_back(first.host);
        try {
            certificate->extend(names);
        } catch (const std::runtime_error& why) {  // The present one may do.
            log(LogLevel::kError, "Cannot renew the host's certificate", {{"error", why.what()}});
        }
    }

    void admit(size_t i, const DriveLabel& label) {
        const DriveProcess& process = children_[i].process;
        send_drive_message(process.link.number(), Admission{label, addresses_, core_.drives().news()}.to_json());
        log(LogLevel::kInfo, "Starting a node", {{"drive", paths_[i]}, {"id", label.node_id()}, {"pid", process.pid}});
    }

    // --- Connections

    void pass_connections(size_t index) {
        Port& port = ports_[index];
        for (int passed = 0; passed < kPassesPerTurn; ++passed) {
            if (!port.waiting.open())
                port.waiting = FileDescriptor(next_connection(port.socket.number(), nullptr, nullptr));
            if (!port.waiting.open()) return;
            if (is_unavailable_) {
                waiting_.add(std::move(port.waiting), now_us_);
            } else if (!pass_to_fittest(index)) {
                return;
            }
            port.waiting = FileDescriptor();
        }
    }

    // Connections to the first port go to all nodes in turn, and those to another port to one node.
    bool pass_to_fittest(size_t index) {
        Port& port = ports_[index];
        for (const size_t i : core_.fittest(port.next_drive)) {
            if (!pass_connection(children_[i].process.channels[index].number(), port.waiting.number())) continue;
            port.next_drive = index == 0 ? i + 1 : i;
            return true;
        }
        return false;
    }

    void serve_waiting() {
        WaitingPort::AnswerGreeting answer;
        if (host_.seal) {
            answer = [this](std::string_view request) {
                return answer_greeting(host_.seal.value(), request, core_.drives().own_greeting());
            };
        }
        // The paths and the other hosts are in the log, and not for clients that have not authenticated.
        waiting_.serve(
            "This server is waiting for its drives or for its other hosts, or has left its cluster. Its log says "
            "which.",
            answer, now_us_);
    }

    const DrivesHost& host_;
    const std::vector<std::string>& paths_;
    const SystemClock clock_{};
    const ServiceNotifier notifier_;
    Logger logger_;
    SupervisorCore core_;
    DriveProgram program_;
    KeyDirectory keys_{""};
    std::vector<Child> children_;
    std::vector<Port> ports_;
    WaitingPort waiting_;
    bool is_unavailable_ = false;             // As of the last decision.
    std::map<uint32_t, HostPort> addresses_;  // Of the nodes, by their numbers.
    std::vector<FileDescriptor> reservations_;
    ErrandProcess greeter_;
    std::string greeted_;  // Its output so far.
    FileDescriptor signals_;
    std::map<pid_t, uint64_t> dismissed_;  // Children whose link is closed, and when to kill them.
    uint64_t clock_us_ = clock_.monotonic_us();
    uint64_t now_us_ = 0;  // Since the start, without pauses.
    uint64_t next_decision_us_ = 0;
    uint64_t next_key_look_us_ = 0;
    int stop_signals_ = 0;
    bool has_news_ = false;  // Since the last decision. A client's connection is none.
    bool has_notified_ = false;
};

}  // namespace

void supervise_drives(const DrivesHost& host) {
    DriveSupervisor(host).run();
}

HostPort reserve_loopback_port(std::vector<FileDescriptor>* reservations) {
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
    return {"127.0.0.1", ntohs(address.sin_port)};
}

}  // namespace sandstore
