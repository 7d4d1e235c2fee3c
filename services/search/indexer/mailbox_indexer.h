// Keeps the documents of a mailbox's messages (mailbox_messages.h) equal to the file. It is a part of a SourceJob.
//
// The job's rounds write only the mailbox's own document, which has no text, and is "pending" after each change. A pass
// then reads the file, writes the messages that lack a document, deletes the documents of those that are gone, and
// stores a checkpoint in the mailbox's document. If the bytes up to the checkpoint have not been written since, the
// next pass starts at the last message. Any step may be repeated.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "runtime/async/job_runner.h"
#include "services/search/indexer/attached_index.h"
#include "services/search/indexer/mailbox_messages.h"

namespace sandstore::search {

struct MailboxCheckpoint {
    static std::optional<MailboxCheckpoint> decode(const std::string& text);
    std::string encode() const;

    uint64_t size = 0;         // Of the file,
    std::string layout;        // and SourceReader::layout_of() so many bytes.
    uint64_t last_offset = 0;  // Of the last message, which may have been incomplete.
    std::string last_id;
    int64_t messages = 0;  // The number of their documents.
    std::string terms;     // A hash of the file's permissions and the readers. With others, every message is compared.
    std::string limit;     // limit_fact() if a message has met a limit, and otherwise "-".
    bool has_scans = false;  // Some messages await OCR.
};

class MailboxIndexer {
 public:
    struct Job {
        std::function<Task<>()> await_lease;  // Returns when the job may write.
        // Records who may read the source, and writes the changes.
        std::function<Task<>(std::vector<DocumentChange>)> write;
    };

    // The references must outlive this. Passes need the index's local extractor.
    MailboxIndexer(Shared& shared, AttachedIndex& index, SourceReader& reader, Job job)
        : shared_(shared), index_(index), reader_(reader), job_(std::move(job)) {}

    void add(const std::string& key) { passes_.add(key); }  // The key of a mailbox that awaits a pass.
    bool contains(const std::string& key) const { return passes_.contains(key) || recognitions_.contains(key); }
    std::string failure() const { return passes_.failure().empty() ? recognitions_.failure() : passes_.failure(); }
    // Soon looks for what a forced recovery or the late write of an earlier job has left: messages without their
    // mailbox, and mailboxes without their messages.
    void review() { passes_.add(""); }

 private:
    // What the passes know of a file.
    struct Mailbox {
        SourceItem file;
        std::string access;                // A fact of each message: a hash of the permissions that it was given.
        std::deque<MailboxMessage> scans;  // The messages that await OCR, without their bytes.
    };
    struct Pass {
        std::shared_ptr<Mailbox> mailbox;
        MailboxCheckpoint checkpoint;  // It advances.
        std::set<std::string> seen;    // Ids.
    };

    Task<> run(std::string key);
    Task<bool> may_resume(const Pass& pass, const MailboxCheckpoint& earlier);
    Task<bool> read_from(uint64_t offset, Pass* pass);
    Task<std::optional<std::string>> read_bytes(const Mailbox& mailbox, uint64_t offset, uint64_t length);
    Task<bool> store(std::vector<MailboxMessage> messages, Pass* pass);
    Task<Extraction> stored_text(IndexedEntry document);
    Task<bool> write(const std::string& key, std::vector<DocumentChange> changes);
    Task<> remove_unseen(const Pass& pass);
    Task<> save(Pass pass);
    Task<> recognize_next(std::string key);
    Task<> review_all();
    Task<std::optional<IndexedEntry>> find_mailbox(std::string key);

    Shared& shared_;
    AttachedIndex& index_;
    SourceReader& reader_;
    const Job job_;
    // Both by the file's key. The first has the checkpoints of files that changed during their pass.
    std::map<std::string, MailboxCheckpoint> unsaved_;
    std::map<std::string, std::shared_ptr<Mailbox>> with_scans_;
    ItemQueue passes_{shared_.router, {}, std::bind_front(&MailboxIndexer::run, this)};
    ItemQueue recognitions_{shared_.router, {}, std::bind_front(&MailboxIndexer::recognize_next, this)};
};

}  // namespace sandstore::search
