// A node's use of the embeddings server: prefixes, time limits, and what is known of its state. For the event loop.
//
// Every request also embeds the probe sentence, so each response proves which model has produced it. After a failure
// during which the server has answered nothing else, queries fail at once until a probe succeeds.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/async/waiting.h"
#include "runtime/task_owner.h"
#include "services/search/semantic/embedding_model.h"
#include "services/search/semantic/embedding_server.h"

namespace sandstore::search {

// The type of every Error that a search by words would not have had.
inline constexpr std::string_view kEmbeddingsError = "embeddings_exception";
inline constexpr const char* kNoEmbeddingsServer =
    "this node has no embeddings server; start every node with --search-embeddings-url";

struct EmbeddingOptions {
    std::string model;
    std::string query_prefix;  // A space is added to a prefix that does not end with one.
    std::string document_prefix;
    uint64_t timeout_us = 0;  // Of a query or a probe.
};

class Embeddings : public TaskOwner {
 public:
    static constexpr size_t kFilesAtOnce = 2;

    // The clock must outlive this, and this must outlive its tasks.
    Embeddings(const AsyncClock& clock, std::unique_ptr<EmbeddingServer> server, EmbeddingOptions options);

    const std::string& model_name() const { return options_.model; }
    Task<EmbeddingModel> identify();  // Asks the server. Throws Error 503.

    // Returns a vector for each text. Throws Error: 503 if the server is unavailable, 429, 400 if the server refuses a
    // text, and 409 if one of the semantic `indices` has another model. Each `client` gets a share of the server.
    Task<std::vector<std::vector<float>>> embed_queries(std::string client, std::vector<std::string> texts,
                                                        std::vector<IndexPointer> indices);
    // Throws Outage unless the server is up and has `model`, so the texts are the likely cause of any other failure.
    Task<EmbeddingReply> embed_documents(std::vector<std::string> texts, const EmbeddingModel& model);
    // The same for the passages of several files. It gives up sooner, and returns kBusy instead of throwing.
    Task<EmbeddingReply> embed_shared_batch(std::vector<std::string> texts, const EmbeddingModel& model);
    std::string pause_reason() const;                  // Not empty while documents wait because of Retry-After.
    size_t batch_size() const { return batch_size_; }  // So many documents keep the server busy only briefly.

    void watch(const EmbeddingModel& model);  // Starts a probe if one is due, which is sooner while there is a problem.
    // Why vectors of `model` could not be computed at the last contact. Empty: they could, or there was none.
    std::string problem_with(const EmbeddingModel& model) const;

    Semaphore file_turns{kFilesAtOnce};  // A job holds one unit while it works on a file.

 private:
    static constexpr size_t kQueryTextsPerClient = 8;  // At the server at one time.

    struct Client {
        size_t searches = 0;
        Semaphore texts{kQueryTextsPerClient};
    };

    Task<EmbeddingReply> ask(std::vector<std::string> texts, EmbeddingServer::Lane lane, uint64_t timeout_us);
    Task<EmbeddingReply> embed_batch(std::vector<std::string> texts, const EmbeddingModel& model, uint64_t timeout_us);
    Task<> await_model();
    Task<> probe(uint64_t patience_us = Deadline::kNever);
    void start_probe();
    Task<> run_probe();
    void note_outage(const std::string& why);
    void demand_server() const;

    const AsyncClock& clock_;
    const std::unique_ptr<EmbeddingServer> server_;
    const EmbeddingOptions options_;
    std::optional<EmbeddingModel> current_;  // As of the last response with vectors.
    std::string outage_;
    Deadline paused_{clock_, 0};  // By Retry-After.
    uint64_t contact_us_ = 0;
    uint64_t fastest_us_ = UINT64_MAX;  // Of all requests, which estimates the round trip.
    size_t batch_size_ = 2;
    size_t queries_ = 0;
    std::map<std::string, Client> clients_;  // Those with a search in progress.
    uint64_t probe_started_us_ = 0;
    ConditionVariable probed_;
    std::optional<Task<>> probe_;
    std::optional<Task<>> model_wait_;
};

}  // namespace sandstore::search
