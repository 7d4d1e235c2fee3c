#include "apps/minio/drive_process.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <thread>

#include "apps/gateways/drive_link.h"
#include "apps/gateways/minio_mode.h"
#include "net/passed_connections.h"
#include "runtime/one_line.h"

namespace sandstore {
namespace {

constexpr int kDriveInspectionMs = 1'000;

std::vector<int> descriptors_above_stderr() {
    std::vector<int> found;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored)) {
        if (const int number = std::stoi(entry.path().filename()); number > STDERR_FILENO) found.push_back(number);
    }
    return found;
}

// A thread that waits for a hung drive outlasts even SIGKILL, and keeps the process's sockets open. So they are shut
// down first, which lets clients and peers turn to other nodes.
void exit_when_closed(int link) {
    pollfd closed{link, POLLRDHUP, 0};
    while (::poll(&closed, 1, -1) != 1) continue;
    for (const int descriptor : descriptors_above_stderr()) ::shutdown(descriptor, SHUT_RDWR);
    ::_exit(1);
}

DriveContents await_admission(const std::string& directory, int link) {
    while (true) {
        send_drive_message(link, DriveContents::read(directory).to_json());
        pollfd readable{link, POLLIN, 0};
        ::poll(&readable, 1, kDriveInspectionMs);
        if (const std::optional<Json::Value> reply = receive_drive_message(link))
            return DriveContents::from_json(*reply);
    }
}

// `ends` has a channel for each address, and then the link.
int run_drive_process(const std::string& directory, const std::vector<std::string>& addresses, const RunDrive& run,
                      const std::vector<FileDescriptor>& ends) {
    try {
        ::setsid();  // Ctrl-C reaches only the supervisor, which stops the nodes in order.
        for (const int descriptor : descriptors_above_stderr()) {
            if (std::ranges::count(ends, descriptor, &FileDescriptor::number) == 0) ::close(descriptor);
        }
        for (size_t i = 0; i < addresses.size(); ++i) expect_passed_connections(addresses[i], ends[i].number());
        const int link = minio_mode().supervisor = ends.back().number();
        std::thread(exit_when_closed, link).detach();
        sigset_t none;
        sigemptyset(&none);
        pthread_sigmask(SIG_SETMASK, &none, nullptr);
        const DriveContents admitted = await_admission(directory, link);
        claim_drive(directory, admitted);
        return run(directory, admitted.label);
    } catch (const std::exception& why) {
        std::fprintf(stderr, "sandstore server: %s\n", one_line(why.what()).c_str());
        return 1;
    }
}

}  // namespace

DriveProcess DriveProcess::start(const std::string& directory, const std::vector<std::string>& addresses,
                                 const RunDrive& run) {
    DriveProcess process;
    std::vector<FileDescriptor> child_ends;
    for (size_t i = 0; i <= addresses.size(); ++i) {
        int ends[2];
        if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
            throw std::system_error(errno, std::generic_category(), "cannot create a socket pair");
        (i < addresses.size() ? process.channels.emplace_back(-1) : process.link) = FileDescriptor(ends[0]);
        child_ends.emplace_back(ends[1]);
    }
    std::fflush(nullptr);
    process.pid = ::fork();
    if (process.pid < 0) throw std::system_error(errno, std::generic_category(), "cannot start a process");
    if (process.pid == 0) std::exit(run_drive_process(directory, addresses, run, child_ends));
    return process;
}

}  // namespace sandstore
