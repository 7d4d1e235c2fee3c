#include "apps/common/demo_socket.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <sstream>

#include "net/address.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kDemoAnswerBytesMax = 4096;
constexpr timeval kDemoAnswerTimeout{.tv_sec = 5, .tv_usec = 0};

SocketAddress demo_socket_address(const std::string& server) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const std::string name = str_cat("sandstore-demo/", geteuid(), "/", server);
    const size_t length = 1 + name.copy(address.sun_path + 1, sizeof(address.sun_path) - 1);
    return socket_address(reinterpret_cast<sockaddr*>(&address), offsetof(sockaddr_un, sun_path) + length);
}

bool peer_is_this_user(const FileDescriptor& connection) {
    ucred peer{};
    socklen_t length = sizeof(peer);
    return getsockopt(connection.number(), SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0 && peer.uid == geteuid();
}

}  // namespace

FileDescriptor listen_on_demo_socket(const std::string& server) {
    FileDescriptor listener(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const SocketAddress address = demo_socket_address(server);
    const bool listens = listener.open() && bind(listener.number(), address.get(), address.length) == 0 &&
                         listen(listener.number(), SOMAXCONN) == 0;
    return listens ? std::move(listener) : FileDescriptor();
}

void answer_on_demo_socket(const FileDescriptor& listener, const Environment& variables) {
    const FileDescriptor client(accept4(listener.number(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (!client.open() || !peer_is_this_user(client)) return;
    std::string text;
    for (const auto& [name, value] : variables) str_append(&text, name, "=", value, "\n");
    send(client.number(), text.data(), text.size(), MSG_NOSIGNAL);
}

Environment ask_demo_socket(const std::string& server) {
    const FileDescriptor demo(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
    if (!demo.open()) return {};
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})  // The demo may be suspended.
        setsockopt(demo.number(), SOL_SOCKET, option, &kDemoAnswerTimeout, sizeof(kDemoAnswerTimeout));
    const SocketAddress address = demo_socket_address(server);
    if (connect(demo.number(), address.get(), address.length) != 0 || !peer_is_this_user(demo)) return {};
    std::string text(kDemoAnswerBytesMax, '\0');
    const ssize_t received = recv(demo.number(), text.data(), text.size(), 0);
    if (received <= 0) return {};
    std::istringstream lines(text.substr(0, received));
    Environment variables;
    for (std::string name, value; std::getline(lines, name, '=') && std::getline(lines, value);)
        variables[name] = value;
    return variables;
}

}  // namespace sandstore
