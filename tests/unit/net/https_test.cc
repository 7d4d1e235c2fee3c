// HttpClient over TLS: whom it believes, and what it shows.
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>
#include <thread>

#include "net/curl/http_client.h"
#include "net/curl/service_client.h"
#include "net/listener.h"
#include "net/tls/openssl_objects.h"
#include "runtime/input_text.h"
#include "runtime/message_of.h"
#include "services/crypto/certificates.h"
#include "tests/unit/net/net_kit.h"

namespace sandstore {
namespace {

using ContextPointer = std::unique_ptr<SSL_CTX, OpensslFree<SSL_CTX_free>>;
using ConnectionPointer = std::unique_ptr<SSL, OpensslFree<SSL_free>>;

// Says hello over TLS to whoever asks anything, one after the other, in a thread of its own.
class SecureServer {
 public:
    // With `authority`, callers must show a certificate that it signed.
    SecureServer(const std::string& host, const std::string& certificate, const std::string& authority = "")
        : host_(host), context_(SSL_CTX_new(TLS_server_method())) {
        SSL_CTX* context = context_.get();
        EXPECT_EQ(SSL_CTX_use_certificate_file(context, (certificate + ".crt").c_str(), SSL_FILETYPE_PEM), 1);
        EXPECT_EQ(SSL_CTX_use_PrivateKey_file(context, (certificate + ".key").c_str(), SSL_FILETYPE_PEM), 1);
        if (!authority.empty()) {
            EXPECT_EQ(SSL_CTX_load_verify_file(context, authority.c_str()), 1);
            SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
        }
        std::string error;
        socket_ = open_listening_socket(host + ":0", &error);
        EXPECT_GE(socket_, 0) << error;
        stop_ = socketpair_of();
        thread_ = std::thread([this] { serve(); });
    }
    ~SecureServer() {
        ::close(stop_.first);
        thread_.join();
        ::close(stop_.second);
        ::close(socket_);
    }
    std::string url() const { return str_cat("https://", host_, ":", port_of_socket(socket_), "/"); }

 private:
    static std::pair<int, int> socketpair_of() {
        int ends[2] = {-1, -1};
        EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        return {ends[0], ends[1]};
    }

    void serve() {
        while (true) {
            pollfd waiting[] = {{socket_, POLLIN, 0}, {stop_.second, POLLIN, 0}};
            poll(waiting, 2, -1);
            if (waiting[1].revents != 0) return;
            const int caller = ::accept(socket_, nullptr, nullptr);
            if (caller < 0) continue;
            const ConnectionPointer connection(SSL_new(context_.get()));
            SSL_set_fd(connection.get(), caller);
            char request[4096];
            if (SSL_accept(connection.get()) == 1 && SSL_read(connection.get(), request, sizeof(request)) > 0) {
                constexpr std::string_view kAnswer = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";
                SSL_write(connection.get(), kAnswer.data(), static_cast<int>(kAnswer.size()));
                SSL_shutdown(connection.get());
            }
            ::close(caller);
        }
    }

    const std::string host_;
    const ContextPointer context_;
    int socket_ = -1;
    std::pair<int, int> stop_;
    std::thread thread_;
};

class Https : public testing::Test {
 protected:
    Https() {
        signal(SIGPIPE, SIG_IGN);  // The server writes to callers that have hung up.
        std::string pattern = (std::filesystem::temp_directory_path() / "sandstore-https-XXXXXX").string();
        directory_ = mkdtemp(pattern.data());
        std::string error;
        const Validity now{time(nullptr), 1};
        const Certificate authority = make_authority("Test CA", now, &error).value();
        EXPECT_EQ(write_certificate(path("ca"), authority), "");
        EXPECT_EQ(write_certificate(path("other-ca"), make_authority("Test CA", now, &error).value()), "");
        EXPECT_EQ(write_certificate(path("server"), make_node_certificate(authority, "etcd", {}, now, &error).value()),
                  "");
        EXPECT_EQ(write_certificate(path("alice"), make_client_certificate(authority, "alice", now, &error).value()),
                  "");
        const Validity long_ago{now.now_s - 5 * 86'400, 1};
        const Certificate old = make_node_certificate(authority, "etcd", {}, long_ago, &error).value();
        EXPECT_EQ(write_certificate(path("old"), old), "");
    }
    ~Https() override { std::filesystem::remove_all(directory_); }

    std::string path(const std::string& name) const { return directory_ + "/" + name; }

    // The body, or why there is none.
    std::string ask(const SecureServer& server, HttpClientOptions options) {
        TestLoop loop;
        FakeHost host;
        HttpClient client(loop.base(), host, std::move(options));
        pb::HttpRequest request;
        request.set_method("GET");
        request.set_url(server.url());
        Message message = message_of(std::move(request));
        message->set_request_id(1);
        client.handle(std::move(message));
        EXPECT_TRUE(loop.until([&] { return host.find_reply(1) != nullptr; }));
        const Message& reply = host.find_reply(1)->message;
        return reply->http_reply().code() == 200 ? reply.payload.to_string() : reply->http_reply().error();
    }

 private:
    std::string directory_;
};

TEST_F(Https, believes_what_its_authority_signed_and_nothing_else) {
    const SecureServer server("127.0.0.1", path("server"));
    EXPECT_EQ(ask(server, {.authority_file = path("ca.crt")}), "hello");
    EXPECT_NE(ask(server, {.authority_file = path("other-ca.crt")}).find("SSL certificate problem"), std::string::npos);
    EXPECT_NE(ask(server, {}).find("SSL certificate problem"), std::string::npos) << "the machine does not know it";
}

// The system's bundle has another CA, and its directory is empty. The server closes each connection.
class SystemCas : public Https {
 protected:
    SystemCas() {
        std::filesystem::create_directory(path("hashed"));
        std::string error;
        EXPECT_EQ(write_certificate(path("unrelated"), make_authority("Other", {time(nullptr), 1}, &error).value()),
                  "");
        set_bundle("unrelated.crt", 0);
        setenv("SSL_CERT_FILE", path("bundle").c_str(), 1);
        setenv("SSL_CERT_DIR", path("hashed").c_str(), 1);
    }
    ~SystemCas() override {
        for (const char* name : {"SSL_CERT_FILE", "SSL_CERT_DIR"}) unsetenv(name);
    }

