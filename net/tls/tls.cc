#include "net/tls/tls.h"

#include <event2/bufferevent_ssl.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <sys/stat.h>
#include <time.h>

#include <mutex>

#include "net/tls/pem_files.h"
#include "net/tls/tls_channel.h"
#include "net/tls/tls_context.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// AES-128 first: as safe here as 256, and a quarter faster.
constexpr const char* kCiphers = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr long kCertificatesBytesMax = 16 << 10;                     // That the other side may show.
constexpr const char* kHttpCiphers = "ECDHE+AESGCM:ECDHE+CHACHA20";  // Of TLS 1.2.

using ContextPointer = std::shared_ptr<SSL_CTX>;

// All that comes from one reading of the files.
struct Contexts {
    ContextPointer dialled;
    ContextPointer accepted;
    ContextPointer accepted_http;
    uint64_t expires_us = 0;
};

FileMark mark_of(const std::string& path) {
    struct stat found {};
    if (path.empty() || ::stat(path.c_str(), &found) != 0) return {};
    return {int64_t{found.st_mtim.tv_sec} * 1'000'000'000 + found.st_mtim.tv_nsec, found.st_ino, found.st_size};
}

std::string load_certificate(SSL_CTX* context, const TlsOptions& options) {
    if (options.certificate.empty()) return "";
    std::string problem = load_certificate_file(context, options.certificate);
    if (!problem.empty()) return str_cat("cannot use the certificate ", options.certificate, ": ", problem);
    problem = load_private_key_file(context, options.key);
    if (problem.empty()) return "";
    return str_cat("cannot use the key ", options.key, " with the certificate ", options.certificate, ": ", problem);
}

// Without a chain in the certificate's file, OpenSSL builds and verifies one in every handshake. If that can only add
// a root CA, which the other side must have already, leaving it out saves two fifths of the handshake's CPU time.
void omit_root_from_chain(SSL_CTX* context) {
    const STACK_OF(X509_OBJECT)* trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(trusted); ++i) {
        X509* authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
        if (authority != nullptr && X509_self_signed(authority, 1) != 1) return ERR_clear_error();
    }
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
}

// The caller offers a key of its first group. Before OpenSSL 3.5, P-384 takes twenty times as long as the first two
// here, and some systems list it first. The accepting node keeps its system's list, so a group that is excluded there
// is never used. Later versions keep their own order, which begins with a post-quantum group.
void offer_quick_key_exchange(SSL* ssl) {
    constexpr unsigned long kPostQuantumVersion = 0x30500000;
    if (OpenSSL_version_num() >= kPostQuantumVersion) return;
    if (SSL_set1_groups_list(ssl, "X25519:P-256:P-384:P-521:X448") != 1) ERR_clear_error();
}

// Null, and a sentence in *error.
ContextPointer make_context(const TlsOptions& options, const SSL_METHOD* method, int verify, int version_min,
                            std::string* error) {
    ERR_clear_error();
    ContextPointer context(SSL_CTX_new(method), &SSL_CTX_free);
    if (!context) {
        *error = openssl_problem();
        return nullptr;
    }
    SSL_CTX_set_min_proto_version(context.get(), version_min);
    SSL_CTX_set_ciphersuites(context.get(), kCiphers);
    SSL_CTX_set_cipher_list(context.get(), kHttpCiphers);
    SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    // Connections last long; what could be resumed would outlive a certificate that is withdrawn.
    SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context.get(), 0);
    SSL_CTX_set_options(context.get(), SSL_OP_NO_TICKET);
    SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS | SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_verify(context.get(), verify, nullptr);
    SSL_CTX_set_max_cert_list(context.get(), kCertificatesBytesMax);
    const bool has_ca = verify != SSL_VERIFY_NONE || !options.ca.empty();
    if (const std::string problem = has_ca ? load_ca_file(context.get(), options.ca) : ""; !problem.empty()) {
        *error = str_cat("cannot use the CA certificate ", options.ca, ": ", problem);
        return nullptr;
    }
    *error = load_certificate(context.get(), options);
    return error->empty() ? context : nullptr;
}

