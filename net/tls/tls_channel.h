// One connection inside TLS, over a non-blocking socket. Reads and writes in large pieces: one system call for many
// records.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>

#include "net/channel.h"
#include "net/tls/openssl_objects.h"

namespace sandstore {

using SslPointer = std::unique_ptr<SSL, OpensslFree<SSL_free>>;

// What OpenSSL says went wrong, and forgets it.
std::string openssl_problem();

class TlsChannel final : public Channel {
 public:
    // `ssl` is fresh, in accepting or connecting state. With may_be_plain the first byte decides whether it is needed.
    TlsChannel(int socket, SslPointer ssl, bool may_be_plain);

    // For an accepted HTTP connection, before greet(): negotiates HTTP/2 with clients that offer nothing else, and asks
    // for a client certificate. One that does not verify is ignored.
    void expect_grpc();
    static void enable_alpn(SSL_CTX* context);
    // Also before greet().
    SSL* ssl() { return ssl_.get(); }
    void refuse_plain_http() { refuses_plain_ = true; }

    Greeting greet() override;
    ssize_t read(std::span<const iovec> areas) override;
    ssize_t write(std::span<const iovec> pieces) override;
    bool has_unread() const override;
    void say_goodbye() override;
    bool secure() const override { return !plain_; }
    const PeerIdentity& peer() const override { return peer_; }
    std::string binding() const override;
    std::string problem() const override { return problem_; }
    bool was_refused() const override { return was_refused_; }
    bool is_mismatched() const override { return is_mismatched_; }

 private:
    static const BIO_METHOD* bio_method();
    static int bio_read(BIO* bio, char* to, size_t size, size_t* done);
    static int bio_write(BIO* bio, const char* from, size_t size, size_t* done);
    static long bio_control(BIO* bio, int command, long number, void* pointer);

    Greeting look_at_first_bytes();
    Greeting fail_greeting();
    bool receive();  // False: there is nothing now, or nothing more.
    size_t take(char* to, size_t size);
    ssize_t read_received(std::span<const iovec> areas);
    ssize_t end_of_reading(size_t bytes);
    bool seal(std::span<const iovec> pieces);
    bool seal_part(const char* bytes, size_t size);
    bool flush();
    ssize_t fail(std::string why);
    void note_peer();

    SslPointer ssl_;
    bool undecided_;  // Whether it is plain.
    bool plain_ = false;
    bool refuses_plain_ = false;
    size_t may_receive_ = 0;  // Bytes, in this call.
    bool ended_ = false;      // By the other side.
    bool broken_ = false;     // OpenSSL must not be asked again.
    bool was_refused_ = false;
    bool is_mismatched_ = false;
    int socket_errno_ = 0;
    PeerIdentity peer_;
    std::string problem_;

    // Received and not yet looked at.
    std::unique_ptr<char[]> input_;
    size_t input_begin_ = 0;
    size_t input_end_ = 0;
    size_t input_room_ = 0;
    // Encrypted and not yet sent, and how many bytes of the caller's that are.
    std::string output_;
    size_t output_sent_ = 0;
    size_t sealed_bytes_ = 0;
};

}  // namespace sandstore
