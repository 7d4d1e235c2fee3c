#include "apps/search/tika_client.h"

#include <stdexcept>
#include <utility>

#include "net/curl/outside_client.h"
#include "net/curl/response_policy.h"
#include "runtime/async/job_runner.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kTikaTimeoutMs = 300'000;

class TikaClient final : public search::DocumentExtractor {
 public:
    TikaClient(event_base* loop, HttpUrl url) : url_(std::move(url)), outside_(loop, 1) {}

    bool reads(search::DocumentFormat format) const override {
        using enum search::DocumentFormat;
        return format == kPdf || format == kPackage || format == kRtf || format == kBinaryOffice;
    }
    // Release 0.6 has given the first mark to partly read documents without sending them.
    std::vector<std::string> reader_names() const override { return {"tika", "tika-partial"}; }

    Task<search::Extraction> extract(search::DocumentBytes document) override {
        OutsideCall call;
        call.request = {.method = "PUT",
                        .url = url_.origin() + url_.target,
                        .headers = {{"accept", "text/plain"}},
                        .response_bytes_max = search::kExtractedFileBytesMax,
                        .silence_ms = kTikaTimeoutMs,
                        .timeout_ms = kTikaTimeoutMs};
        call.sign = [bytes = std::move(document.bytes)](OutsideCall* own) mutable {
            bytes = bytes.flat();
            own->request.body = bytes.flat_view();
        };
        ServiceResponse response = co_await outside_.send(std::move(call));
        co_return extraction_in(std::move(response));
    }

 private:
    search::Extraction extraction_in(ServiceResponse response) const {
        using Outcome = search::Extraction::Outcome;
        if (response.code == 200 || response.code == 204) return {Outcome::kText, std::move(response.body)};
        if (response.code == 415 || response.code == 422) return {Outcome::kUnparsable};
        if (response.code == 413 || response.failure == ServiceResponse::Failure::kTooLong) return {Outcome::kTooLarge};
        const std::string why =
            str_cat("cannot extract text with the Tika server at ", url_.authority, ": ", describe_failure(response));
        if (classify_response(response).is_outage()) throw Outage(why);
        throw std::runtime_error(why);
    }

    const HttpUrl url_;
    OutsideClient outside_;
};

}  // namespace

std::unique_ptr<search::DocumentExtractor> make_tika_client(event_base* loop, HttpUrl url) {
    if (url.target == "/") url.target = "/tika";
    return std::make_unique<TikaClient>(loop, std::move(url));
}

}  // namespace sandstore
