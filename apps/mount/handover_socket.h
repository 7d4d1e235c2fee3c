// The Unix socket over which a mount is handed over. Its name is abstract and chosen by the kernel, and each end
// refuses a peer of another user. A message travels in a memory file, so that sending is atomic and never waits.
#pragma once

#include <google/protobuf/message_lite.h>
#include <sys/types.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "runtime/disk/disk_files.h"

namespace sandstore {

class HandoverSocket {
 public:
    HandoverSocket() = default;
    // These three never wait. After a failure the result is not open.
    static HandoverSocket listen();
    static HandoverSocket connect(const std::string& address);
    HandoverSocket accept() const;

    bool is_open() const { return socket_.open(); }
    int descriptor() const { return socket_.number(); }
    std::string address() const;  // Of a listener. Empty if it is not open.
    pid_t peer() const { return peer_; }

    // Passes at most two descriptors along. Returns false if the peer will never get the message.
    bool send(const google::protobuf::MessageLite& message, const std::vector<int>& descriptors = {}) const;
    // Blocks until a message has come, the peer has closed the socket, or the time is over. Returns false for the last.
    bool wait(uint64_t timeout_us) const;
    // Returns false if no valid message has come.
    bool receive(google::protobuf::MessageLite* message, std::vector<FileDescriptor>* descriptors = nullptr) const;

    // The commit is a packet without a message. The first returns true exactly if the peer's second does: after
    // that, which never waits, no commit can be sent.
    bool send_commit() const;
    bool take_commit() const;

 private:
    explicit HandoverSocket(FileDescriptor socket, pid_t peer = 0) : socket_(std::move(socket)), peer_(peer) {}
    static HandoverSocket if_same_user(FileDescriptor socket);

    FileDescriptor socket_;
    pid_t peer_ = 0;
};

}  // namespace sandstore
