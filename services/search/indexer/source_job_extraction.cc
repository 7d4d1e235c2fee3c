// SourceJob: gives pending documents their text. It runs beside the rounds, so a slow or failing extractor
// delays no other file. The index remembers which documents are pending.
#include "runtime/node_memory.h"
#include "services/search/indexer/pending_documents.h"
#include "services/search/indexer/source_document.h"
#include "services/search/indexer/source_job.h"
#include "services/search/indexer/text_merge.h"
#include "services/search/indexer/text_reuse.h"
#include "services/search/sources/file_selection.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr size_t kQueuedExtractionsMax = 20'000;  // With those that are set aside.
// OCR has a low priority and can take days. It holds back the lag, and all who wait for that, only for so long.
constexpr uint64_t kOcrLagUsMax = 60'000'000;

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
            if (has_pending_) co_await queue_scans();
            if (!has_pending_) ocr_began_us_ = 0;
            extraction_error_.clear();
            for (const std::string& failure :
                 {extractions_.failure(), recognitions_.failure(), sent_.failure(), mailboxes_.failure()}) {
                if (has_pending_ && extraction_error_.empty()) extraction_error_ = failure;
            }
        } catch (const std::exception& error) {
            extraction_error_ = error.what();
        }
    }
}

// Scans are listed on their own, so that no number of them keeps other documents from their readers.
Task<> SourceJob::queue_scans() {
    if (index_.extractors.ocr == nullptr || recognitions_.waiting() > 0 ||
        recognitions_.size() >= kQueuedExtractionsMax)
        co_return;
    const std::vector<IndexedEntry> page = co_await index_.find(awaiting_ocr_query(), recognized_after_);
    recognized_after_ = page.size() < AttachedIndex::kPageEntries ? "" : page.back().key;
    for (const IndexedEntry& document : page) {
        if (!recognitions_.contains(document.key)) recognitions_.add(document.key);
    }
}

Task<bool> SourceJob::has_scans() {
    if (index_.extractors.ocr == nullptr) co_return false;
    co_return co_await index_.has_any(awaiting_ocr_query());
}

// Returns whether it has queued any.
Task<bool> SourceJob::queue_pending() {
    ItemQueue& first = index_.extractors.local != nullptr ? extractions_ : sent_;
    bool has_new = false;
    const int64_t covered_ms = listed_ms_;
    int64_t complete_ms = covered_ms;
    bool awaits_ocr = co_await has_scans();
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
            if (index_.extractors.ocr != nullptr && has_fact(document.facts, kMailboxScansFact)) {
                awaits_ocr = true;
            } else {
                complete_ms = std::min(complete_ms, known.since_ms);
            }
            if (index_.splits_mailboxes && has_fact(document.facts, kMailboxFact)) {
                if (is_new || !mailboxes_.contains(document.key)) mailboxes_.add(document.key);
                continue;
            }
            if (!is_new && (extractions_.contains(document.key) || sent_.contains(document.key))) continue;
            first.add(document.key);
            has_new = true;
        }
    } while (!after.empty() && first.waiting() < AttachedIndex::kPageEntries && found.size() < kQueuedExtractionsMax);
    pending_ = std::move(found);
    if (!after.empty()) co_return has_new;
    if (!awaits_ocr) awaits_ocr = co_await has_scans();  // A document may have moved between the two lists.
    const uint64_t now_us = shared_.router.now_us();
    if (!awaits_ocr || ocr_began_us_ == 0) ocr_began_us_ = awaits_ocr ? now_us : 0;
    if (awaits_ocr && now_us < ocr_began_us_ + kOcrLagUsMax) co_return has_new;
    queued_ms_ = covered_ms;
    extracted_ms_ = std::max(extracted_ms_, complete_ms);
    co_return has_new;
}

Task<> SourceJob::await_lease() {
    while (is_paused() || !lease_.is_held()) co_await round_ended_.wait(Deadline(shared_.router));
}

// For the writes beside the rounds.
Task<> SourceJob::write_read_text(Changes changes) {
    co_await record_requirements();
    ++writes_;
    try {
        co_await index_.write(std::move(changes));
    } catch (const Error&) {
        is_prepared_ = false;
        throw;
    }
    ++writes_;
}

