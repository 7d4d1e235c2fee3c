// Renders hits of an attached index without reading their stored passages, which with their vectors are three quarters
// of a document. They end the source (services/search/semantic/passage_document.h), and repeat parts of `content`.
#pragma once

#include <memory>
#include <string>

#include "search/phases/shard_search.h"
#include "search/store/segment_reader.h"

namespace sandstore::search {

struct ParsedDocument {
    ParsedDocument(StoredDocument stored, Budget* budget);

    StoredDocument document;  // Without its source,
    std::string text;         // which is here,
    Json source;              // and parsed.
};

// Whether the index is attached, and these two functions give all that `options` selects of its files, or if
// `are_passages`, of its nested objects.
bool can_skip_stored_passages(const IndexDefinition& index, const HitOptions& options, bool are_passages);

// The result has no `text`. Large files match many queries, so they are kept in the block cache.
std::shared_ptr<const ParsedDocument> load_without_passages(const SegmentReader& files, DocId file, Budget* budget);
Json passage_in(const Json& file, const SegmentReader& passages, DocId passage);  // Its `start`, `end` and `text`.

}  // namespace sandstore::search
