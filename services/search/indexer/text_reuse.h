// Finds the text that was already extracted from a document's bytes, so that a rename, a copy or a change of attributes
// extracts nothing again. Tasks throw Error, and their arguments must outlive them.
//
// An extracted document has a fingerprint of its bytes as a second value of `sync.stamp`, which every index maps. The
// fingerprint sorts after the stamp.
#pragma once

#include "services/search/indexer/attached_index.h"

namespace sandstore::search {

// Covers the first kIndexedBytesMax bytes. The file's identity, size and modification time stand for any others.
Task<std::string> fingerprint_of(Shared& shared, const SourceItem& item);

Task<std::optional<Extraction>> find_extraction(AttachedIndex& index, std::string fingerprint);
// Also looks in the other indices of the same source, which is slow while one of them is unavailable.
Task<std::optional<Extraction>> find_extraction_nearby(Shared& shared, AttachedIndex& index, std::string fingerprint);

}  // namespace sandstore::search
