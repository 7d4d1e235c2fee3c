// The documents of an attached index, and its definition (docs/guides/search-files.md).
#pragma once

#include <string>
#include <string_view>

#include "search/index/attached_source.h"
#include "services/search/indexer/document_extractor.h"
#include "services/search/indexer/document_facts.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

struct EmbeddingModel;

// The fields by which the job compares the index with its source.
inline constexpr const char* kSyncKeyField = "sync.key";  // SourceEntry::key in hexadecimal, which keeps its order.
inline constexpr const char* kSyncStampField = "sync.stamp";
inline constexpr const char* kSyncInodeField = "sync.inode";
inline constexpr const char* kContentStatusField = "content_status";
inline constexpr const char* kUnreadableStatus = "unreadable";
inline constexpr const char* kPendingStatus = "pending";
inline constexpr const char* kBinaryStatus = "binary";
inline constexpr std::string_view kUnreadFilesQuery = R"({"bool": {"must_not": {"term": {"content_status": "text"}}}})";

// `settings` are the user's, or null. No template applies. With a `model`, the index is semantic. Throws 400.
IndexDefinition define_attached_index(std::string name, std::string uuid, const AttachedSource& source,
                                      const Json& settings, int64_t default_replicas, int64_t now_ms,
                                      AnalysisVersion analysis, const EmbeddingModel* model = nullptr);

// The file's path or the object's key. That of a message is its mailbox's.
std::string path_of_key(const AttachedSource& source, std::string key);
// The same, or for a message and if that cannot be an id, "~" and a hash of it.
std::string source_document_id(const AttachedSource& source, const std::string& key);

// The format is kNone unless the item has been read and is a document.
const DocumentType& document_type_of(const AttachedSource& source, const SourceItem& item);
bool is_mailbox(const AttachedSource& source, const SourceItem& item);

struct ContentOptions {
    uint64_t text_bytes_max = kIndexedBytesMax;  // 0: the content is left out, with the status "rejected".
    Extractors extractors = {};                  // A document that one of them reads is "pending",
    const Extraction* extraction = nullptr;      // until this takes the place of its bytes.
    const char* mailbox_status = nullptr;        // Not null: the file's messages have the text, and it has this status.
    DocumentFacts facts = {};                    // Besides those that follow from the content.
};
// Returns the document as JSON.
std::string render_source_document(const AttachedSource& source, const SourceItem& item, const ContentOptions& options);

}  // namespace sandstore::search