    void set_bundle(const std::string& name, int changed_s) const {
        std::filesystem::copy_file(path(name), path("bundle"), std::filesystem::copy_options::overwrite_existing);
        std::filesystem::last_write_time(path("bundle"), start_ + std::chrono::seconds(changed_s));
    }

 private:
    const std::filesystem::file_time_type start_ = std::filesystem::file_time_type::clock::now();
};

TEST_F(SystemCas, the_bundle_is_parsed_again_only_when_its_time_changes) {
    const SecureServer server("127.0.0.1", path("server")), expired("127.0.0.1", path("old"));
    ServiceClient client;
    set_bundle("ca.crt", 1);
    EXPECT_EQ(client.send({.url = server.url()}).body, "hello");
    set_bundle("unrelated.crt", 1);
    EXPECT_EQ(client.send({.url = expired.url()}).failure, ServiceResponse::Failure::kUntrusted);
    const SecureServer second("127.0.0.1", path("server")), third("127.0.0.1", path("server"));  // No TLS resumption.
    EXPECT_EQ(client.send({.url = second.url()}).body, "hello");
    std::string error;
    const std::string unrelated = read_pem_file(path("unrelated.crt"), &error).value();
    EXPECT_EQ(client.send({.url = second.url(), .only_ca = unrelated}).failure, ServiceResponse::Failure::kUntrusted);
    set_bundle("unrelated.crt", 2);
    EXPECT_EQ(client.send({.url = third.url()}).failure, ServiceResponse::Failure::kUntrusted);
}

TEST_F(SystemCas, a_ca_is_trusted_in_any_one_source) {
    const SecureServer server("127.0.0.1", path("server"));
    EXPECT_EQ(ServiceClient(path("ca.crt")).send({.url = server.url()}).body, "hello");
    set_bundle("ca.crt", 1);
    EXPECT_EQ(ServiceClient(path("unrelated.crt")).send({.url = server.url()}).body, "hello");
    EXPECT_EQ(ask(server, {}), "hello");
    set_bundle("unrelated.crt", 2);
    const std::unique_ptr<BIO, OpensslFree<BIO_free>> file(BIO_new_file(path("ca.crt").c_str(), "r"));
    const std::unique_ptr<X509, OpensslFree<X509_free>> ca(PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr));
    std::filesystem::copy_file(path("ca.crt"), path(str_format("hashed/%08lx.0", X509_subject_name_hash(ca.get()))));
    EXPECT_EQ(ServiceClient().send({.url = server.url()}).body, "hello");
    EXPECT_EQ(ask(server, {}), "hello");
}

TEST_F(Https, wants_a_certificate_for_the_address_that_it_calls) {
    const SecureServer server("127.0.0.2", path("server"));
    const std::string why = ask(server, {.authority_file = path("ca.crt")});
    EXPECT_NE(why.find("127.0.0.2"), std::string::npos) << why;
}

TEST_F(Https, does_not_believe_what_has_expired) {
    const SecureServer server("127.0.0.1", path("old"));
    const std::string why = ask(server, {.authority_file = path("ca.crt")});
    EXPECT_NE(why.find("certificate has expired"), std::string::npos) << why;
}

TEST_F(Https, shows_its_certificate_to_who_asks_for_one) {
    const SecureServer server("127.0.0.1", path("server"), path("ca.crt"));
    EXPECT_EQ(ask(server, {path("ca.crt"), path("alice.crt"), path("alice.key")}), "hello");
    EXPECT_NE(ask(server, {.authority_file = path("ca.crt")}), "hello");
    EXPECT_NE(ask(server, {path("ca.crt"), path("alice.crt"), path("server.key")}), "hello") << "another one's key";
}

}  // namespace
}  // namespace sandstore
