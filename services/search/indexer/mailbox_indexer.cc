#include "services/search/indexer/mailbox_indexer.h"

#include <algorithm>
#include <utility>

#include "net/tls/signer.h"
#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/node_memory.h"
#include "runtime/text.h"
#include "search/base/values.h"
#include "services/cluster/router.h"
#include "services/search/indexer/pending_documents.h"
#include "services/search/indexer/source_document.h"
#include "services/search/indexer/text_merge.h"
#include "services/search/indexer/text_reuse.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kMailboxBytesPerRead = uint64_t{4} << 20;
constexpr size_t kMessagesPerBatch = 128;

std::string short_hash(std::string_view text) {
    return to_hex(Signer("mailbox").sign(text)).substr(0, kMessageIdBytes);
}

// The message has the file's permissions and stamp.
DocumentChange change_for(const SourceItem& file, const std::string& access, const MailboxMessage& message) {
    DocumentChange change;
    SourceItem& item = change.item.emplace();
    item.entry = file.entry;
    item.entry.key = message_key(file.entry.key, message.id);
    item.entry.attributes.set_size(message.size);
    item.state = SourceItem::State::kRead;
    item.owner = file.owner;
    item.acl_mark = file.acl_mark;
    change.facts = {kMessageFact, access};
    return change;
}

void add_reading(Extraction found, const MailboxMessage& message, DocumentExtractor* extractor, Extraction* known) {
    if (message.size > kExtractedFileBytesMax) found.gaps.insert(kUnreadRest);
    *known = merge_rereading(std::move(*known), std::move(found));
    add_marks_of({extractor}, known);
}

}  // namespace

// --- MailboxCheckpoint

std::string MailboxCheckpoint::encode() const {
    return str_cat(size, " ", layout, " ", last_offset, " ", last_id, " ", messages, " ", terms, " ", limit, " ",
                   has_scans ? 1 : 0);
}

std::optional<MailboxCheckpoint> MailboxCheckpoint::decode(const std::string& text) {
    constexpr size_t kCheckpointFields = 8;
    const std::vector<std::string> fields = split_list(text, ' ');
    if (fields.size() != kCheckpointFields) return std::nullopt;
    const auto number = [&fields](size_t at) { return parse_int64(fields[at]).value_or(0); };
    return MailboxCheckpoint{static_cast<uint64_t>(number(0)),
                             fields[1],
                             static_cast<uint64_t>(number(2)),
                             fields[3],
                             number(4),
                             fields[5],
                             fields[6],
                             number(7) != 0};
}

// --- Passes

Task<std::optional<IndexedEntry>> MailboxIndexer::find_mailbox(std::string key) {
    const std::vector<std::string> keys(1, key);
    std::vector<IndexedEntry> found = co_await index_.find_keys(keys, false);
    if (found.empty() || !has_fact(found[0].facts, kMailboxFact)) co_return std::nullopt;
    co_return std::move(found[0]);
}

// A file that has changed or is gone is left to the rounds.
Task<> MailboxIndexer::run(std::string key) {
    co_await job_.await_lease();
    if (key.empty()) co_return co_await review_all();
    const std::optional<IndexedEntry> document = co_await find_mailbox(key);
    if (!document) {
        unsaved_.erase(key);
        with_scans_.erase(key);
        co_return;
    }
    std::vector<SourceEntry> entries = co_await reader_.look_up(std::vector<std::string>(1, key));
    if (entries.empty() || entries[0].stamp != document->stamp) co_return;
    Pass pass;
    pass.mailbox = std::make_shared<Mailbox>();
    SourceItem& file = pass.mailbox->file;
    file = {.entry = std::move(entries[0]), .bytes_max = kDocumentHeadBytes};
    co_await reader_.read(&file);
    if (file.state != SourceItem::State::kRead || file.entry.stamp != document->stamp) co_return;
    const pb::Attributes& attributes = file.entry.attributes;
    pass.mailbox->access = "|access:" + short_hash(str_cat(attributes.uid(), " ", attributes.gid(), " ",
                                                           attributes.mode(), file.acl_mark));
    std::string terms = pass.mailbox->access;
    for (const std::string& mark : reader_marks(index_.extractors)) terms += mark;
    pass.checkpoint.terms = short_hash(terms);
    pass.checkpoint.size = attributes.size();
    // It precedes the reading, so that the next pass notices a write in between.
    const std::string layout = co_await reader_.layout_of(file.entry, attributes.size());
    pass.checkpoint.layout = short_hash(layout);

    std::optional<MailboxCheckpoint> earlier =
        MailboxCheckpoint::decode(fact_value(document->facts, kCheckpointFactStart));
    if (auto unsaved = unsaved_.extract(key)) earlier = std::move(unsaved.mapped());
    bool resumes = earlier.has_value();
    if (resumes) resumes = co_await may_resume(pass, *earlier);
    if (resumes) {
        pass.checkpoint.messages = earlier->messages;
        const bool is_read = co_await read_from(earlier->last_offset, &pass);
        if (!is_read) co_return;
        if (!pass.seen.contains(earlier->last_id)) {
            const std::vector<std::string> last(1, message_key(key, earlier->last_id));
            const std::vector<IndexedEntry> incomplete = co_await index_.find_messages(last);
            std::vector<DocumentChange> removals;
            for (const IndexedEntry& message : incomplete) removals.emplace_back().indexed = message;
            pass.checkpoint.messages -= std::ssize(removals);
            co_await write(key, std::move(removals));
        }
        // Otherwise an interrupted pass has left documents, or a shard has lost some.
        const int64_t documents = co_await index_.count_messages(key, kMessageFact);
        resumes = documents == pass.checkpoint.messages;
    }
    if (resumes && with_scans_.contains(key)) {
        std::deque<MailboxMessage>& scans = with_scans_.at(key)->scans;
        pass.mailbox->scans.insert(pass.mailbox->scans.begin(), scans.begin(), scans.end());
    }
    if (!resumes) {
        pass.seen.clear();
        pass.mailbox->scans.clear();
        const bool is_read = co_await read_from(0, &pass);
        if (!is_read) co_return;
        co_await remove_unseen(pass);
        pass.checkpoint.messages = std::ssize(pass.seen);
    }
    co_await save(std::move(pass));
}

