// Finds the vectors that an index already has for a text, so that unchanged passages are not embedded again. It looks
// in the document that is being replaced, in a cache of those that were recently replaced or deleted, and in all other
// documents. Tasks throw Error.
#pragma once

#include <deque>
#include <set>
#include <string>
#include <vector>

#include "runtime/node_memory.h"
#include "services/search/indexer/attached_index.h"
#include "services/search/semantic/passage_document.h"

namespace sandstore::search {

class VectorReuse {
 public:
    // `shared` and `index` must outlive this.
    VectorReuse(Shared& shared, AttachedIndex& index, size_t passages_max, bool sends_secrets)
        : shared_(shared), index_(index), passages_max_(passages_max), sends_secrets_(sends_secrets) {}

    // Gives the documents that are about to be written their known vectors and their status.
    Task<> add_passages(std::vector<WriteItem*> items);
    // Adds to `*known` those of `hashes` that can be found.
    Task<> find(std::set<std::string> hashes, PassageVectors* known);

    void remember(const PassageVectors& vectors);
    void forget_if_idle();

 private:
    Task<size_t> take_from(std::string id, std::set<std::string>* hashes, PassageVectors* known);
    void forget_oldest();

    Shared& shared_;
    AttachedIndex& index_;
    const size_t passages_max_;
    const bool sends_secrets_;
    PassageVectors cache_;
    std::deque<PassageVectors::iterator> oldest_first_;
    MemoryReservation cache_memory_{MemoryUse::kSearchWork};
    uint64_t remembered_us_ = 0;
};

}  // namespace sandstore::search
