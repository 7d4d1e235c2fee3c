// The clients of bench/s3: one thread, many connections, each request signed. Prints one line of JSON.
//
//   s3_load HOST:PORT,... BUCKET make|fill|check|put|get|mixed|list OBJECT_BYTES KEYS IN_FLIGHT SECONDS
//
// fill puts and check gets each key once, however long that takes.
// The key is in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>

#include <cstdio>

#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/text/base64.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/signature.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

class Load {
 public:
    explicit Load(char** words)
        : bucket_(words[2]),
          kind_(words[3]),
          body_(random_bytes(std::stoul(words[4]))),
          keys_(std::stoul(words[5])),
          crc_(base64_encode(Hash(pb::CHECKSUM_CRC32).add(body_).finish())),
          key_(getenv("AWS_SECRET_ACCESS_KEY"), time_.substr(0, 8) + "/us-east-1/s3/aws4_request"),
          clients_(std::stoul(words[6])) {
        const std::vector<std::string_view> hosts = list_in(words[1], ",");
        for (Client& client : clients_) {
            client.host = hosts[sockets_.size() % hosts.size()];
            sockets_.push_back({dial(client.host), POLLOUT, 0});
        }
    }

    void run(uint64_t duration_us) {
        const uint64_t began_us = clock_.monotonic_us();
        until_us_ = began_us + duration_us;
        for (size_t i = 0; i < clients_.size(); ++i) begin(clients_[i], sockets_[i]);
        while (took_us_.size() < begun_) {
            poll(sockets_.data(), sockets_.size(), -1);
            for (size_t i = 0; i < clients_.size(); ++i) {
                if (sockets_[i].revents == 0) continue;
                sockets_[i].events == POLLOUT ? write(clients_[i], sockets_[i]) : read(clients_[i], sockets_[i]);
            }
        }
        std::ranges::sort(took_us_);
        std::puts(str_cat(R"({"per_s":)", begun_ * kSecondUs / (clock_.monotonic_us() - began_us), R"(,"p50_us":)",
                          took_us_[begun_ / 2], R"(,"p99_us":)", took_us_[begun_ * 99 / 100], R"(,"errors":)", errors_,
                          R"(,"requests":)", begun_, "}")
                      .c_str());
    }

 private:
    struct Client {
        std::string host;
        std::string method;
        std::string output;
        std::string_view body;  // What is left to send behind that.
        std::string head;       // Of the answer,
        int64_t left = -1;      // and what is missing of its body. -1: the head is not whole.
        uint64_t since_us = 0;
    };

