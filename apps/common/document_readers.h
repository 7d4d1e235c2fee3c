// The built-in readers of documents, which a program has with SEARCH=on and TOOLS=all.
#pragma once

#include <memory>
#include <string>
#include <string_view>

struct event_base;

namespace sandstore {

namespace search {
class DocumentExtractor;
}

inline constexpr std::string_view kReaderProcessName = "sandstore-reader";  // The argv[0] of a node's child process.

struct DocumentReaders {
    std::unique_ptr<search::DocumentExtractor> (*make_extractor)(event_base* loop);  // The loop must outlive it.
    // Returns null if OCR is off or not installed.
    std::unique_ptr<search::DocumentExtractor> (*make_ocr)(event_base* loop, const std::string& languages);
    void (*run_process)(int argc, char** argv);  // Never returns.
};

const DocumentReaders* document_readers();  // Null if the program has none.

}  // namespace sandstore
