#include "apps/search/tika_client.h"

#include <atomic>
#include <stdexcept>

#include "net/curl/service_client.h"
#include "runtime/async/job_runner.h"
#include "runtime/async/scope_exit.h"
#include "runtime/text.h"
#include "services/shards/worker_pool.h"

namespace sandstore {
namespace {

constexpr uint64_t kTikaTimeoutMs = 300'000;

struct TikaCall {
    std::atomic<bool> is_abandoned = false;
    ServiceResponse response;
};

void call_tika(ServiceClient& client, const HttpUrl& url, const Payload& document, TikaCall* call) {
    const Payload body = document.flat();
    call->response = client.send({.method = "PUT",
                                  .url = url.origin() + url.target,
                                  .headers = {{"accept", "text/plain"}},
                                  .body = body.flat_view(),
                                  .response_bytes_max = search::kExtractedFileBytesMax,
                                  .silence_ms = kTikaTimeoutMs,
                                  .timeout_ms = kTikaTimeoutMs,
                                  .is_cancelled = [call] { return call->is_abandoned.load(); }});
}

class TikaClient final : public search::DocumentExtractor {
 public:
    TikaClient(event_base* loop, HttpUrl url) : url_(std::move(url)), pool_(loop, 1) {}

    bool reads(search::DocumentFormat format) const override {
        using enum search::DocumentFormat;
        return format == kPdf || format == kPackage || format == kRtf || format == kBinaryOffice;
    }
    // Release 0.6 has given the first mark to partly read documents without sending them.
    std::vector<std::string> reader_names() const override { return {"tika", "tika-partial"}; }

    Task<search::Extraction> extract(search::DocumentBytes document) override {
        const auto call = std::make_shared<TikaCall>();
        const ScopeExit abandon([call] { call->is_abandoned = true; });
        const Awaited<bool> ended;
        pool_.post(
            search::WorkerPool::Lane::kRequests,
            [this, call, document] { call_tika(client_, url_, document.bytes, call.get()); },
            [done = ended.callback()] { done(true); });
        co_await ended;
        co_return extraction_in(std::move(call->response));
    }

 private:
    search::Extraction extraction_in(ServiceResponse response) const {
        using Outcome = search::Extraction::Outcome;
        if (response.code == 200 || response.code == 204) return {Outcome::kText, std::move(response.body)};
        if (response.code == 415 || response.code == 422) return {Outcome::kUnparsable};
        if (response.code == 413 || response.failure == ServiceResponse::Failure::kTooLong) return {Outcome::kTooLarge};
        const std::string what = str_cat("cannot extract text with the Tika server at ", url_.authority, ": ");
        if (response.code == 0) throw Outage(what + response.error);
        throw std::runtime_error(str_cat(what, "HTTP status ", response.code));
    }

    const HttpUrl url_;
    ServiceClient client_;
    search::WorkerPool pool_;
};

}  // namespace

std::unique_ptr<search::DocumentExtractor> make_tika_client(event_base* loop, HttpUrl url) {
    if (url.target == "/") url.target = "/tika";
    return std::make_unique<TikaClient>(loop, std::move(url));
}

}  // namespace sandstore
