// The built-in readers of documents. They parse untrusted bytes, so only a confined process may call them
// (apps/search_readers). They make no system call, and throw only std::bad_alloc.
#pragma once

#include <string_view>

#include "services/search/indexer/document_formats.h"
#include "services/search/readers/reading.h"

namespace sandstore::search {

bool has_reader(DocumentFormat format);

// Each adds the text of `bytes` to `reading`. A text file with a document's extension is read as text.
void read_document(DocumentFormat format, std::string_view bytes, Reading* reading);
void read_attachment(std::string_view name, std::string_view content_type, std::string_view bytes, Reading* reading);

// --- The readers of single formats. Each returns false, and adds nothing, if the bytes are not of its format.
bool read_package(std::string_view bytes, Reading* reading);
bool read_flat_open_document(std::string_view bytes, Reading* reading);
bool read_rtf(std::string_view bytes, Reading* reading);
bool read_mail(std::string_view bytes, Reading* reading);
bool read_card(std::string_view bytes, Reading* reading);

}  // namespace sandstore::search
