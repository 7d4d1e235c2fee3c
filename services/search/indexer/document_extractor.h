// Turns documents (document_formats.h) into text, outside this process.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "runtime/async/waiting.h"
#include "runtime/payload.h"
#include "services/search/indexer/document_formats.h"

namespace sandstore::search {

inline constexpr uint64_t kExtractedFileBytesMax = uint64_t{32} << 20;  // Also bounds the text that comes back.

struct DocumentBytes {
    DocumentFormat format = DocumentFormat::kNone;
    Payload bytes = {};
};

struct Extraction {
    enum class Outcome : uint8_t { kText, kUnparsable, kTooLarge, kWithheld };

    bool has_text() const { return outcome == Outcome::kText && text.find_first_not_of(" \t\r\n\f") != text.npos; }
    bool is_complete() const { return has_text() && !is_cut && !is_partial; }

    Outcome outcome = Outcome::kText;
    std::string text = {};             // UTF-8.
    bool is_cut = false;               // The document has more.
    bool is_partial = false;           // A part, such as an attachment, could not be read.
    std::string fingerprint = {};      // The job sets it, if the outcome is worth keeping (text_reuse.h).
    std::set<std::string> marks = {};  // Likewise: those of the readers that have had it (pending_documents.h).
};

class DocumentExtractor {
 public:
    virtual ~DocumentExtractor() = default;

    virtual bool reads(DocumentFormat format) const = 0;
    // Stored with each indexed file. A file that lacks one of these names is read again if that may give more text.
    virtual std::vector<std::string> reader_names() const = 0;
    // Throws std::runtime_error if another attempt may succeed. The task may be destroyed at any time.
    virtual Task<Extraction> extract(DocumentBytes document) = 0;

    Mutex turn;  // A job holds it from reading a document to indexing it, so that a node buffers only one.
};

// Those of a node. Either may be null.
struct Extractors {
    bool empty() const { return local == nullptr && outside == nullptr; }
    bool reads(DocumentFormat format) const {
        return (local != nullptr && local->reads(format)) || (outside != nullptr && outside->reads(format));
    }

    DocumentExtractor* local = nullptr;
    DocumentExtractor* outside = nullptr;  // A server. It gets the documents that `local` has not fully read.
};

}  // namespace sandstore::search
