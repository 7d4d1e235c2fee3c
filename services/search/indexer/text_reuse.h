// Finds the text that was already extracted from a document's bytes, so that a rename, a copy or a change of attributes
// extracts nothing again, and loses nothing if a reader is gone. Tasks throw Error, and their arguments must outlive
// them.
//
// An extracted document has a fingerprint of its bytes as a second value of `sync.stamp`, which every index maps. The
// fingerprint sorts after the stamp. Release 0.5 stored none, so its texts are found by the file's inode, size and
// modification time, or by the object's ETag.
#pragma once

#include "services/search/indexer/attached_index.h"

namespace sandstore::search {

struct ContentIdentity {
    void label(Extraction* extraction) const;  // Gives it the next two.

    // Covers the first kIndexedBytesMax bytes. The file's identity, size and modification time stand for any others.
    std::string fingerprint = {};
    // Covers all bytes of a longer file, if they were read. It is stored like a reader's mark.
    std::string whole_mark = {};
    Json same_file;                // A query for the documents of this file since its last write.
    bool reuses_unmarked = false;  // Their text is an extracted one even if they have no fingerprint.
};

Extraction stored_extraction(const Json& document);  // What the source of a document records.

// Whether the item's bytes may have been read as a document, also under another name.
bool may_be_document(const SourceItem& item, const DocumentType& type);
Task<ContentIdentity> identify_content(Shared& shared, const AttachedIndex& index, const SourceItem& item);

// The result has the marks of the readers that have had the content, and the content's fingerprint.
Task<std::optional<Extraction>> find_extraction(Shared& shared, AttachedIndex& index, const ContentIdentity& content);
// Also looks in the other indices of the same source, which is slow while one of them is unavailable.
Task<std::optional<Extraction>> find_extraction_nearby(Shared& shared, AttachedIndex& index,
                                                       const ContentIdentity& content);
// For an item that cannot be read now: the text that it probably still has, with the fingerprint that will tell.
Task<std::optional<Extraction>> find_text_to_keep(AttachedIndex& index, const SourceItem& item);
Task<bool> has_text_of_size(AttachedIndex& index, uint64_t file_bytes);

}  // namespace sandstore::search