Task<bool> MailboxIndexer::may_resume(const Pass& pass, const MailboxCheckpoint& earlier) {
    const SourceEntry& entry = pass.mailbox->file.entry;
    if (earlier.terms != pass.checkpoint.terms || earlier.size > pass.checkpoint.size ||
        (earlier.limit != "-" && earlier.limit != limit_fact()) ||
        (earlier.has_scans && !with_scans_.contains(entry.key)))
        co_return false;
    const std::string layout = co_await reader_.layout_of(entry, earlier.size);
    co_return !layout.empty() && short_hash(layout) == earlier.layout;
}

// Returns nothing if the file has been replaced or shortened, or has other permissions. It may have grown.
Task<std::optional<std::string>> MailboxIndexer::read_bytes(const Mailbox& mailbox, uint64_t offset, uint64_t length) {
    SourceItem part = {.entry = mailbox.file.entry, .offset = offset, .bytes_max = length};
    co_await reader_.read(&part);
    if (part.state != SourceItem::State::kRead || part.entry.stamp != mailbox.file.entry.stamp ||
        part.acl_mark != mailbox.file.acl_mark || part.content.size() != length)
        co_return std::nullopt;
    const auto flatten = [&part] { return part.content.to_string(); };
    co_return co_await shared_.pool.run(flatten);
}

// Gives each message from `offset` on its document. Returns false if the pass cannot end, because the file has changed.
Task<bool> MailboxIndexer::read_from(uint64_t offset, Pass* pass) {
    const uint64_t size = pass->checkpoint.size;
    const MemoryReservation memory(MemoryUse::kSearchWork, 2 * std::min(size - offset, kExtractedFileBytesMax));
    for (MailboxSplitter splitter(offset); offset < size;) {
        co_await job_.await_lease();
        const std::optional<std::string> bytes =
            co_await read_bytes(*pass->mailbox, offset, std::min(size - offset, kMailboxBytesPerRead));
        if (!bytes) co_return false;
        offset += bytes->size();
        const auto split = [&] { return splitter.add(*bytes, offset == size); };
        std::vector<MailboxMessage> messages = co_await shared_.pool.run(split);
        for (size_t next = 0; next < messages.size();) {
            std::vector<MailboxMessage> batch;
            for (; next < messages.size() && batch.size() < kMessagesPerBatch; ++next) {
                pass->checkpoint.last_offset = messages[next].offset;
                pass->checkpoint.last_id = messages[next].id;
                if (pass->seen.insert(messages[next].id).second) batch.push_back(std::move(messages[next]));
            }
            const bool is_stored = co_await store(std::move(batch), pass);
            if (!is_stored) co_return false;
        }
    }
    co_return true;
}

Task<Extraction> MailboxIndexer::stored_text(IndexedEntry document) {
    const std::optional<StoredDocument> stored = co_await index_.get(document.id);
    if (!stored) co_return Extraction();
    const auto parse = [&stored] { return stored_extraction(Json::parse(stored->source)); };
    co_return co_await shared_.pool.run(parse);
}

