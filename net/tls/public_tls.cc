#include "net/tls/public_tls.h"

#include <openssl/pem.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include "net/address.h"
#include "net/tls/tls_channel.h"
#include "net/tls/tls_context.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"

namespace sandstore {
namespace {

constexpr size_t kPublicCertificatesMax = 256;
constexpr int kAnnouncedCasMax = 16;

bool has_loopback_peer(int socket) {
    SocketAddress peer{.length = sizeof(sockaddr_storage)};
    if (::getpeername(socket, reinterpret_cast<sockaddr*>(&peer.storage), &peer.length) != 0) return false;
    const std::string text = to_string(peer);
    return text.starts_with("127.") || text.starts_with("[::1]") || text.starts_with("[::ffff:127.");
}

bool asks_for_present_issuer(const SSL* ssl) {
    const STACK_OF(X509_NAME)* names = SSL_get0_peer_CA_list(ssl);
    for (int i = 0; i < sk_X509_NAME_num(names); ++i) {
        if (X509_NAME_cmp(sk_X509_NAME_value(names, i), X509_get_issuer_name(SSL_get_certificate(ssl))) == 0)
            return true;
    }
    return false;
}

class PublicTls final : public Security {
 public:
    explicit PublicTls(PublicTlsOptions options) : options_(std::move(options)) {}

    Use use() const override { return options_.cluster ? options_.cluster->use() : Use::kOptional; }

    bufferevent* http_client(event_base* base) override {
        return options_.cluster ? options_.cluster->http_client(base) : nullptr;
    }

    std::unique_ptr<Channel> open(int socket, Side side) override {
        SANDSTORE_CHECK(side == Side::kAcceptedHttp, "public certificates are only for HTTP listeners");
        std::unique_ptr<Channel> channel = options_.cluster ? options_.cluster->open(socket, side) : open_alone(socket);
        auto& tls = dynamic_cast<TlsChannel&>(*channel);
        SSL_set_cert_cb(
            tls.ssl(), [](SSL* ssl, void* self) { return static_cast<PublicTls*>(self)->choose_certificate(ssl); },
            this);
        if (options_.refuses_remote_http && !has_loopback_peer(socket)) tls.refuse_plain_http();
        return channel;
    }

    Files look_at_files() override {
        const std::vector<std::string> places = certificate_directories(options_.directory);
        const MutexLock lock(mutex_);
        Files files;
        if (places.empty() || places.size() > kPublicCertificatesMax) {
            files.problem =
                str_cat(options_.directory, " and its subdirectories must have from 1 to ", kPublicCertificatesMax,
                        " readable files named public.crt, but have ", places.size());
        } else {
            reload(places, &files);
        }
        for (const auto& context : in_use_) {
            const uint64_t end_us = certificate_expiry_us(context.get());
            files.expires_us = files.expires_us == 0 ? end_us : std::min(files.expires_us, end_us);
        }
        return files;
    }

 private:
    struct Pair {
        FileMarks marks;
        std::shared_ptr<SSL_CTX> context;  // From the last files that could be used.
        std::string problem;
    };

    void reload(const std::vector<std::string>& places, Files* files) REQUIRES(mutex_) {
        std::map<std::string, Pair> earlier = std::exchange(pairs_, {});
        std::vector<std::shared_ptr<SSL_CTX>> usable;
        for (const std::string& place : places) {
            Pair& pair = pairs_[place] = std::move(earlier[place]);
            const TlsOptions paths{.certificate = place + "/public.crt", .key = place + "/private.key"};
            const FileMarks marks = marks_of(paths);
            // A corrected owner or mode leaves the marks as they were.
            if (std::exchange(pair.marks, marks) != marks || !pair.problem.empty() || !pair.context) {
                if (auto loaded = make_https_context(paths, &pair.problem)) pair.context = std::move(loaded);
            }
            if (files->problem.empty()) files->problem = pair.problem;
            if (pair.context) usable.push_back(pair.context);
        }
        files->changed = !usable.empty() && usable != in_use_;
        if (files->changed) in_use_ = std::move(usable);
    }

    std::unique_ptr<Channel> open_alone(int socket) {
        const MutexLock lock(mutex_);
        SslPointer ssl(SSL_new(in_use_.empty() ? without_certificate_.get() : in_use_.front().get()));
        SSL_set_accept_state(ssl.get());
        return std::make_unique<TlsChannel>(socket, std::move(ssl), true);
    }

    // An exact name goes before a wildcard.
    std::shared_ptr<SSL_CTX> context_for(std::string_view name) {
        const MutexLock lock(mutex_);
        for (const unsigned int rule : {X509_CHECK_FLAG_NO_WILDCARDS, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS}) {
            for (const auto& context : in_use_) {
                X509* certificate = SSL_CTX_get0_certificate(context.get());
                if (X509_check_host(certificate, name.data(), name.size(), rule, nullptr) == 1) return context;
            }
        }
        return nullptr;
    }

    // Runs during the handshake, possibly on an I/O thread. Returns 1 to continue.
    int choose_certificate(SSL* ssl) {
        const char* name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
        if (name == nullptr || (options_.cluster && asks_for_present_issuer(ssl))) return 1;
        const std::shared_ptr<SSL_CTX> chosen = context_for(name);
        if (!chosen) return 1;
        STACK_OF(X509)* chain = nullptr;
        SSL_CTX_get0_chain_certs(chosen.get(), static_cast<void*>(&chain));
        SSL_certs_clear(ssl);  // Otherwise a certificate with another type of key would remain a candidate.
        return SSL_use_cert_and_key(ssl, SSL_CTX_get0_certificate(chosen.get()), SSL_CTX_get0_privatekey(chosen.get()),
                                    chain, 1);
    }

    const PublicTlsOptions options_;
    ThreadMutex mutex_;
    std::map<std::string, Pair> pairs_ GUARDED_BY(mutex_);             // By directory.
    std::vector<std::shared_ptr<SSL_CTX>> in_use_ GUARDED_BY(mutex_);  // Empty only until a first pair is usable.
    // Its handshakes fail.
    const std::shared_ptr<SSL_CTX> without_certificate_{SSL_CTX_new(TLS_server_method()), SSL_CTX_free};
};

}  // namespace

std::vector<std::string> certificate_directories(const std::string& directory) {
    std::vector<std::string> places = {directory};
    std::error_code error;
    for (std::filesystem::directory_iterator entry(directory, error); !error && entry != end(entry);
         entry.increment(error)) {
        // Kubernetes keeps the versions of a secret in hidden directories. CAs is MinIO's trust store.
        const std::string name = entry->path().filename();
        if (!name.starts_with('.') && name != "CAs") places.push_back(entry->path());
    }
    std::erase_if(places, [&](const std::string& place) {
        return !std::filesystem::exists(std::filesystem::symlink_status(place + "/public.crt", error));
    });
    std::ranges::sort(places);
    return places;
}

std::shared_ptr<Security> make_public_tls(PublicTlsOptions options, std::string* error) {
    const bool is_lenient = options.is_lenient;
    const auto tls = std::make_shared<PublicTls>(std::move(options));
    *error = tls->look_at_files().problem;
    return error->empty() || is_lenient ? tls : nullptr;
}

void announce_trusted_cas(SSL_CTX* client, std::string_view pem) {
    const BioPointer bio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    for (int count = 0; count < kAnnouncedCasMax; ++count) {
        const X509Pointer ca(PEM_read_bio_X509(bio.get(), nullptr, no_passphrase, nullptr));
        if (!ca) break;
        SSL_CTX_add1_to_CA_list(client, ca.get());
    }
    ERR_clear_error();
}

}  // namespace sandstore
