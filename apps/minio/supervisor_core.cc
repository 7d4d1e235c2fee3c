#include "apps/minio/supervisor_core.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "runtime/text.h"

namespace sandstore {
namespace {

using ActionKind = SupervisorAction::Kind;

constexpr uint64_t kDriveLateUs = 1'500'000;   // Without a heartbeat for so long, a node gets no connections,
constexpr uint64_t kDriveHungUs = 10'000'000;  // and for so long, it is stopped.
constexpr uint64_t kDriveRestartUs = 1'000'000;
constexpr uint32_t kDriveBackoffStepsMax = 4;
constexpr uint32_t kFailedStartsMax = 3;         // The nodes of a killed supervisor may still hold their drives.
constexpr uint64_t kAllLabelsUs = 1'000'000;     // For every drive's label, before a majority decides.
constexpr uint64_t kOpenPortsUs = 5'000'000;     // For all nodes to become ready.
constexpr uint64_t kQuietStartUs = 60'000'000;   // For the nodes of a restarted host to catch up.
constexpr uint64_t kGreetAgainUs = 250'000;      // While the host cannot start without the others,
constexpr uint64_t kGreetUnreadyUs = 5'000'000;  // and while no node is ready, as after a missed key rotation.

}  // namespace

SupervisorCore::SupervisorCore(HostWishes wishes)
    : paths_(wishes.paths),
      is_listed_(wishes.form == HostWishes::Form::kListed),
      set_(std::move(wishes)),
      drives_(paths_.size()) {}

// --- Events

void SupervisorCore::on_contents(size_t drive, DriveContents contents) {
    if (drives_[drive].step != Step::kInspecting) return;  // It was sent before the admission arrived.
    drives_[drive].heard_us = now_us_;
    set_.note(drive, std::move(contents));
}

void SupervisorCore::on_heartbeat(size_t i, const DriveHeartbeat& heartbeat) {
    Drive& drive = drives_[i];
    if (drive.step == Step::kEnded || drive.step == Step::kInspecting) return;
    if (drive.step == Step::kStarting) drive.step = Step::kRunning;
    set_.confirm(i);
    drive.heard_us = now_us_;
    drive.is_ready = heartbeat.is_ready;
    drive.has_hung_disk = heartbeat.has_hung_disk;
    drive.is_drained = heartbeat.is_drained;
    if (!std::exchange(drive.is_removed, heartbeat.is_removed) && drive.is_removed)
        actions_.push_back({.drive = i, .text = "The cluster has removed the drive's node"});
    if (heartbeat.news && heartbeat.news_index >= news_index_) {
        news_index_ = heartbeat.news_index;
        set_.note_members(*heartbeat.news);
    }
    if (!drive.is_ready || drive.step != Step::kRunning) return;
    has_served_ = true;
    served_us_ = now_us_;
    drive.failures = 0;
    set_problem(i, "");
}

void SupervisorCore::on_ended(size_t drive, const std::string& how) {
    const bool was_stopped = drives_[drive].step == Step::kStopping;
    reset(drive);
    if (was_stopped) {
        drives_[drive].failures = 0;
        drives_[drive].heard_us = now_us_;
    } else {
        set_problem(drive, how);
    }
}

void SupervisorCore::on_greetings(std::vector<HostGreeting> greetings) {
    greeted_us_ = now_us_;
    set_.note_greetings(std::move(greetings));
}

void SupervisorCore::restart_nodes() {
    for (size_t i = 0; i < drives_.size(); ++i) stop(i);
}

// --- Decisions

std::vector<SupervisorAction> SupervisorCore::decide() {
    check_failures();
    for (size_t i = 0; i < drives_.size(); ++i) supervise(i);
    if (set_.decide(now_us_ >= kAllLabelsUs)) add(ActionKind::kMarkAll);
    if (set_.must_create_keys()) {
        add(ActionKind::kCreateKeys);
    } else if (set_.keys().is_newer_than(used_keys_)) {
        // In a turn of its own, so that the nodes that it restarts do not include one that gets these keys.
        used_keys_ = set_.keys();
        add(ActionKind::kUseKeys);
    } else {
        // New drives come first, because the others' labels and addresses must include them.
        for (const bool wants_label : {false, true}) {
            for (size_t i = 0; i < drives_.size(); ++i) {
                if (drives_[i].step == Step::kInspecting && set_.has_label(i) == wants_label) admit(i);
            }
        }
        for (SupervisorAction& action : actions_) {
            if (action.kind != ActionKind::kAdmit) continue;
            action.label = set_.take_new_label(action.drive).value_or(action.label);
            drives_[action.drive].label = action.label;
        }
        for (size_t i = 0; i < drives_.size(); ++i) follow_record(i);
    }
    greet_if_due();
    open_if_due();
    return std::exchange(actions_, {});
}

void SupervisorCore::add(ActionKind kind, size_t drive, DriveLabel label) {
    actions_.push_back({kind, drive, std::move(label)});
}

void SupervisorCore::set_problem(size_t drive, const std::string& problem) {
    drives_[drive].quiet_until_us = 0;
    if (std::exchange(drives_[drive].problem, problem) == problem) return;
    if (problem.empty() || set_.is_retired(drive)) {
        actions_.push_back({.drive = drive, .text = problem.empty() ? "The drive is online" : "The drive is retired"});
    } else {
        actions_.push_back(
            {ActionKind::kLog, drive, {}, LogLevel::kWarning, "The drive is offline", "reason", problem});
    }
}

void SupervisorCore::reset(size_t i) {
    Drive& drive = drives_[i];
    drive.step = Step::kEnded;
    drive.is_ready = drive.has_hung_disk = drive.is_drained = drive.is_removed = false;
    drive.heard_us = now_us_ + (kDriveRestartUs << std::min(drive.failures++, kDriveBackoffStepsMax));
    set_.forget(i);
}

// A node that is still starting may not handle signals yet, and has no requests to finish.
void SupervisorCore::stop(size_t i) {
    Drive& drive = drives_[i];
    if (drive.step != Step::kRunning && drive.step != Step::kStarting) return;
    const bool is_running = std::exchange(drive.step, Step::kStopping) == Step::kRunning;
    drive.problem = "its node is restarting";
    add(is_running ? ActionKind::kStop : ActionKind::kDismiss, i);
    if (!is_running) on_ended(i, "");
}

void SupervisorCore::supervise(size_t i) {
    Drive& drive = drives_[i];
    if (drive.step == Step::kEnded) {
        if (now_us_ < drive.heard_us) return;
        drive.step = Step::kInspecting;
        drive.heard_us = now_us_;
        return add(ActionKind::kSpawn, i);
    }
    if (!is_hung(i)) return;
    set_problem(i, "it is not responding");
    if (drive.step == Step::kInspecting) return set_.forget(i);
    // If the cluster is unwell, the cause is not this drive, and the cluster may need it. On one of several hosts, any
    // node that is ready shows that the cluster has a majority.
    const std::optional<HostRecord>& record = set_.record();
    const bool is_cluster_well = ready_nodes() > (record && record->is_shared ? 0 : drives_in_use() / 2);
    // A process that cannot end keeps its drive locked, so its successors exit instead of piling up.
    if (drive.step == Step::kStopping || (drive.step == Step::kRunning && is_cluster_well)) {
        add(ActionKind::kDismiss, i);
        reset(i);
    }
}

void SupervisorCore::check_failures() const {
    const auto failing = std::ranges::count_if(drives_, [](const Drive& d) { return d.failures >= kFailedStartsMax; });
    const auto tried = std::ranges::count_if(drives_, [](const Drive& d) { return d.label || d.failures > 0; });
    if (!has_served_ && failing > tried / 2)
        throw std::runtime_error("most nodes cannot start; their errors are above");
}

void SupervisorCore::admit(size_t i) {
    Drive& drive = drives_[i];
    std::string reason;
    const bool is_restart = set_.has_label(i) && !drive.label && drive.failures == 0;
    const std::optional<DriveLabel> label = set_.admit(i, &reason);
    if (!reason.empty()) set_problem(i, reason);
    if (!label) return;
    add(ActionKind::kAdmit, i, *label);
    // Otherwise every rolling restart raises a critical problem, with the advice to replace a drive.
    if (is_restart && label->record.is_shared) drive.quiet_until_us = now_us_ + kQuietStartUs;
    drive.label = label;
    drive.step = Step::kStarting;
    drive.problem = "its node is starting or catching up";
    if (!first_admission_us_) served_us_ = first_admission_us_.emplace(now_us_);
    if (const std::string other = set_.shared_file_system(i); !other.empty()) {
        actions_.push_back({ActionKind::kLog,
                            i,
                            {},
                            LogLevel::kWarning,
                            "Two drives are on one file system, and would fail together",
                            "other",
                            other});
    }
}

void SupervisorCore::follow_record(size_t i) {
    Drive& drive = drives_[i];
    if (drive.step != Step::kEnded) drive.is_retired = set_.is_retired(i);
    if (drive.step != Step::kRunning && drive.step != Step::kInspecting) return;
    const std::optional<HostRecord>& record = set_.record();
    // The first new drive of a server of release 0.6 gives all its nodes a --host.
    const bool lacks_host = record && drive.label && drive.label->record.host != record->host;
    if (drive.step == Step::kRunning && (drive.is_retired || lacks_host)) return stop(i);
    if (const std::optional<DriveLabel> label = set_.take_new_label(i)) add(ActionKind::kRelabel, i, *label);
}

void SupervisorCore::greet_if_due() {
    if (!is_listed_ || !greeted_us_) return;
    const bool is_shut_out = first_admission_us_ && now_us_ >= std::max(served_us_, *greeted_us_) + kGreetUnreadyUs;
    if (!is_shut_out && !(set_.needs_greetings() && (*greeted_us_ == 0 || now_us_ >= *greeted_us_ + kGreetAgainUs)))
        return;
    greeted_us_.reset();
    add(ActionKind::kGreet);
}

void SupervisorCore::open_if_due() {
    if (is_open_ || !first_admission_us_) return;
    // A new cluster becomes ready only after the other hosts have asked this one for its keys.
    const bool is_asked = is_listed_ && set_.news().forming != 0 &&
                          std::ranges::count(drives_, Step::kRunning, &Drive::step) == std::ssize(drives_);
    is_open_ = is_asked || ready_nodes() == drives_in_use() || now_us_ > *first_admission_us_ + kOpenPortsUs;
}

// --- What follows for clients and for health

bool SupervisorCore::is_hung(size_t drive) const {
    return drives_[drive].has_hung_disk || now_us_ > drives_[drive].heard_us + kDriveHungUs;
}

SupervisorCore::Fitness SupervisorCore::fitness(const Drive& drive) const {
    if (drive.step != Step::kRunning || drive.is_removed) return Fitness::kNone;
    if (now_us_ > drive.heard_us + kDriveLateUs) return Fitness::kLate;
    return drive.is_ready ? Fitness::kReady : Fitness::kResponsive;
}

size_t SupervisorCore::ready_nodes() const {
    return std::ranges::count_if(drives_, [this](const Drive& drive) { return fitness(drive) == Fitness::kReady; });
}

size_t SupervisorCore::drives_in_use() const {
    return std::ranges::count(drives_, false, &Drive::is_retired);
}

bool SupervisorCore::is_unavailable() const {
    const auto may_serve = [](const Drive& drive) {
        return !drive.is_retired && !drive.is_removed && drive.step != Step::kInspecting && drive.step != Step::kEnded;
    };
    return std::ranges::none_of(drives_, may_serve) && (now_us_ > kOpenPortsUs || set_.needs_greetings());
}

std::vector<size_t> SupervisorCore::fittest(size_t first) const {
    Fitness best = Fitness::kLate;
    for (const Drive& drive : drives_) best = std::max(best, fitness(drive));
    std::vector<size_t> chosen;
    for (size_t step = 0; step < drives_.size(); ++step) {
        if (const size_t i = (first + step) % drives_.size(); fitness(drives_[i]) == best) chosen.push_back(i);
    }
    return chosen;
}

std::map<std::string, SupervisorCore::Offline> SupervisorCore::offline() const {
    // While every member has its drive, a further directory is a spare, or belonged to a drive that was retired.
    const bool lacks_drive = !set_.numbers_without_node().empty();
    std::map<std::string, Offline> found;
    for (size_t i = 0; i < drives_.size(); ++i) {
        const Drive& drive = drives_[i];
        const bool has_node = drive.step == Step::kStarting || drive.step == Step::kRunning;
        if (drive.problem.empty() || drive.is_retired || drive.is_removed) continue;
        if (has_node && now_us_ < drive.quiet_until_us) continue;
        if (has_node || lacks_drive || set_.is_marked_new(i))
            found[paths_[i]] = {drive.problem, drive.label ? drive.label->node_id() : ""};
    }
    return found;
}

}  // namespace sandstore
