#include "services/search/indexer/source_document.h"

#include <algorithm>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "services/access/audit_chain.h"
#include "services/search/core/url.h"
#include "services/search/indexer/file_analysis.h"
#include "services/search/indexer/file_formats.h"
#include "services/search/indexer/mailbox_messages.h"
#include "services/search/indexer/pending_documents.h"
#include "services/search/indexer/plain_text.h"
#include "services/search/semantic/passage_document.h"

namespace sandstore::search {
namespace {

constexpr size_t kPlainIdBytesMax = 512;
constexpr uint64_t kLatestDateUs = 253'402'300'799'000'000;  // The end of the year 9999.

constexpr std::string_view kAttachedDefaults = R"({
  "settings": {
    "index.highlight.max_analyzed_offset": 4194304,
    "index.query.default_field": ["content", "content.parts", "name", "path.text", "path.parts", "tags.text",
                                  "metadata.text"]
  },
  "mappings": {"dynamic": "strict", "properties": {
    "type": {"type": "keyword"},
    "bucket": {"type": "keyword"},
    "path": {"type": "keyword", "ignore_above": 8191, "fields": {"text": {"type": "text", "analyzer": "file_name"}}},
    "path_encoded": {"type": "keyword", "ignore_above": 8191},
    "name": {"type": "text", "analyzer": "file_name", "fields": {"keyword": {"type": "keyword"}}},
    "extension": {"type": "keyword"},
    "size": {"type": "long"},
    "modified": {"type": "date"},
    "changed": {"type": "date"},
    "created": {"type": "date"},
    "owner": {"type": "keyword"},
    "group": {"type": "keyword"},
    "mode": {"type": "keyword"},
    "etag": {"type": "keyword"},
    "content_type": {"type": "keyword", "ignore_above": 8191},
    "tags": {"type": "keyword", "fields": {"text": {"type": "text"}}},
    "metadata": {"type": "keyword", "ignore_above": 8191, "fields": {"text": {"type": "text"}}},
    "content": {"type": "text", "fields": {"parts": {"type": "text", "analyzer": "word_parts"}}},
    "content_status": {"type": "keyword"},
    "sync": {"properties": {"key": {"type": "keyword"}, "stamp": {"type": "keyword"}, "inode": {"type": "keyword"}}}
  }}
})";

std::string document_date(uint64_t time_us) {
    std::string text = iso_time(std::min(time_us, kLatestDateUs));
    return text.erase(text.size() - 4, 3);  // Dates have milliseconds.
}

// A pair whose value is binary keeps only its name.
Json pairs_as_json(const std::vector<std::string>& pairs) {
    Json list = Json::array();
    for (const std::string& pair : pairs)
        list.push(to_utf8(pair.find('\0') == pair.npos ? pair : pair.substr(0, pair.find('=') + 1)));
    return list;
}

void add_path_fields(const std::string& path, Json* document) {
    const std::string text = to_utf8(path);
    document->add("path", text);
    if (text != path) {
        std::string encoded;
        for (const char byte : path) encoded += byte == '/' ? "/" : percent_encode({&byte, 1});
        document->add("path_encoded", std::move(encoded));
    }
    const size_t end = text.find_last_not_of('/') + 1;  // The key of a folder ends with a slash.
    const std::string name = text.substr(0, end).substr(end == 0 ? 0 : text.rfind('/', end - 1) + 1);
    document->add("name", extract_text(name, false).value_or(name));
    if (std::string extension = extension_of(name); !extension.empty())
        document->add("extension", std::move(extension));
}

// A text is shortened below the usual limit only if a shard has refused it, as for lack of memory.
void add_text(std::string text, uint64_t bytes_max, UnreadReasons* reasons, Json* document) {
    if (text.size() > bytes_max) {
        text.resize(valid_utf8_prefix(std::string_view(text).substr(0, bytes_max)));
        reasons->insert(kUnreadRest);
        if (bytes_max < kIndexedBytesMax) reasons->insert(kUnreadAtLimit);
    }
    document->add("content", std::move(text));
}

