#include "apps/mount/handover_socket.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstddef>
#include <cstring>

#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr size_t kPassedDescriptorsMax = 3;  // With the message's own.
constexpr int kWaitingPeersMax = 16;
constexpr char kCommitByte = 'c';
constexpr socklen_t kNameOffset = offsetof(sockaddr_un, sun_path) + 1;  // An abstract name follows a zero.

FileDescriptor new_socket() {
    return FileDescriptor(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

// One byte, and descriptors.
struct Packet {
    Packet() {
        header.msg_iov = &content;
        header.msg_iovlen = 1;
        header.msg_control = control.data();
        header.msg_controllen = control.size();
    }

    char byte = 0;
    iovec content{&byte, 1};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(kPassedDescriptorsMax * sizeof(int))> control{};
    msghdr header{};
};

}  // namespace

HandoverSocket HandoverSocket::listen() {
    FileDescriptor socket = new_socket();
    const sockaddr_un unnamed{AF_UNIX, {}};
    if (!socket.open() ||
        bind(socket.number(), reinterpret_cast<const sockaddr*>(&unnamed), sizeof(sa_family_t)) != 0 ||
        ::listen(socket.number(), kWaitingPeersMax) != 0)
        return {};
    return HandoverSocket(std::move(socket));
}

HandoverSocket HandoverSocket::connect(const std::string& address) {
    FileDescriptor socket = new_socket();
    sockaddr_un name{AF_UNIX, {}};
    const size_t bytes = address.copy(&name.sun_path[1], sizeof(name.sun_path) - 1);
    const auto length = static_cast<socklen_t>(kNameOffset + bytes);
    if (!socket.open() || ::connect(socket.number(), reinterpret_cast<const sockaddr*>(&name), length) != 0) return {};
    return if_same_user(std::move(socket));
}

HandoverSocket HandoverSocket::accept() const {
    return if_same_user(FileDescriptor(accept4(descriptor(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK)));
}

HandoverSocket HandoverSocket::if_same_user(FileDescriptor socket) {
    ucred peer{};
    socklen_t bytes = sizeof(peer);
    if (getsockopt(socket.number(), SOL_SOCKET, SO_PEERCRED, &peer, &bytes) != 0 || peer.uid != geteuid()) return {};
    return HandoverSocket(std::move(socket), peer.pid);
}

std::string HandoverSocket::address() const {
    sockaddr_un name{};
    socklen_t length = sizeof(name);
    if (getsockname(descriptor(), reinterpret_cast<sockaddr*>(&name), &length) != 0) return "";
    return {&name.sun_path[1], length - kNameOffset};
}

bool HandoverSocket::send(const google::protobuf::MessageLite& message, const std::vector<int>& descriptors) const {
    SANDSTORE_CHECK(descriptors.size() < kPassedDescriptorsMax, descriptors.size());
    const FileDescriptor file(memfd_create("sandstore-handover", MFD_CLOEXEC));
    if (!message.SerializeToFileDescriptor(file.number()) || lseek(file.number(), 0, SEEK_SET) != 0) return false;
    std::vector<int> passed = {file.number()};
    passed.insert(passed.end(), descriptors.begin(), descriptors.end());
    const size_t bytes = passed.size() * sizeof(int);
    Packet packet;
    packet.header.msg_controllen = CMSG_SPACE(bytes);
    cmsghdr* rights = CMSG_FIRSTHDR(&packet.header);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(bytes);
    std::memcpy(CMSG_DATA(rights), passed.data(), bytes);
    return sendmsg(descriptor(), &packet.header, MSG_NOSIGNAL) == 1;
}

bool HandoverSocket::wait(uint64_t timeout_us) const {
    pollfd readable{descriptor(), POLLIN, 0};
    return poll(&readable, 1, static_cast<int>(std::min<uint64_t>(timeout_us / 1000, INT_MAX))) > 0;
}

bool HandoverSocket::receive(google::protobuf::MessageLite* message, std::vector<FileDescriptor>* descriptors) const {
    Packet packet;
    if (recvmsg(descriptor(), &packet.header, MSG_CMSG_CLOEXEC) != 1) return false;
    const cmsghdr* rights = CMSG_FIRSTHDR(&packet.header);
    if (rights == nullptr || rights->cmsg_type != SCM_RIGHTS) return false;
    std::vector<int> numbers((rights->cmsg_len - CMSG_LEN(0)) / sizeof(int));
    std::memcpy(numbers.data(), CMSG_DATA(rights), numbers.size() * sizeof(int));
    std::vector<FileDescriptor> passed(numbers.begin(), numbers.end());
    if (passed.empty() || (packet.header.msg_flags & MSG_CTRUNC) != 0 ||
        !message->ParseFromFileDescriptor(passed.front().number()))
        return false;
    passed.erase(passed.begin());
    if (descriptors != nullptr) *descriptors = std::move(passed);
    return true;
}

bool HandoverSocket::send_commit() const {
    return ::send(descriptor(), &kCommitByte, 1, MSG_NOSIGNAL) == 1;
}

bool HandoverSocket::take_commit() const {
    SANDSTORE_CHECK(shutdown(descriptor(), SHUT_RD) == 0, errno);
    char byte = 0;
    return recv(descriptor(), &byte, 1, 0) == 1 && byte == kCommitByte;
}

}  // namespace sandstore
