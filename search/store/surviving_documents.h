// Reads the stored documents that are still intact in a damaged store, in write order. It changes no file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "search/store/shard_reader.h"
#include "search/store/store_directory.h"
#include "search/store/store_options.h"

namespace sandstore::search {

// A cursor. Functions throw the FileSystem's errors other than corrupt().
class SurvivingDocuments {
 public:
    // Returns a cursor for the commit in `path`, if its file is intact, and one for each other readable segment file:
    // those that the commit does not name, and those whose deletes are lost. `files` and `cache` must outlive them.
    static std::vector<SurvivingDocuments> open(FileSystem& files, BlockCache& cache, const std::string& path,
                                                const StoreOptions& options);

    // Of the commit. A cursor without one may return documents that had been deleted or replaced.
    const std::optional<std::string>& user_data() const { return user_data_; }
    bool is_intact() const { return is_intact_; }  // Every file of the commit passes its checksums.
    std::optional<uint64_t> live_count() const;    // With the unreadable ones. No value if a whole segment is lost.

    void rewind();  // Call it first.
    void advance();
    bool at_end() const { return segment_ == segments_.size(); }
    const StoredDocument& document() const { return document_; }
    bool is_live() const { return segments_[segment_].is_live(next_doc_ - 1); }
    // Whether live documents may be missing between the previous document and this one, or the end.
    bool follows_gap() const { return follows_gap_; }

 private:
    std::optional<std::string> user_data_;
    std::vector<ShardSegment> segments_;  // A lost one has no reader.
    bool is_intact_ = false;

    size_t segment_ = 0;
    DocId next_doc_ = 0;
    StoredDocument document_;
    bool follows_gap_ = false;
};

}  // namespace sandstore::search
