// Extracts the text of documents by running reader processes. It trusts nothing that they write. It blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "apps/search_readers/child_reader.h"
#include "apps/search_readers/poppler.h"
#include "services/search/indexer/document_extractor.h"

namespace sandstore {

class LocalExtraction {
 public:
    // Without Tesseract, scanned pages and images are only reported. The programs must outlive this.
    LocalExtraction(const Poppler& poppler, const Tesseract& tesseract, std::function<bool()> is_abandoned)
        : poppler_(poppler), tesseract_(tesseract), is_abandoned_(std::move(is_abandoned)) {}

    // Both throw as run_child_reader() does. Several documents have one format that is neither PDF nor an image, and
    // share one process as far as it gets.
    search::Extraction read(const search::DocumentBytes& document);
    std::vector<search::Extraction> read_all(const std::vector<search::DocumentBytes>& documents);

 private:
    bool uses_ocr() const { return !tesseract_.recognize.empty(); }
    search::Extraction finish();
    bool may_continue();

    ReaderOutput run(const ReaderCommand& command, const Payload& input, size_t bytes_max);
    ReaderOutput run_for_text(const ReaderCommand& command, const Payload& input, size_t bytes_max);
    std::optional<std::string> listing_of(const ReaderCommand& command, const Payload& pdf);

    bool add_record(std::string_view* records);
    void add_pdf(const Payload& pdf);
    void add_other_parts(const Payload& pdf);
    std::set<size_t> scanned_pages(const Payload& pdf, const PdfPages& pages);
    void add_scanned_page(const Payload& pdf, size_t page, size_t typed_letters);
    void add_image(const Payload& image, size_t typed_letters);

    const Poppler& poppler_;
    const Tesseract& tesseract_;
    const std::function<bool()> is_abandoned_;
    search::Extraction result_;  // Of the current document, as is the next.
    uint64_t cpu_us_ = 0;
};

}  // namespace sandstore
