#include "net/tls/tls_channel.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kInputBytesMax = size_t{256} << 10;
constexpr size_t kRecordBytes = SSL3_RT_MAX_PLAIN_LENGTH;
constexpr size_t kRecordOnWireBytes = SSL3_RT_MAX_PACKET_SIZE;
constexpr size_t kSealedBytesMax = 8 * kRecordBytes;  // Of one call.
// What it is told apart by: a record's head, and that of the hello in it, which says how long it is.
constexpr size_t kFirstBytes = 9;
constexpr uint32_t kHelloBytesMax = 16 << 10;
constexpr char kHandshakeRecord = 0x16;  // The first byte of TLS; no frame and no HTTP begins with it.

std::string text_of(const ASN1_STRING* string) {
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(string)),
            static_cast<size_t>(ASN1_STRING_length(string))};
}

std::string common_name(X509* certificate) {
    const X509_NAME* subject = X509_get_subject_name(certificate);
    const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    return index < 0 ? "" : text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
}

std::vector<std::string> dns_names(X509* certificate) {
    std::vector<std::string> names;
    const std::unique_ptr<GENERAL_NAMES, OpensslFree<GENERAL_NAMES_free>> all(
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); i++) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(all.get(), i);
        if (name->type == GEN_DNS) names.push_back(text_of(name->d.dNSName));
    }
    return names;
}

// curl and browsers offer both protocols, and only gRPC is served over HTTP/2.
int select_protocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_bytes, const unsigned char* offered,
                    unsigned int offered_bytes, void*) {
    static constexpr unsigned char kProtocols[] = "\x08http/1.1\x02h2";
    if (SSL_get_app_data(ssl) == nullptr) return SSL_TLSEXT_ERR_NOACK;
    const int result = SSL_select_next_proto(const_cast<unsigned char**>(chosen), chosen_bytes, kProtocols,
                                             sizeof(kProtocols) - 1, offered, offered_bytes);
    return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

}  // namespace

std::string openssl_problem() {
    const unsigned long error = ERR_peek_error();
    const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
    ERR_clear_error();
    return reason == nullptr ? "unknown error" : reason;
}

TlsChannel::TlsChannel(int socket, SslPointer ssl, bool may_be_plain)
    : Channel(socket), ssl_(std::move(ssl)), undecided_(may_be_plain) {
    BIO* bio = BIO_new(bio_method());
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_.get(), bio, bio);  // Owns it.
}

// --- Where OpenSSL's bytes come from and go to

const BIO_METHOD* TlsChannel::bio_method() {
    static const BIO_METHOD* const kMethod = [] {
        BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "channel");
        BIO_meth_set_read_ex(method, &TlsChannel::bio_read);
        BIO_meth_set_write_ex(method, &TlsChannel::bio_write);
        BIO_meth_set_ctrl(method, &TlsChannel::bio_control);
        return method;
    }();
    return kMethod;
}

int TlsChannel::bio_read(BIO* bio, char* to, size_t size, size_t* done) {
    TlsChannel& self = *static_cast<TlsChannel*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    *done = self.take(to, size);
    if (*done == 0 && !self.ended_) BIO_set_retry_read(bio);
    return *done > 0 ? 1 : 0;
}

int TlsChannel::bio_write(BIO* bio, const char* from, size_t size, size_t* done) {
    static_cast<TlsChannel*>(BIO_get_data(bio))->output_.append(from, size);
    *done = size;
    return 1;
}

long TlsChannel::bio_control(BIO* bio, int command, long, void*) {
    if (command == BIO_CTRL_FLUSH) return 1;
    if (command == BIO_CTRL_EOF) return static_cast<TlsChannel*>(BIO_get_data(bio))->ended_ ? 1 : 0;
    return 0;
}

size_t TlsChannel::take(char* to, size_t size) {
    if (input_begin_ == input_end_ && !receive()) return 0;
    const size_t part = std::min(size, input_end_ - input_begin_);
    std::memcpy(to, input_.get() + input_begin_, part);
    input_begin_ += part;
    if (input_begin_ == input_end_) input_.reset();  // Silent connections cost nothing.
    return part;
}

bool TlsChannel::receive() {
    const size_t room = std::exchange(may_receive_, 0);
    if (room == 0 || ended_) return false;
    if (!input_) {
        input_ = std::make_unique_for_overwrite<char[]>(room);
        input_begin_ = input_end_ = 0;
        input_room_ = room;
    }
    const ssize_t n = ::recv(socket_, input_.get() + input_end_, input_room_ - input_end_, 0);
    if (n > 0) {
        input_end_ += static_cast<size_t>(n);
        return true;
    }
    if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
        ended_ = true;
        socket_errno_ = n == 0 ? 0 : errno;
    }
    if (input_begin_ == input_end_) input_.reset();
    return false;
}

