// The job's access to its index, which is also its only memory of the source. Tasks throw Error.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "services/search/core/call.h"
#include "services/search/indexer/document_extractor.h"
#include "services/search/indexer/document_facts.h"
#include "services/search/sources/source_reader.h"
#include "services/search/sources/source_record.h"

namespace sandstore::search {

struct IndexedEntry {
    std::string key;
    std::string stamp;
    std::string id;
    int64_t seq_no = 0;
    DocumentFacts facts = {};  // With the marks of its readers.
};

// One document to write or delete.
struct DocumentChange {
    std::optional<SourceItem> item;        // Empty: delete it.
    std::optional<IndexedEntry> indexed;   // Empty: create it.
    std::optional<Extraction> extraction;  // Of the item, if it is a document.
    const char* mailbox_status = nullptr;  // As in ContentOptions, and so is the next.
    DocumentFacts facts = {};
};

class AttachedIndex {
 public:
    static constexpr size_t kPageEntries = 512;

    // `guard` runs before each attempt to write, and may throw.
    AttachedIndex(Shared& shared, IndexPointer index, std::function<Task<>(bool is_retry)> guard, Extractors readers)
        : extractors(readers), shared_(shared), index_(std::move(index)), guard_(std::move(guard)) {}

    const IndexPointer& definition() const { return index_; }
    void set_definition(IndexPointer index) { index_ = std::move(index); }

    // These return the first kPageEntries matches in the order of their keys, from after the key `after`.
    // The first five find only files, and no messages of mailboxes.
    Task<std::vector<IndexedEntry>> find_below(const std::string& below, const std::string& after);
    Task<std::vector<IndexedEntry>> find_keys(const std::vector<std::string>& keys, bool with_trees);
    Task<std::vector<IndexedEntry>> find_inodes(const std::vector<uint64_t>& inodes, const std::string& after);
    Task<std::vector<IndexedEntry>> find_unreadable(const std::string& after);
    Task<std::vector<IndexedEntry>> find_pending(const std::string& after);  // Those that await any reader but OCR.
    Task<std::vector<IndexedEntry>> find_messages(const std::vector<std::string>& keys);
    Task<std::vector<IndexedEntry>> find_messages_of(const std::string& mailbox, const std::string& after);
    Task<std::vector<IndexedEntry>> find(Json query, std::string after);
    Task<Json> search(Json body);
    Task<std::optional<StoredDocument>> get(std::string id);  // With the fields that responses leave out.
    Task<bool> has_any(Json query);
    Task<bool> has_pending();
    Task<bool> has_outdated_mailbox();  // One whose messages have not been compared with it since it changed.
    Task<int64_t> count_messages(const std::string& mailbox, const char* fact);  // Those that have the fact.
    Task<> count(SourceRecord* record);                                          // Sets its numbers of documents.

    // Applies the changes and makes them searchable. Each is conditional on `indexed`, so a delayed write of an earlier
    // job cannot undo a later one. A conflict throws 409. A file that is no longer a mailbox first loses its messages.
    Task<> write(std::vector<DocumentChange> changes);
    // Replaces the document if it still has `seq_no`, and makes that searchable. Returns the shard's refusal, if any.
    Task<std::optional<Error>> replace(std::string id, int64_t seq_no, std::string source);
    Task<> remove_messages(std::string mailbox);  // The caller holds `writer`.
    Task<> refresh();

    const Extractors extractors;
    bool splits_mailboxes = false;  // The feature level and the node's readers allow it.
    // If it is set, write() calls it with the rendered changes, whose bodies it may extend.
    std::function<Task<>(std::vector<WriteItem*>)> before_write;
    Mutex
        writer;  // Held from reading a document with content to replacing it, so that the job's parts do not conflict.

 private:
    Task<std::vector<IndexedEntry>> find_files(Json query, const std::string& after);
    Task<int64_t> count_matches(Json query);
    Task<ShardWriteOutcome> send(uint32_t shard, std::vector<WriteItem> items);
    Task<> write_some(std::vector<DocumentChange>* changes, uint64_t text_bytes_max);

    Shared& shared_;
    IndexPointer index_;
    const std::function<Task<>(bool is_retry)> guard_;
};

}  // namespace sandstore::search
