#include "apps/search_readers/local_extractor.h"

#include <atomic>
#include <csignal>
#include <exception>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "apps/search_readers/local_extraction.h"
#include "runtime/async/scope_exit.h"
#include "services/search/readers/readers.h"
#include "services/shards/worker_pool.h"

namespace sandstore {
namespace {

using search::DocumentFormat;

struct ExtractionWork {
    std::vector<search::DocumentBytes> documents;
    std::atomic<bool> is_abandoned = false;
    std::vector<search::Extraction> results;
    std::exception_ptr error;
};

class LocalExtractor final : public search::DocumentExtractor {
 public:
    LocalExtractor(event_base* loop, Tesseract tesseract) : tesseract_(std::move(tesseract)), pool_(loop, 1) {
        std::signal(SIGCHLD, SIG_DFL);  // If the node's parent has ignored it, no exit status would be kept.
    }

    bool reads(DocumentFormat format) const override {
        if (format == DocumentFormat::kImage) return uses_ocr();
        return search::has_reader(format) && (format != DocumentFormat::kPdf || !poppler_.text.empty());
    }
    // Release 0.6 reads a document again if it lacks the first name.
    std::vector<std::string> reader_names() const override {
        if (uses_ocr()) return {"ocr-" + tesseract_.languages};
        std::vector<std::string> names = {"readers-1", search::kCurrentReaders};
        if (!poppler_.text.empty()) names.emplace_back("pdftotext");
        return names;
    }

    Task<search::Extraction> extract(search::DocumentBytes document) override {
        std::vector<search::DocumentBytes> documents;
        documents.push_back(std::move(document));
        std::vector<search::Extraction> results = co_await extract_all(std::move(documents));
        co_return std::move(results[0]);
    }

    Task<std::vector<search::Extraction>> extract_all(std::vector<search::DocumentBytes> documents) override {
        const auto work = std::make_shared<ExtractionWork>();
        work->documents = std::move(documents);
        const ScopeExit abandon([work] { work->is_abandoned = true; });
        const Awaited<bool> ended;
        pool_.post(
            search::WorkerPool::Lane::kRequests, [this, work] { run(work.get()); },
            [done = ended.callback()] { done(true); });
        co_await ended;
        if (work->error) std::rethrow_exception(work->error);
        co_return std::move(work->results);
    }

 private:
    bool uses_ocr() const { return !tesseract_.recognize.empty(); }

    void run(ExtractionWork* work) const {
        try {
            LocalExtraction extraction(poppler_, tesseract_, [work] { return work->is_abandoned.load(); });
            if (work->documents.size() == 1) {
                work->results.push_back(extraction.read(work->documents[0]));
            } else {
                work->results = extraction.read_all(work->documents);
            }
        } catch (const std::exception&) {
            work->error = std::current_exception();
        }
    }

    const Poppler poppler_ = Poppler::find();
    const Tesseract tesseract_;
    search::WorkerPool pool_;
};

}  // namespace

std::unique_ptr<search::DocumentExtractor> make_local_extractor(event_base* loop) {
    return std::make_unique<LocalExtractor>(loop, Tesseract());
}

std::unique_ptr<search::DocumentExtractor> make_ocr_extractor(event_base* loop, const std::string& languages) {
    Tesseract tesseract = Tesseract::find(languages);
    return tesseract.recognize.empty() ? nullptr : std::make_unique<LocalExtractor>(loop, std::move(tesseract));
}

}  // namespace sandstore
