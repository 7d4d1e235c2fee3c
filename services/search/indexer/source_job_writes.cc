// SourceJob: reads what differs, records who may see it, and writes it to the index.
#include <algorithm>

#include "runtime/node_memory.h"
#include "services/search/indexer/source_document.h"
#include "services/search/indexer/source_job.h"
#include "services/search/indexer/text_reuse.h"
#include "services/search/sources/file_selection.h"
#include "services/search/sources/protection.h"

namespace sandstore::search {
namespace {

constexpr size_t kChangesPerWrite = 128;
constexpr uint64_t kContentBytesPerWrite = uint64_t{4} << 20;
// A file that takes longer is indexed without its content, and retried beside the rounds.
constexpr uint64_t kContentTimeoutUs = 2'000'000;
constexpr uint64_t kShortContentTimeoutUs = 200'000;  // After one has timed out.
constexpr uint64_t kWholeContentTimeoutUs = 10'000'000;
constexpr uint64_t kUnreadableRetryMinUs = 2'000'000;
constexpr uint64_t kUnreadableRetryMaxUs = 60'000'000;
constexpr uint64_t kNewRequirementPauseUs = kSourceCheckValidUs + 100'000;

bool has_item_in_state(const DocumentChange& change, SourceItem::State state) {
    return change.item && change.item->state == state;
}

}  // namespace

// Both lists are in the order of their keys.
SourceJob::Changes SourceJob::differences(std::vector<SourceEntry> entries, std::vector<IndexedEntry> indexed) const {
    Changes changes;
    auto document = indexed.begin();
    for (SourceEntry& entry : entries) {
        if (entry.is_directory() || is_message_key(entry.key)) continue;
        // A DirectoryReader does not even walk what is excluded.
        if (source_.is_bucket() && is_excluded(source_.exclude, entry.key.substr(source_.prefix.size()))) continue;
        while (document != indexed.end() && document->key < entry.key)
            changes.emplace_back().indexed = std::move(*document++);
        DocumentChange change;
        if (document != indexed.end() && document->key == entry.key) change.indexed = std::move(*document++);
        // A file's times can stand still when a leader's clock is behind. A newer access time explains the change.
        const auto changed = changed_keys_.find(entry.key);
        const bool is_forced = changed != changed_keys_.end() && changed->second &&
                               entry.attributes.access_time_us() <= entry.attributes.change_time_us();
        // Release 0.6 has not recorded ACLs.
        const bool lacks_acl_mark = classes_ && change.indexed && entry.attributes.extended() &&
                                    fact_value(change.indexed->facts, kAclMarkStart).empty();
        if (change.indexed && change.indexed->stamp == entry.stamp && !is_forced && !lacks_acl_mark) continue;
        change.item.emplace().entry = std::move(entry);
        if (index_.splits_mailboxes && change.indexed && has_fact(change.indexed->facts, kMailboxFact))
            change.item->bytes_max = kDocumentHeadBytes;
        changes.push_back(std::move(change));
    }
    while (document != indexed.end()) changes.emplace_back().indexed = std::move(*document++);
    return changes;
}

Task<> SourceJob::apply(Changes changes, bool is_retry) {
    if (changes.empty()) co_return;
    co_await record_requirements();
    // Deletions come last, so that a renamed file finds its text under the old name.
    std::ranges::stable_partition(changes, [](const DocumentChange& change) { return change.item.has_value(); });
    uint64_t timeout_us = is_retry ? shared_.router.world().timeout_us : kContentTimeoutUs;
    for (size_t next = 0; next < changes.size();) {
        Changes batch;
        for (uint64_t bytes = 0; next < changes.size() && batch.size() < kChangesPerWrite; ++next) {
            if (changes[next].item) bytes += std::min(changes[next].item->entry.attributes.size(), kIndexedBytesMax);
            if (bytes > kContentBytesPerWrite) break;
            batch.push_back(std::move(changes[next]));
        }
        const uint64_t start_us = shared_.router.now_us();
        co_await read_items(&batch, timeout_us);
        if (!is_retry && shared_.router.now_us() >= start_us + timeout_us) timeout_us = kShortContentTimeoutUs;
        std::erase_if(batch, [this, is_retry](const DocumentChange& change) {
            const bool is_replaced = has_item_in_state(change, SourceItem::State::kReplaced);
            if (is_replaced) replaced_keys_.insert(change.item->entry.key);
            return is_replaced || (is_retry && has_item_in_state(change, SourceItem::State::kUnreadable));
        });
        co_await write_with_known_text(std::move(batch));
    }
}

// A text can be far larger than its document, so the changes may need several writes.
Task<> SourceJob::write_with_known_text(Changes changes) {
    bool looks_nearby = true;
    for (size_t next = 0; next < changes.size();) {
        Changes batch;
        for (uint64_t bytes = 0; next < changes.size() && bytes < kContentBytesPerWrite; ++next) {
            DocumentChange& change = batch.emplace_back(std::move(changes[next]));
            if (change.item) co_await find_known_text(&change, &looks_nearby);
            if (change.extraction) bytes += change.extraction->text.size();
        }
        ++writes_;
        co_await index_.write(std::move(batch));
        ++listed_writes_;
        ++writes_;
    }
}

// Returns whether the file's messages get documents of their own, and if so makes its own document await a pass.
bool SourceJob::note_mailbox(DocumentChange* change) const {
    const SourceItem& item = change->item.value();
    const DocumentFacts earlier = change->indexed ? change->indexed->facts : DocumentFacts();
    const bool is_unreadable = item.state == SourceItem::State::kUnreadable;
    if (is_unreadable ? !has_fact(earlier, kMailboxFact) : !is_mailbox(source_, item)) return false;
    // A node that has just started may not know the feature level yet.
    const bool splits =
        index_.splits_mailboxes || (index_.extractors.local != nullptr && has_fact(earlier, kMailboxFact));
    change->facts = {splits ? kMailboxFact : kWholeMailboxFact};
    if (!splits) return false;
    change->mailbox_status = is_unreadable ? kUnreadableStatus : kPendingStatus;
    for (const std::string& fact : earlier) {
        if (fact.starts_with(kCheckpointFactStart) || fact.starts_with(kVerifiedFactStart))
            change->facts.push_back(fact);
    }
    return true;
}

// It also looks for documents that no reader of this node can read, because an earlier reader may have.
Task<> SourceJob::find_known_text(DocumentChange* change, bool* looks_nearby) {
    SourceItem& item = change->item.value();
    if (note_mailbox(change)) co_return;
    if (item.bytes_max < kIndexedBytesMax) {  // It was a mailbox, so only its head has been read.
        Changes again(1);
        again[0].item = {.entry = item.entry};
        co_await read_items(&again, kWholeContentTimeoutUs);
        item = std::move(again[0].item.value());
        if (item.state == SourceItem::State::kReplaced) item.state = SourceItem::State::kUnreadable;
        if (note_mailbox(change)) co_return;
    }
    const DocumentType& type = document_type_of(source_, item);
    std::optional<Extraction>& known = change->extraction;
    if (item.state == SourceItem::State::kRead && may_be_document(item, type)) {
        ContentIdentity content = co_await identify_content(shared_, index_, item);
        known = co_await find_extraction(shared_, index_, content);
        const bool has_reader = index_.extractors.reads(type.format);
        // The fingerprint of a long file changes with a copy or a new modification time.
        const uint64_t size = item.entry.attributes.size();
        bool may_be_copy = !known && size > item.bytes_max && size <= kExtractedFileBytesMax;
        if (may_be_copy) may_be_copy = co_await has_text_of_size(index_, size);
        if (may_be_copy) {
            const MemoryReservation memory(MemoryUse::kSearchWork, 2 * size);
            Changes whole(1);
            whole[0].item = {.entry = item.entry, .bytes_max = size};
            co_await read_items(&whole, kWholeContentTimeoutUs);
            if (whole[0].item->state == SourceItem::State::kRead && whole[0].item->entry.stamp == item.entry.stamp) {
                content = co_await identify_content(shared_, index_, *whole[0].item);
                known = co_await find_extraction(shared_, index_, content);
            } else {
                item.state = SourceItem::State::kUnreadable;
            }
        }
        // Only a pending document looks nearby later. An index that does not respond must not hold up every file.
        if (!known && !has_reader && *looks_nearby && item.state == SourceItem::State::kRead) {
            const auto look = [&]() -> Task<> { known = co_await find_extraction_nearby(shared_, index_, content); };
            const Deadline deadline(shared_.router, kWholeContentTimeoutUs);
            co_await ends_before(deadline, look());
            *looks_nearby = !deadline.has_passed();
        }
        if (known && !known->has_text() && !has_reader) known.reset();
    }
    if (item.state == SourceItem::State::kUnreadable && !index_.extractors.empty())
        known = co_await find_text_to_keep(index_, item);
}

Task<> SourceJob::read_items(Changes* changes, uint64_t timeout_us) {
    std::vector<Task<>> reads;
    for (DocumentChange& change : *changes) {
        if (change.item) reads.push_back(reader_->read(&*change.item));
    }
    const Deadline deadline(shared_.router, timeout_us);
    try {
        co_await ends_before(deadline, when_all(std::move(reads)));
    } catch (const std::exception&) {
        // An item that was not read, or not in time, keeps the state kUnreadable.
    }
}

// --- Requirements

Task<Requirements> SourceJob::current_requirements() {
    Requirements requirements;
    if (classes_) {
        co_await classes_->refresh(Deadline::kNever);
        requirements = classes_->classes();
    }
    co_return requirements;
}

// Makes sure that the stored record covers all that the source has now.
Task<> SourceJob::record_requirements() {
    Requirements current = co_await current_requirements();
    current.insert(shared_.keeper == nullptr ? kUnknownRequirement : identity_requirement(reader_->identity()));
    needed_.insert(current.begin(), current.end());
    if (std::ranges::includes(stored_, current)) co_return;
    Requirements& recorded = lease_.record.requirements;
    recorded.insert(current.begin(), current.end());
    size_t bytes = 0;
    for (const std::string& requirement : recorded) bytes += requirement.size();
    if (bytes > 2 * FileClasses::kBytesMax) {  // The index has been behind for long.
        recorded = current;
        recorded.insert(kUnknownRequirement);
    }
    const Requirements saved = recorded;
    co_await lease_.save();
    if (shared_.keeper != nullptr) co_await shared_.router.world().sleep(kNewRequirementPauseUs);
    stored_ = saved;
}

// --- Unreadable files

Task<> SourceJob::keep_retrying_unreadable() {
    const Backoff fresh(Deadline(shared_.router), kUnreadableRetryMinUs, kUnreadableRetryMaxUs);
    for (Backoff backoff = fresh;;) {
        co_await backoff.pause();
        if (lease_.record.unreadable == 0 || !is_prepared_ || is_paused()) {
            backoff = fresh;
            continue;
        }
        try {
            std::string after;
            do {
                co_await retry_unreadable(&after);
            } while (!after.empty());
        } catch (const std::exception&) {
            is_prepared_ = false;
        }
    }
}

// Files that have changed or are gone are left to the rounds.
Task<> SourceJob::retry_unreadable(std::string* after) {
    const std::vector<IndexedEntry> indexed = co_await index_.find_unreadable(*after);
    *after = indexed.size() < AttachedIndex::kPageEntries ? "" : indexed.back().key;
    std::vector<std::string> keys;
    keys.reserve(indexed.size());
    for (const IndexedEntry& entry : indexed) keys.push_back(entry.key);
    std::vector<SourceEntry> entries = co_await reader_->look_up(std::move(keys));
    Changes changes;
    for (SourceEntry& entry : entries) {
        const IndexedEntry& document = *std::ranges::lower_bound(indexed, entry.key, {}, &IndexedEntry::key);
        if (document.stamp != entry.stamp) continue;
        changes.emplace_back().indexed = document;
        changes.back().item.emplace().entry = std::move(entry);
    }
    co_await apply(std::move(changes), true);
}

}  // namespace sandstore::search
