#include "apps/search_readers/local_extractor.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/search_readers/child_reader.h"
#include "apps/search_readers/poppler.h"
#include "apps/search_readers/reader_process.h"
#include "runtime/async/scope_exit.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/search/readers/readers.h"
#include "services/shards/worker_pool.h"

namespace sandstore {
namespace {

using search::DocumentFormat;
using search::Extraction;

constexpr std::chrono::seconds kDocumentTimeout(120);  // For all of its processes together.
constexpr size_t kPdfListingBytesMax = 4 << 20;
constexpr size_t kReaderOutputBytesMax = search::Reading::kTextBytesMax + search::Reading::kPdfBytesMax + (1 << 20);

// The extraction of one document. It trusts nothing that a process writes.
class LocalExtraction {
 public:
    explicit LocalExtraction(Poppler poppler) : poppler_(std::move(poppler)) {}

    void run(const search::DocumentBytes& document) {
        deadline_ = std::chrono::steady_clock::now() + kDocumentTimeout;
        try {
            if (document.format == DocumentFormat::kPdf && document.bytes.slice(0, 5).to_string() == "%PDF-") {
                add_pdf(document.bytes, false);
            } else {
                add_document(document);
            }
        } catch (const std::exception&) {
            error = std::current_exception();
        }
        if (!result.has_text() && result.is_cut) result.outcome = Extraction::Outcome::kTooLarge;
    }

    std::atomic<bool> is_abandoned = false;
    Extraction result;
    std::exception_ptr error;

 private:
    bool must_stop() const { return is_abandoned || std::chrono::steady_clock::now() > deadline_; }

    ReaderOutput run_reader(const std::vector<std::string>& reader, const Payload& bytes, size_t bytes_max) {
        ReaderOutput output = run_child_reader(reader, bytes, bytes_max, [this] { return must_stop(); });
        if (output.end == ReaderOutput::End::kOverLimit) result.is_cut = true;
        if (output.end == ReaderOutput::End::kFailed) result.is_partial = true;
        return output;
    }

    // Empty if the program is missing or fails.
    std::optional<std::string> listing_of(const std::vector<std::string>& command, const Payload& pdf) const {
        if (command.empty()) return std::nullopt;
        ReaderOutput output = run_child_reader(command, pdf, kPdfListingBytesMax, [this] { return must_stop(); });
        return output.end == ReaderOutput::End::kDone ? std::optional(std::move(output.bytes)) : std::nullopt;
    }

    // Whether the PDF has scanned pages, attachments or an XFA form, or that is unknown.
    bool may_have_more(const Payload& pdf, const PdfPages& pages) const {
        if (pages.is_mostly_empty()) return true;
        if (pages.may_have_scans()) {
            const std::optional<std::string> images = listing_of(poppler_.list_images, pdf);
            if (!images || pages.has_scans(*images)) return true;
        }
        if (!listing_of(poppler_.list_attachments, pdf).value_or("").starts_with("0 ")) return true;
        const std::optional<std::string> facts = listing_of(poppler_.describe, pdf);
        return !facts || facts->find("  XFA\n") != std::string::npos;  // The row "Form:".
    }

    void add_pdf(const Payload& pdf, bool is_attached) {
        if (poppler_.text.empty()) {
            result.is_partial = true;
        } else if (result.text.size() >= search::Reading::kTextBytesMax || must_stop()) {
            result.is_cut = true;
        } else {
            const size_t bytes_max = search::Reading::kTextBytesMax - result.text.size();
            std::string text = run_reader(poppler_.text, pdf, bytes_max).bytes;
            const bool has_text = text.find_first_not_of(" \r\n\f") != text.npos;
            if ((has_text || is_attached) && !result.is_cut && !result.is_partial)
                result.is_partial = may_have_more(pdf, PdfPages(text));
            std::ranges::replace(text, '\f', '\n');
            str_append(&result.text, "\n", text);
        }
    }

    void add_document(const search::DocumentBytes& document) {
        const ReaderOutput output = run_reader({str_cat(document.format)}, document.bytes, kReaderOutputBytesMax);
        if (output.end != ReaderOutput::End::kDone || output.bytes.empty()) return;
        result.is_cut = (output.bytes[0] & kReaderHasCut) != 0;
        result.is_partial = (output.bytes[0] & kReaderHasSkipped) != 0;
        std::string_view rest = std::string_view(output.bytes).substr(1);
        for (bool is_text = true; rest.size() >= sizeof(uint64_t); is_text = false) {
            const std::string_view part =
                rest.substr(sizeof(uint64_t), from_big_endian(rest.substr(0, sizeof(uint64_t))));
            rest.remove_prefix(sizeof(uint64_t) + part.size());
            if (is_text) {
                result.text = part;
            } else {
                add_pdf(Payload::copy_of(part), true);
            }
        }
    }

    const Poppler poppler_;
    std::chrono::steady_clock::time_point deadline_;
};

class LocalExtractor final : public search::DocumentExtractor {
 public:
    explicit LocalExtractor(event_base* loop) : pool_(loop, 1) {
        std::signal(SIGCHLD, SIG_DFL);  // If the node's parent has ignored it, no exit status would be kept.
    }

    bool reads(DocumentFormat format) const override {
        return search::has_reader(format) && (format != DocumentFormat::kPdf || !poppler_.text.empty());
    }
    std::vector<std::string> reader_names() const override {
        std::vector<std::string> names = {"readers-1"};
        if (!poppler_.text.empty()) names.emplace_back("pdftotext");
        return names;
    }

    Task<Extraction> extract(search::DocumentBytes document) override {
        const auto work = std::make_shared<LocalExtraction>(poppler_);
        const ScopeExit abandon([work] { work->is_abandoned = true; });
        const Awaited<bool> ended;
        pool_.post(
            search::WorkerPool::Lane::kRequests, [work, document] { work->run(document); },
            [done = ended.callback()] { done(true); });
        co_await ended;
        if (work->error) std::rethrow_exception(work->error);
        co_return std::move(work->result);
    }

 private:
    const Poppler poppler_ = Poppler::find();
    search::WorkerPool pool_;
};

}  // namespace

std::unique_ptr<search::DocumentExtractor> make_local_extractor(event_base* loop) {
    return std::make_unique<LocalExtractor>(loop);
}

}  // namespace sandstore
