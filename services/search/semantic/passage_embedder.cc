#include "services/search/semantic/passage_embedder.h"

#include <algorithm>

#include "search/mapping/vector_base64.h"

namespace sandstore::search {
namespace {

constexpr int kPassageDivisionsMax = 3;  // An eighth of a passage fits the smallest models in any script.
constexpr int kSharedBatchAttemptsMax = 3;
constexpr const char* kPassageFailure = "the embeddings server fails on one of its passages: ";

}  // namespace

void PassageEmbedder::add_vectors(std::span<const Input> batch, const EmbeddingReply& reply) {
    for (size_t at = 0; at < batch.size(); ++at) {
        const PassagePart whole = {{0, batch[at].text.size()}, encode_base64_vector(reply.vectors[at])};
        (*vectors_)[batch[at].hash] = std::make_shared<std::vector<PassagePart>>(1, whole);
    }
}

Task<> PassageEmbedder::embed_shared(std::span<const Input> batch) {
    std::vector<std::string> texts;
    for (const Input& input : batch) texts.push_back(input.text);
    for (int attempt = 0; attempt < kSharedBatchAttemptsMax; ++attempt) {
        const EmbeddingReply reply = co_await embeddings_.embed_shared_batch(texts, model_);
        if (reply.outcome == EmbeddingReply::Outcome::kVectors) add_vectors(batch, reply);
        if (reply.retry_after_us == 0) break;
    }
}

Task<> PassageEmbedder::embed(std::span<const Input> batch) {
    std::vector<std::string> texts;
    for (const Input& input : batch) texts.push_back(input.text);
    const EmbeddingReply reply = co_await embeddings_.embed_documents(std::move(texts), model_);
    const bool is_refused = reply.outcome == EmbeddingReply::Outcome::kRefused;
    if (reply.outcome == EmbeddingReply::Outcome::kVectors) {
        add_vectors(batch, reply);
    } else if (batch.size() > 1) {
        // Other failures may each take until the timeout, so they are not repeated at every level.
        const size_t step = is_refused ? (batch.size() + 1) / 2 : 1;
        for (size_t at = 0; at < batch.size(); at += step) {
            const std::span<const Input> some = batch.subspan(at, std::min(step, batch.size() - at));
            co_await embed(some);
        }
    } else if (is_refused) {
        const auto parts = std::make_shared<std::vector<PassagePart>>();
        const TextRange whole = {0, batch[0].text.size()};
        const bool has_all = co_await embed_halves(batch[0].text, whole, 0, parts.get());
        if (has_all) (*vectors_)[batch[0].hash] = parts;
    } else {
        failure_ = kPassageFailure + reply.error;
    }
}

Task<std::string> PassageEmbedder::vector_of(std::string_view text) {
    std::vector<std::string> texts(1, std::string(text));
    const EmbeddingReply reply = co_await embeddings_.embed_documents(std::move(texts), model_);
    if (reply.outcome != EmbeddingReply::Outcome::kVectors) co_return std::string();
    co_return encode_base64_vector(reply.vectors[0]);
}

Task<> PassageEmbedder::embed_refused(const Input& passage) {
    std::vector<PassagePart> parts = *vectors_->at(passage.hash);
    if (parts.size() > 1 && std::ranges::all_of(parts, &PassagePart::is_refused)) {
        std::string whole = co_await vector_of(passage.text);
        if (!whole.empty()) parts.assign(1, {{0, passage.text.size()}, std::move(whole)});
    }
    for (PassagePart& part : parts) {
        if (part.is_refused()) part.vector = co_await vector_of(part.range.in(passage.text));
    }
    (*vectors_)[passage.hash] = std::make_shared<std::vector<PassagePart>>(std::move(parts));
}

// Adds the parts of a refused `range`. Returns false after a failure.
Task<bool> PassageEmbedder::embed_halves(std::string_view text, TextRange range, int divisions,
                                         std::vector<PassagePart>* parts) {
    const size_t middle = divisions == kPassageDivisionsMax ? 0 : middle_of_passage(range.in(text));
    if (middle == 0) {
        parts->push_back({range, ""});
        co_return true;
    }
    const std::vector<TextRange> halves = {{range.start, range.start + middle}, {range.start + middle, range.end}};
    for (const TextRange& half : halves) {
        std::vector<std::string> texts(1, std::string(half.in(text)));
        const EmbeddingReply reply = co_await embeddings_.embed_documents(std::move(texts), model_);
        if (reply.outcome == EmbeddingReply::Outcome::kVectors) {
            parts->push_back({half, encode_base64_vector(reply.vectors[0])});
        } else if (reply.outcome == EmbeddingReply::Outcome::kRefused) {
            const bool has_all = co_await embed_halves(text, half, divisions + 1, parts);
            if (!has_all) co_return false;
        } else {
            failure_ = kPassageFailure + reply.error;
            co_return false;
        }
    }
    co_return true;
}

}  // namespace sandstore::search
