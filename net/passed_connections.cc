#include "net/passed_connections.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>

namespace sandstore {
namespace {

std::map<std::string, int, std::less<>>& passing_channels() {
    static std::map<std::string, int, std::less<>> channels;
    return channels;
}

struct DescriptorPacket {
    DescriptorPacket() {
        header.msg_iov = &data;
        header.msg_iovlen = 1;
        header.msg_control = control;
        header.msg_controllen = sizeof(control);
    }
    DescriptorPacket(const DescriptorPacket&) = delete;

    char byte = 0;
    iovec data{&byte, 1};
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
    msghdr header{};
};

}  // namespace

bool pass_connection(int channel, int connection) {
    DescriptorPacket packet;
    cmsghdr rights{};
    rights.cmsg_level = SOL_SOCKET;
    rights.cmsg_type = SCM_RIGHTS;
    rights.cmsg_len = CMSG_LEN(sizeof(int));
    std::memcpy(packet.control, &rights, sizeof(rights));
    std::memcpy(packet.control + CMSG_LEN(0), &connection, sizeof(int));
    return ::sendmsg(channel, &packet.header, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
}

void expect_passed_connections(const std::string& address, int channel) {
    passing_channels()[address] = channel;
}

int channel_of_passed_connections(std::string_view address) {
    const auto found = passing_channels().find(address);
    return found == passing_channels().end() ? -1 : found->second;
}

int next_connection(int source, sockaddr* remote, socklen_t* length) {
    if (std::ranges::none_of(passing_channels(), [source](const auto& entry) { return entry.second == source; }))
        return ::accept4(source, remote, length, SOCK_NONBLOCK | SOCK_CLOEXEC);
    DescriptorPacket packet;
    const ssize_t received = ::recvmsg(source, &packet.header, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (received < 0) return -1;
    if (packet.header.msg_controllen < CMSG_LEN(sizeof(int))) {
        errno = received == 0 ? EAGAIN : EMFILE;
        return -1;
    }
    int connection = -1;
    std::memcpy(&connection, packet.control + CMSG_LEN(0), sizeof(int));
    if (::getpeername(connection, remote, length) == 0) return connection;
    ::close(connection);
    errno = ECONNABORTED;
    return -1;
}

}  // namespace sandstore
