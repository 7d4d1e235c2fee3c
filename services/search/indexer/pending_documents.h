// Selects the files of an attached index that await text extraction.
//
// These are the files with the status "pending", and those that were indexed without a reader that the node has now,
// as by an earlier release, or with less memory.
// To tell them, each file has a mark for each reader of the node that indexed it, and a
// document for each reader that has had it. The marks are further values of `sync.stamp`, which every index maps, and
// sort after the stamp.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"
#include "services/search/indexer/document_extractor.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

// The document has the server's marks, but was not sent because its name suggests a secret.
inline constexpr const char* kWithheldMark = "~~withheld";
// An "unreadable" file that has kept its text has this mark, followed by the status of that text.
inline constexpr std::string_view kKeptStatusMarkStart = "~~status:";

inline constexpr uint64_t kFullTextBytesMin = kIndexedBytesMax / 16 * 15;  // Tidying shortens a text that was cut.

std::vector<std::string> reader_marks(const Extractors& extractors);
bool has_marks_of(const Extraction& extraction, const Extractors& extractors);
void add_marks_of(const Extractors& extractors, Extraction* extraction);
// Whether `extractor`, which is one of `extractors` or null, has yet to read the document, and may add to its text.
bool may_add_text(const Extractors& extractors, DocumentExtractor* extractor, DocumentFormat format,
                  const Extraction& known);
Json field_query(const char* kind, const char* field, Json value);  // {KIND: {FIELD: VALUE}}

// `extractors` is not empty. A file that is written with their marks matches only if it is "pending", or waits
// for OCR. No message of a mailbox matches.
Json pending_query(const Extractors& extractors, bool splits_mailboxes);
Json awaiting_ocr_query();  // The files among them that need OCR next.

}  // namespace sandstore::search
