// The bytes of one connected socket: as they are, or inside TLS (net/tls/tls.h).
//
// A program has at most one Security, made from its flags; it makes the channels. Without one, connections are plain.
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

struct bufferevent;
struct event_base;

namespace sandstore {

// Who is at the other end, as a certificate says that our authority signed. Without a certificate both are empty.
struct PeerIdentity {
    std::string name;                // Its common name: whom people see.
    std::vector<std::string> nodes;  // Its DNS names: the node ids that it may speak as. Clients have none.
    int64_t valid_from_s = 0;        // The start of its validity, in Unix time.
    std::string ca = {};             // The SHA-256 of the trusted certificate that its chain ends with.
    bool known() const { return !name.empty() || !nodes.empty(); }
    bool may_be(std::string_view node_id) const;
};

// The base: plain. The socket stays the caller's, is non-blocking, and is closed after the channel is gone.
class Channel {
 public:
    explicit Channel(int socket) : socket_(socket) {}
    virtual ~Channel() = default;
    Channel(const Channel&) = delete;
    Channel& operator=(const Channel&) = delete;

    // What comes before everything else: to be called at once, and whenever the socket is readable (kReading) or
    // writable (kWriting), until it says kDone or kFailed.
    enum class Greeting { kDone, kReading, kWriting, kFailed };
    virtual Greeting greet() { return Greeting::kDone; }

    // As readv() and writev() do it: a number of bytes, 0 when the other side has ended, or -1 and errno. Whoever was
    // told EAGAIN by write() comes again with the same bytes in front.
    virtual ssize_t read(std::span<const iovec> areas);
    virtual ssize_t write(std::span<const iovec> pieces);
    // read() has something, though the socket may be silent.
    virtual bool has_unread() const { return false; }
    virtual void say_goodbye() {}  // Before the socket is closed or shut down: so that the end is known to be the end.

    virtual bool secure() const { return false; }
    virtual const PeerIdentity& peer() const;
    virtual std::string binding() const { return ""; }  // Known to the two ends of this TLS connection alone.
    virtual std::string problem() const { return ""; }  // What errno cannot say.
    virtual bool was_refused() const { return false; }  // The peer ended the connection with a TLS alert.
    // The greeting failed over a certificate or the protocol, and not because the connection was lost.
    virtual bool is_mismatched() const { return false; }

 protected:
    const int socket_;
};

class Security {
 public:
    enum class Use { kOptional, kRequired };  // Plain connections are possible too, or refused.
    enum class Side { kDialled, kAccepted, kAcceptedHttp };

    virtual ~Security() = default;
    virtual Use use() const = 0;
    virtual std::unique_ptr<Channel> open(int socket, Side side) = 0;
    // For libevent's HTTP client: a socket that is not yet connected. The caller's.
    virtual bufferevent* http_client(event_base* base) = 0;

    struct Files {
        bool changed = false;     // Since the last look, and they are in use from now on.
        std::string problem;      // Of files that changed and cannot be used; those before stay in use.
        uint64_t expires_us = 0;  // Our own certificate, in wall-clock time. 0: there is none.
    };
    // Looks whether the files of keys and certificates have changed. From any thread.
    virtual Files look_at_files() = 0;
};

// This program's own, from its flags; null when it does without. apps/modules/tls_<value>.cc defines it; programs
// without modules, such as tests, get the one in default_security.cc from the library, which is null.
std::shared_ptr<Security> program_security();

}  // namespace sandstore
