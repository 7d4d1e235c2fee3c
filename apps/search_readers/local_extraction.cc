#include "apps/search_readers/local_extraction.h"

#include <algorithm>
#include <utility>

#include "apps/search_readers/pdf_text.h"
#include "apps/search_readers/reader_process.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/search/readers/reading.h"

namespace sandstore {
namespace {

using search::DocumentFormat;
using search::Extraction;
using search::Reading;

// For all processes of a document together. Waiting does not count, so that a pause leaves no verdict.
constexpr uint64_t kDocumentCpuUsMax = 120'000'000;
constexpr uint64_t kScannedDocumentCpuUsMax = 3'600'000'000;
constexpr size_t kPdfListingBytesMax = 4 << 20;
constexpr size_t kReaderOutputBytesMax = Reading::kTextBytesMax + Reading::kEmbeddedBytesMax + (1 << 20);
constexpr int kScanPixels = 3500;  // A4 at 300 dots per inch.
constexpr int kThumbnailPixels = 200;
constexpr size_t kThumbnailsMax = 32;
constexpr size_t kLegibleLettersMin = 4;

// Removes a length and so many bytes from the start of `rest`.
std::optional<std::string_view> take_part(std::string_view* rest) {
    if (rest->size() < sizeof(uint64_t)) return std::nullopt;
    const uint64_t length = from_big_endian(rest->substr(0, sizeof(uint64_t)));
    if (length > rest->size() - sizeof(uint64_t)) return std::nullopt;
    const std::string_view part = rest->substr(sizeof(uint64_t), length);
    rest->remove_prefix(sizeof(uint64_t) + length);
    return part;
}

}  // namespace

Extraction LocalExtraction::read(const search::DocumentBytes& document) {
    const std::string head = document.bytes.slice(0, search::kDocumentHeadBytes).to_string();
    if (document.format == DocumentFormat::kPdf && head.starts_with("%PDF-")) {
        add_pdf(document.bytes);
    } else if (search::is_image(head)) {
        add_image(document.bytes, 0);
    } else {
        const ReaderOutput output = run_for_text({str_cat(document.format)}, document.bytes, kReaderOutputBytesMax);
        std::string_view records = output.bytes;
        if (output.end == ReaderOutput::End::kDone && !add_record(&records)) result_.gaps.insert(search::kUnreadPart);
    }
    return finish();
}

// A document on which the shared process ends gets one of its own, with all of the limits.
std::vector<Extraction> LocalExtraction::read_all(const std::vector<search::DocumentBytes>& documents) {
    std::vector<Extraction> results;
    while (results.size() < documents.size()) {
        ReaderCommand command = {str_cat(documents[0].format)};
        Payload input;
        for (size_t next = results.size(); next < documents.size(); ++next) {
            command.push_back(str_cat(documents[next].bytes.size()));
            input.append(documents[next].bytes);
        }
        const ReaderOutput output = run(command, input, kReaderOutputBytesMax);
        cpu_us_ = 0;
        for (std::string_view records = output.bytes; results.size() < documents.size() && add_record(&records);)
            results.push_back(finish());
        if (results.size() < documents.size()) results.push_back(read(documents[results.size()]));
    }
    return results;
}

Extraction LocalExtraction::finish() {
    if (!result_.has_text() && result_.is_cut()) result_.outcome = Extraction::Outcome::kTooLarge;
    cpu_us_ = 0;
    return std::exchange(result_, {});
}

// Notes why not.
bool LocalExtraction::may_continue() {
    const bool is_full = result_.text.size() >= Reading::kTextBytesMax;
    const bool is_late = cpu_us_ >= (uses_ocr() ? kScannedDocumentCpuUsMax : kDocumentCpuUsMax);
    if (is_full || is_late) result_.gaps.insert(is_full ? search::kUnreadRest : search::kUnreadAtLimit);
    return !is_full && !is_late;
}

// --- Processes

ReaderOutput LocalExtraction::run(const ReaderCommand& command, const Payload& input, size_t bytes_max) {
    ReaderOutput output = run_child_reader(command, input, {bytes_max, uses_ocr(), is_abandoned_});
    cpu_us_ += output.cpu_us;
    return output;
}

// Notes a failure.
ReaderOutput LocalExtraction::run_for_text(const ReaderCommand& command, const Payload& input, size_t bytes_max) {
    ReaderOutput output = run(command, input, bytes_max);
    if (output.end == ReaderOutput::End::kTooLong) result_.gaps.insert(search::kUnreadRest);
    if (output.end == ReaderOutput::End::kOverLimit) result_.gaps.insert(search::kUnreadAtLimit);
    if (output.end == ReaderOutput::End::kFailed) result_.gaps.insert(search::kUnreadPart);
    return output;
}

// Empty if the program is missing or fails.
std::optional<std::string> LocalExtraction::listing_of(const ReaderCommand& command, const Payload& pdf) {
    if (command.empty()) return std::nullopt;
    ReaderOutput output = run(command, pdf, kPdfListingBytesMax);
    if (output.end == ReaderOutput::End::kOverLimit) result_.gaps.insert(search::kUnreadAtLimit);
    return output.end == ReaderOutput::End::kDone ? std::optional(std::move(output.bytes)) : std::nullopt;
}

// --- Parts of a document

// Takes the first record of a built-in reader. Returns false, and adds nothing, unless that is complete.
bool LocalExtraction::add_record(std::string_view* records) {
    std::string_view record = take_part(records).value_or("");
    if (record.empty()) return false;
    if ((record[0] & kReaderHasCut) != 0) result_.gaps.insert(search::kUnreadRest);
    if ((record[0] & kReaderHasSkipped) != 0) result_.gaps.insert(search::kUnreadPart);
    record.remove_prefix(1);
    result_.text = take_part(&record).value_or("");
    while (const std::optional<std::string_view> part = take_part(&record)) {
        if (search::is_image(*part)) {
            add_image(Payload::copy_of(*part), 0);
        } else {
            add_pdf(Payload::copy_of(*part));
        }
    }
    return true;
}

void LocalExtraction::add_pdf(const Payload& pdf) {
    if (poppler_.text.empty()) {
        result_.gaps.insert(search::kUnreadPdf);
        return;
    }
    if (!may_continue()) return;
    const size_t bytes_max = Reading::kTextBytesMax - result_.text.size();
    const ReaderOutput read = run_for_text(poppler_.text, pdf, bytes_max);
    const bool is_open = read.end == ReaderOutput::End::kDone || read.end == ReaderOutput::End::kTooLong;
    std::string text = read.bytes;
    if (is_open && count_letters(text) > 0)
        text = combine_pdf_texts(text, run_for_text(poppler_.drawn_text, pdf, bytes_max).bytes);
    std::ranges::replace(text, '\f', '\n');
    str_append(&result_.text, "\n", text);
    if (!is_open) return;
    if (reports_lost_content(read.errors)) result_.gaps.insert(search::kUnreadPage);
    const PdfPages pages(read.bytes);
    for (const size_t page : scanned_pages(pdf, pages)) add_scanned_page(pdf, page, pages.letters(page));
    if (result_.has_text()) add_other_parts(pdf);
}

// Adds the PDF's properties, and notes if it has attachments or an XFA form, or if that is unknown.
void LocalExtraction::add_other_parts(const Payload& pdf) {
    const std::optional<std::string> facts = listing_of(poppler_.describe, pdf);
    str_append(&result_.text, "\n", described_properties(facts.value_or("")));
    if (!facts || facts->find("  XFA\n") != std::string::npos ||  // The row "Form:".
        !listing_of(poppler_.list_attachments, pdf).value_or("").starts_with("0 "))
        result_.gaps.insert(search::kUnreadPart);
}

// The pages that show something, and have no text or only a stamp.
std::set<size_t> LocalExtraction::scanned_pages(const Payload& pdf, const PdfPages& pages) {
    if (!pages.may_have_scans()) return {};
    const std::optional<std::string> images = listing_of(poppler_.list_images, pdf);
    if (!images && !pages.is_mostly_empty()) result_.gaps.insert(search::kUnreadPart);
    std::set<size_t> scans = pages.scans(images.value_or(""));
    if (std::ranges::any_of(scans, [&pages](size_t page) { return pages.letters(page) > 0; }))
        pages.erase_recognized(listing_of(poppler_.visible_text(scans), pdf).value_or(""), &scans);
    // A page with neither text nor pictures is blank, or its letters have been converted to outlines.
    size_t thumbnails = pages.is_mostly_empty() ? kThumbnailsMax : 0;
    for (const size_t page : pages.empty_pages()) {
        if (scans.contains(page)) continue;
        std::optional<std::string> thumbnail;
        if (thumbnails++ < kThumbnailsMax) thumbnail = listing_of(poppler_.render(page, kThumbnailPixels), pdf);
        if (!thumbnail || has_ink(*thumbnail)) scans.insert(page);
    }
    return scans;
}

void LocalExtraction::add_scanned_page(const Payload& pdf, size_t page, size_t typed_letters) {
    if (!uses_ocr() || poppler_.to_image.empty()) {
        result_.gaps.insert(search::kUnreadScan);
    } else if (may_continue()) {
        const size_t bytes_max = 2 * size_t{kScanPixels} * kScanPixels;
        ReaderOutput image = run_for_text(poppler_.render(page, kScanPixels), pdf, bytes_max);
        // Tesseract would take anything but an image for a list of files to read.
        if (image.end == ReaderOutput::End::kDone && image.bytes.starts_with("P5\n")) {
            add_image(Payload(std::move(image.bytes)), typed_letters);
        } else if (image.end == ReaderOutput::End::kDone) {
            result_.gaps.insert(search::kUnreadPage);
        }
    }
}

// `typed_letters` are those of a stamp, which OCR finds as well, with some errors.
void LocalExtraction::add_image(const Payload& image, size_t typed_letters) {
    if (!uses_ocr()) {
        result_.gaps.insert(search::kUnreadScan);
        return;
    }
    if (!may_continue()) return;
    ReaderOutput found = run_for_text(tesseract_.recognize, image, Reading::kTextBytesMax - result_.text.size());
    if (found.end == ReaderOutput::End::kDone &&
        count_letters(found.bytes) < typed_letters + typed_letters / 8 + kLegibleLettersMin)
        result_.gaps.insert(search::kUnreadIllegible);
    std::ranges::replace(found.bytes, '\f', '\n');
    str_append(&result_.text, "\n", found.bytes);
}

}  // namespace sandstore
