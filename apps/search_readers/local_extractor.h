// Extracts text in confined child processes (reader_process.h), one at a time.
#pragma once

#include <memory>
#include <string>

#include "services/search/indexer/document_extractor.h"

struct event_base;

namespace sandstore {

// It reads PDF if pdftotext is installed now. A thread of its own waits for the processes; `loop` must outlive it.
std::unique_ptr<search::DocumentExtractor> make_local_extractor(event_base* loop);
// The same readers with OCR, on another thread. Null unless Tesseract has one of `languages` (installed_programs.h).
std::unique_ptr<search::DocumentExtractor> make_ocr_extractor(event_base* loop, const std::string& languages);

}  // namespace sandstore
