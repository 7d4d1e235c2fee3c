#include "apps/terminal/standard_streams.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>

namespace sandstore {

namespace {

void end_if_output_is_closed(int number) {
    const int saved_errno = errno;
    std::array<pollfd, 2> outputs = {{{STDOUT_FILENO, 0, 0}, {STDERR_FILENO, 0, 0}}};
    if (poll(outputs.data(), outputs.size(), 0) > 0) {  // Without events to wait for, only errors and hang-ups count.
        std::signal(number, SIG_DFL);
        std::raise(number);
    }
    errno = saved_errno;
}

}  // namespace

void open_standard_streams() {
    if (std::signal(SIGPIPE, end_if_output_is_closed) == SIG_IGN) std::signal(SIGPIPE, SIG_IGN);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        // The lowest free descriptor is the one that is asked for.
        if (fcntl(stream, F_GETFD) < 0 && ::open("/dev/null", O_RDWR) != stream) _exit(1);
    }
}

int finish_output(const char* program, int status) {
    const bool failed_before = std::ferror(stdout) != 0;
    errno = 0;
    if (std::fflush(stdout) == 0 && !failed_before) return status;
    std::fprintf(stderr, "%s: cannot write to standard output%s%s\n", program, errno == 0 ? "" : ": ",
                 errno == 0 ? "" : std::strerror(errno));
    return status == 0 ? 1 : status;
}

}  // namespace sandstore
