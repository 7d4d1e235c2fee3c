// A checkpoint as a stream of bytes, for another replica. Each page follows its children,
// and has no ids: the receiver numbers the pages in the order of arrival. The sizes in the references let the
// sender start at any offset, so it needs no state and no temporary file.
#pragma once

#include "runtime/pages/page_database.h"

namespace sandstore {

// Returns the stream's bytes from `offset`, fewer than `length` only at its end. Verifies each page that it reads.
std::string export_pages(PageDatabase& database, const PageRef& root, uint64_t offset, uint64_t length);

// Fills an empty database from a stream.
class PageImport {
 public:
    uint64_t offset() const { return offset_; }  // Of the next byte.
    uint64_t missing_bytes() const { return end_ - offset_; }
    // Returns the new root once the stream of `source` is complete, verified and durable. After a PageFailure the
    // import cannot continue.
    std::optional<PageRef> add(PageDatabase& database, const PageRef& source, std::string_view bytes);

 private:
    uint64_t offset_ = 0;
    uint64_t end_ = 0;
    uint64_t next_id_ = 1;
    std::string rest_;              // The beginning of a page.
    std::vector<PageRef> orphans_;  // Pages whose parent has not arrived.
};

}  // namespace sandstore
