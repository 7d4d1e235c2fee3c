#include "services/search/indexer/text_reuse.h"

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "services/search/catalog/catalog.h"
#include "services/search/indexer/document_facts.h"
#include "services/search/indexer/pending_documents.h"
#include "services/search/indexer/plain_text.h"
#include "services/search/indexer/source_document.h"
#include "services/search/indexer/text_merge.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kWholeMarkStart = "~~=";
constexpr std::string_view kHasTextQuery =
    R"({"terms": {"content_status": ["text", "partial", "truncated", "undecodable", "unreadable"]}})";
constexpr std::string_view kDonorsRequest = R"({
  "size": 2, "track_total_hits": false, "_source": ["content", "content_status", "sync.stamp"],
  "query": {"bool": {"must_not": [{"terms": {"content_status": ["rejected", "pending", "binary", "encrypted"]}},
                                  {"terms": {"sync.stamp": ["|message", "|mailbox"]}}]}}})";
// Documents of one content can differ, while one waits for a reader. The file's own ranks first, and then the fullest.
constexpr int kOwnFileBoost = 8, kCompleteBoost = 4, kHasTextBoost = 2;

Json any_of_queries(Json queries) {
    Json query;
    query["bool"].add("should", std::move(queries));
    return query;
}

// The stamp of a file begins with its inode, size and modification time. That of an object ends with its tags.
Json same_file_query(const SourceItem& item) {
    constexpr int kFileFields = 3, kObjectFields = 4;
    size_t length = 0;
    for (int left = item.entry.attributes.inode() != 0 ? kFileFields : kObjectFields; left > 0; --left)
        length = item.entry.stamp.find(' ', length) + 1;
    Json queries;
    queries.push(field_query("prefix", kSyncStampField, item.entry.stamp.substr(0, length)));
    if (!item.etag.empty()) queries.push(field_query("term", "etag", item.etag));
    return any_of_queries(std::move(queries));
}

void prefer(Json query, int boost, Json* request) {
    Json& scored = (*request)["query"]["bool"]["should"].push(Json())["constant_score"];
    scored.add("filter", std::move(query));
    scored.add("boost", boost);
}

// All readers then get the document again.
void forget_readers(Extraction* extraction) {
    std::erase_if(extraction->marks, [](const std::string& mark) { return !mark.starts_with(kWholeMarkStart); });
}

bool is_extracted_from(const Extraction& stored, const ContentIdentity& content) {
    if (stored.fingerprint == content.fingerprint || stored.marks.contains(content.whole_mark)) return true;
    // Without a reader, the markup was indexed.
    return stored.fingerprint.empty() && stored.has_text() && !stored.text.starts_with("{\\rtf") &&
           !stored.text.starts_with("%PDF-");
}

Task<> add_extractions(Shared& shared, AttachedIndex& index, const ContentIdentity& content, bool is_own,
                       std::optional<Extraction>* found) {
    Json request = Json::parse(kDonorsRequest);
    Json choices;
    choices.push(field_query("term", kSyncStampField, content.fingerprint));
    if (!content.whole_mark.empty()) choices.push(field_query("term", kSyncStampField, content.whole_mark));
    if (content.reuses_unmarked) choices.push(content.same_file);
    request["query"]["bool"].add("filter", any_of_queries(std::move(choices)));
    prefer(content.same_file, kOwnFileBoost, &request);
    prefer(field_query("term", kContentStatusField, "text"), kCompleteBoost, &request);
    prefer(Json::parse(kHasTextQuery), kHasTextBoost, &request);
    const Json response = co_await index.search(std::move(request));
    if (response.get("hits").get("hits").items().empty()) co_return;
    const auto merge = [&] {
        for (const Json& hit : response.get("hits").get("hits").items()) {
            Extraction stored = stored_extraction(hit.get("_source"));
            if (!is_extracted_from(stored, content)) continue;
            // A new index tries again what has met any limit, such as a server's, or that of a slower machine.
            if (!is_own && (stored.outcome == Extraction::Outcome::kTooLarge || stored.gaps.contains(kUnreadAtLimit)))
                forget_readers(&stored);
            const bool has_had_ocr =
                stored.gaps.contains(kUnreadIllegible) || (*found && (*found)->gaps.contains(kUnreadIllegible));
            *found = *found ? merge_extractions(std::move(**found), std::move(stored), true) : std::move(stored);
            if (has_had_ocr && (*found)->gaps.erase(kUnreadScan) > 0) (*found)->gaps.insert(kUnreadIllegible);
            content.label(&**found);
        }
        return true;
    };
    co_await shared.pool.run(merge);
}

}  // namespace

Extraction stored_extraction(const Json& document) {
    std::string status = document.get(kContentStatusField).text();
    Extraction extraction;
    for (const Json& value : document.get("sync").get("stamp").items()) {
        const std::string& text = value.text();
        if (text.starts_with(kKeptStatusMarkStart)) {
            status = text.substr(kKeptStatusMarkStart.size());
        } else if (text.starts_with("~~")) {
            extraction.marks.insert(text);
        } else if (text.starts_with('~')) {
            extraction.fingerprint = text;
        }
    }
    const DocumentFacts facts = facts_in(document.get("sync").get("stamp"));
    // Under another name, the server may get it.
    if (extraction.marks.contains(kWithheldMark) || has_earlier_limit(facts)) forget_readers(&extraction);
    if (status == "unparsable") extraction.outcome = Extraction::Outcome::kUnparsable;
    if (status == "too_large") extraction.outcome = Extraction::Outcome::kTooLarge;
    extraction.text = document.get("content").text();
    extraction.gaps = listed_reasons(facts);
    if (extraction.gaps.erase(kUnreadUntilOcr) > 0) extraction.gaps.insert(kUnreadScan);
    if (extraction.gaps.empty() && (status == kUnreadRest || status == kUnreadPart)) extraction.gaps.insert(status);
    // Release 0.6 has recorded only one reason.
    if (extraction.is_partial() && extraction.text.size() >= kFullTextBytesMin) extraction.gaps.insert(kUnreadRest);
    return extraction;
}

