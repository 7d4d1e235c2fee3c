#include "apps/common/known_voters.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "apps/common/files.h"
#include "apps/common/settings_file.h"
#include "apps/operator/http_request.h"
#include "client/client.h"
#include "client/voters_observer.h"
#include "net/address.h"
#include "runtime/crc32c.h"
#include "runtime/disk/disk_files.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"

namespace sandstore {
namespace {

constexpr std::chrono::milliseconds kAcceptWait{1'500};  // Enough for one lost SYN.
constexpr std::chrono::milliseconds kAcceptHeadStart{20};

struct VotersFile {
    ThreadMutex mutex;
    std::string path GUARDED_BY(mutex);
    std::vector<std::string> dialed GUARDED_BY(mutex);
    std::vector<std::string> voters GUARDED_BY(mutex);
};

VotersFile& voters_file() {
    static VotersFile file;
    return file;
}

std::string comma_separated(const std::vector<std::string>& addresses) {
    std::string text;
    for (const std::string& address : addresses) str_append(&text, text.empty() ? "" : ",", address);
    return text;
}

// Waits for the first of these connections to be established, and drops those that fail.
bool await_connection(std::vector<pollfd>* pending, std::chrono::milliseconds wait) {
    const auto end = std::chrono::steady_clock::now() + wait;
    while (!pending->empty()) {
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now());
        if (left.count() <= 0 || ::poll(pending->data(), pending->size(), static_cast<int>(left.count())) <= 0) break;
        if (std::ranges::count(*pending, POLLOUT, &pollfd::revents) > 0) return true;
        std::erase_if(*pending, [](const pollfd& one) { return one.revents != 0; });
    }
    return false;
}

}  // namespace

std::vector<std::string> voters_in_file(const std::string& path) {
    std::string ignored;
    return split_servers(trim_blanks(read_settings_text(path, &ignored).value_or("")));
}

bool any_accepts_connection(const std::vector<std::string>& servers) {
    std::vector<FileDescriptor> sockets;
    std::vector<pollfd> pending;
    for (const std::string& server : servers) {
        std::string ignored;
        HttpUrl url;
        url.server = parse_address(server, &ignored).value_or(HostPort());
        for (const HostPort& resolved : url.resolve(&ignored)) {
            const SocketAddress address = numeric_address(resolved).value_or(SocketAddress());
            constexpr int kType = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
            const int socket = sockets.emplace_back(::socket(address.storage.ss_family, kType, 0)).number();
            if (::connect(socket, address.get(), address.length) == 0 || errno == EINPROGRESS)
                pending.push_back({socket, POLLOUT, 0});
        }
        if (await_connection(&pending, kAcceptHeadStart)) return true;
    }
    return await_connection(&pending, kAcceptWait);
}

std::string known_voters_path(const std::vector<std::string>& named, const std::string& ca_path,
                              const Environment& environment) {
    std::filesystem::path state = plain_variable(environment, "XDG_STATE_HOME");
    if (!state.is_absolute()) state = std::filesystem::path(plain_variable(environment, "HOME")) / ".local/state";
    if (!state.is_absolute() || ca_path.empty() || named.empty()) return "";
    std::error_code ignored;
    // The CA's path stays the same through key rotations, and its content does not.
    const std::string ca = std::filesystem::absolute(ca_path, ignored).lexically_normal();
    return state / "sandstore/clusters" / str_format("%08x%08x", crc32c(ca), crc32c(comma_separated(named)));
}

std::vector<std::string> successors_of(const std::vector<std::string>& named, const std::string& path) {
    std::vector<std::string> voters = voters_in_file(path);
    const auto is_voter = [&voters](const std::string& address) { return std::ranges::count(voters, address) > 0; };
    if (voters.empty() || std::ranges::all_of(named, is_voter) || any_accepts_connection(named)) return {};
    return voters;
}

void remember_voters_in(std::string path, std::vector<std::string> dialed) {
    VotersFile& file = voters_file();
    const MutexLock lock(file.mutex);
    file.path = std::move(path);
    file.dialed = std::move(dialed);
    file.voters.clear();
    voters_observer() = remember_voters;
}

void remember_voters(const std::vector<std::string>& dialed, const std::vector<std::string>& voters) {
    VotersFile& file = voters_file();
    const MutexLock lock(file.mutex);
    if (file.path.empty() || dialed != file.dialed || voters.empty() || voters == file.voters) return;
    file.voters = voters;
    if (voters == voters_in_file(file.path)) return;
    // Commands run concurrently, so each needs a temporary file of its own.
    const std::string own = str_cat(file.path, ".", ::getpid());
    std::error_code error = create_private_directory(std::filesystem::path(file.path).parent_path());
    if (!error && write_file_durably(own, comma_separated(voters) + "\n") == 0)
        std::filesystem::rename(own, file.path, error);
}

}  // namespace sandstore
