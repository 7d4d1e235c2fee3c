#include "apps/search/embeddings_client.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <atomic>

#include <chrono>
#include "apps/operator/http_request.h"
#include "apps/terminal/units.h"
#include "net/curl/service_client.h"
#include "runtime/async/scope_exit.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/text/utf8.h"
#include "search/base/error.h"
#include "search/base/values.h"
#include "search/mapping/vector_field.h"
#include "services/s3/protocol/words.h"
#include "services/shards/worker_pool.h"

DEFINE_string(search_embeddings_url, "",
              "OpenAI-compatible embeddings server for semantic search; without a path, /v1/embeddings");
DEFINE_string(search_embeddings_model, "default", "name of the model that the embeddings server is asked for");
DEFINE_string(search_embeddings_key_file, "",
              "file with the API key of the embeddings server, read for each request; empty: send no key");
DEFINE_string(search_embeddings_document_prefix, "",
              "text that the embedding model expects before each passage, such as 'passage:'");
DEFINE_string(search_embeddings_query_prefix, "",
              "text that the embedding model expects before each query, such as 'query:'");
DEFINE_string(search_embeddings_timeout, "5s",
              "how long a query waits for the embeddings server; a batch of passages waits 12 times as long");

namespace sandstore {
namespace {

using search::EmbeddingReply;

constexpr size_t kEmbeddingThreads = 16;  // For each lane, and only as needed. One client's queries use half.
constexpr uint64_t kEmbeddingResponseBytesMax = uint64_t{16} << 20;
constexpr uint64_t kEmbeddingSilenceMs = 3'600'000;  // The caller's time limit ends a request earlier.
constexpr size_t kServerMessageBytesMax = 200;

const FlagRule kEmbeddingsUrlRule("search_embeddings_url", {"http[s]://HOST:PORT[/PATH]", [](std::string_view text) {
                                                                std::string error;
                                                                return text.empty() || HttpUrl::parse(text, &error);
                                                            }});
const FlagRule kEmbeddingsTimeoutRule("search_embeddings_timeout", duration_between(10'000, 120'000'000));

// Returns an empty key and sets `*error` if the file is unusable.
std::string read_embeddings_key(const std::string& path, std::string* error) {
    std::string why = "it must hold one line of printable ASCII";
    std::string key(trim_blanks(decode_text(read_input_bytes(path, kKeyInputBytesMax, &why).value_or(""))));
    const auto is_printable = [](char letter) { return letter >= ' ' && letter <= '~'; };
    if (!key.empty() && std::ranges::all_of(key, is_printable)) return key;
    *error = str_cat("cannot use --search-embeddings-key-file ", path, ": ", why);
    return "";
}

// Throws search::Error unless the body has `count` usable vectors.
std::vector<std::vector<float>> embeddings_in(std::string_view body, size_t count) {
    const search::Json response = search::Json::parse(body);
    const std::vector<search::Json>& data = response.get("data").as_array("data");
    if (data.size() != count) search::illegal_argument("it has ", data.size(), " vectors for ", count, " texts");
    std::vector<std::vector<float>> vectors(count);
    for (size_t at = 0; at < count; ++at) {
        const search::Json& index = data[at].get("index");
        const auto place = index.is_null() ? at : static_cast<size_t>(index.as_int64("index"));
        if (place >= count) search::illegal_argument("it has the index ", index.text());
        vectors[place] = search::parse_vector(data[at].get("embedding"));
    }
    for (const std::vector<float>& vector : vectors) {
        if (std::ranges::all_of(vector, [](float value) { return value == 0; }))
            search::illegal_argument("a vector is missing or zero");
        if (vector.size() != vectors[0].size()) search::illegal_argument("the vectors differ in their dimension");
    }
    return vectors;
}

std::string server_message_in(std::string_view body) {
    try {
        const search::Json response = search::Json::parse(body);
        const search::Json& error = response.get("error");
        const std::string text = (error.is_object() ? error.get("message") : error).text();
        const std::string_view start = std::string_view(text).substr(0, kServerMessageBytesMax);
        return one_line(start.substr(0, valid_utf8_prefix(start)));
    } catch (const search::Error&) {
        return "";  // A proxy's page says nothing that the status does not.
    }
}

// Retry-After has seconds or a date. Returns 0 without it.
uint64_t retry_after_us_in(const ServiceHeaders& headers) {
    constexpr int64_t kSecondUs = 1'000'000;
    constexpr int64_t kRetryAfterMaxS = 3600;
    const auto header = headers.find("retry-after");
    if (header == headers.end()) return 0;
    int64_t seconds = search::parse_int64(header->second).value_or(0);
    if (const std::optional<uint64_t> date_us = s3::parse_http_time(header->second))
        seconds = static_cast<int64_t>(*date_us) / kSecondUs -
                  std::chrono::system_clock::now().time_since_epoch() / std::chrono::seconds(1);
    return std::clamp<int64_t>(seconds, 0, kRetryAfterMaxS) * kSecondUs;
}

EmbeddingReply embedding_reply_of(const ServiceResponse& response, size_t count) {
    using Outcome = EmbeddingReply::Outcome;
    const int code = response.code;
    if (code == 0) return {.error = response.error};
    if (code == 200) {
        try {
            return {.outcome = Outcome::kVectors, .vectors = embeddings_in(response.body, count)};
        } catch (const search::Error& error) {
            return {.outcome = Outcome::kRefused, .error = "invalid response", .server_message = error.reason};
        }
    }
    EmbeddingReply reply = {.error = str_cat("HTTP status ", code)};
    if (code == 401 || code == 403) {
        reply.error += "; check --search-embeddings-key-file";  // The server's message may quote the key.
        return reply;
    }
    if (code == 429 || code == 503) reply.retry_after_us = retry_after_us_in(response.headers);
    if (code == 429 || reply.retry_after_us != 0) reply.outcome = Outcome::kBusy;
    // llama.cpp refuses a text that is too long with 500.
    if (code == 400 || code == 413 || code == 422 || code == 500) reply.outcome = Outcome::kRefused;
    reply.server_message = server_message_in(response.body);
    return reply;
}

class EmbeddingsClient final : public search::EmbeddingServer {
 public:
    EmbeddingsClient(event_base* loop, HttpUrl url) : url_(std::move(url)), pool_(loop, kEmbeddingThreads) {}

    std::string address() const override { return url_.authority; }

    Task<EmbeddingReply> embed(std::vector<std::string> texts, Lane lane) override {
        using PoolLane = search::WorkerPool::Lane;
        const auto call = std::make_shared<Call>();
        call->texts = std::move(texts);
        const ScopeExit abandon([call] { call->is_abandoned = true; });
        const Awaited<bool> ended;
        pool_.post(
            lane == Lane::kQueries ? PoolLane::kRequests : PoolLane::kWrites, [this, call] { send(call.get()); },
            [done = ended.callback()] { done(true); });
        co_await ended;
        co_return std::move(call->reply);
    }

 private:
    struct Call {
        std::atomic<bool> is_abandoned = false;
        std::vector<std::string> texts;
        EmbeddingReply reply;
    };

    // Runs on a worker.
    void send(Call* call) {
        if (call->is_abandoned) return;
        ServiceHeaders headers = {{"accept", "application/json"}, {"content-type", "application/json"}};
        if (!key_file_.empty()) {
            headers.emplace("authorization", "Bearer " + read_embeddings_key(key_file_, &call->reply.error));
            if (!call->reply.error.empty()) return;
        }
        search::Json request = search::Json::object({{"model", model_}});
        for (const std::string& text : call->texts) request["input"].push(text);
        const std::string body = request.dump();
        const ServiceResponse response = client_.send({.method = "POST",
                                                       .url = url_.origin() + url_.target,
                                                       .headers = std::move(headers),
                                                       .body = body,
                                                       .response_bytes_max = kEmbeddingResponseBytesMax,
                                                       .silence_ms = kEmbeddingSilenceMs,
                                                       .is_cancelled = [call] { return call->is_abandoned.load(); }});
        call->reply = embedding_reply_of(response, call->texts.size());
    }

    const HttpUrl url_;
    const std::string model_ = FLAGS_search_embeddings_model;
    const std::string key_file_ = FLAGS_search_embeddings_key_file;
    ServiceClient client_;
    search::WorkerPool pool_;
};

}  // namespace

std::string problem_with_embeddings_flags() {
    if (FLAGS_search_embeddings_key_file.empty()) return "";
    if (FLAGS_search_embeddings_url.empty()) return "--search-embeddings-key-file needs --search-embeddings-url";
    std::string error;
    read_embeddings_key(FLAGS_search_embeddings_key_file, &error);
    return error;
}

std::unique_ptr<search::Embeddings> embeddings_from_flags(event_base* loop, const AsyncClock& clock) {
    std::string error;
    std::optional<HttpUrl> url = HttpUrl::parse(FLAGS_search_embeddings_url, &error);
    if (!url) return nullptr;
    // Providers publish the base URL of their API.
    if (url->target == "/") url->target = "/v1";
    if (url->target.ends_with("/v1")) url->target += '/';
    if (url->target.ends_with("/v1/")) url->target += "embeddings";
    search::EmbeddingOptions options = {.model = FLAGS_search_embeddings_model,
                                        .query_prefix = FLAGS_search_embeddings_query_prefix,
                                        .document_prefix = FLAGS_search_embeddings_document_prefix,
                                        .timeout_us = parse_duration_us(FLAGS_search_embeddings_timeout).value()};
    return std::make_unique<search::Embeddings>(clock, std::make_unique<EmbeddingsClient>(loop, std::move(*url)),
                                                std::move(options));
}

}  // namespace sandstore
