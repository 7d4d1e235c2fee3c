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

constexpr size_t kQueuedExtractionsMax = 20'000;                    // With those that are set aside.
constexpr uint64_t kFullTextBytesMin = kIndexedBytesMax / 16 * 15;  // Tidying shortens a text that was cut.

bool has_marks_of(const Extraction& extraction, const Extractors& extractors) {
    return std::ranges::all_of(reader_marks(extractors),
                               [&](const std::string& mark) { return extraction.marks.contains(mark); });
}

void add_marks_of(const Extractors& extractors, Extraction* extraction) {
    for (std::string& mark : reader_marks(extractors)) extraction->marks.insert(std::move(mark));
}

// Whether `extractor` has yet to read the document, and may add to its text.
bool may_add_text(DocumentExtractor* extractor, DocumentFormat format, const Extraction& known) {
    return extractor != nullptr && extractor->reads(format) && !has_marks_of(known, {extractor}) &&
           !known.is_complete() && known.text.size() < kFullTextBytesMin;
}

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
    if (extractor == index_.extractors.outside) {  // The node's own text has been written since the listing.
        const std::vector<IndexedEntry> indexed = co_await index_.find_keys(keys, false);
        if (indexed.empty() || indexed[0].stamp != document.stamp) co_return;
        document = indexed[0];
    }
    std::vector<SourceEntry> entries = co_await reader_->look_up(std::move(keys));
    if (entries.empty() || entries[0].stamp != document.stamp) co_return;
    co_await record_requirements();
    Changes changes(1);
    changes[0].item.emplace().entry = std::move(entries[0]);
    // The document is copied once on its way out. The share of transfers is not used, because reading needs it too.
    const MemoryReservation memory(MemoryUse::kSearchWork,
                                   2 * std::min(changes[0].item->entry.attributes.size(), kExtractedFileBytesMax));
    const ReadOutcome outcome = co_await read_document(extractor, changes.data());
    if (outcome == ReadOutcome::kChanged) co_return;
    std::optional<Extraction>& extraction = changes[0].extraction;
    if (outcome == ReadOutcome::kSettled && extraction) add_marks_of(index_.extractors, &*extraction);
    // A partial text can be found while the server is down. It stays pending, because it lacks the server's marks.
    if (outcome == ReadOutcome::kSettled || extraction.value().has_text()) {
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
    if (outcome == ReadOutcome::kForServer) sent_.add(key);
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
    DocumentExtractor* const outside = index_.extractors.outside;
    if (may_add_text(extractor, type.format, extraction)) {
        if (extractor == outside && !source_.sends_secrets && may_hold_secrets(path_of_key(source_, entry.key))) {
            if (!extraction.has_text()) extraction = {Extraction::Outcome::kWithheld};
            extraction.marks.insert(kWithheldMark);
            co_return ReadOutcome::kSettled;
        }
        DocumentBytes document = {type.format, std::exchange(item.content, {})};
        Extraction found = co_await extractor->extract(std::move(document));
        found.is_cut = found.is_cut || is_cut;
        const auto merge = [&] {
            return merge_extractions(std::move(extraction), std::move(found), extractor != outside);
        };
        extraction = co_await shared_.pool.run(merge);
        content.label(&extraction);
    } else if (extractor == outside && !outside->reads(type.format)) {
        co_return ReadOutcome::kChanged;  // The file has been replaced by one that the other queue has.
    }
    add_marks_of({extractor}, &extraction);
    const bool is_for_server = may_add_text(outside, type.format, extraction) && !(is_cut && extraction.has_text());
    co_return is_for_server ? ReadOutcome::kForServer : ReadOutcome::kSettled;
}

}  // namespace sandstore::search
