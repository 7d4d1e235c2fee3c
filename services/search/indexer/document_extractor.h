// Turns documents (document_formats.h) into text, outside this process.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "runtime/async/waiting.h"
#include "runtime/payload.h"
#include "services/search/indexer/document_formats.h"
#include "services/search/indexer/unread_reasons.h"

namespace sandstore::search {

inline constexpr uint64_t kExtractedFileBytesMax = uint64_t{32} << 20;  // Also bounds the text that comes back.
// One of the reader_names() of the built-in readers. With a new one, they read all documents once more.
inline constexpr const char* kCurrentReaders = "readers-2";

struct DocumentBytes {
    DocumentFormat format = DocumentFormat::kNone;
    Payload bytes = {};
};

struct Extraction {
    enum class Outcome : uint8_t { kText, kUnparsable, kTooLarge, kWithheld };

    bool has_text() const { return outcome == Outcome::kText && text.find_first_not_of(" \t\r\n\f") != text.npos; }
    bool is_complete() const { return has_text() && gaps.empty(); }
    bool is_cut() const { return gaps.contains(kUnreadRest) || gaps.contains(kUnreadAtLimit); }  // At its end.
    bool is_partial() const { return gaps.size() > gaps.count(kUnreadRest) + gaps.count(kUnreadAtLimit); }

    Outcome outcome = Outcome::kText;
    std::string text = {};             // UTF-8.
    UnreadReasons gaps = {};           // Why the document may show more than `text`.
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
    // The same for several small documents of one format, in their order.
    virtual Task<std::vector<Extraction>> extract_all(std::vector<DocumentBytes> documents) {
        std::vector<Extraction> results;
        for (DocumentBytes& document : documents) {
            Extraction result = co_await extract(std::move(document));
            results.push_back(std::move(result));
        }
        co_return results;
    }

    Mutex turn;  // A job holds it from reading a document to indexing it, so that a node buffers only one.
};

// Those of a node. Any may be null. A document passes them in this order, until one has fully read it.
struct Extractors {
    bool empty() const { return local == nullptr && outside == nullptr; }
    bool reads(DocumentFormat format) const {
        return std::ranges::any_of(all(), [format](const auto* one) { return one != nullptr && one->reads(format); });
    }
    std::array<DocumentExtractor*, 3> all() const { return {local, ocr, outside}; }

    DocumentExtractor* local = nullptr;
    DocumentExtractor* ocr = nullptr;  // The same readers, which also recognize the text of scans. Only with `local`.
    DocumentExtractor* outside = nullptr;  // A server.
};

}  // namespace sandstore::search
