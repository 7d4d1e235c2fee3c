// The documents of an attached index, and its definition (docs/guides/search-files.md).
#pragma once

#include <string>

#include "search/index/attached_source.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

// The fields by which the job compares the index with its source.
inline constexpr const char* kSyncKeyField = "sync.key";  // SourceEntry::key in hexadecimal, which keeps its order.
inline constexpr const char* kSyncStampField = "sync.stamp";
inline constexpr const char* kSyncInodeField = "sync.inode";
inline constexpr const char* kContentStatusField = "content_status";
inline constexpr const char* kUnreadableStatus = "unreadable";

// `settings` are the user's, or null. No template applies. Throws 400.
IndexDefinition define_attached_index(std::string name, std::string uuid, const AttachedSource& source,
                                      const Json& settings, int64_t now_ms, AnalysisVersion analysis);

// The file's path or the object's key. If that cannot be an id, "~" and a hash of it.
std::string source_document_id(const AttachedSource& source, const std::string& key);
// Returns the document as JSON. Without `with_content` its status is "rejected".
std::string render_source_document(const AttachedSource& source, const SourceItem& item, bool with_content);

}  // namespace sandstore::search
