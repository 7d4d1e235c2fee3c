#include "services/search/indexer/text_reuse.h"

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "services/search/catalog/catalog.h"
#include "services/search/indexer/pending_documents.h"
#include "services/search/indexer/source_document.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {

Task<std::optional<Extraction>> find_extraction(AttachedIndex& index, std::string fingerprint) {
    Json body = Json::parse(R"({"size": 1, "track_total_hits": false, "_source": ["content", "content_status"],
                                "query": {"bool": {"must_not": [{"term": {"content_status": "rejected"}}]}}})");
    body["query"]["bool"]["must_not"].push(pending_query(index.extractors));
    body["query"]["bool"]["filter"]["term"].add(kSyncStampField, fingerprint);
    const Json response = co_await index.search(std::move(body));
    const std::vector<Json>& hits = response.get("hits").get("hits").items();
    if (hits.empty()) co_return std::nullopt;
    const Json& status = hits[0].get("_source").get(kContentStatusField);
    Extraction extraction;
    if (status == "unparsable") extraction.outcome = Extraction::Outcome::kUnparsable;
    if (status == "too_large") extraction.outcome = Extraction::Outcome::kTooLarge;
    extraction.text = hits[0].get("_source").get("content").text();
    extraction.is_cut = status == "truncated";
    extraction.is_partial = status == "partial";
    extraction.fingerprint = std::move(fingerprint);
    co_return extraction;
}

Task<std::string> fingerprint_of(Shared& shared, const SourceItem& item) {
    const auto hash = [&item] {
        const pb::Attributes& file = item.entry.attributes;
        std::string bytes = item.content.slice(0, kIndexedBytesMax).to_string();
        if (file.size() > kIndexedBytesMax)
            str_append(&bytes, file.inode(), " ", item.etag, " ", file.size(), " ", file.modify_time_us());
        return "~" + to_hex(Signer("content").sign(bytes));
    };
    co_return co_await shared.pool.run(hash);
}

Task<std::optional<Extraction>> find_extraction_nearby(Shared& shared, AttachedIndex& index, std::string fingerprint) {
    std::optional<Extraction> found = co_await find_extraction(index, fingerprint);
    const IndexPointer own = index.definition();
    const std::string source = source_of(*own).value().text();
    const MetadataPointer metadata = shared.catalog.last_known();
    for (const auto& entry : metadata->indices()) {
        if (found) break;
        if (entry.second->uuid == own->uuid || !entry.second->is_open() ||
            source_of(*entry.second).value_or(AttachedSource()).text() != source)
            continue;
        AttachedIndex other(shared, entry.second, nullptr, index.extractors);
        try {
            found = co_await find_extraction(other, fingerprint);
        } catch (const Error&) {
            // The document is then extracted again.
        }
    }
    co_return found;
}

}  // namespace sandstore::search
