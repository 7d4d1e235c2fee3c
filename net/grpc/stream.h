// One gRPC call. Flow control follows the handler: the client gets more window only when the handler lacks a message,
// and sending waits until the client has taken the bytes. So a stalled call delays no other.
#pragma once

#include <list>

#include "net/grpc/code.h"
#include "net/grpc/framing.h"
#include "net/http_stream/http_door.h"

namespace sandstore::grpc {

class Connection;

class Stream {
 public:
    Stream(Connection& connection, int32_t id);
    Stream(const Stream&) = delete;
    ~Stream();

    const RequestHead& head() const { return head_; }
    HttpConnection& exchange() const;  // Of the whole connection: for its address and certificate.
    // Until then the call must keep moving, and its connection may be closed to make room for another.
    void welcome();
    void set_open_ended() { is_open_ended_ = true; }  // Server::drain() ends it, and the client resumes it elsewhere.

    MessageReader::Result next_message(size_t bytes_max, std::string* message);         // Does not wait.
    std::optional<size_t> next_message_bytes() const { return reader_.next_length(); }  // Gives the client no window.
    bool has_message() const { return reader_.has_message(); }
    // The handler has reserved memory for that message, so the rest of it cannot be refused.
    void note_input_reserved();
    // After kIncomplete: waits for more bytes, or returns false if the client has finished sending.
    Task<bool> await_input();
    bool is_truncated() const { return has_input_ended_ && reader_.buffered_bytes() != 0; }  // After kIncomplete.
    std::function<void()> on_input;  // For a handler that also waits for other things. It may be called needlessly.

    Task<> send(Payload bytes);  // Messages with their prefixes, or any part of them.
    SlowClientMemory& slow_memory() { return slow_memory_; }
    bool is_answered() const { return is_answered_; }
    // Ends the call, after what was sent. `reason` goes into the trailer sandstore-reason. Later calls do nothing.
    void finish(Code code, std::string_view message = "", std::string_view reason = "");
    void log_refusal(std::string_view reason) const;  // As RefusalLog::write().

 private:
    friend class Connection;

    // From libnghttp2's callbacks, so they run no handler.
    std::string_view add_header(std::string_view name, std::string_view value);  // Returns the problem, if any.
    void add_input(std::string_view bytes);
    ssize_t take_output(uint8_t* to, size_t bytes_max, uint32_t* flags);

    void advance();  // Starts or resumes the handler.
    void start();
    Task<> run();
    Task<> wait();
    void abort(Code code, std::string_view message);
    void refuse(Code code, std::string_view message);
    void reset(std::string_view reason);
    void submit_head(std::string_view http_status);
    bool charge_memory();           // False: there is too little for more input.
    bool waits_for_client() const;  // While it holds more than a small call.
    bool note_sweep();              // True: the call is stalled and must be reset.

    Connection& connection_;
    const int32_t id_;
    RequestHead head_;
    size_t head_bytes_ = 0;
    MessageReader reader_;
    size_t unacknowledged_bytes_ = 0;  // Received, and not yet returned to the client's window.
    std::list<Payload::Piece> output_;
    size_t output_bytes_ = 0;
    size_t front_sent_bytes_ = 0;
    Fields trailers_;  // Not empty: the call is finished.
    bool has_input_ended_ = false;
    bool is_answered_ = false;
    bool is_open_ended_ = false;
    bool is_welcome_ = false;
    bool lacks_memory_ = false;
    bool is_closed_ = false;
    size_t moved_bytes_ = 0;  // Since the last sweep.
    bool was_stalled_ = false;
    bool has_sent_ = false;  // Since the connection last looked for stalled calls.
    SlowClientMemory slow_memory_;
    bool is_input_reserved_ = false;
    MemoryReservation unreserved_input_{MemoryUse::kConnections};  // Its part of Server::unreserved_bytes_.
    MemoryReservation memory_;
    std::function<void(bool)> resume_;
    std::optional<LoopTimer> deadline_;
    std::optional<Task<>> task_;
};

}  // namespace sandstore::grpc
