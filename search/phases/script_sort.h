// Sorting by `_script`.
#pragma once

#include <string>
#include <vector>

#include "search/phases/sort.h"
#include "search/query/document_script.h"

namespace sandstore::search {

void parse_script_sort(const Json& options, SortField* field);  // Throws 400.

// The values of one segment at a time, as keys of which the lowest comes first in an ascending sort. For one thread.
// The constructor's arguments must outlive it. Functions throw Error.
class ScriptSortValues {
 public:
    ScriptSortValues(const IndexScript& script, bool is_string, const ShardReader& reader, Budget* budget)
        : script_(script, reader.level(), budget), is_string_(is_string), budget_(budget) {}
    ~ScriptSortValues() { budget_->release(reserved_bytes_); }

    // A string's key is its rank in the segment, so for strings this runs the script on every document.
    void enter(const ShardSegment& segment);
    int64_t key(DocId doc, float score);  // That of a number is sortable_of() it.

    int64_t key_of_text(const std::string& text) const;  // The segment need not have it.
    const std::string& text_of_key(int64_t key) const { return texts_[key / 2]; }

 private:
    std::string text(DocId doc);

    DocumentScript script_;
    bool is_string_;
    Budget* budget_;
    uint64_t reserved_bytes_ = 0;
    const SegmentReader* segment_ = nullptr;
    std::vector<std::string> texts_;  // Distinct and sorted.
    std::vector<uint32_t> ranks_;     // In `texts_`, by document. kNoRank if the script has failed on it.
};

}  // namespace sandstore::search
