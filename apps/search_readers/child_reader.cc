#include "apps/search_readers/child_reader.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <stdexcept>
#include <string_view>
#include <system_error>
#include <utility>

#include "apps/common/document_readers.h"
#include "apps/search_readers/reader_process.h"
#include "runtime/async/scope_exit.h"
#include "runtime/disk/disk_files.h"
#include "runtime/node_memory.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kReaderMemoryBytesMin = uint64_t{64} << 20;  // Between these, a quarter of the node's limit.
constexpr uint64_t kReaderMemoryBytesMax = uint64_t{256} << 20;
constexpr int kReaderPollMs = 100;
constexpr size_t kReaderErrorBytesMax = 200;

[[noreturn]] void fail_to_start_reader(int error) {
    throw std::system_error(error, std::generic_category(), "cannot start a document reader");
}

FileDescriptor memory_file_of(const Payload& document) {
    FileDescriptor file(memfd_create("document", MFD_CLOEXEC));
    if (!file.open()) fail_to_start_reader(errno);
    const Payload flat = document.flat();
    const std::string_view bytes = flat.flat_view();
    for (size_t at = 0; at < bytes.size();) {
        const ssize_t written = pwrite(file.number(), bytes.data() + at, bytes.size() - at, static_cast<off_t>(at));
        if (written < 0) fail_to_start_reader(errno);
        at += written;
    }
    return file;
}

pid_t spawn_reader(std::vector<std::string> reader, const FileDescriptor& input, const FileDescriptor& output) {
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attributes);
    const ScopeExit release([&] {
        posix_spawn_file_actions_destroy(&actions);
        posix_spawnattr_destroy(&attributes);
    });
    sigset_t signals;
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    sigfillset(&signals);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    for (const int error : {posix_spawn_file_actions_adddup2(&actions, input.number(), STDIN_FILENO),
                            posix_spawn_file_actions_adddup2(&actions, output.number(), STDOUT_FILENO),
                            posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO),
                            posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0)}) {
        if (error != 0) fail_to_start_reader(error);
    }
    std::string name(kReaderProcessName);
    std::string memory = str_cat(std::clamp(node_memory().limit() / 4, kReaderMemoryBytesMin, kReaderMemoryBytesMax));
    std::vector<char*> arguments = {name.data(), memory.data()};
    for (std::string& word : reader) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    const std::array<char*, 1> environment = {nullptr};
    pid_t child = 0;
    const int error =
        posix_spawn(&child, "/proc/self/exe", &actions, &attributes, arguments.data(), environment.data());
    if (error != 0) fail_to_start_reader(error);
    return child;
}

ReaderOutput::End end_of_reader(int status, std::string_view output) {
    if (WIFEXITED(status) && WEXITSTATUS(status) == kReaderCannotStart) {
        const std::string why(output.empty() ? "a shared library is missing" : output.substr(0, kReaderErrorBytesMax));
        throw std::runtime_error("cannot start a document reader: " + one_line(why));
    }
    const int signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    if (signal == SIGKILL || signal == SIGTERM || signal == SIGINT || signal == SIGHUP)
        throw std::runtime_error(
            str_cat("its reader was killed by signal ", signal, "; is the machine out of memory?"));
    if (signal == SIGXCPU || (signal == 0 && WEXITSTATUS(status) == kReaderOutOfMemory))
        return ReaderOutput::End::kOverLimit;
    return status == 0 ? ReaderOutput::End::kDone : ReaderOutput::End::kFailed;
}

}  // namespace

ReaderOutput run_child_reader(std::vector<std::string> reader, const Payload& document, size_t bytes_max,
                              const std::function<bool()>& must_stop) {
    std::array<int, 2> ends = {};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) fail_to_start_reader(errno);
    const FileDescriptor from_child(ends[0]);
    pid_t child = 0;
    {
        const FileDescriptor to_node(ends[1]);
        child = spawn_reader(std::move(reader), memory_file_of(document), to_node);
    }
    ReaderOutput output;
    std::string buffer(64 << 10, '\0');
    int status = 0;
    // A process that has closed its output may still run, so it is polled for too.
    for (bool is_open = true; output.bytes.size() <= bytes_max && !must_stop();) {
        if (!is_open && waitpid(child, &status, WNOHANG) == child) {
            output.end = end_of_reader(status, output.bytes);
            return output;
        }
        pollfd readable = {from_child.number(), POLLIN, 0};
        if (poll(&readable, is_open ? 1 : 0, is_open ? kReaderPollMs : 1) <= 0) continue;
        const ssize_t length = read(from_child.number(), buffer.data(), buffer.size());
        if (length > 0) output.bytes.append(buffer, 0, length);
        is_open = length != 0;
    }
    kill(child, SIGKILL);
    TEMP_FAILURE_RETRY(waitpid(child, &status, 0));
    output.end = ReaderOutput::End::kOverLimit;
    return output;
}

}  // namespace sandstore