std::shared_ptr<const Contexts> load(const TlsOptions& options, std::string* error) {
    auto contexts = std::make_shared<Contexts>();
    contexts->dialled = make_context(options, TLS_client_method(), SSL_VERIFY_PEER, TLS1_3_VERSION, error);
    if (!contexts->dialled) return nullptr;
    contexts->expires_us = certificate_expiry_us(contexts->dialled.get());
    if (options.certificate.empty()) return contexts;  // A client: nobody calls it.
    contexts->accepted = make_context(options, TLS_server_method(), SSL_VERIFY_PEER, TLS1_3_VERSION, error);
    if (!contexts->accepted) return nullptr;
    omit_root_from_chain(contexts->dialled.get());
    omit_root_from_chain(contexts->accepted.get());
    contexts->accepted_http = make_https_context(options, error);
    if (!contexts->accepted_http) return nullptr;
    TlsChannel::enable_alpn(contexts->accepted_http.get());
    return contexts;
}

class Tls final : public Security {
 public:
    Tls(TlsOptions options, FileMarks marks, std::shared_ptr<const Contexts> contexts)
        : options_(std::move(options)), marks_(marks), contexts_(std::move(contexts)) {}

    Use use() const override { return options_.use; }

    std::unique_ptr<Channel> open(int socket, Side side) override {
        const std::shared_ptr<const Contexts> contexts = current();
        const ContextPointer& context = side == Side::kDialled    ? contexts->dialled
                                        : side == Side::kAccepted ? contexts->accepted
                                                                  : contexts->accepted_http;
        if (!context) return std::make_unique<Channel>(socket);
        SslPointer ssl(SSL_new(context.get()));
        if (side == Side::kDialled) {
            offer_quick_key_exchange(ssl.get());
            SSL_set_connect_state(ssl.get());
        } else {
            SSL_set_accept_state(ssl.get());
        }
        return std::make_unique<TlsChannel>(socket, std::move(ssl), side != Side::kDialled);
    }

    bufferevent* http_client(event_base* base) override {
        return bufferevent_openssl_socket_new(base, -1, SSL_new(current()->dialled.get()), BUFFEREVENT_SSL_CONNECTING,
                                              BEV_OPT_CLOSE_ON_FREE);
    }

    Files look_at_files() override {
        const std::lock_guard lock(mutex_);
        Files files;
        if (const FileMarks marks = marks_of(options_); marks != marks_) {
            marks_ = marks;
            std::shared_ptr<const Contexts> contexts = load(options_, &files.problem);
            files.changed = contexts != nullptr;
            if (contexts) contexts_ = std::move(contexts);
        }
        files.expires_us = contexts_->expires_us;
        return files;
    }

 private:
    std::shared_ptr<const Contexts> current() {
        const std::lock_guard lock(mutex_);
        return contexts_;
    }

    const TlsOptions options_;
    std::mutex mutex_;  // A program may have clients in several threads.
    FileMarks marks_;
    std::shared_ptr<const Contexts> contexts_;
};

}  // namespace

FileMarks marks_of(const TlsOptions& options) {
    return {mark_of(options.ca), mark_of(options.certificate), mark_of(options.key)};
}

uint64_t certificate_expiry_us(SSL_CTX* context) {
    const X509* certificate = SSL_CTX_get0_certificate(context);
    tm end{};
    if (certificate == nullptr || ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) != 1) return 0;
    return static_cast<uint64_t>(std::max<time_t>(timegm(&end), 1)) * 1'000'000;
}

ContextPointer make_https_context(const TlsOptions& options, std::string* error) {
    return make_context(options, TLS_server_method(), SSL_VERIFY_NONE, TLS1_2_VERSION, error);
}

std::shared_ptr<Security> make_tls(const TlsOptions& options, std::string* error) {
    const FileMarks marks = marks_of(options);  // Before they are read: what changes meanwhile is read again.
    std::shared_ptr<const Contexts> contexts = load(options, error);
    if (!contexts) return nullptr;
    return std::make_shared<Tls>(options, marks, std::move(contexts));
}

}  // namespace sandstore
