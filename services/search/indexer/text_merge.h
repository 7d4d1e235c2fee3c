// Combines two extractions from the same bytes, so that a later reading never loses a word of an earlier one.
#pragma once

#include "services/search/indexer/document_extractor.h"

namespace sandstore::search {

// The result has the words and the marks of both. It takes time in proportion to the texts, so a worker calls it.
// `reports_skips` is false if `later` is from a reader that does not say what it has left out, such as a server without
// OCR. Such a reader completes a document only if it adds words, and has found at least as many.
Extraction merge_extractions(Extraction earlier, Extraction later, bool reports_skips);
// For a `later` that the node's own readers have just found, with other limits or programs than `earlier`. It says what
// is unread, unless `earlier` is complete and has more words, as from a server.
Extraction merge_rereading(Extraction earlier, Extraction later);

}  // namespace sandstore::search
