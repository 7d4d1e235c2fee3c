// SourceJob: gives pending office documents their text. It runs beside the rounds, so a slow or failing extractor
// delays no other file. The index is its queue, and the lag advances with each complete pass over it.
#include "runtime/node_memory.h"
#include "services/search/indexer/source_job.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kExtractionRetryMinUs = 250'000;
constexpr uint64_t kExtractionRetryMaxUs = 30'000'000;

Backoff extraction_backoff(const AsyncClock& clock) {
    return {Deadline(clock), kExtractionRetryMinUs, kExtractionRetryMaxUs};
}

}  // namespace

Task<> SourceJob::keep_extracting() {
    Backoff backoff = extraction_backoff(shared_.router);
    while (true) {
        co_await round_ended_.wait(Deadline(shared_.router));
        try {
            if (has_pending_) co_await extract_pending(&backoff);
        } catch (const std::exception& error) {
            extraction_error_ = error.what();
        }
    }
}

// A document that always fails does not keep those behind it from their turn.
Task<> SourceJob::extract_pending(Backoff* backoff) {
    const int64_t covered_ms = listed_ms_;
    bool is_complete = true;
    std::string after;
    do {
        const std::vector<IndexedEntry> pending = co_await index_.find_pending(after);
        after = pending.size() < AttachedIndex::kPageEntries ? "" : pending.back().key;
        for (const IndexedEntry& document : pending) {
            if (is_paused() || !lease_.is_held()) co_return;
            try {
                co_await extract(document);
                *backoff = extraction_backoff(shared_.router);
                continue;
            } catch (const std::exception& error) {
                extraction_error_ = error.what();
                is_complete = false;
            }
            co_await backoff->pause();
        }
    } while (!after.empty());
    if (!is_complete) co_return;
    extracted_ms_ = std::max(extracted_ms_, covered_ms);
    extraction_error_.clear();
}

// A file that has changed or is gone is left to the rounds.
Task<> SourceJob::extract(IndexedEntry document) {
    const Mutex::Lock turn = co_await extractor_->turn.lock(Deadline(shared_.router));
    std::vector<std::string> keys(1, document.key);
    std::vector<SourceEntry> entries = co_await reader_->look_up(std::move(keys));
    if (entries.empty() || entries[0].stamp != document.stamp) co_return;
    co_await record_requirements();
    Changes changes(1);
    SourceItem& item = changes[0].item.emplace();
    item.entry = std::move(entries[0]);
    const bool is_too_large = item.entry.attributes.size() > kExtractedFileBytesMax;
    item.bytes_max = is_too_large ? 1 : item.entry.attributes.size();
    // The document is copied once on its way out. The share of transfers is not used, because reading needs it too.
    const MemoryReservation memory(MemoryUse::kSearchWork, 2 * item.bytes_max);
    co_await reader_->read(&item);
    if (item.state != SourceItem::State::kRead || item.entry.stamp != document.stamp) co_return;
    Extraction& extraction = changes[0].extraction.emplace();
    extraction.outcome = Extraction::Outcome::kTooLarge;
    Payload content = std::exchange(item.content, {});
    if (!is_too_large) extraction = co_await extractor_->extract(std::move(content));
    changes[0].indexed = std::move(document);
    ++writes_;
    try {
        co_await index_.write(std::move(changes));
    } catch (const Error& error) {
        is_prepared_ = false;
        if (error.status != 409) throw;
    }
    ++writes_;
}

}  // namespace sandstore::search
