// Selects the files of an attached index that await text extraction.
//
// These are the files with the status "pending", and those that were indexed without a reader that the node has now,
// as by an earlier release. To tell them, each file has a mark for each reader of the node that indexed it, and a
// document for each reader that has had it. The marks are further values of `sync.stamp`, which every index maps, and
// sort after the stamp.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"
#include "services/search/indexer/document_extractor.h"

namespace sandstore::search {

// The document has the server's marks, but was not sent because its name suggests a secret.
inline constexpr const char* kWithheldMark = "~~withheld";
// An "unreadable" file that has kept its text has this mark, followed by the status of that text.
inline constexpr std::string_view kKeptStatusMarkStart = "~~status:";

std::vector<std::string> reader_marks(const Extractors& extractors);
Json field_query(const char* kind, const char* field, Json value);  // {KIND: {FIELD: VALUE}}

// `extractors` is not empty. A file that is written with their marks matches only if it is "pending".
Json pending_query(const Extractors& extractors);

}  // namespace sandstore::search