bool TlsChannel::flush() {
    while (output_sent_ < output_.size()) {
        const ssize_t n = ::send(socket_, output_.data() + output_sent_, output_.size() - output_sent_, MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return false;
        output_sent_ += static_cast<size_t>(n);
    }
    output_sent_ = 0;
    std::string().swap(output_);
    return true;
}

// --- The handshake

void TlsChannel::enable_alpn(SSL_CTX* context) {
    SSL_CTX_set_alpn_select_cb(context, select_protocol, nullptr);
}

void TlsChannel::expect_grpc() {
    SSL_set_app_data(ssl_.get(), this);
    SSL_set_verify(ssl_.get(), SSL_VERIFY_PEER, [](int, X509_STORE_CTX*) { return 1; });  // note_peer() checks.
}

Channel::Greeting TlsChannel::greet() {
    may_receive_ = kRecordOnWireBytes;
    if (undecided_) {
        const Greeting first = look_at_first_bytes();
        if (first != Greeting::kDone || plain_) return first;
    }
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_.get());
    const int error = result == 1 ? SSL_ERROR_NONE : SSL_get_error(ssl_.get(), result);
    const bool sent = flush();  // Also what tells the other side that and why it fails.
    if (result != 1 && error != SSL_ERROR_WANT_READ) return fail_greeting();
    if (!sent && errno != EAGAIN) {
        socket_errno_ = errno;
        return fail_greeting();
    }
    if (!sent) return Greeting::kWriting;
    if (result != 1) return Greeting::kReading;
    note_peer();
    return Greeting::kDone;
}

// OpenSSL gets memory for a hello as long as that says to be: more than anybody needs is refused before.
Channel::Greeting TlsChannel::look_at_first_bytes() {
    receive();
    const std::string_view first(input_.get(), input_ ? input_end_ : 0);
    plain_ = !first.empty() && first[0] != kHandshakeRecord;
    if (!plain_ && first.size() < kFirstBytes) return ended_ ? fail_greeting() : Greeting::kReading;
    undecided_ = false;
    if (plain_ && refuses_plain_) {
        output_ = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
        flush();
        problem_ = "the peer does not use TLS";
        return Greeting::kFailed;
    }
    if (plain_) return Greeting::kDone;
    uint32_t hello_bytes = 0;
    for (const char byte : first.substr(kFirstBytes - 3, 3))
        hello_bytes = hello_bytes << 8 | static_cast<uint8_t>(byte);
    if (hello_bytes <= kHelloBytesMax) return Greeting::kDone;
    broken_ = true;
    problem_ = "the TLS handshake is too large";
    return Greeting::kFailed;
}

Channel::Greeting TlsChannel::fail_greeting() {
    broken_ = true;
    const long verified = SSL_get_verify_result(ssl_.get());
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const bool is_plain = reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST;
    is_mismatched_ = verified != X509_V_OK || (socket_errno_ == 0 && (is_plain || !ended_));
    if (verified != X509_V_OK) {
        problem_ = str_cat("cannot verify the peer's certificate: ", X509_verify_cert_error_string(verified));
        if (verified == X509_V_ERR_CERT_NOT_YET_VALID) {
            problem_ +=
                " (check this machine's clock; if the cluster was set up with a clock that was ahead, run `sandstore "
                "cluster rotate-keys --backdate-ca` on each node)";
        }
    } else if (socket_errno_ != 0) {
        problem_ = std::strerror(socket_errno_);
    } else if (is_plain) {
        problem_ = "the peer does not use TLS";
    } else if (ended_) {
        problem_ = "the peer closed the connection during the TLS handshake";
    } else {
        problem_ = openssl_problem();
    }
    ERR_clear_error();
    return Greeting::kFailed;
}

void TlsChannel::note_peer() {
    X509* certificate = SSL_get0_peer_certificate(ssl_.get());
    if (certificate == nullptr || SSL_get_verify_result(ssl_.get()) != X509_V_OK) return;
    peer_.name = common_name(certificate);
    peer_.nodes = dns_names(certificate);
    if (const STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl_.get()); sk_X509_num(chain) > 0) {
        unsigned char digest[EVP_MAX_MD_SIZE];
        unsigned int size = 0;
        if (X509_digest(sk_X509_value(chain, sk_X509_num(chain) - 1), EVP_sha256(), digest, &size) == 1)
            peer_.ca.assign(reinterpret_cast<const char*>(digest), size);
    }
    tm from{};
    if (ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &from) == 1) peer_.valid_from_s = timegm(&from);
}

// --- Reading

