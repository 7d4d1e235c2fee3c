#include "services/search/indexer/vector_reuse.h"

#include <algorithm>

#include "services/cluster/router.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kVectorCacheBytesMax = uint64_t{64} << 20;
constexpr uint64_t kVectorCacheShare = 8;  // It takes at most this fraction of the memory for search work.
constexpr uint64_t kVectorCacheIdleUs = 300'000'000;
constexpr size_t kCachedPartOverheadBytes = 256;
constexpr size_t kHashesPerSearch = 1024;
constexpr size_t kDonorsPerSearch = 128;

uint64_t cached_bytes_of(const PassageParts& parts) {
    uint64_t bytes = 0;
    for (const PassagePart& part : *parts) bytes += part.vector.size() + kCachedPartOverheadBytes;
    return bytes;
}

// Moves those of `*hashes` that `vectors` has to `*known`, and returns their number.
size_t take_vectors(const PassageVectors& vectors, std::set<std::string>* hashes, PassageVectors* known) {
    size_t taken = 0;
    for (const auto& entry : vectors) {
        if (hashes->erase(entry.first) == 0) continue;
        known->insert(entry);
        ++taken;
    }
    return taken;
}

Json donors_request(const std::set<std::string>& hashes) {
    Json body = Json::object({{"_source", false}, {"track_total_hits", false}, {"size", kDonorsPerSearch}});
    Json& nested = body["query"]["nested"];
    nested.add("path", kPassagesField);
    nested.add("score_mode", "sum");  // The documents with the most passages come first.
    Json& terms = nested["query"]["terms"][kPassageHashField];
    for (const std::string& hash : hashes) terms.push(hash);
    return body;
}

}  // namespace

Task<> VectorReuse::add_passages(std::vector<WriteItem*> items) {
    std::vector<std::pair<WriteItem*, PassageDocument>> documents;
    std::set<std::string> hashes;
    const auto divide = [&] {
        for (WriteItem* item : items) {
            if (item->action == WriteItem::Action::kDelete) continue;
            documents.emplace_back(item, PassageDocument(std::exchange(item->body, {}), passages_max_, sends_secrets_));
            for (const PassageDocument::Passage& passage : documents.back().second.passages())
                hashes.insert(passage.hash);
        }
        return true;
    };
    co_await shared_.pool.run(divide);
    PassageVectors known;
    for (const WriteItem* item : items) {
        if (item->action != WriteItem::Action::kCreate) co_await take_from(item->id, &hashes, &known);
    }
    co_await find(std::move(hashes), &known);
    const auto render = [&] {
        for (const auto& [item, document] : std::exchange(documents, {})) item->body = document.render(known);
        return true;
    };
    co_await shared_.pool.run(render);
}

Task<> VectorReuse::find(std::set<std::string> hashes, PassageVectors* known) {
    std::erase_if(hashes, [&](const std::string& hash) {
        if (const auto cached = cache_.find(hash); cached != cache_.end()) known->insert(*cached);
        return known->contains(hash);
    });
    while (!hashes.empty()) {
        std::set<std::string> some;
        while (!hashes.empty() && some.size() < kHashesPerSearch) some.insert(hashes.extract(hashes.begin()));
        // A document that adds nothing shares only passages that were found before it, so the search is repeated
        // without those. Each repetition has fewer hashes.
        for (size_t before = SIZE_MAX; !some.empty() && some.size() < before;) {
            before = some.size();
            const Json response = co_await index_.search(donors_request(some));
            for (const Json& hit : response.get("hits").get("hits").items()) {
                const size_t taken = co_await take_from(hit.get("_id").text(), &some, known);
                if (taken == 0 || some.empty()) break;
            }
        }
    }
}

Task<size_t> VectorReuse::take_from(std::string id, std::set<std::string>* hashes, PassageVectors* known) {
    const std::optional<StoredDocument> document = co_await index_.get(std::move(id));
    if (!document) co_return 0;
    const MemoryReservation memory(MemoryUse::kSearchWork, Call::kCopiesOfHeldBytes * document->source.size());
    const auto parse = [&] {
        return PassageVectors(PassageDocument(document->source, passages_max_, sends_secrets_).stored());
    };
    const PassageVectors stored = co_await shared_.pool.run(parse);
    remember(stored);
    co_return take_vectors(stored, hashes, known);
}

// --- The cache

void VectorReuse::remember(const PassageVectors& vectors) {
    const uint64_t bytes_max =
        std::min(kVectorCacheBytesMax, node_memory().share(MemoryUse::kSearchWork) / kVectorCacheShare);
    for (const auto& entry : vectors) {
        remembered_us_ = shared_.router.now_us();
        if (cache_.contains(entry.first)) continue;
        const uint64_t bytes = cached_bytes_of(entry.second);
        while (cache_memory_.bytes() + bytes > bytes_max || !cache_memory_.try_grow_optional(bytes)) {
            if (cache_.empty()) return;
            forget_oldest();
        }
        oldest_first_.push_back(cache_.insert(entry).first);
    }
}

void VectorReuse::forget_oldest() {
    cache_memory_.resize(cache_memory_.bytes() - cached_bytes_of(oldest_first_.front()->second));
    cache_.erase(oldest_first_.front());
    oldest_first_.pop_front();
}

void VectorReuse::forget_if_idle() {
    constexpr size_t kForgottenPerCall = 2000;
    if (shared_.router.now_us() < remembered_us_ + kVectorCacheIdleUs) return;
    for (size_t count = 0; count < kForgottenPerCall && !cache_.empty(); ++count) forget_oldest();
}

}  // namespace sandstore::search
