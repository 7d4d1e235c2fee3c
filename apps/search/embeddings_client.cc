#include "apps/search/embeddings_client.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <stdexcept>
#include <utility>

#include "apps/operator/http_request.h"
#include "apps/terminal/units.h"
#include "net/curl/outside_client.h"
#include "net/curl/response_policy.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/text/utf8.h"
#include "search/base/error.h"
#include "search/base/values.h"
#include "search/mapping/vector_field.h"

DEFINE_string(search_embeddings_url, "",
              "OpenAI-compatible embeddings server for semantic search; a base URL is completed with /embeddings");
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
    EmbeddingReply reply = {.error = describe_failure(response)};
    if (code == 401 || code == 403) {
        reply.error += "; check --search-embeddings-key-file";  // The server's message may quote the key.
        return reply;
    }
    const ResponseClass found = classify_response(response);
    reply.retry_after_us = found.retry_after_us;
    if (found.kind == ResponseClass::kThrottled) {
        reply.outcome = Outcome::kBusy;
    } else if (code == 400 || code == 413 || code == 422 || found.kind == ResponseClass::kServerError) {
        reply.outcome = Outcome::kRefused;  // llama.cpp refuses a text that is too long with 500.
    } else if (code == 404) {
        reply.error += "; check the path of --search-embeddings-url, and --search-embeddings-model";
    }
    reply.server_message = server_message_in(response.body);
    return reply;
}

class EmbeddingsClient final : public search::EmbeddingServer {
 public:
    EmbeddingsClient(event_base* loop, HttpUrl url)
        : url_(std::move(url)), queries_(loop, kEmbeddingThreads), documents_(loop, kEmbeddingThreads) {}

    std::string address() const override { return url_.authority; }

    Task<EmbeddingReply> embed(std::vector<std::string> texts, Lane lane) override {
        const auto reply = std::make_shared<EmbeddingReply>();
        OutsideCall call;
        call.request = {.method = "POST",
                        .url = url_.origin() + url_.target,
                        .headers = {{"accept", "application/json"}, {"content-type", "application/json"}},
                        .response_bytes_max = kEmbeddingResponseBytesMax,
                        .silence_ms = kEmbeddingSilenceMs};
        call.parse = [reply, count = texts.size()](ServiceResponse* response) {
            *reply = embedding_reply_of(*response, count);
        };
        call.sign = std::bind_front(&EmbeddingsClient::complete_call, this, std::move(texts));
        const ServiceResponse response =
            co_await (lane == Lane::kQueries ? queries_ : documents_).send(std::move(call));
        if (response.code == 0) reply->error = response.error;
        co_return std::move(*reply);
    }

 private:
    // Runs on the thread that sends the call. Throws std::runtime_error if the key file is unusable.
    void complete_call(const std::vector<std::string>& texts, OutsideCall* call) const {
        if (!key_file_.empty()) {
            std::string error;
            call->request.headers.emplace("authorization", "Bearer " + read_embeddings_key(key_file_, &error));
            if (!error.empty()) throw std::runtime_error(error);
        }
        search::Json request = search::Json::object({{"model", model_}});
        for (const std::string& text : texts) request["input"].push(text);
        call->body = request.dump();
    }

    const HttpUrl url_;
    const std::string model_ = FLAGS_search_embeddings_model;
    const std::string key_file_ = FLAGS_search_embeddings_key_file;
    OutsideClient queries_;
    OutsideClient documents_;
};

// Providers publish the base URL of their API. It ends with its version, such as /v1 or /v1beta, or with /openai.
std::string embeddings_target(std::string_view target) {
    std::string_view path = target.substr(0, target.find('?'));
    const std::string_view query = target.substr(path.size());
    if (path.ends_with('/')) path.remove_suffix(1);
    if (path.empty()) path = "/v1";
    const std::string_view last = path.substr(path.rfind('/') + 1);
    const bool is_version = last.size() > 1 && last[0] == 'v' && last[1] >= '0' && last[1] <= '9';
    return is_version || last == "openai" ? str_cat(path, "/embeddings", query) : std::string(target);
}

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
    url->target = embeddings_target(url->target);
    search::EmbeddingOptions options = {.model = FLAGS_search_embeddings_model,
                                        .query_prefix = FLAGS_search_embeddings_query_prefix,
                                        .document_prefix = FLAGS_search_embeddings_document_prefix,
                                        .timeout_us = parse_duration_us(FLAGS_search_embeddings_timeout).value()};
    return std::make_unique<search::Embeddings>(clock, std::make_unique<EmbeddingsClient>(loop, std::move(*url)),
                                                std::move(options));
}

}  // namespace sandstore