    static int dial(const std::string& host) {
        addrinfo* found = nullptr;
        const size_t colon = host.rfind(':');
        const int error = getaddrinfo(host.substr(0, colon).c_str(), host.c_str() + colon + 1, nullptr, &found);
        SANDSTORE_CHECK(error == 0, host, ": ", gai_strerror(error));
        const int made = socket(found->ai_family, SOCK_STREAM, 0), on = 1;
        const bool is_there = connect(made, found->ai_addr, found->ai_addrlen) == 0;
        freeaddrinfo(found);
        SANDSTORE_CHECK(is_there, "cannot connect to ", host);
        setsockopt(made, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
        return made;
    }

    void begin(Client& client, pollfd& socket) {
        client.since_us = clock_.monotonic_us();
        socket.events = 0;
        const bool is_of_each_key = kind_ == "fill" || kind_ == "check" || kind_ == "make";
        if (is_of_each_key ? begun_ == keys_ : begun_ > 0 && client.since_us > until_us_) return;
        const std::string key = str_format("objects/%016lx", mix64(is_of_each_key ? begun_ : dice_.below(keys_)));
        const uint64_t drawn = kind_ == "mixed"                                        ? dice_.below(100)
                               : kind_ == "get" || kind_ == "check" || kind_ == "list" ? 0
                                                                                       : 75;
        Request request;
        request.method = client.method = drawn < 45 ? "GET" : drawn < 75 ? "HEAD" : drawn < 90 ? "PUT" : "DELETE";
        const std::string path = str_cat("/", bucket_, kind_ == "list" || kind_ == "make" ? "" : "/" + key);
        if (kind_ == "list") request.query = {{"list-type", "2"}, {"start-after", key}};
        request.headers = {
            {"host", client.host}, {"x-amz-content-sha256", std::string(kUnsignedPayload)}, {"x-amz-date", time_}};
        client.body = request.method == "PUT" ? std::string_view(body_) : "";
        if (!client.body.empty()) request.headers["x-amz-checksum-crc32"] = crc_;  // As today's SDKs do.
        client.output = str_cat(request.method, " ", path, "?", canonical_query(request.query), " HTTP/1.1\r\n");
        std::string names;
        for (const auto& [name, value] : request.headers) {
            str_append(&names, names.empty() ? "" : ";", name);
            str_append(&client.output, name, ": ", value, "\r\n");
        }
        const std::string text =
            string_to_sign(time_, key_.scope, canonical_request(request, path, names, kUnsignedPayload));
        str_append(&client.output, "authorization: ", kAlgorithm, " Credential=", getenv("AWS_ACCESS_KEY_ID"), "/",
                   key_.scope, ", SignedHeaders=", names, ", Signature=", to_hex(key_.signer.sign(text)),
                   "\r\ncontent-length: ", client.body.size(), "\r\n\r\n");
        client.head.clear();
        client.left = -1;
        ++begun_;
        write(client, socket);
    }

    static void write(Client& client, pollfd& socket) {
        iovec pieces[] = {{client.output.data(), client.output.size()},
                          {const_cast<char*>(client.body.data()), client.body.size()}};
        const msghdr message{nullptr, 0, pieces, 2, nullptr, 0, 0};
        const ssize_t n = sendmsg(socket.fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
        SANDSTORE_CHECK(n >= 0 || errno == EAGAIN, client.host, " has closed the connection");
        const auto sent = static_cast<size_t>(std::max<ssize_t>(n, 0));
        client.body.remove_prefix(sent - std::min(sent, client.output.size()));
        client.output.erase(0, sent);
        socket.events = client.output.empty() && client.body.empty() ? POLLIN : POLLOUT;
    }

    void read(Client& client, pollfd& socket) {
        const ssize_t n = recv(socket.fd, buffer_.data(), client.left < 0 ? 8192 : buffer_.size(), 0);
        SANDSTORE_CHECK(n > 0, client.host, " has closed the connection");
        if (client.left >= 0) {
            client.left -= n;
        } else if (const size_t end = client.head.append(buffer_, 0, static_cast<size_t>(n)).find("\r\n\r\n");
                   end != std::string::npos) {
            const std::string head = lower_case(std::string_view(client.head).substr(0, end));
            std::string_view length = head;
            take_until(&length, "\r\ncontent-length:");
            SANDSTORE_CHECK(head.find("chunked") == std::string::npos, "an answer without a length");
            client.left = (client.method == "HEAD" ? 0 : atol(length.data())) -
                          static_cast<int64_t>(client.head.size() - end - 4);
            errors_ += !head.starts_with("http/1.1 2") && !(kind_ == "mixed" && head.starts_with("http/1.1 404"));
        }
        if (client.left != 0) return;
        took_us_.push_back(clock_.monotonic_us() - client.since_us);
        begin(client, socket);
    }

    const SystemClock clock_;
    const std::string time_ = amz_time(clock_.wall_us());
    const std::string bucket_;
    const std::string kind_;
    const std::string body_;
    const uint64_t keys_;
    const std::string crc_;
    SigningKey key_;
    std::vector<Client> clients_;
    std::vector<pollfd> sockets_;
    std::string buffer_ = std::string(1 << 20, '\0');
    RandomStream dice_{1, 1};
    uint64_t until_us_ = 0;
    uint64_t begun_ = 0;
    uint64_t errors_ = 0;
    std::vector<uint64_t> took_us_;
};

}  // namespace
}  // namespace sandstore::s3

int main(int argc, char** argv) try {
    SANDSTORE_CHECK(argc == 8 && getenv("AWS_ACCESS_KEY_ID") && getenv("AWS_SECRET_ACCESS_KEY"), "bench/s3 runs this");
    sandstore::s3::Load(argv).run(std::stoul(argv[7]) * sandstore::s3::kSecondUs);
} catch (const std::exception& problem) {
    std::fprintf(stderr, "s3_load: %s\n", problem.what());
    return 1;
}