ssize_t TlsChannel::read(std::span<const iovec> areas) {
    if (plain_) return input_begin_ < input_end_ ? read_received(areas) : Channel::read(areas);
    if (broken_) return fail(problem_);
    // Once: others on the loop have their turn, too. And no more than is asked for, with the record that it ends in.
    size_t room = kRecordOnWireBytes;
    for (const iovec& area : areas) room += area.iov_len;
    may_receive_ = input_begin_ == input_end_ ? std::min(room, kInputBytesMax) : 0;
    size_t bytes = 0;
    for (const iovec& area : areas) {
        for (size_t filled = 0; filled < area.iov_len;) {
            size_t n = 0;
            ERR_clear_error();
            if (SSL_read_ex(ssl_.get(), static_cast<char*>(area.iov_base) + filled, area.iov_len - filled, &n) != 1) {
                return end_of_reading(bytes);
            }
            filled += n;
            bytes += n;
        }
    }
    return static_cast<ssize_t>(bytes);
}

// Why OpenSSL gives no more. What came before counts first; the reason is there again at the next call.
ssize_t TlsChannel::end_of_reading(size_t bytes) {
    const int error = SSL_get_error(ssl_.get(), 0);
    if (!output_.empty() && sealed_bytes_ == 0) flush();  // Answers of TLS itself.
    if (bytes > 0) return static_cast<ssize_t>(bytes);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        errno = EAGAIN;
        return -1;
    }
    if (error == SSL_ERROR_ZERO_RETURN || (ended_ && socket_errno_ == 0)) return 0;
    was_refused_ =
        ERR_GET_LIB(ERR_peek_error()) == ERR_LIB_SSL && ERR_GET_REASON(ERR_peek_error()) > SSL_AD_REASON_OFFSET;
    return fail(socket_errno_ != 0 ? std::strerror(socket_errno_) : openssl_problem());
}

ssize_t TlsChannel::read_received(std::span<const iovec> areas) {
    size_t bytes = 0;
    for (const iovec& area : areas) {
        if (input_begin_ < input_end_) bytes += take(static_cast<char*>(area.iov_base), area.iov_len);
    }
    return static_cast<ssize_t>(bytes);
}

bool TlsChannel::has_unread() const {
    return input_begin_ < input_end_ || (!plain_ && !broken_ && SSL_pending(ssl_.get()) > 0);
}

// --- Writing

// Bytes count as written when they have left, encrypted: until then the caller keeps them in front.
ssize_t TlsChannel::write(std::span<const iovec> pieces) {
    if (plain_) return Channel::write(pieces);
    if (broken_) return fail(problem_);
    if (sealed_bytes_ == 0 && !seal(pieces)) return fail(openssl_problem());
    if (!flush()) return -1;
    return static_cast<ssize_t>(std::exchange(sealed_bytes_, 0));
}

// Small pieces share a record; large ones are encrypted from where they are.
bool TlsChannel::seal(std::span<const iovec> pieces) {
    size_t all = 0;
    for (const iovec& piece : pieces) all += piece.iov_len;
    all = std::min(all, kSealedBytesMax);
    output_.reserve(output_.size() + all + (all / kRecordBytes + 2) * SSL3_RT_MAX_ENCRYPTED_OVERHEAD);
    char record[kRecordBytes];
    size_t gathered = 0;
    for (const iovec& piece : pieces) {
        std::string_view rest(static_cast<const char*>(piece.iov_base), piece.iov_len);
        while (!rest.empty() && sealed_bytes_ + gathered < kSealedBytesMax) {
            size_t part = std::min(rest.size(), kSealedBytesMax - sealed_bytes_) / kRecordBytes * kRecordBytes;
            if (gathered == 0 && part > 0) {
                if (!seal_part(rest.data(), part)) return false;
            } else {
                part = std::min(rest.size(), kRecordBytes - gathered);
                std::memcpy(record + gathered, rest.data(), part);
                gathered += part;
                if (gathered == kRecordBytes && !seal_part(record, std::exchange(gathered, 0))) return false;
            }
            rest.remove_prefix(part);
        }
    }
    return gathered == 0 || seal_part(record, gathered);
}

bool TlsChannel::seal_part(const char* bytes, size_t size) {
    size_t done = 0;
    ERR_clear_error();
    if (SSL_write_ex(ssl_.get(), bytes, size, &done) != 1) return false;
    sealed_bytes_ += done;
    return true;
}

void TlsChannel::say_goodbye() {
    if (plain_ || undecided_ || broken_ || SSL_is_init_finished(ssl_.get()) == 0) return;
    ERR_clear_error();
    SSL_shutdown(ssl_.get());
    flush();
}

ssize_t TlsChannel::fail(std::string why) {
    broken_ = true;
    problem_ = std::move(why);
    errno = EPROTO;
    return -1;
}

// RFC 9266.
std::string TlsChannel::binding() const {
    constexpr std::string_view kLabel = "EXPORTER-Channel-Binding";
    unsigned char bytes[32];
    if (plain_ || SSL_export_keying_material(ssl_.get(), bytes, sizeof(bytes), kLabel.data(), kLabel.size(), nullptr, 0,
                                             0) != 1) {
        return "";
    }
    return {std::begin(bytes), std::end(bytes)};
}

}  // namespace sandstore
