// A framed, non-blocking TCP connection on the loop: messages in, messages out, everything bounded.
//
// Sending only queues; what was queued in one loop turn leaves in one system call. Reading is fair: a bounded number of
// bytes and messages a turn. The owner hears of the end exactly once (on_closed), unless it closed the connection
// itself. A connection may be closed and let go of from its own callbacks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "net/address.h"
#include "net/bulk_io.h"
#include "net/channel.h"
#include "net/event_handle.h"
#include "net/net_context.h"
#include "net/wire.h"
#include "runtime/io_pool.h"

namespace sandstore {

class Connection;

class ConnectionOwner {
 public:
    virtual ~ConnectionOwner() = default;
    virtual void on_connected(Connection&) {}  // With TLS: and both sides have agreed.
    virtual void on_message(Connection& connection, Message message) = 0;
    virtual void on_flushed(Connection&) {}  // The send queue has become empty.
    virtual void on_closed(Connection& connection, const std::string& why) = 0;
};

struct ConnectionOptions {
    // The queue refuses when either is reached; the last frame may go over the bytes.
    size_t queue_bytes_max = size_t{64} << 20;
    size_t queue_messages_max = 8192;
    // While more than this is queued nothing is read: who does not take answers gets no further questions in. 0: off.
    size_t pause_reading_bytes = 0;
    // No progress for this long with bytes to write, or within a frame: closed. A frame in pieces may take eight times
    // that.
    uint64_t stall_timeout_us = 15'000'000;
    // Neither reads nor writes for this long: closed. 0: never.
    uint64_t idle_timeout_us = 0;
    bool plain = false;  // Dialled without TLS, though the program has it.
    FrameLimits frame_limits;
};

class Connection : public std::enable_shared_from_this<Connection>, private MemoryWaiter {
 public:
    enum class SendResult { kQueued, kQueueFull, kTooLarge, kClosed };

    // Takes over a connected socket, which must be non-blocking.
    static std::shared_ptr<Connection> adopt(NetContext& net, const ConnectionOptions& options, int socket,
                                             std::string remote, ConnectionOwner* owner);
    // Begins to connect. on_connected or on_closed follows, never from inside this call.
    static std::shared_ptr<Connection> connect(NetContext& net, const ConnectionOptions& options,
                                               const SocketAddress& address, ConnectionOwner* owner);
    struct Private {};  // Made by adopt() and connect() only.
    Connection(Private, NetContext& net, const ConnectionOptions& options, WireSide side, std::string remote,
               ConnectionOwner* owner);
    ~Connection() override;
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    // Takes the message only when the result is kQueued; else its envelope and payload are as they were.
    [[nodiscard]] SendResult send(Message& message);

    void set_owner(ConnectionOwner* owner) { owner_ = owner; }
    void set_frame_limits(const FrameLimits& limits);
    // For an accepted connection that becomes a link. It then keeps reading, however much is queued.
    void set_link_queue(size_t bytes_max) {
        options_.queue_bytes_max = bytes_max;
        options_.pause_reading_bytes = 0;
    }
    // After the handshake: large payloads are read and written by I/O jobs, if this thread has a LoopScheduler.
    void use_io_jobs() { uses_jobs_ = LoopScheduler::current() != nullptr; }
    void set_idle_timeout_us(uint64_t idle_timeout_us);
    // The bytes queued count there from now on, those that are queued already too: answers that somebody does not read.
    void count_unread(MemoryBudget* memory);

    void close();               // At once, without on_closed.
    void close_when_flushed();  // Reads no more; on_closed comes when the queue is written.