const char* add_extraction(const Extraction& extraction, const ContentOptions& options, UnreadReasons* reasons,
                           Json* document) {
    if (extraction.outcome == Extraction::Outcome::kWithheld) return "withheld";
    *reasons = extraction.gaps;
    if (!has_marks_of(extraction, {options.extractors.ocr}) && reasons->erase(kUnreadScan) > 0)
        reasons->insert(kUnreadUntilOcr);
    if (!extraction.has_text()) {
        const bool is_damaged = reasons->contains(kUnreadPart) || reasons->contains(kUnreadPage);
        // These two say that the rest was read.
        reasons->erase(kUnreadPart);
        reasons->erase(kUnreadRest);
        if (extraction.outcome == Extraction::Outcome::kTooLarge) return "too_large";
        return extraction.outcome == Extraction::Outcome::kUnparsable || is_damaged ? "unparsable" : "no_text";
    }
    const std::string_view text =
        std::string_view(extraction.text).substr(extraction.text.find_first_not_of(" \t\r\n"));
    if (text.size() > kIndexedBytesMax) reasons->insert(kUnreadRest);
    add_text(tidy_text(text.substr(0, kIndexedBytesMax)), options.text_bytes_max, reasons, document);
    return extraction.is_partial() ? kUnreadPart : reasons->empty() ? "text" : kUnreadRest;
}

// Returns the content_status, and adds to `reasons` if that may not say all.
const char* add_content(const SourceItem& item, const ContentOptions& options, UnreadReasons* reasons, Json* document) {
    if (options.mailbox_status != nullptr) return options.mailbox_status;
    if (options.text_bytes_max == 0) return "rejected";
    if (item.state == SourceItem::State::kEncrypted) return "encrypted";
    if (options.extraction != nullptr) return add_extraction(*options.extraction, options, reasons, document);
    if (item.state != SourceItem::State::kRead) return kUnreadableStatus;
    const std::string bytes = item.content.to_string();
    const std::string extension = document->get("extension").text();
    const DocumentType& type = document_type_of(extension, item.content_type, bytes);
    const bool has_reader = options.extractors.reads(type.format);
    if (type.format == DocumentFormat::kImage) {
        reasons->insert(has_reader ? kUnreadUntilOcr : kUnreadScan);
        return has_reader ? kPendingStatus : kBinaryStatus;
    }
    if (has_reader) return kPendingStatus;
    const bool is_cut = item.entry.attributes.size() > item.bytes_max;
    std::optional<DecodedText> read = read_file_text(bytes, item.content_type, is_cut);
    if (!read) return kBinaryStatus;
    if (is_cut) reasons->insert(kUnreadRest);
    if (!read->is_exact) reasons->insert(kUnreadEncoding);
    if (type.format != DocumentFormat::kNone && type.is_text) reasons->insert(kUnreadPart);
    add_text(without_markup(extension, item.content_type, std::move(read->text)), options.text_bytes_max, reasons,
             document);
    for (const char* status : {kUnreadPart, kUnreadEncoding, kUnreadRest}) {
        if (reasons->contains(status)) return status;
    }
    return "text";
}

void add_reason_facts(const UnreadReasons& reasons, const char* status, Json* stamp) {
    if (reasons.size() == reasons.count(status)) return;
    stamp->push(kReasonsFact);
    for (const std::string& reason : reasons) stamp->push(reason_fact(reason));
    if (!reasons.contains(kUnreadAtLimit)) return;
    stamp->push(kLimitedFact);
    stamp->push(limit_fact());
}

// A message is named by its subject, and is as old as it says.
void add_message_fields(const Extraction& extraction, Json* document) {
    const MessageHeading heading(extraction.text);
    (*document)["name"] = heading.subject;
    (*document)["metadata"] =
        Json::array({"subject=" + heading.subject, "from=" + heading.from, "date=" + heading.date});
    if (const std::optional<uint64_t> sent_us = heading.sent_us()) (*document)["modified"] = document_date(*sent_us);
}

}  // namespace

IndexDefinition define_attached_index(std::string name, std::string uuid, const AttachedSource& source,
                                      const Json& settings, int64_t default_replicas, int64_t now_ms,
                                      AnalysisVersion analysis, const EmbeddingModel* model) {
    Json body = Json::parse(kAttachedDefaults);
    body["settings"]["index.number_of_replicas"] = default_replicas;
    for (const auto& [setting, value] : flatten_settings(settings, "index.")) body["settings"][setting] = value;
    add_file_analyzers(analysis, &body["settings"]);
    if (analysis >= AnalysisVersion::kFoldedAccents) add_path_parts(&body);
    if (model != nullptr) add_passage_mapping(*model, &body["mappings"]);
    IndexDefinition index = IndexDefinition::create(std::move(name), std::move(uuid), body, now_ms, analysis);
    set_source(&index, source);
    return index;
}

