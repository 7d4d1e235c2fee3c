// One HTTP/2 connection of the Server; private to this folder. libnghttp2's callbacks only record what has happened.
// turn() then runs the handlers, and sends what they have produced in one write.
#pragma once

#include <nghttp2/nghttp2.h>

#include <map>
#include <memory>
#include <vector>

#include "net/grpc/server.h"
#include "runtime/loop_scheduler.h"

namespace sandstore::grpc {

class Connection {
 public:
    // `on_end` is called from the loop, and may destroy the connection.
    Connection(Server& server, HttpConnection& exchange, int socket, Channel& channel,
               std::function<void(bool)> on_end);
    Connection(const Connection&) = delete;
    ~Connection();

    void receive(std::string_view bytes);
    void go_away();

 private:
    friend class Stream;

    void open_session();
    static void set_callbacks(nghttp2_session_callbacks* callbacks);
    nghttp2_session* session() const { return session_.get(); }
    Stream* find(int32_t id);
    void log_refusal(int32_t id, std::string_view reason);
    void on_frame(const nghttp2_frame& frame);
    void schedule_turn();
    void queue_turn(bool is_readable);
    void turn(bool is_readable);
    void read();
    void flush();
    void sweep();
    void watch_for_stalls();
    void end_stalled_calls();

    Server& server_;
    HttpConnection& exchange_;
    Channel& channel_;
    std::function<void(bool)> on_end_;
    std::unique_ptr<nghttp2_session, void (*)(nghttp2_session*)> session_{nullptr, nghttp2_session_del};
    EventPointer readable_;
    EventPointer writable_;
    const WorkClass work_class_ = current_work_class;
    LoopStep queued_turn_;
    bool is_readable_ = false;  // For the queued turn.
    LoopTimer next_turn_;
    LoopTimer sweep_timer_;
    LoopTimer stall_timer_;           // Runs while a call waits for the client.
    bool has_sent_data_ = false;      // Of any call, since that timer last fired.
    bool has_received_data_ = false;  // Likewise.
    size_t socket_bytes_ = 0;         // Unacknowledged at that time.
    std::string output_;              // Frames that the socket has not taken yet.
    bool is_in_turn_ = false;
    bool has_written_ = true;  // Since the last sweep, unless nothing was waiting then.
    bool is_broken_ = false;
    bool is_client_leaving_ = false;
    size_t welcome_streams_ = 0;
    const MemoryReservation memory_{MemoryUse::kConnections, kHttpConnectionBytes};
    std::vector<int32_t> ready_;  // Streams to advance or to remove.
    std::map<int32_t, Stream> streams_;
};

}  // namespace sandstore::grpc