    bool closed() const { return closed_; }
    const std::string& remote() const { return remote_; }  // For logs: "10.0.0.7:41234".
    bool secure() const { return channel_ != nullptr && channel_->secure(); }
    const PeerIdentity& peer() const { return peer_; }           // Once connected.
    std::string binding() const { return channel_->binding(); }  // Likewise, and not closed.
    bool closed_by_peer() const { return closed_by_peer_; }      // By end of file or a reset.
    bool was_refused() const { return was_refused_; }            // Closed: as in Channel.
    bool is_mismatched() const { return is_mismatched_; }        // Likewise.
    bool received_http() const { return received_http_; }        // Closed: the peer sent HTTP instead of a frame.
    bool failed_at_greeting() const { return greeting_ && !connecting_; }  // Closed: TLS had not been agreed upon.
    size_t queued_messages() const { return queue_.size(); }
    size_t queued_bytes() const { return queued_bytes_; }
    bool mid_frame() const { return job_.is_active() || wire_->mid_frame(); }
    bool is_retransmitting() const;  // TCP has timed out, and waits to send the same bytes again.
    uint64_t last_progress_us() const { return std::max(last_read_us_, last_write_us_); }

 private:
    void open(int socket, Security::Side side);
    void start_connecting(const SocketAddress& address);
    void finish_connecting();
    void start_reading();
    void greet();
    void connected();

    static void on_read_event(int, short, void* self);
    static void on_write_event(int, short, void* self);
    static void on_flush_event(int, short, void* self);

    void read_some();
    ssize_t read_once(size_t bytes_max, bool* drained);
    bool deliver_messages(size_t* messages);  // False: closed, or somebody else's now.
    void bad_frame();
    void queue(WireBytes bytes);
    void queue_bytes(std::string bytes);
    void write_some();
    size_t gather(std::span<iovec> vectors, size_t bytes_max) const;  // Returns how many it has filled.
    ssize_t write_once();
    void end_writing();
    void written(size_t bytes);
    void wait_writable();
    bool get_memory();  // False: it waits.
    void on_memory(MemoryCharge charge) override;
    void forget_memory();
    void update_read_pause();
    bool must_pause();
    void fail(const std::string& why);
    void fail_with_error(int error);
    void check_timeouts();
    void schedule_timeouts();

    // I/O jobs (connection_jobs.cc). While one is active, only it uses the channel, and a read job the wire's input.
    void start_read_job();
    void read_payload(size_t bytes_max);
    void end_read_job();
    void start_write_job();
    void end_write_job();
    void start_job(std::function<void()> work, void (Connection::*end)());
    void continue_after_job();

    NetContext& net_;
    ConnectionOptions options_;
    std::string remote_;
    ConnectionOwner* owner_;
    int socket_ = -1;
    bool connecting_ = false;
    bool closed_by_peer_ = false;
    bool was_refused_ = false;
    bool is_mismatched_ = false;
    bool received_http_ = false;
    bool greeting_ = false;  // TLS is being agreed upon.
    bool closed_ = false;
    bool closing_when_flushed_ = false;
    bool reading_paused_ = false;
    bool waiting_for_memory_ = false;
    MemoryBudget* unread_ = nullptr;  // Where queued bytes count; null: nowhere.
    std::string start_failure_;       // Set before the first event: reported from the loop.

    EventPointer read_event_;
    EventPointer write_event_;  // The socket can take more.
    EventPointer flush_event_;  // Something was queued in this turn.
    LoopTimer timeout_timer_;

    std::unique_ptr<Channel> channel_;
    PeerIdentity peer_;
    std::unique_ptr<Wire> wire_;
    std::deque<WireBytes> queue_;
    size_t queued_bytes_ = 0;
    size_t front_piece_ =
        0;  // How far the first frame is written: 0 is its head, 1.. its payload's pieces, then its tail,
    size_t front_offset_ = 0;  // and this far into the piece.

    uint64_t last_read_us_ = 0;
    uint64_t last_write_us_ = 0;     // Of progress, or of the queue's becoming non-empty.
    uint64_t frame_began_us_ = 0;    // 0: between frames.
    uint64_t waiting_since_us_ = 0;  // For memory.

    bool uses_jobs_ = false;
    bool is_read_deferred_ = false;  // The socket became readable during the job, and is not polled until its end.
    BulkResult job_result_;
    IoJob job_;
};

// Puts a socket into the state that all of Sandstore's connections want: no delay, keepalive.
void set_connection_options(int socket);

}  // namespace sandstore
