#include "apps/node/service_notifier.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdlib>

#include "net/sleep.h"
#include "runtime/disk/disk_files.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/status/readiness.h"

namespace sandstore {
namespace {

constexpr std::chrono::seconds kServiceStartMax{15};
constexpr uint64_t kStartingCheckUs = 200'000;
constexpr uint64_t kStartedCheckUs = 5'000'000;

}  // namespace

ServiceNotifier::ServiceNotifier() {
    if (const char* address = std::getenv("NOTIFY_SOCKET")) address_ = address;
    ::unsetenv("NOTIFY_SOCKET");
}

bool ServiceNotifier::send(std::string_view state) const {
    sockaddr_un to{.sun_family = AF_UNIX, .sun_path = {}};
    if (address_.empty() || address_.size() > sizeof(to.sun_path)) return true;
    address_.copy(to.sun_path, address_.size());
    if (address_.starts_with('@')) to.sun_path[0] = '\0';  // An abstract socket.
    const FileDescriptor socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!socket.open()) return false;
    const auto* generic = reinterpret_cast<const sockaddr*>(&to);
    const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
    return ::sendto(socket.number(), state.data(), state.size(), MSG_NOSIGNAL, generic, length) >= 0 || errno != EAGAIN;
}

void ServiceNotifier::limit_start() {
    if (address_.empty()) return;
    send("STATUS=Not ready: starting");
    start_limit_ = std::async(std::launch::async, [this, destroyed = is_destroyed_.get_future()] {
        std::chrono::seconds wait = kServiceStartMax;
        while (destroyed.wait_for(wait) == std::future_status::timeout && !send("READY=1"))
            wait = std::chrono::seconds(1);
    });
}

Task<> ServiceNotifier::report_readiness(EventRuntime& runtime) const {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    std::string sent;
    for (bool was_ready = false; !address_.empty();) {
        co_await sleep_on(runtime.base(), was_ready ? kStartedCheckUs : kStartingCheckUs);
        const Awaited<Message> awaited;
        runtime.dispatcher().ask(pb::ACTOR_STATUS, message_of(request), kStartedCheckUs, awaited.callback());
        const Message reply = co_await awaited;
        if (reply->cluster_status().nodes().empty()) continue;
        const std::string why = not_ready(reply->cluster_status().nodes(0));
        was_ready = was_ready || why.empty();
        const std::string state = why.empty() ? "READY=1\nSTATUS=Ready" : str_cat("STATUS=Not ready: ", one_line(why));
        if (state != sent && send(state)) sent = state;
    }
}

}  // namespace sandstore