// A file that has changed or is gone is left to the rounds.
Task<> SourceJob::extract(DocumentExtractor* extractor, std::string key) {
    co_await await_lease();
    const Mutex::Lock turn = co_await extractor->turn.lock(Deadline(shared_.router));
    std::vector<std::string> keys(1, key);
    std::vector<IndexedEntry> indexed;
    if (extractor != index_.extractors.local) {  // Another reader's text may have been written since the listing.
        indexed = co_await index_.find_keys(keys, false);
    } else if (pending_.contains(key)) {
        indexed.push_back(pending_.at(key).document);
    }
    if (indexed.empty()) co_return;
    // A file that has changed since it was queued starts again with the first reader.
    const bool is_due = extractor == index_.extractors.ocr
                            ? has_fact(indexed[0].facts, reason_fact(kUnreadUntilOcr))
                            : pending_.contains(key) && pending_.at(key).document.stamp == indexed[0].stamp;
    if (!is_due) co_return;
    std::vector<SourceEntry> entries = co_await reader_->look_up(std::move(keys));
    if (entries.empty() || entries[0].stamp != indexed[0].stamp) co_return;
    co_await record_requirements();
    Changes changes(1);
    changes[0].item.emplace().entry = std::move(entries[0]);
    changes[0].indexed = std::move(indexed[0]);
    // The document is copied once on its way out. The share of transfers is not used, because reading needs it too.
    const MemoryReservation memory(MemoryUse::kSearchWork,
                                   2 * std::min(changes[0].item->entry.attributes.size(), kExtractedFileBytesMax));
    const ReadOutcome outcome = co_await read_document(extractor, changes.data());
    if (outcome == ReadOutcome::kChanged) co_return;
    std::optional<Extraction>& extraction = changes[0].extraction;
    if (outcome == ReadOutcome::kSettled && extraction) add_marks_of(index_.extractors, &*extraction);
    const bool is_for_server = outcome == ReadOutcome::kForServer;
    // A partial text can be found while the server is down. It stays pending, because it lacks the server's marks.
    if (!is_for_server || extraction.value().has_text() || extractor == index_.extractors.ocr) {
        const bool has_mailbox =
            changes[0].mailbox_status != nullptr || has_fact(changes[0].indexed->facts, kMailboxFact);
        Mutex::Lock lock;
        if (has_mailbox) lock = co_await index_.writer.lock(Deadline(shared_.router));
        try {
            co_await write_read_text(std::move(changes));
        } catch (const Error& error) {
            if (error.status != 409) throw;
        }
        if (has_mailbox || extractor == index_.extractors.ocr)
            ++listed_writes_;  // It may now be due for another queue.
    }
    if (is_for_server) sent_.add(key);
}

// Returns false if the file has changed.
Task<bool> SourceJob::read_whole(SourceItem* item) {
    const SourceEntry entry = item->entry;
    *item = {.entry = entry, .bytes_max = std::min(entry.attributes.size(), kExtractedFileBytesMax)};
    co_await reader_->read(item);
    co_return item->state == SourceItem::State::kRead && item->entry.stamp == entry.stamp;
}

// Completes `change`, whose item has only its entry. What the reader finds is added to the text that is known.
Task<SourceJob::ReadOutcome> SourceJob::read_document(DocumentExtractor* extractor, DocumentChange* change) {
    SourceItem& item = change->item.value();
    const SourceEntry entry = item.entry;
    co_await reader_->read(&item);
    if (item.state != SourceItem::State::kRead || item.entry.stamp != entry.stamp) co_return ReadOutcome::kChanged;
    if (note_mailbox(change)) co_return ReadOutcome::kSettled;
    const DocumentType& type = document_type_of(source_, item);
    if (!may_be_document(item, type)) co_return ReadOutcome::kSettled;
    const bool has_reader = index_.extractors.reads(type.format);
    const bool is_cut = entry.attributes.size() > kExtractedFileBytesMax;
    const bool is_too_large = has_reader && is_cut && !type.is_text;
    if (has_reader && !is_too_large && entry.attributes.size() > item.bytes_max) {
        const bool is_current = co_await read_whole(&item);
        if (!is_current) co_return ReadOutcome::kChanged;
    }
    const ContentIdentity content = co_await identify_content(shared_, index_, item);
    change->extraction = co_await find_extraction_nearby(shared_, index_, content);
    if (!has_reader || is_too_large) {
        if (change->extraction && !change->extraction->has_text()) change->extraction.reset();
        if (is_too_large && !change->extraction) change->extraction = Extraction{Extraction::Outcome::kTooLarge};
        co_return ReadOutcome::kSettled;
    }
    Extraction& extraction = change->extraction ? *change->extraction : change->extraction.emplace();
    const Extractors& all = index_.extractors;
    DocumentExtractor* const outside = all.outside;
    // The file has been replaced by one that another queue gets.
    if (extractor == outside && may_add_text(all, all.ocr, type.format, extraction)) co_return ReadOutcome::kChanged;
    if (may_add_text(all, extractor, type.format, extraction)) {
        if (extractor == outside && !source_.sends_secrets && may_hold_secrets(path_of_key(source_, entry.key))) {
            if (!extraction.has_text()) extraction = {Extraction::Outcome::kWithheld};
            extraction.marks.insert(kWithheldMark);
            co_return ReadOutcome::kSettled;
        }
        DocumentBytes document = {type.format, std::exchange(item.content, {})};
        Extraction found = co_await extractor->extract(std::move(document));
        if (is_cut) found.gaps.insert(kUnreadRest);
        const bool was_complete = extraction.is_complete();
        const auto merge = [&] {
            return extractor == outside ? merge_extractions(std::move(extraction), std::move(found), false)
                                        : merge_rereading(std::move(extraction), std::move(found));
        };
        extraction = co_await shared_.pool.run(merge);
        // A document also gets the marks of the later readers if they seem to have nothing to add.
        if (extractor == all.local) {
            for (const std::string& mark :
                 reader_marks({all.ocr, was_complete && !extraction.is_complete() ? outside : nullptr}))
                extraction.marks.erase(mark);
        }
        content.label(&extraction);
    } else if (extractor == outside && !outside->reads(type.format)) {
        co_return ReadOutcome::kChanged;  // The file has been replaced by one that the other queue has.
    }
    add_marks_of({extractor}, &extraction);
    if (may_add_text(all, all.ocr, type.format, extraction)) {
        extraction.gaps.erase(kUnreadIllegible);  // There is another language now.
        extraction.gaps.insert(kUnreadScan);
        content.label(&extraction);
        co_return ReadOutcome::kForOcr;
    }
    const bool is_for_server =
        may_add_text(all, outside, type.format, extraction) && !(is_cut && extraction.has_text());
    co_return is_for_server ? ReadOutcome::kForServer : ReadOutcome::kSettled;
}

}  // namespace sandstore::search
