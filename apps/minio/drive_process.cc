#include "apps/minio/drive_process.h"

#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "apps/common/files.h"
#include "apps/gateways/drive_link.h"
#include "apps/gateways/minio_mode.h"
#include "net/passed_connections.h"
#include "runtime/one_line.h"

namespace sandstore {
namespace {

constexpr int kDriveInspectionMs = 1'000;
constexpr int kOrphanLooks = 10;
constexpr int kOrphanLookUs = 5'000;

std::vector<int> descriptors_above_stderr() {
    std::vector<int> found;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored)) {
        if (const int number = std::stoi(entry.path().filename()); number > STDERR_FILENO) found.push_back(number);
    }
    return found;
}

// In a new child, which must not keep the supervisor's ports or another child's link open.
void leave_supervisor(const std::vector<FileDescriptor>& kept) {
    ::setsid();  // Ctrl-C reaches only the supervisor, which stops the nodes in order.
    for (const int descriptor : descriptors_above_stderr()) {
        if (std::ranges::count(kept, descriptor, &FileDescriptor::number) == 0) ::close(descriptor);
    }
}

// A thread that waits for a hung drive outlasts even SIGKILL, and keeps the process's sockets open. So they are shut
// down first, which lets clients and peers turn to other nodes.
void exit_when_closed(int link, pid_t supervisor, const std::function<void()>& on_orphaned) {
    pollfd closed{link, POLLRDHUP, 0};
    while (::poll(&closed, 1, -1) != 1) continue;
    for (const int descriptor : descriptors_above_stderr()) ::shutdown(descriptor, SHUT_RDWR);
    // The kernel closes the sockets of a killed process a moment before it gives its children another parent.
    for (int look = 0; look < kOrphanLooks && ::getppid() == supervisor; ++look) ::usleep(kOrphanLookUs);
    if (::getppid() != supervisor) on_orphaned();
    ::_exit(1);
}

void store_labels(int socket, const std::string& directory) {
    for (pollfd readable{socket, POLLIN, 0}; (readable.revents & POLLHUP) == 0; ::poll(&readable, 1, -1)) {
        const std::optional<DriveLabel> label =
            DriveLabel::from_json(receive_drive_message(socket).value_or(Json::Value()));
        try {
            if (label) relabel_drive(directory, *label);
        } catch (const std::runtime_error& why) {  // The next start of the node tries again.
            std::fprintf(stderr, "sandstore: cannot update a drive's label: %s\n", one_line(why.what()).c_str());
        }
    }
}

Json::Value await_admission(const std::string& directory, const RootSeal* seal, int link) {
    while (true) {
        send_drive_message(link, DriveContents::read(directory, seal).to_json());
        pollfd readable{link, POLLIN, 0};
        ::poll(&readable, 1, kDriveInspectionMs);
        if (std::optional<Json::Value> reply = receive_drive_message(link)) return std::move(*reply);
    }
}

// `ends` has a channel for each address, the socket for labels, and then the link.
int run_drive_process(const std::string& directory, const DriveProgram& program, pid_t supervisor,
                      const std::vector<FileDescriptor>& ends) {
    try {
        leave_supervisor(ends);
        const size_t ports = program.addresses.size();
        for (size_t i = 0; i < ports; ++i) expect_passed_connections(program.addresses[i], ends[i].number());
        const int link = minio_mode().supervisor = ends.back().number();
        minio_mode().drive = directory;
        std::thread(exit_when_closed, link, supervisor, program.on_orphaned).detach();
        std::thread(store_labels, ends[ports].number(), directory).detach();
        sigset_t none;
        sigemptyset(&none);
        pthread_sigmask(SIG_SETMASK, &none, nullptr);
        return program.run(directory, await_admission(directory, program.seal, link));
    } catch (const std::exception& why) {
        std::fprintf(stderr, "sandstore: %s\n", one_line(why.what()).c_str());
        return 1;
    }
}

// Returns the supervisor's end, and adds the child's.
FileDescriptor socket_to_child(int type, std::vector<FileDescriptor>* child_ends) {
    int ends[2];
    if (::socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, ends) != 0)
        throw std::system_error(errno, std::generic_category(), "cannot create a socket pair");
    child_ends->emplace_back(ends[1]);
    return FileDescriptor(ends[0]);
}

pid_t fork_child() {
    std::fflush(nullptr);
    const pid_t pid = ::fork();
    if (pid < 0) throw std::system_error(errno, std::generic_category(), "cannot start a process");
    return pid;
}

}  // namespace

DriveProcess DriveProcess::start(const std::string& directory, const DriveProgram& program) {
    DriveProcess process;
    std::vector<FileDescriptor> child_ends;
    const auto connect = [&child_ends] { return socket_to_child(SOCK_SEQPACKET | SOCK_NONBLOCK, &child_ends); };
    for (size_t i = 0; i < program.addresses.size(); ++i) process.channels.push_back(connect());
    process.labels = connect();
    process.link = connect();
    const pid_t supervisor = ::getpid();
    process.pid = fork_child();
    if (process.pid == 0) std::exit(run_drive_process(directory, program, supervisor, child_ends));
    return process;
}

ErrandProcess ErrandProcess::start(const std::function<std::string()>& work) {
    ErrandProcess process;
    std::vector<FileDescriptor> child_ends;
    process.output = socket_to_child(SOCK_STREAM, &child_ends);
    process.pid = fork_child();
    if (process.pid != 0) return process;
    try {
        leave_supervisor(child_ends);
        ::_exit(write_all(child_ends[0].number(), work()) == 0 ? 0 : 1);
    } catch (const std::exception& why) {
        std::fprintf(stderr, "sandstore: %s\n", one_line(why.what()).c_str());
        ::_exit(1);
    }
}

}  // namespace sandstore
