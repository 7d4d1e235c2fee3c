// Keeps one attached index equal to its source.
//
// Changes are only hints at what to compare. Each round polls the feed, compares the keys that it names, and then
// advances the scans: of directories that have come or gone, and of the whole source at the start, after a loss of
// history, and now and then. A comparison writes only what differs, so any step may be repeated.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "runtime/async/job_runner.h"
#include "search/index/attached_source.h"
#include "services/search/indexer/attached_index.h"
#include "services/search/indexer/embedding_job.h"
#include "services/search/indexer/mailbox_indexer.h"
#include "services/search/indexer/source_lease.h"
#include "services/search/sources/file_classes.h"

namespace sandstore::search {

class SourceJob {
 public:
    // Starts to run. `previous` is the record of an expired lease, or the default one.
    SourceJob(Shared& shared, IndexPointer index, SourceRecord previous, Extractors extractors);

    bool has_ended() const { return lease_.is_lost(); }
    std::string failure() const;  // Why the last round failed. Empty: it did not.
    void set_definition(IndexPointer index) { index_.set_definition(std::move(index)); }

 private:
    static constexpr int64_t kNoLag = INT64_MAX;

    struct Scan {
        std::string after;
        int64_t since_ms = kNoLag;  // Until the scan ends, the index is known to be complete only up to this time.
        std::optional<int64_t> again_ms;  // A second pass follows, with this as its `since_ms`.
        uint64_t yields_until_us = 0;     // Until then, other directories are scanned first.
    };
    struct Pending {
        IndexedEntry document;
        int64_t since_ms = 0;  // Its change is not older.
    };
    enum class ReadOutcome : uint8_t {
        kChanged,  // The file is left to the rounds.
        kForOcr,
        kForServer,  // The server is to read it too.
        kSettled,
    };
    using Changes = std::vector<DocumentChange>;

    Task<> keep_running();
    Task<> run_round();
    Task<> prepare();
    Task<> poll();
    Task<> find_changed_inodes();
    Task<> compare_all_changed_keys(bool defers_deletions);
    Task<> compare_changed_keys(std::string* from, bool defers_deletions);
    Task<> advance_scan(std::string below);
    Task<> end_round();
    Task<> keep_retrying_unreadable();
    Task<> retry_unreadable(std::string* after);
    Task<> keep_extracting();
    Task<bool> queue_pending();
    Task<> queue_scans();
    Task<bool> has_scans();
    Task<> extract(DocumentExtractor* extractor, std::string key);
    Task<ReadOutcome> read_document(DocumentExtractor* extractor, DocumentChange* change);
    Task<bool> read_whole(SourceItem* item);
    Task<> await_lease();
    Task<> write_read_text(Changes changes);
    bool note_mailbox(DocumentChange* change) const;

    const std::string& next_scan() const;
    void add_scan(const std::string& below, int64_t since_ms);
    Changes differences(std::vector<SourceEntry> entries, std::vector<IndexedEntry> indexed) const;
    Task<> apply(Changes changes, bool is_retry);
    Task<> write_with_known_text(Changes changes);
    Task<> find_known_text(DocumentChange* change, bool* looks_nearby);
    Task<> read_items(Changes* changes, uint64_t timeout_us);
    Task<Requirements> current_requirements();
    Task<> record_requirements();
    Task<> demand_lease(bool is_retry);
    bool is_paused() const;
    bool reuses_documents() const { return embedding_ || !index_.extractors.empty(); }  // For their text or vectors.

    Shared& shared_;
    const AttachedSource source_;
    const std::unique_ptr<SourceReader> reader_;
    const std::shared_ptr<FileClasses> classes_;  // Null for a bucket, and without authentication.
    AttachedIndex index_;
    SourceLease lease_;

    std::map<std::string, bool> changed_keys_;  // True: rewrite the document even if its stamp is the same.
    std::set<uint64_t> changed_inodes_;
    std::set<std::string> replaced_keys_;  // They changed while they were read, and are left to the next round.
    std::map<std::string, Scan> scans_;    // By the directory's key; the empty key is the whole source.
    std::string last_scanned_;             // Scans take turns.
    int64_t polled_ms_ = 0;                // When the last poll began.
    int64_t compared_ms_ = 0;              // The changes before this time were compared, or are covered by `scans_`.

    Requirements stored_;  // Known to be in the stored record.
    Requirements needed_;  // Those that the source has had since the round began.
    bool is_prepared_ = false;
    uint64_t writes_ = 0;         // Counts batches of changes.
    uint64_t listed_writes_ = 0;  // The same, without those that add an extracted text.
    uint64_t counted_writes_ = 0;
    uint64_t counted_us_ = 0;
    uint64_t scan_work_us_ = 0;  // Of the full scan in progress.
    uint64_t next_scan_us_ = 0;

    bool has_pending_ = false;           // Some documents awaited extraction at the last count.
    bool has_outdated_mailbox_ = false;  // Likewise.
    int64_t listed_ms_ = 0;              // Every change before this time has its document, which may be pending,
    int64_t extracted_ms_ = 0;           // and before this time it is not.
    std::string extraction_error_;
    std::map<std::string, Pending> pending_;  // By key,
    int64_t queued_ms_ = 0;                   // with all from before this time.
    uint64_t ocr_began_us_ = 0;               // Since then, some file has always awaited OCR. 0: none does.
    ConditionVariable round_ended_;
    std::string recognized_after_;  // The key up to which the files that await OCR have been queued.
    // A document passes from each queue to the next, so that neither OCR nor a failing server delays any other.
    ItemQueue extractions_{shared_.router, {}, std::bind_front(&SourceJob::extract, this, index_.extractors.local)};
    ItemQueue recognitions_{shared_.router, {}, std::bind_front(&SourceJob::extract, this, index_.extractors.ocr)};
    ItemQueue sent_{shared_.router, {}, std::bind_front(&SourceJob::extract, this, index_.extractors.outside)};
    MailboxIndexer mailboxes_{
        shared_,
        index_,
        *reader_,
        {std::bind_front(&SourceJob::await_lease, this), std::bind_front(&SourceJob::write_read_text, this)}};

    std::optional<EmbeddingJob> embedding_;  // Of a semantic index.

    std::optional<Task<>> runner_;
    std::optional<Task<>> retrier_;
    std::optional<Task<>> extraction_;
};

}  // namespace sandstore::search
