#include "services/search/indexer/pending_documents.h"

#include "search/base/values.h"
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

}  // namespace

Json field_query(const char* kind, const char* field, Json value) {
    Json query;
    query[kind].add(field, std::move(value));
    return query;
}

std::vector<std::string> reader_marks(const Extractors& extractors) {
    std::vector<std::string> marks;
    for (const DocumentExtractor* extractor : {extractors.local, extractors.outside}) {
        if (extractor == nullptr) continue;
        for (const std::string& name : extractor->reader_names()) marks.push_back("~~" + name);
    }
    return marks;
}

Json pending_query(const Extractors& extractors) {
    const std::vector<std::string> marks = reader_marks(extractors);
    Json improvable = Json::parse(kImprovableFilesQuery);
    Json& unread = improvable["should"].items()[0]["bool"];
    Json& encoded = improvable["should"].items()[1]["bool"];
    Json unmarked;  // The texts that release 0.5 has from the server. They get a fingerprint.
    unmarked["bool"]["filter"].push(field_query("term", kContentStatusField, "text"));
    unmarked["bool"].add("must_not", field_query("term", kSyncStampField, marks[0]));
    Json& unmarked_extensions = unmarked["bool"]["filter"].push(Json())["terms"]["extension"];
    for (const DocumentType& type : document_types()) {
        Json extensions;
        for (std::string& extension : split_list(type.extensions, ' ')) {
            if (!type.is_text) unmarked_extensions.push(extension);
            extensions.push(std::move(extension));
        }
        (type.is_text ? encoded : unread)["should"].push(field_query("terms", "extension", std::move(extensions)));
    }
    // Only the built-in readers, whose mark is the first, improve on a text.
    encoded.add("must_not", extractors.local == nullptr ? Json::parse(R"({"match_all": {}})")
                                                        : field_query("term", kSyncStampField, marks[0]));
    improvable["should"].push(std::move(unmarked));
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
    query["bool"]["should"].push(Json()).add("bool", std::move(improvable));
    return query;
}

}  // namespace sandstore::search
