// SourceJob: gives pending office documents their text. It runs beside the rounds, so a slow or failing extractor
// delays no other file. The index remembers which documents are pending.
#include "runtime/node_memory.h"
#include "services/search/indexer/source_document.h"
#include "services/search/indexer/source_job.h"
#include "services/search/indexer/text_reuse.h"
#include "services/search/sources/file_selection.h"

namespace sandstore::search {
namespace {

constexpr size_t kQueuedExtractionsMax = 20'000;  // With those that are set aside.

}  // namespace

Task<> SourceJob::keep_extracting() {
    for (uint64_t queued_writes = UINT64_MAX;;) {
        co_await round_ended_.wait(Deadline(shared_.router));
        try {
            if (has_pending_ && extractions_.waiting() == 0 && (queued_writes != writes_ || extractions_.size() == 0)) {
                const uint64_t writes = writes_;
                co_await queue_pending();
                queued_writes = writes;
            }
            extraction_error_ = has_pending_ ? extractions_.failure() : "";
        } catch (const std::exception& error) {
            extraction_error_ = error.what();
        }
    }
}

Task<> SourceJob::queue_pending() {
    const int64_t covered_ms = listed_ms_;
    int64_t complete_ms = covered_ms;
    std::map<std::string, Pending> found;
    std::string after;
    do {
        const std::vector<IndexedEntry> page = co_await index_.find_pending(after);
        after = page.size() < AttachedIndex::kPageEntries ? "" : page.back().key;
        for (const IndexedEntry& document : page) {
            Pending& known =
                pending_.try_emplace(document.key, Pending{{}, std::max(queued_ms_, extracted_ms_)}).first->second;
            const bool is_new = known.document.stamp != document.stamp;
            known.document = document;
            found.emplace(document.key, known);
            complete_ms = std::min(complete_ms, known.since_ms);
            if (is_new || !extractions_.contains(document.key)) extractions_.add(document.key);
        }
    } while (!after.empty() && extractions_.waiting() < AttachedIndex::kPageEntries &&
             found.size() < kQueuedExtractionsMax);
    pending_ = std::move(found);
    if (!after.empty()) co_return;
    queued_ms_ = covered_ms;
    extracted_ms_ = std::max(extracted_ms_, complete_ms);
}

// A file that has changed or is gone is left to the rounds.
Task<> SourceJob::extract(std::string key) {
    while (is_paused() || !lease_.is_held()) co_await round_ended_.wait(Deadline(shared_.router));
    const Mutex::Lock turn = co_await extractor_->turn.lock(Deadline(shared_.router));
    if (!pending_.contains(key)) co_return;
    IndexedEntry document = pending_.at(key).document;
    std::vector<std::string> keys(1, key);
    std::vector<SourceEntry> entries = co_await reader_->look_up(std::move(keys));
    if (entries.empty() || entries[0].stamp != document.stamp) co_return;
    co_await record_requirements();
    Changes changes(1);
    SourceItem& item = changes[0].item.emplace();
    item.entry = std::move(entries[0]);
    const bool is_too_large = item.entry.attributes.size() > kExtractedFileBytesMax;
    const bool is_withheld = !source_.sends_secrets && may_hold_secrets(path_of_key(source_, key));
    const bool is_sent = !is_too_large && !is_withheld;
    item.bytes_max = is_sent ? item.entry.attributes.size() : 1;
    // The document is copied once on its way out. The share of transfers is not used, because reading needs it too.
    const MemoryReservation memory(MemoryUse::kSearchWork, 2 * item.bytes_max);
    co_await reader_->read(&item);
    if (item.state != SourceItem::State::kRead || item.entry.stamp != document.stamp) co_return;
    Extraction& extraction = changes[0].extraction.emplace();
    extraction.outcome = is_withheld ? Extraction::Outcome::kWithheld : Extraction::Outcome::kTooLarge;
    if (is_sent) {
        std::string fingerprint = co_await fingerprint_of(shared_, item);
        Payload content = std::exchange(item.content, {});
        std::optional<Extraction> known = co_await find_extraction_nearby(shared_, index_, fingerprint);
        if (!known) known = co_await extractor_->extract(std::move(content));
        extraction = std::move(*known);
        extraction.fingerprint = std::move(fingerprint);
    }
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
