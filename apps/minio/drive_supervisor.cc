#include "apps/minio/drive_supervisor.h"

#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <map>

#include "apps/gateways/drive_link.h"
#include "apps/minio/drive_set.h"
#include "apps/node/service_notifier.h"
#include "net/listener.h"
#include "net/passed_connections.h"
#include "runtime/descriptors.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"

namespace sandstore {
namespace {

constexpr int kSupervisorTickMs = 250;
constexpr int kPassAgainMs = 10;
constexpr int kPassesPerTurn = 64;
constexpr uint64_t kDriveLateUs = 1'500'000;   // Without a heartbeat for so long, a node gets no connections,
constexpr uint64_t kDriveHungUs = 10'000'000;  // and for so long, it is stopped.
constexpr uint64_t kDriveKillUs = 500'000;     // For such a node to shut down its sockets.
constexpr uint64_t kDriveRestartUs = 1'000'000;
constexpr uint32_t kDriveBackoffStepsMax = 4;
constexpr uint32_t kFailedStartsMax = 3;        // The nodes of a killed supervisor may still hold their drives.
constexpr uint64_t kOpenPortsUs = 5'000'000;    // For all nodes to become ready.
constexpr uint64_t kDriveDrainUs = 20'000'000;  // For requests in progress,
constexpr uint64_t kDriveExitUs = 8'000'000;    // and then for the nodes to exit.

class DriveSupervisor {
 public:
    explicit DriveSupervisor(const SupervisorOptions& options)
        : options_(options),
          logger_(options.log),
          set_(options.drives, options.has_default_credentials),
          drives_(options.drives.size()) {
        raise_descriptor_limit();
        for (const std::string& address : options.addresses) {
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
    }

    void run() {
        while (stop_signals_ == 0) {
            for (size_t i = 0; i < drives_.size(); ++i) supervise(i);
            wait_for_events();
            admit_drives();
            // Clients keep their connections, so the first node to be ready must not get them all.
            is_open_ = is_open_ || ready_nodes() == drives_.size() || now_us_ > kOpenPortsUs;
            if (is_open_ && !has_notified_) has_notified_ = notifier_.send("READY=1");
            for (size_t port = 0; is_open_ && port < ports_.size(); ++port) pass_connections(port);
        }
        // A request needs several nodes, so none stops before all have finished theirs.
        ports_.clear();
        await_all(kDriveDrainUs, [this](const Drive& drive) {
            return drive.step != Step::kRunning || drive.is_drained || is_hung(drive);
        });
        signal_nodes(SIGTERM);
        await_all(kDriveExitUs, [this](const Drive& drive) { return drive.step != Step::kRunning || is_hung(drive); });
        for (size_t i = 0; i < drives_.size(); ++i) dismiss(i);
        await_all(2 * kDriveKillUs, [this](const Drive&) { return dismissed_.empty(); });
    }

 private:
    enum class Step { kEnded, kInspecting, kStarting, kRunning };
    enum class Fitness { kNone, kLate, kResponsive, kReady };
    struct Drive {
        DriveProcess process;
        Step step = Step::kEnded;
        uint64_t heard_us = 0;  // With kEnded: when to start again.
        uint32_t failures = 0;  // Since its node was last ready.
        bool is_ready = false;
        bool has_hung_disk = false;
        bool is_drained = false;
        bool awaits_reload = false;                        // SIGHUP came while its node was starting.
        std::string problem = "it has not responded yet";  // Why it is offline. It lasts until its node is ready.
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

    void set_problem(size_t i, const std::string& problem) {
        if (std::exchange(drives_[i].problem, problem) == problem || stop_signals_ > 0) return;
        if (problem.empty()) return log(LogLevel::kInfo, "The drive is online", {{"drive", options_.drives[i]}});
        log(LogLevel::kWarning, "The drive is offline", {{"drive", options_.drives[i]}, {"reason", problem}});
    }

    Fitness fitness(const Drive& drive) const {
        if (drive.step != Step::kRunning) return Fitness::kNone;
        if (now_us_ > drive.heard_us + kDriveLateUs) return Fitness::kLate;
        return drive.is_ready ? Fitness::kReady : Fitness::kResponsive;
    }

    bool is_hung(const Drive& drive) const { return drive.has_hung_disk || now_us_ > drive.heard_us + kDriveHungUs; }

    size_t ready_nodes() const {
        return std::ranges::count_if(drives_, [this](const Drive& drive) { return fitness(drive) == Fitness::kReady; });
    }

    // --- Events

    void wait_for_events() {
        std::vector<pollfd> watched = {{signals_.number(), POLLIN, 0}};
        for (const Drive& drive : drives_) watched.push_back({drive.process.link.number(), POLLIN, 0});
        int timeout_ms = kSupervisorTickMs;
        for (const Port& port : ports_) {
            if (port.waiting.open()) timeout_ms = kPassAgainMs;
            if (is_open_ && !port.waiting.open()) watched.push_back({port.socket.number(), POLLIN, 0});
        }
        ::poll(watched.data(), watched.size(), timeout_ms);
        // A pause of the whole container or machine does not count against the nodes.
        const uint64_t before_us = std::exchange(clock_us_, clock_.monotonic_us());
        now_us_ += std::min(clock_us_ - before_us, uint64_t{2'000} * kSupervisorTickMs);
        for (size_t i = 0; i < drives_.size(); ++i) {
            if (watched[i + 1].revents != 0) read_link(i);
            if ((watched[i + 1].revents & POLLHUP) != 0) drives_[i].process.link = FileDescriptor();
        }
        if (watched[0].revents != 0) read_signals();
        std::erase_if(dismissed_, [this](const auto& child) {
            return now_us_ >= child.second && ::kill(child.first, SIGKILL) == 0;
        });
    }

    void await_all(uint64_t limit_us, const std::function<bool(const Drive&)>& is_done) {
        const uint64_t until_us = now_us_ + limit_us;
        while (stop_signals_ < 2 && now_us_ < until_us && !std::ranges::all_of(drives_, is_done)) wait_for_events();
    }

    void read_signals() {
        for (signalfd_siginfo info{}; ::read(signals_.number(), &info, sizeof(info)) > 0;) {
            const auto number = static_cast<int>(info.ssi_signo);
            if (number == SIGHUP || number == SIGUSR1) signal_nodes(number);
            for (Drive& drive : drives_) drive.awaits_reload |= number == SIGHUP && drive.step == Step::kStarting;
            if (number != SIGTERM && number != SIGINT) continue;
            ++stop_signals_;
            for (const Drive& drive : drives_) instruct(drive);
        }
        int status = 0;
        for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG)) > 0;) {
            for (size_t i = 0; i < drives_.size(); ++i) {
                if (drives_[i].process.pid != pid) continue;
                dismiss(i);
                set_problem(i, WIFSIGNALED(status) ? str_cat("its node ended on signal ", WTERMSIG(status))
                                                   : str_cat("its node exited with status ", WEXITSTATUS(status)));
            }
            dismissed_.erase(pid);
        }
    }

    void signal_nodes(int number) const {
        for (const Drive& drive : drives_) {
            if (drive.step == Step::kRunning) ::kill(drive.process.pid, number);
        }
    }

    void read_link(size_t i) {
        Drive& drive = drives_[i];
        while (const std::optional<Json::Value> message = receive_drive_message(drive.process.link.number())) {
            drive.heard_us = now_us_;
            if (drive.step == Step::kInspecting) set_.note(i, DriveContents::from_json(*message));
            if (!message->isMember("ready")) continue;
            drive.step = Step::kRunning;
            if (std::exchange(drive.awaits_reload, false)) ::kill(drive.process.pid, SIGHUP);
            drive.is_ready = (*message)["ready"].asBool();
            drive.has_hung_disk = (*message)["hung"].asBool();
            drive.is_drained = (*message)["drained"].asBool();
            if (drive.is_ready) {
                has_served_ = true;
                drive.failures = 0;
                set_problem(i, "");
            }
            instruct(drive);
        }
    }

    void instruct(const Drive& drive) const {
        Json::Value message;
        if (stop_signals_ > 0) message["drain"] = true;
        for (size_t i = 0; i < drives_.size(); ++i) {
            if (drives_[i].problem.empty()) continue;
            message["offline"][escape_invalid_utf8(options_.drives[i])] = escape_invalid_utf8(drives_[i].problem);
        }
        if (drive.step == Step::kRunning && !message.isNull()) send_drive_message(drive.process.link.number(), message);
    }

    // --- Processes

    void supervise(size_t i) {
        Drive& drive = drives_[i];
        if (drive.step == Step::kEnded) {
            if (now_us_ >= drive.heard_us) start(i);
            return;
        }
        if (!is_hung(drive)) return;
        set_problem(i, "it is not responding");
        if (drive.step == Step::kInspecting) set_.forget(i);
        // If most nodes are unwell, the cause is not this drive, and the server may need it.
        if (drive.step == Step::kRunning && ready_nodes() > drives_.size() / 2) dismiss(i);
    }

    void start(size_t i) {
        const auto keeps_failing = [](const Drive& drive) { return drive.failures >= kFailedStartsMax; };
        if (!has_served_ && static_cast<size_t>(std::ranges::count_if(drives_, keeps_failing)) > drives_.size() / 2)
            throw std::runtime_error("most nodes cannot start; their errors are above");
        try {
            drives_[i].process = DriveProcess::start(options_.drives[i], options_.addresses, options_.run);
            drives_[i].step = Step::kInspecting;
            drives_[i].heard_us = now_us_;
        } catch (const std::system_error& why) {
            dismiss(i);
            set_problem(i, why.what());
        }
    }

    // A process that cannot end keeps its drive locked, so its successors exit instead of piling up.
    void dismiss(size_t i) {
        Drive& drive = drives_[i];
        if (drive.process.pid != 0) dismissed_[drive.process.pid] = now_us_ + kDriveKillUs;
        drive.process = DriveProcess();
        drive.step = Step::kEnded;
        drive.has_hung_disk = false;
        drive.heard_us = now_us_ + (kDriveRestartUs << std::min(drive.failures++, kDriveBackoffStepsMax));
        set_.forget(i);
    }

    void admit_drives() {
        if (std::ranges::count(drives_, Step::kInspecting, &Drive::step) == 0) return;
        if (!set_.identify()) {
            if (!set_.is_new()) return;
            // With all marks before the first label, an interrupted creation resumes at the next start.
            for (const std::string& directory : options_.drives) mark_drive_new(directory);
            set_.create();
        }
        for (size_t i = 0; i < drives_.size(); ++i) {
            if (drives_[i].step == Step::kInspecting) admit(i);
        }
    }

    void admit(size_t i) {
        Drive& drive = drives_[i];
        std::string reason;
        const std::optional<DriveContents> admitted = set_.admit(i, &reason);
        if (!reason.empty()) set_problem(i, reason);
        if (!admitted) return;
        send_drive_message(drive.process.link.number(), admitted->to_json());
        drive.step = Step::kStarting;
        drive.problem = "its node is starting or catching up";
        log(LogLevel::kInfo, "Starting a node",
            {{"drive", options_.drives[i]}, {"id", node_of_drive(admitted->label.number)}, {"pid", drive.process.pid}});
        if (const std::string other = set_.shared_file_system(i); !other.empty()) {
            log(LogLevel::kWarning, "Two drives are on one file system, and would fail together",
                {{"drive", options_.drives[i]}, {"other", other}});
        }
    }

    // --- Connections

    void pass_connections(size_t index) {
        Port& port = ports_[index];
        for (int passed = 0; passed < kPassesPerTurn; ++passed) {
            if (!port.waiting.open())
                port.waiting = FileDescriptor(next_connection(port.socket.number(), nullptr, nullptr));
            if (!port.waiting.open() || !pass_to_fittest(index)) return;
            port.waiting = FileDescriptor();
        }
    }

    bool pass_to_fittest(size_t index) {
        Port& port = ports_[index];
        Fitness best = Fitness::kLate;
        for (const Drive& drive : drives_) best = std::max(best, fitness(drive));
        for (size_t step = 0; step < drives_.size(); ++step) {
            const size_t i = (port.next_drive + step) % drives_.size();
            if (fitness(drives_[i]) != best) continue;
            if (!pass_connection(drives_[i].process.channels[index].number(), port.waiting.number())) continue;
            port.next_drive = index == 0 ? i + 1 : i;
            return true;
        }
        return false;
    }

    const SupervisorOptions& options_;
    const SystemClock clock_{};
    const ServiceNotifier notifier_;
    Logger logger_;
    DriveSet set_;
    std::vector<Drive> drives_;
    std::vector<Port> ports_;
    FileDescriptor signals_;
    std::map<pid_t, uint64_t> dismissed_;  // Children whose link is closed, and when to kill them.
    uint64_t clock_us_ = clock_.monotonic_us();
    uint64_t now_us_ = 0;  // Since the start, without pauses.
    int stop_signals_ = 0;
    bool is_open_ = false;
    bool has_notified_ = false;
    bool has_served_ = false;
};

}  // namespace

void supervise_drives(const SupervisorOptions& options) {
    DriveSupervisor(options).run();
}

}  // namespace sandstore