// Writes the documents that are missing or outdated. Returns false if the mailbox's own document is gone.
Task<bool> MailboxIndexer::store(std::vector<MailboxMessage> messages, Pass* pass) {
    Mailbox& mailbox = *pass->mailbox;
    const std::string& key = mailbox.file.entry.key;
    DocumentExtractor* const reader = index_.extractors.local;
    const std::vector<std::string> marks = reader_marks({reader});
    std::vector<std::string> keys;
    keys.reserve(messages.size());
    for (const MailboxMessage& message : messages) keys.push_back(message_key(key, message.id));
    const std::vector<IndexedEntry> indexed = co_await index_.find_messages(keys);
    const auto await_ocr = [&](const MailboxMessage& message) {
        if (index_.extractors.ocr != nullptr) mailbox.scans.push_back({message.offset, message.size, message.id});
    };
    std::vector<DocumentChange> changes;
    std::vector<DocumentBytes> unread;
    std::vector<std::pair<size_t, const MailboxMessage*>>
        places;  // Of each unread one, with its position in `changes`.
    for (size_t at = 0; at < messages.size(); ++at) {
        const auto document = std::ranges::lower_bound(indexed, keys[at], {}, &IndexedEntry::key);
        Extraction known;
        if (document != indexed.end() && document->key == keys[at]) {
            const auto has = std::bind_front(has_fact, std::span<const std::string>(document->facts));
            const bool has_scan = has(reason_fact(kUnreadScan)) || has(reason_fact(kUnreadUntilOcr));
            if (has_scan) await_ocr(messages[at]);
            const bool is_misreported = index_.extractors.ocr == nullptr && has(reason_fact(kUnreadUntilOcr));
            if (has(mailbox.access) && std::ranges::all_of(marks, has) && !has_earlier_limit(document->facts) &&
                !is_misreported)
                continue;
            known = co_await stored_text(*document);
            changes.push_back(change_for(mailbox.file, mailbox.access, messages[at]));
            changes.back().indexed = *document;
        } else {
            changes.push_back(change_for(mailbox.file, mailbox.access, messages[at]));
            ++pass->checkpoint.messages;
        }
        if (may_add_text(index_.extractors, reader, DocumentFormat::kMail, known)) {
            unread.push_back({DocumentFormat::kMail, Payload(std::move(messages[at].bytes))});
            places.emplace_back(changes.size() - 1, &messages[at]);
        }
        add_marks_of({reader}, &known);
        changes.back().extraction = std::move(known);
    }
    if (!unread.empty()) {
        const Mutex::Lock turn = co_await reader->turn.lock(Deadline(shared_.router));
        std::vector<Extraction> found = co_await reader->extract_all(std::move(unread));
        const auto merge = [&] {
            for (size_t at = 0; at < found.size(); ++at)
                add_reading(std::move(found[at]), *places[at].second, reader,
                            &changes[places[at].first].extraction.value());
            return true;
        };
        co_await shared_.pool.run(merge);
    }
    for (const auto& place : places) {
        if (changes[place.first].extraction.value().gaps.contains(kUnreadScan)) await_ocr(*place.second);
    }
    co_return co_await write(key, std::move(changes));
}

// The rounds delete the messages before the mailbox's document, under the same lock. So none outlasts its file.
Task<bool> MailboxIndexer::write(const std::string& key, std::vector<DocumentChange> changes) {
    for (size_t next = 0; next < changes.size();) {
        std::vector<DocumentChange> some;
        for (uint64_t bytes = 0; next < changes.size() && bytes < kIndexedBytesMax; ++next) {
            const DocumentChange& change = some.emplace_back(std::move(changes[next]));
            const std::string& own = change.item ? change.item->entry.key : change.indexed.value().key;
            SANDSTORE_CHECK(is_message_key(own) && file_key_of(own) == key, "key=", to_hex(own));
            if (change.extraction) bytes += change.extraction->text.size();
        }
        const Mutex::Lock lock = co_await index_.writer.lock(Deadline(shared_.router));
        const std::optional<IndexedEntry> document = co_await find_mailbox(key);
        if (!document) co_return false;
        co_await job_.write(std::move(some));
    }
    co_return true;
}

Task<> MailboxIndexer::remove_unseen(const Pass& pass) {
    const std::string& key = pass.mailbox->file.entry.key;
    std::string after;
    do {
        const std::vector<IndexedEntry> page = co_await index_.find_messages_of(key, after);
        after = page.size() < AttachedIndex::kPageEntries ? "" : page.back().key;
        std::vector<DocumentChange> removals;
        for (const IndexedEntry& message : page) {
            if (!pass.seen.contains(std::string(message_id_of(message.key)))) removals.emplace_back().indexed = message;
        }
        co_await write(key, std::move(removals));
    } while (!after.empty());
}

