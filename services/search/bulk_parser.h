// Parses the body of a bulk request, piece by piece, into the writes of a DocumentWriter. It may run on a worker.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "services/search/document_writer.h"

namespace sandstore::search {

class BulkParser {
 public:
    // `index` and `defaults` come from the URL. `writer` must outlive this.
    BulkParser(std::string index, DocumentWrite defaults, DocumentWriter* writer)
        : default_index_(std::move(index)), defaults_(std::move(defaults)), writer_(writer) {}

    // Takes whole lines, and returns the sum of what DocumentWriter::add() returned. Throws 400 for a bad action line
    // and for a line without a newline, which fail the whole request.
    size_t feed(std::string_view lines);
    void finish() const;  // Throws 400 if the request is empty or incomplete.

 private:
    void parse_action(std::string_view line);
    void parse_metadata(const Json& metadata);
    [[noreturn]] void malformed(std::string_view expected, std::string_view found) const;

    const std::string default_index_;
    const DocumentWrite defaults_;
    DocumentWriter* const writer_;
    size_t line_number_ = 0;
    std::string index_;                     // Of `pending_`.
    std::optional<DocumentWrite> pending_;  // It awaits its document.
};

}  // namespace sandstore::search
