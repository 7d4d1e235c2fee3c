// Embeds the passages of one file, so that a passage which the server refuses or fails on costs only itself.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "services/search/semantic/embeddings.h"
#include "services/search/semantic/passage_document.h"

namespace sandstore::search {

class PassageEmbedder {
 public:
    struct Input {
        std::string hash;
        std::string text;
    };

    // The arguments must outlive this. Results are added to `*vectors` as they arrive.
    PassageEmbedder(Embeddings& embeddings, const EmbeddingModel& model, PassageVectors* vectors)
        : embeddings_(embeddings), model_(model), vectors_(vectors) {}

    // Divides a refused batch, and then a refused passage. A passage on which the server fails in another way is left
    // out, and failure() then says why. Throws Outage.
    Task<> embed(std::span<const Input> batch);
    // For the passages of several files: adds all vectors or none, and repeats only what a busy server has put off.
    // Throws Outage.
    Task<> embed_shared(std::span<const Input> batch);
    // Offers the server the text that it has refused of a passage in `*vectors`. Throws Outage.
    Task<> embed_refused(const Input& passage);
    const std::string& failure() const { return failure_; }

 private:
    void add_vectors(std::span<const Input> batch, const EmbeddingReply& reply);
    Task<std::string> vector_of(std::string_view text);  // Empty: the server refuses the text, or fails on it.
    Task<bool> embed_halves(std::string_view text, TextRange range, int divisions, std::vector<PassagePart>* parts);

    Embeddings& embeddings_;
    const EmbeddingModel& model_;
    PassageVectors* const vectors_;
    std::string failure_;
};

}  // namespace sandstore::search
