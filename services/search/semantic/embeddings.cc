#include "services/search/semantic/embeddings.h"

#include <algorithm>

#include "runtime/async/job_runner.h"
#include "runtime/async/scope_exit.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr size_t kEmbeddedQueriesMax = 256;  // In progress on one node.
constexpr size_t kEmbeddedQueriesPerClientMax = kEmbeddedQueriesMax / 2;
constexpr size_t kPassagesPerBatchMax = 31;  // Some servers accept at most 32 texts, and one is the probe.
constexpr uint64_t kBatchTargetUs = 300'000;
constexpr uint64_t kDocumentTimeoutFactor = 12;
constexpr uint64_t kModelLoadTimeoutUs = 600'000'000;
constexpr uint64_t kIdentifyTimeoutFactor = 3;
constexpr uint64_t kRecoveryPatienceUs = 300'000;  // How long a query waits to learn that an outage has ended.
constexpr uint64_t kProbeIntervalUs = 30'000'000;
constexpr uint64_t kProbeIntervalAfterFailureUs = 1'000'000;

using Lane = EmbeddingServer::Lane;
using Outcome = EmbeddingReply::Outcome;

// Settings files lose the space at the end of a value.
EmbeddingOptions with_spaced_prefixes(EmbeddingOptions options) {
    for (std::string* prefix : {&options.query_prefix, &options.document_prefix}) {
        if (!prefix->empty() && !prefix->ends_with(' ')) *prefix += ' ';
    }
    return options;
}

std::string with_server_message(const EmbeddingReply& reply) {
    return reply.server_message.empty() ? reply.error : str_cat(reply.error, ": ", reply.server_message);
}

// Other users see this, so it has the server's message only where that is about a quota, and not about the texts.
std::string cause_of(const EmbeddingReply& reply) {
    return reply.outcome == Outcome::kBusy ? with_server_message(reply) : reply.error;
}

Task<> store_reply(Task<EmbeddingReply> given, EmbeddingReply* reply) {
    const Task<EmbeddingReply> request = std::move(given);
    *reply = co_await request;
}

}  // namespace

Embeddings::Embeddings(const AsyncClock& clock, std::unique_ptr<EmbeddingServer> server, EmbeddingOptions options)
    : TaskOwner("Embeddings"),
      clock_(clock),
      server_(std::move(server)),
      options_(with_spaced_prefixes(std::move(options))) {}

Task<EmbeddingReply> Embeddings::ask(std::vector<std::string> texts, Lane lane, uint64_t timeout_us) {
    const bool is_query = lane == Lane::kQueries;
    for (std::string& text : texts) text.insert(0, is_query ? options_.query_prefix : options_.document_prefix);
    texts.push_back(options_.document_prefix + kProbeSentence);
    const uint64_t start_us = clock_.now_us();
    const Deadline deadline(clock_, timeout_us);
    EmbeddingReply reply;
    reply.error = str_cat("no response within ", timeout_us / 1000, " ms (--search-embeddings-timeout)");
    const bool is_in_time = co_await ends_before(deadline, store_reply(server_->embed(std::move(texts), lane), &reply));
    if (!is_in_time && (!model_wait_ || model_wait_->is_done())) model_wait_.emplace(await_model());
    if (reply.retry_after_us > paused_.left_us()) paused_ = Deadline(clock_, reply.retry_after_us);
    if (reply.outcome != Outcome::kVectors) co_return reply;
    contact_us_ = clock_.now_us();
    fastest_us_ = std::min(fastest_us_, contact_us_ - start_us);
    outage_.clear();
    if (timeout_us != kModelLoadTimeoutUs) model_wait_.reset();
    current_ = EmbeddingModel{options_.model, options_.document_prefix, std::move(reply.vectors.back())};
    reply.vectors.pop_back();
    co_return reply;
}

// --- The server's state

void Embeddings::note_outage(const std::string& why) {
    contact_us_ = clock_.now_us();
    outage_ = str_cat("the embeddings server at ", server_->address(), " is unavailable: ", why);
}

void Embeddings::demand_server() const {
    if (!outage_.empty()) fail(503, kEmbeddingsError, outage_);
}

// It has two texts, as has the smallest other request.
Task<> Embeddings::run_probe() {
    std::vector<std::string> texts(1, kProbeSentence);
    const EmbeddingReply reply = co_await ask(std::move(texts), Lane::kQueries, options_.timeout_us);
    if (reply.outcome != Outcome::kVectors) note_outage(with_server_message(reply));
    probed_.notify_all();
}

// A server may load its model for the first request, and give up if that client leaves. So after a timeout one probe
// stays, while the short ones still find out soon if the server has only lost a request.
Task<> Embeddings::await_model() {
    std::vector<std::string> texts(1, kProbeSentence);
    co_await ask(std::move(texts), Lane::kQueries, kModelLoadTimeoutUs);
    probed_.notify_all();
}

std::string Embeddings::pause_reason() const {
    if (paused_.has_passed()) return "";
    return str_cat("the embeddings server at ", server_->address(),
                   " is busy, and has asked for a pause (Retry-After)");
}

void Embeddings::start_probe() {
    if (probe_ && !probe_->is_done()) return;
    probe_started_us_ = clock_.now_us();
    probe_.emplace(run_probe());
}

