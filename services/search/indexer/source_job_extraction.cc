// SourceJob: gives pending documents their text. It runs beside the rounds, so a slow or failing extractor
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
    uint64_t queued_listed_writes = UINT64_MAX;
    for (uint64_t queued_writes = UINT64_MAX;;) {
        co_await round_ended_.wait(Deadline(shared_.router));
        try {
            // While the server has a backlog, the index is listed again only for documents that may be new.
            const bool is_due = sent_.waiting() > 0
                                    ? queued_listed_writes != listed_writes_
                                    : queued_writes != writes_ || extractions_.size() + sent_.size() == 0;
            if (has_pending_ && extractions_.waiting() == 0 && is_due) {
                const uint64_t writes = writes_;
                const uint64_t listed_writes = listed_writes_;
                const bool has_new = co_await queue_pending();
                queued_writes = writes;
                queued_listed_writes = has_new ? UINT64_MAX : listed_writes;
            }
            extraction_error_ = has_pending_ ? extractions_.failure() : "";
            if (has_pending_ && extraction_error_.empty()) extraction_error_ = sent_.failure();
        } catch (const std::exception& error) {
            extraction_error_ = error.what();
        }
    }
}

// Returns whether it has queued any.
Task<bool> SourceJob::queue_pending() {
    ItemQueue& first = index_.extractors.local != nullptr ? extractions_ : sent_;
    bool has_new = false;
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
            if (!is_new && (extractions_.contains(document.key) || sent_.contains(document.key))) continue;
            first.add(document.key);
            has_new = true;
        }
    } while (!after.empty() && first.waiting() < AttachedIndex::kPageEntries && found.size() < kQueuedExtractionsMax);
    pending_ = std::move(found);
    if (!after.empty()) co_return has_new;
    queued_ms_ = covered_ms;
    extracted_ms_ = std::max(extracted_ms_, complete_ms);
    co_return has_new;
}

// A file that has changed or is gone is left to the rounds.
Task<> SourceJob::extract(DocumentExtractor* extractor, std::string key) {
    while (is_paused() || !lease_.is_held()) co_await round_ended_.wait(Deadline(shared_.router));
    const Mutex::Lock turn = co_await extractor->turn.lock(Deadline(shared_.router));
    if (!pending_.contains(key)) co_return;
    IndexedEntry document = pending_.at(key).document;
    std::vector<std::string> keys(1, key);
    std::vector<SourceEntry> entries = co_await reader_->look_up(std::move(keys));
    if (entries.empty() || entries[0].stamp != document.stamp) co_return;
    co_await record_requirements();
    Changes changes(1);
    changes[0].item.emplace().entry = std::move(entries[0]);
    // The document is copied once on its way out. The share of transfers is not used, because reading needs it too.
    const MemoryReservation memory(MemoryUse::kSearchWork,
                                   2 * std::min(changes[0].item->entry.attributes.size(), kExtractedFileBytesMax));
    const bool is_settled = co_await read_document(extractor, changes.data());
    if (!is_settled) co_return;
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

// Completes `change`, whose item has only its entry. Returns false if the file has changed or is left to the server.
Task<bool> SourceJob::read_document(DocumentExtractor* extractor, DocumentChange* change) {
    SourceItem& item = change->item.value();
    const SourceEntry entry = item.entry;
    const auto is_current = [&] { return item.state == SourceItem::State::kRead && item.entry.stamp == entry.stamp; };
    co_await reader_->read(&item);
    if (!is_current()) co_return false;
    const DocumentType& type = document_type_of(source_, item);
    if (!index_.extractors.reads(type.format)) co_return true;
    Extraction& extraction = change->extraction.emplace(Extraction{Extraction::Outcome::kTooLarge});
    const bool is_cut = entry.attributes.size() > kExtractedFileBytesMax;
    if (is_cut && !type.is_text) co_return true;
    DocumentExtractor* const outside = index_.extractors.outside;
    if (extractor == outside && !source_.sends_secrets && may_hold_secrets(path_of_key(source_, entry.key))) {
        extraction.outcome = Extraction::Outcome::kWithheld;
        co_return true;
    }
    std::string fingerprint = co_await fingerprint_of(shared_, item);
    std::optional<Extraction> known = co_await find_extraction_nearby(shared_, index_, fingerprint);
    if (known) {
        extraction = std::move(*known);
        co_return true;
    }
    if (extractor->reads(type.format)) {
        if (entry.attributes.size() > item.bytes_max) {
            item = {.entry = entry, .bytes_max = std::min(entry.attributes.size(), kExtractedFileBytesMax)};
            co_await reader_->read(&item);
            if (!is_current()) co_return false;
        }
        DocumentBytes document = {type.format, std::exchange(item.content, {})};
        extraction = co_await extractor->extract(std::move(document));
        extraction.is_cut = extraction.is_cut || is_cut;
        extraction.fingerprint = std::move(fingerprint);
    } else if (extractor == outside) {
        co_return false;  // The file has been replaced by one that the other queue has.
    }
    if (extraction.has_text() || outside == nullptr || extractor == outside || !outside->reads(type.format))
        co_return true;
    sent_.add(entry.key);
    co_return false;
}

}  // namespace sandstore::search
