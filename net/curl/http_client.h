// The port for outgoing HTTP (PORT_HTTP_CLIENT), on libcurl's multi interface driven by the loop.
//
// Messages in:  HttpRequest, a request, with its body in the payload
// Messages out: HttpReply, with the body in the payload; code 0 and an error when there was no whole answer. More
//               requests at once than kRequestsMax are refused with RequestFailed (RESOURCE_EXHAUSTED).
//
// http and https only, no redirects, no proxies, every answer limited in time and size. With https the other side must
// show a certificate for the name or address in the URL.
#pragma once

#include <memory>
#include <string>

#include "runtime/actor.h"

struct event_base;

namespace sandstore {

// For https: PEM files, read again for each connection, so that renewed ones are taken up.
struct HttpClientOptions {
    std::string authority_file = {};    // Who signed what is believed. Empty: whom this machine believes anyway.
    std::string certificate_file = {};  // Shown to those who ask for one. Empty: none.
    std::string key_file = {};          // Of certificate_file, without a passphrase.
};

class HttpClient : public Port {
 public:
    static constexpr size_t kRequestsMax = 128;
    static constexpr uint64_t kTimeoutDefaultMs = 5'000;
    static constexpr uint64_t kTimeoutMaxMs = 120'000;
    static constexpr uint64_t kResponseBytesDefault = uint64_t{8} << 20;
    static constexpr uint64_t kResponseBytesMax = uint64_t{64} << 20;

    // False in static programs without TLS: https then fails with libcurl's reason.
    static bool speaks_https();

    HttpClient(event_base* base, PortHost& host, HttpClientOptions options = {});
    ~HttpClient() override;

    void handle(Message message) override;

 private:
    class Engine;
    std::unique_ptr<Engine> engine_;
};

}  // namespace sandstore