void ContentIdentity::label(Extraction* extraction) const {
    extraction->fingerprint = fingerprint;
    if (!whole_mark.empty()) extraction->marks.insert(whole_mark);
}

bool may_be_document(const SourceItem& item, const DocumentType& type) {
    const std::string start = item.content.slice(0, 4).to_string();
    return type.format != DocumentFormat::kNone || start == "PK\3\4" || start == "\xd0\xcf\x11\xe0";
}

Task<ContentIdentity> identify_content(Shared& shared, const AttachedIndex& index, const SourceItem& item) {
    const DocumentType& type = document_type_of(source_of(*index.definition()).value(), item);
    const auto identify = [&] {
        const pb::Attributes& file = item.entry.attributes;
        std::string bytes = item.content.slice(0, kIndexedBytesMax).to_string();
        ContentIdentity content{.same_file = same_file_query(item)};
        // Mail and the like were indexed as plain text, as is a text file that is only named like a document.
        content.reuses_unmarked = type.format == DocumentFormat::kRtf ||
                                  (!type.is_text && index.extractors.reads(type.format)) ||
                                  !read_file_text(bytes.substr(0, kDocumentHeadBytes), item.content_type, true);
        if (file.size() > kIndexedBytesMax)
            str_append(&bytes, file.inode(), " ", item.etag, " ", file.size(), " ", file.modify_time_us());
        content.fingerprint = "~" + to_hex(Signer("content").sign(bytes));
        if (file.size() > kIndexedBytesMax && item.content.size() == file.size())
            content.whole_mark = str_cat(kWholeMarkStart, to_hex(Signer("content").sign(item.content.to_string())));
        return content;
    };
    co_return co_await shared.pool.run(identify);
}

Task<std::optional<Extraction>> find_extraction(Shared& shared, AttachedIndex& index, const ContentIdentity& content) {
    std::optional<Extraction> found;
    co_await add_extractions(shared, index, content, true, &found);
    co_return found;
}

Task<std::optional<Extraction>> find_extraction_nearby(Shared& shared, AttachedIndex& index,
                                                       const ContentIdentity& content) {
    std::optional<Extraction> found = co_await find_extraction(shared, index, content);
    const IndexPointer own = index.definition();
    const std::string source = source_of(*own).value().text();
    const MetadataPointer metadata = shared.catalog.last_known();
    for (const auto& entry : metadata->indices()) {
        if (found && found->is_complete()) break;
        if (entry.second->uuid == own->uuid || !entry.second->is_open() ||
            source_of(*entry.second).value_or(AttachedSource()).text() != source)
            continue;
        AttachedIndex other(shared, entry.second, nullptr, index.extractors);
        try {
            co_await add_extractions(shared, other, content, false, &found);
        } catch (const Error&) {
            // The document is then extracted again.
        }
    }
    co_return found;
}

Task<std::optional<Extraction>> find_text_to_keep(AttachedIndex& index, const SourceItem& item) {
    // A file with a new modification time may have other content, so its old text must not get other readers.
    const pb::Attributes& file = item.entry.attributes;
    Json same_key;
    Json& unchanged = same_key["bool"]["filter"];
    unchanged.push(field_query("term", kSyncKeyField, to_hex(item.entry.key)));
    unchanged.push(field_query("term", "size", file.size()));
    unchanged.push(field_query("term", "owner", str_cat(file.uid())));
    unchanged.push(field_query("term", "group", str_cat(file.gid())));
    unchanged.push(field_query("term", "mode", str_format("%04o", file.mode())));
    for (const bool is_same_file : {true, false}) {
        if (!is_same_file && (file.inode() == 0 || file.extended())) break;  // An object, or maybe an ACL.
        Json request = Json::parse(kDonorsRequest);
        request["query"]["bool"]["filter"].push(is_same_file ? same_file_query(item) : same_key);
        request["query"]["bool"]["filter"].push(Json::parse(kHasTextQuery));
        const Json response = co_await index.search(std::move(request));
        for (const Json& hit : response.get("hits").get("hits").items()) {
            Extraction stored = stored_extraction(hit.get("_source"));
            if (stored.has_text() && (is_same_file || !stored.fingerprint.empty())) co_return stored;
        }
    }
    co_return std::nullopt;
}

Task<bool> has_text_of_size(AttachedIndex& index, uint64_t file_bytes) {
    Json request = Json::parse(R"({"size": 1, "track_total_hits": false, "_source": false})");
    request["query"]["bool"]["filter"].push(field_query("term", "size", file_bytes));
    request["query"]["bool"]["filter"].push(Json::parse(kHasTextQuery));
    const Json response = co_await index.search(std::move(request));
    co_return !response.get("hits").get("hits").items().empty();
}

}  // namespace sandstore::search
