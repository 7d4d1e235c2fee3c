#include "services/search/indexer/pending_documents.h"

#include <algorithm>

#include "runtime/text.h"
#include "search/base/values.h"
#include "services/search/indexer/document_facts.h"
#include "services/search/indexer/source_document.h"

namespace sandstore::search {
namespace {

// Its first choice holds the documents that were not read, and its second the encoded text that was taken for plain.
constexpr std::string_view kImprovableFilesQuery = R"({"should": [
  {"bool": {"filter": {"term": {"content_status": "binary"}}, "minimum_should_match": 1,
            "should": [{"bool": {"must_not": {"exists": {"field": "extension"}}}}]}},
  {"bool": {"filter": {"terms": {"content_status": ["text", "truncated", "undecodable"]}}, "minimum_should_match": 1,
            "should": [{"terms": {"extension": ["xml", "xhtml", "svg", "properties", "doc", "xls"]}},
                       {"match": {"content": "mime base64 rtf1 begin:vcard begin:vcalendar"}}]}},
  {"terms": {"content_status": ["partial", "unparsable", "no_text", "withheld"]}}
], "minimum_should_match": 1})";

// The files in which the current readers may find more than earlier ones, besides those with a document's extension.
// A mailbox can have any name. A short file is truncated only by a limit.
constexpr std::string_view kRereadFilesQuery = R"([
  {"bool": {"must_not": [{"exists": {"field": "extension"}}, {"term": {"content_status": "binary"}}]}},
  {"match": {"content": {"query": "subject from date", "operator": "and"}}},
  {"terms": {"extension": ["shtml", "shtm", "xht"]}},
  {"terms": {"content_status": ["truncated", "too_large"]}}])";
// Release 0.6 has not noted which files are images.
constexpr std::string_view kImageFilesQuery =
    R"({"terms": {"extension": ["jpg", "jpeg", "png", "tif", "tiff", "gif", "bmp", "webp"]}})";

Json query_without(Json wanted, Json unwanted) {
    Json query;
    query["bool"].add("filter", std::move(wanted));
    query["bool"].add("must_not", std::move(unwanted));
    return query;
}

Json reread_files_query() {
    Json files;
    Json& choices = files["bool"].add("should", Json::parse(kRereadFilesQuery));
    Json extensions;
    for (const DocumentType& type : document_types()) {
        for (std::string& extension : split_list(type.extensions, ' ')) extensions.push(std::move(extension));
    }
    choices.push(field_query("terms", "extension", std::move(extensions)));
    return query_without(std::move(files), fact_query(str_cat("~~", kCurrentReaders)));
}

}  // namespace

Json field_query(const char* kind, const char* field, Json value) {
    Json query;
    query[kind].add(field, std::move(value));
    return query;
}

std::vector<std::string> reader_marks(const Extractors& extractors) {
    std::vector<std::string> marks;
    for (const DocumentExtractor* extractor : extractors.all()) {
        if (extractor == nullptr) continue;
        for (const std::string& name : extractor->reader_names()) marks.push_back("~~" + name);
    }
    return marks;
}

bool has_marks_of(const Extraction& extraction, const Extractors& extractors) {
    return std::ranges::all_of(reader_marks(extractors),
                               [&](const std::string& mark) { return extraction.marks.contains(mark); });
}

void add_marks_of(const Extractors& extractors, Extraction* extraction) {
    for (std::string& mark : reader_marks(extractors)) extraction->marks.insert(std::move(mark));
}

bool may_add_text(const Extractors& extractors, DocumentExtractor* extractor, DocumentFormat format,
                  const Extraction& known) {
    if (extractor == nullptr || !extractor->reads(format) || has_marks_of(known, {extractor}) ||
        known.text.size() >= kFullTextBytesMin)
        return false;
    if (extractor == extractors.local && !known.marks.contains(str_cat("~~", kCurrentReaders))) return true;
    if (extractor == extractors.ocr && format != DocumentFormat::kImage)
        return known.gaps.contains(kUnreadScan) || known.gaps.contains(kUnreadIllegible);
    return !known.is_complete();
}

Json awaiting_ocr_query() {
    return query_without(
        fact_query(reason_fact(kUnreadUntilOcr)),
        Json::array({fact_query(kMessageFact), field_query("term", kContentStatusField, kUnreadableStatus)}));
}

Json pending_query(const Extractors& extractors, bool splits_mailboxes) {
    const std::vector<std::string> marks = reader_marks(extractors);
    Json improvable = Json::parse(kImprovableFilesQuery);
    Json& unread = improvable["should"].items()[0]["bool"];
    Json& encoded = improvable["should"].items()[1]["bool"];
    Json unmarked;  // The texts that release 0.5 has from the server. They get a fingerprint.
    unmarked["bool"]["filter"].push(field_query("term", kContentStatusField, "text"));
    unmarked["bool"].add("must_not", field_query("term", kSyncStampField, marks[0]));
    Json& unmarked_extensions = unmarked["bool"]["filter"].push(Json())["terms"]["extension"];
    for (const DocumentType& type : document_types()) {
        Json extensions = Json::array();
        for (std::string& extension : split_list(type.extensions, ' ')) {
            if (!type.is_text) unmarked_extensions.push(extension);
            extensions.push(std::move(extension));
        }
        (type.is_text ? encoded : unread)["should"].push(field_query("terms", "extension", std::move(extensions)));
    }
    if (extractors.ocr != nullptr) {
        unread["should"].push(Json::parse(kImageFilesQuery));
        unread["should"].push(fact_query(reason_fact(kUnreadScan)));
    }
    // Only the built-in readers, whose mark is the first, improve on a text.
    encoded.add("must_not", extractors.local == nullptr ? Json::parse(R"({"match_all": {}})")
                                                        : field_query("term", kSyncStampField, marks[0]));
    improvable["should"].push(std::move(unmarked));
    for (const char* fact : {kLimitedFact, kMailboxFact}) improvable["should"].push(fact_query(fact));
    if (extractors.outside != nullptr) {
        // A reader may have stopped at its limits. A long document may lack the mark for all of its bytes.
        improvable["should"].push(Json::parse(R"({"terms": {"content_status": ["truncated", "too_large"]}})"));
        Json& is_long = improvable["should"].push(Json())["bool"]["filter"];
        is_long.push(field_query("term", kContentStatusField, "text"));
        is_long.push(field_query("range", "size", Json::object({{"gt", kIndexedBytesMax}})));
    }
    for (const std::string& mark : marks)
        improvable["must_not"]["bool"]["filter"].push(field_query("term", kSyncStampField, mark));
    Json query;
    query["bool"]["should"].push(field_query("term", kContentStatusField, kPendingStatus));
    Json& choices = query["bool"]["should"];
    choices.push(Json()).add("bool", std::move(improvable));
    choices.push(query_without(fact_query(kLimitedFact), fact_query(limit_fact())));
    choices.push(fact_query(reason_fact(kUnreadUntilOcr)));
    choices.push(fact_query(kMailboxScansFact));
    if (extractors.local != nullptr) choices.push(reread_files_query());
    if (splits_mailboxes) choices.push(fact_query(kWholeMailboxFact));
    // An unreadable file is retried on its own, and no reader gets an encrypted one.
    return query_without(
        std::move(query),
        Json::array({fact_query(kMessageFact),
                     field_query("terms", kContentStatusField, Json::array({kUnreadableStatus, "encrypted"}))}));
}

}  // namespace sandstore::search
