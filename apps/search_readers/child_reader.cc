#include "apps/search_readers/child_reader.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <ctime>
#include <set>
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
constexpr uint64_t kOcrMemoryBytesMin = uint64_t{256} << 20;  // Between these, half of it.
constexpr uint64_t kOcrMemoryBytesMax = uint64_t{1} << 30;
constexpr int kReaderPollMs = 100;
constexpr uint64_t kReaderStallMsMax = 120'000;  // Without any output or use of the CPU.
constexpr int kOcrNiceness = 5;  // More than the node's. On a busy CPU, it gets a third of what another process does.
constexpr size_t kKeptErrorBytesMax = 64 << 10;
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

struct ReaderPipe {
    static ReaderPipe open() {
        std::array<int, 2> ends = {};
        if (pipe2(ends.data(), O_CLOEXEC) != 0) fail_to_start_reader(errno);
        return {FileDescriptor(ends[0]), FileDescriptor(ends[1])};
    }

    FileDescriptor from_child;
    FileDescriptor to_node;
};

uint64_t reader_memory_bytes(bool is_ocr) {
    const uint64_t limit = node_memory().limit();
    return is_ocr ? std::clamp(limit / 2, kOcrMemoryBytesMin, kOcrMemoryBytesMax)
                  : std::clamp(limit / 4, kReaderMemoryBytesMin, kReaderMemoryBytesMax);
}

// It closes the descriptors, which then only the child has.
pid_t spawn_reader(std::vector<std::string> reader, bool is_ocr, FileDescriptor input, FileDescriptor output,
                   FileDescriptor errors) {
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
                            posix_spawn_file_actions_adddup2(&actions, errors.number(), STDERR_FILENO),
                            posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1)}) {
        if (error != 0) fail_to_start_reader(error);
    }
    std::string name(kReaderProcessName);
    std::string memory = str_cat(reader_memory_bytes(is_ocr));
    std::vector<char*> arguments = {name.data(), memory.data()};
    for (std::string& word : reader) arguments.push_back(word.data());
    arguments.push_back(nullptr);
    std::string threads = "OMP_THREAD_LIMIT=1";  // Tesseract would start threads, which the confinement denies.
    const std::array<char*, 2> environment = {threads.data(), nullptr};
    pid_t child = 0;
    const int error =
        posix_spawn(&child, "/proc/self/exe", &actions, &attributes, arguments.data(), environment.data());
    if (error != 0) fail_to_start_reader(error);
    if (is_ocr) setpriority(PRIO_PROCESS, child, getpriority(PRIO_PROCESS, 0) + kOcrNiceness);
    return child;
}

uint64_t cpu_ns_of(pid_t child) {
    clockid_t clock = 0;
    timespec time = {};
    if (clock_getcpuclockid(child, &clock) == 0) clock_gettime(clock, &time);
    return time.tv_sec * uint64_t{1'000'000'000} + time.tv_nsec;
}

// Keeps each message once, whatever numbers it has, so that a frequent one displaces no other.
class ErrorLines {
 public:
    void add(std::string_view bytes) {
        for (const char byte : bytes) {
            if (line_.size() < kReaderErrorBytesMax && byte != '\n' && (byte < '0' || byte > '9')) line_ += byte;
            if (byte != '\n') continue;
            if (text.size() < kKeptErrorBytesMax && seen_.insert(line_).second) str_append(&text, line_, "\n");
            line_.clear();
        }
    }

    std::string text;

 private:
    std::string line_;
    std::set<std::string> seen_;
};

// Other programs have no exit status for it. These are the words of Poppler, libstdc++, Leptonica and the linker.
bool reports_lack_of_memory(std::string_view errors) {
    constexpr std::array<std::string_view, 5> kMessages = {"ut of memory", "bad_alloc", "alloc fail",
                                                           "annot allocate memory", "failed to map segment"};
    return std::ranges::any_of(kMessages,
                               [errors](std::string_view words) { return errors.find(words) != errors.npos; });
}

ReaderOutput::End end_of_reader(int status, std::string_view output, std::string_view errors) {
    if (status != 0 && reports_lack_of_memory(errors)) return ReaderOutput::End::kOverLimit;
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

ReaderOutput run_child_reader(std::vector<std::string> reader, const Payload& document, const ReaderOptions& options) {
    ReaderPipe results = ReaderPipe::open();
    ReaderPipe messages = ReaderPipe::open();
    pid_t child = spawn_reader(std::move(reader), options.is_ocr, memory_file_of(document), std::move(results.to_node),
                               std::move(messages.to_node));
    const ScopeExit stop([&child] {
        if (child == 0) return;
        kill(child, SIGKILL);
        TEMP_FAILURE_RETRY(waitpid(child, nullptr, 0));
    });
    std::array<pollfd, 2> pipes = {
        {{results.from_child.number(), POLLIN, 0}, {messages.from_child.number(), POLLIN, 0}}};
    ReaderOutput output = {.end = ReaderOutput::End::kTooLong};
    ErrorLines errors;
    std::string buffer(64 << 10, '\0');
    uint64_t cpu_ns = 0;
    // The polls are counted, and no clock is read, so that a pause of the whole machine does not count.
    for (uint64_t stalled_ms = 0; output.bytes.size() <= options.bytes_max;) {
        if (options.is_abandoned()) throw std::runtime_error("the document is no longer needed");
        if (stalled_ms > kReaderStallMsMax)
            throw std::runtime_error(str_cat("its reader has not run for ", kReaderStallMsMax / 1000, " s"));
        // A process that has closed its output may still run, so it is polled for too.
        const bool is_open = pipes[0].fd >= 0 || pipes[1].fd >= 0;
        int status = 0;
        rusage usage = {};
        if (!is_open && wait4(child, &status, WNOHANG, &usage) == child) {
            child = 0;
            for (const timeval& time : {usage.ru_utime, usage.ru_stime})
                output.cpu_us += time.tv_sec * uint64_t{1'000'000} + time.tv_usec;
            output.end = end_of_reader(status, output.bytes, errors.text);
            break;
        }
        const int wait_ms = is_open ? kReaderPollMs : 1;
        if (poll(pipes.data(), pipes.size(), wait_ms) <= 0) {
            const uint64_t before_ns = std::exchange(cpu_ns, cpu_ns_of(child));
            stalled_ms = cpu_ns == before_ns ? stalled_ms + wait_ms : 0;
            continue;
        }
        for (pollfd& pipe : pipes) {
            const ssize_t length = pipe.revents == 0 ? -1 : read(pipe.fd, buffer.data(), buffer.size());
            if (length == 0) pipe.fd = -1;
            if (length > 0 && &pipe == pipes.data()) output.bytes.append(buffer, 0, length);
            if (length > 0 && &pipe != pipes.data()) errors.add({buffer.data(), static_cast<size_t>(length)});
        }
    }
    output.errors = std::move(errors.text);
    return output;
}

}  // namespace sandstore