std::string path_of_key(const AttachedSource& source, std::string key) {
    key.resize(file_key_of(key).size());
    if (source.is_bucket()) return key;
    std::ranges::replace(key, kKeySeparator, '/');
    return str_cat(source.directory == "/" ? "" : source.directory, "/", key);
}

std::string source_document_id(const AttachedSource& source, const std::string& key) {
    if (is_message_key(key)) return "~" + to_hex(Signer("message key").sign(key));
    std::string path = path_of_key(source, key);
    if (path.size() <= kPlainIdBytesMax && valid_utf8_prefix(path) == path.size() && !path.starts_with('~'))
        return path;
    return "~" + to_hex(Signer("path").sign(path));
}

const DocumentType& document_type_of(const AttachedSource& source, const SourceItem& item) {
    Json fields;
    add_path_fields(path_of_key(source, item.entry.key), &fields);
    const size_t head_bytes = item.state == SourceItem::State::kRead ? kDocumentHeadBytes : 0;
    return document_type_of(fields.get("extension").text(), item.content_type,
                            item.content.slice(0, head_bytes).to_string());
}

bool is_mailbox(const AttachedSource& source, const SourceItem& item) {
    return document_type_of(source, item).format == DocumentFormat::kMail &&
           is_mailbox(extension_of(path_of_key(source, item.entry.key)),
                      item.content.slice(0, kDocumentHeadBytes).to_string());
}

std::string render_source_document(const AttachedSource& source, const SourceItem& item,
                                   const ContentOptions& options) {
    const pb::Attributes& attributes = item.entry.attributes;
    Json document;
    document.add("type", source.is_bucket() ? "object" : "file");
    if (source.is_bucket()) document.add("bucket", source.bucket);
    add_path_fields(path_of_key(source, item.entry.key), &document);
    document.add("size", attributes.size());
    document.add("modified", document_date(attributes.modify_time_us()));
    Json sync = Json::object({{"key", to_hex(item.entry.key)}, {"stamp", Json::array({item.entry.stamp})}});
    if (const Extraction* extraction = options.extraction) {
        if (!extraction->fingerprint.empty()) sync["stamp"].push(extraction->fingerprint);
        for (const std::string& mark : extraction->marks) sync["stamp"].push(mark);
    } else {
        for (std::string& mark : reader_marks(options.extractors)) sync["stamp"].push(std::move(mark));
    }
    if (source.is_bucket()) {
        if (!item.owner.empty()) document.add("owner", item.owner);
        if (!item.etag.empty()) document.add("etag", item.etag);
        if (!item.content_type.empty()) document.add("content_type", to_utf8(item.content_type));
        document.add("metadata", pairs_as_json(item.metadata));
    } else {
        document.add("changed", document_date(attributes.change_time_us()));
        document.add("created", document_date(attributes.birth_time_us()));
        document.add("owner", str_cat(attributes.uid()));
        document.add("group", str_cat(attributes.gid()));
        document.add("mode", str_format("%04o", attributes.mode()));
        sync.add("inode", str_cat(attributes.inode()));
    }
    document.add("tags", pairs_as_json(item.tags));
    if (options.extraction && is_message_key(item.entry.key)) add_message_fields(*options.extraction, &document);
    UnreadReasons reasons;
    const char* status = add_content(item, options, &reasons, &document);
    add_reason_facts(reasons, status, &sync["stamp"]);
    for (const std::string& fact : options.facts) sync["stamp"].push(fact);
    if (!item.acl_mark.empty()) sync["stamp"].push(item.acl_mark);
    if (item.state == SourceItem::State::kUnreadable && options.extraction != nullptr && options.text_bytes_max != 0)
        sync["stamp"].push(str_cat(kKeptStatusMarkStart, std::exchange(status, kUnreadableStatus)));
    document.add(kContentStatusField, status);
    document.add("sync", std::move(sync));
    return document.dump();
}

}  // namespace sandstore::search