Task<> MailboxIndexer::save(Pass pass) {
    const SourceItem& file = pass.mailbox->file;
    const std::string& key = file.entry.key;
    MailboxCheckpoint& checkpoint = pass.checkpoint;
    const int64_t limited = co_await index_.count_messages(key, kLimitedFact);
    checkpoint.limit = limited > 0 ? limit_fact() : "-";
    checkpoint.has_scans = !pass.mailbox->scans.empty();
    if (checkpoint.has_scans) {
        with_scans_[key] = pass.mailbox;
        recognitions_.add(key);
    }
    const Mutex::Lock lock = co_await index_.writer.lock(Deadline(shared_.router));
    std::optional<IndexedEntry> document = co_await find_mailbox(key);
    if (!document) co_return;
    if (document->stamp != file.entry.stamp) {
        unsaved_[key] = checkpoint;
        co_return;
    }
    std::vector<DocumentChange> changes(1);
    changes[0].item = file;
    changes[0].indexed = std::move(document);
    changes[0].mailbox_status = "text";
    DocumentFacts& facts = changes[0].facts;
    facts = {kMailboxFact, str_cat(kVerifiedFactStart, file.entry.stamp),
             str_cat(kCheckpointFactStart, checkpoint.encode())};
    if (limited > 0) facts.insert(facts.end(), {kLimitedFact, limit_fact()});
    if (checkpoint.has_scans) facts.emplace_back(kMailboxScansFact);
    co_await job_.write(std::move(changes));
    if (!checkpoint.has_scans) with_scans_.erase(key);
}

// --- OCR

// Reads one message, so that mailboxes take turns. If the file has been rewritten, the next pass lists the scans again.
Task<> MailboxIndexer::recognize_next(std::string key) {
    co_await job_.await_lease();
    DocumentExtractor* const ocr = index_.extractors.ocr;
    const Mutex::Lock turn = co_await ocr->turn.lock(Deadline(shared_.router));
    if (!with_scans_.contains(key)) co_return;
    const std::shared_ptr<Mailbox> mailbox = with_scans_.at(key);
    if (mailbox->scans.empty()) co_return passes_.add(key);
    const MailboxMessage wanted = mailbox->scans.front();
    const std::vector<std::string> keys(1, message_key(key, wanted.id));
    const std::vector<IndexedEntry> indexed = co_await index_.find_messages(keys);
    Extraction known;
    if (!indexed.empty()) known = co_await stored_text(indexed[0]);
    if (known.gaps.contains(kUnreadScan)) {
        const uint64_t length = std::min(wanted.size, kExtractedFileBytesMax);
        const MemoryReservation memory(MemoryUse::kSearchWork, 2 * length);
        const std::optional<std::string> bytes = co_await read_bytes(*mailbox, wanted.offset, length);
        const auto split = [&] { return MailboxSplitter(0).add(bytes.value_or(""), true); };
        std::vector<MailboxMessage> read = co_await shared_.pool.run(split);
        if (read.size() != 1 || read[0].id != wanted.id || !has_fact(indexed[0].facts, mailbox->access)) {
            if (with_scans_.contains(key) && with_scans_.at(key) == mailbox) with_scans_.erase(key);
            co_return;
        }
        DocumentBytes document = {DocumentFormat::kMail, Payload(std::move(read[0].bytes))};
        Extraction found = co_await ocr->extract(std::move(document));
        const auto merge = [&] {
            add_reading(std::move(found), wanted, ocr, &known);
            return true;
        };
        co_await shared_.pool.run(merge);
        std::vector<DocumentChange> changes(1, change_for(mailbox->file, mailbox->access, wanted));
        changes[0].indexed = indexed[0];
        changes[0].extraction = std::move(known);
        co_await write(key, std::move(changes));
    }
    mailbox->scans.pop_front();
    recognitions_.add(key);
}

// --- Reviews

Task<> MailboxIndexer::review_all() {
    for (std::string after;;) {
        const std::vector<IndexedEntry> messages = co_await index_.find(fact_query(kMessageFact), after);
        if (messages.empty()) break;
        const std::string key(file_key_of(messages[0].key));
        after = message_key(key, "\xff");
        const Mutex::Lock lock = co_await index_.writer.lock(Deadline(shared_.router));
        const std::optional<IndexedEntry> document = co_await find_mailbox(key);
        if (!document) co_await index_.remove_messages(key);
    }
    std::string after;
    do {
        const std::vector<IndexedEntry> page = co_await index_.find(fact_query(kMailboxFact), after);
        after = page.size() < AttachedIndex::kPageEntries ? "" : page.back().key;
        for (const IndexedEntry& document : page) {
            const auto checkpoint = MailboxCheckpoint::decode(fact_value(document.facts, kCheckpointFactStart));
            const int64_t messages = co_await index_.count_messages(document.key, kMessageFact);
            if (checkpoint && checkpoint->messages != messages) passes_.add(document.key);
        }
    } while (!after.empty());
}

}  // namespace sandstore::search