// Waits for a probe, until it has run for `patience_us`.
Task<> Embeddings::probe(uint64_t patience_us) {
    start_probe();
    const uint64_t age_us = clock_.now_us() - probe_started_us_;
    if (!probe_->is_done() && age_us < patience_us) co_await probed_.wait(Deadline(clock_, patience_us - age_us));
}

void Embeddings::watch(const EmbeddingModel& model) {
    if (!paused_.has_passed()) return;
    const uint64_t interval_us = problem_with(model).empty() ? kProbeIntervalUs : kProbeIntervalAfterFailureUs;
    if (contact_us_ == 0 || clock_.now_us() >= contact_us_ + interval_us) start_probe();
}

std::string Embeddings::problem_with(const EmbeddingModel& model) const {
    if (!outage_.empty() || !current_) return outage_;
    const std::string difference = model.difference_to(*current_);
    if (difference.empty()) return "";
    return str_cat("the embedding model is not the one with which the index was attached: ", difference,
                   "; restore the model, or attach a second index and then detach this one");
}

Task<EmbeddingModel> Embeddings::identify() {
    co_await probe();
    const Deadline deadline(clock_, kIdentifyTimeoutFactor * options_.timeout_us);
    while (!outage_.empty() && model_wait_ && !model_wait_->is_done() && !deadline.has_passed())
        co_await probed_.wait(deadline);
    demand_server();
    co_return current_.value();
}

// --- Requests

Task<std::vector<std::vector<float>>> Embeddings::embed_queries(std::string client, std::vector<std::string> texts,
                                                                std::vector<IndexPointer> indices) {
    if (queries_ == kEmbeddedQueriesMax)
        fail(429, kEmbeddingsError, kEmbeddedQueriesMax, " searches already wait for the embeddings server");
    Client& share = clients_[client];
    constexpr std::string_view kCrowded = "too many searches of this client already wait for the embeddings server";
    if (share.searches == kEmbeddedQueriesPerClientMax) fail(429, kEmbeddingsError, kCrowded);
    ++queries_;
    ++share.searches;
    const ScopeExit leave([this, &share, &client] {
        --queries_;
        if (--share.searches == 0) clients_.erase(client);
    });
    if (!outage_.empty()) co_await probe(kRecoveryPatienceUs);
    demand_server();
    const Semaphore::Permit turn = co_await share.texts.acquire(texts.size(), Deadline(clock_, options_.timeout_us));
    demand_server();
    if (!turn) fail(429, kEmbeddingsError, kCrowded);
    const uint64_t start_us = clock_.now_us();
    EmbeddingReply reply = co_await ask(std::move(texts), Lane::kQueries, options_.timeout_us);
    if (reply.outcome == Outcome::kRefused) {
        co_await probe();
        demand_server();
        fail(400, kEmbeddingsError, "the embeddings server refuses the [query_text]: ", with_server_message(reply));
    }
    if (reply.outcome != Outcome::kVectors) {
        if (outage_.empty() && contact_us_ > start_us)
            fail(503, kEmbeddingsError, "the embeddings server fails on this query: ", cause_of(reply));
        note_outage(cause_of(reply));
    }
    demand_server();
    for (const IndexPointer& index : indices) {
        const std::optional<EmbeddingModel> model = embedding_model_of(*index);
        const std::string problem = model ? problem_with(*model) : "";
        if (!problem.empty()) fail(409, kEmbeddingsError, "index [", index->name, "]: ", problem);
    }
    co_return std::move(reply.vectors);
}

Task<EmbeddingReply> Embeddings::embed_documents(std::vector<std::string> texts, const EmbeddingModel& model) {
    EmbeddingReply reply = co_await embed_batch(std::move(texts), model, kDocumentTimeoutFactor * options_.timeout_us);
    if (reply.outcome == Outcome::kBusy)
        throw Outage(str_cat("the embeddings server at ", server_->address(), " is busy: ", cause_of(reply)));
    co_return reply;
}

Task<EmbeddingReply> Embeddings::embed_shared_batch(std::vector<std::string> texts, const EmbeddingModel& model) {
    return embed_batch(std::move(texts), model, options_.timeout_us);
}

Task<EmbeddingReply> Embeddings::embed_batch(std::vector<std::string> texts, const EmbeddingModel& model,
                                             uint64_t timeout_us) {
    while (!paused_.has_passed()) co_await probed_.wait(paused_);  // Another response may extend the pause.
    const uint64_t start_us = clock_.now_us();
    EmbeddingReply reply = co_await ask(std::move(texts), Lane::kDocuments, timeout_us);
    if (reply.outcome == Outcome::kBusy) co_return reply;
    if (reply.outcome == Outcome::kVectors) {
        // A server may work on one request at a time, and a query then waits for the batches before it.
        const uint64_t took_us = std::max<uint64_t>(1, clock_.now_us() - start_us);
        const size_t fitting = reply.vectors.size() * (kBatchTargetUs + 2 * fastest_us_) / took_us;
        batch_size_ = std::clamp<size_t>(fitting, 1, std::min(kPassagesPerBatchMax, 2 * batch_size_));
    } else {
        co_await probe();
    }
    if (const std::string problem = problem_with(model); !problem.empty()) throw Outage(problem);
    co_return reply;
}

}  // namespace sandstore::search
