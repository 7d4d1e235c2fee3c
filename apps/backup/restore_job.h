// One run of `backup restore`: decides what of a backup goes where, and makes it visible in the end. The caller reads
// the backup, from a directory or a stream, in this order:
//
//   1. plan(), which writes nothing if it refuses.
//   2. For each table that wants_table(): begin_table(), then add_rows().
//   3. If there is a target(): every entry through select() into the target, and again to compare them.
//   4. finish().
//
// Nothing that exists is overwritten. A bucket appears only when its rows and its content are complete. After an
// interruption at any point, a new job with the same selection continues.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "apps/backup/bucket_restore.h"
#include "apps/backup/restore_target.h"
#include "apps/backup/rule_restore.h"
#include "apps/backup/table_restore.h"
#include "apps/common/search_tools.h"

namespace sandstore {

struct RestoreSelection {
    bool files = false;
    std::string into = "/";  // The destination of the files.
    std::string path;        // The one file or directory that becomes `into`. Empty: all files.
    bool is_one_file = false;
    bool all_tables = false;  // And all buckets. Without `files`, those that exist are skipped instead of refused.
    std::vector<std::string> tables;
    std::vector<std::string> buckets;
    bool all_indices = false;  // With templates and cluster settings. Existing ones are treated as for `all_tables`.
    std::vector<std::string> indices;
    std::string new_name;  // Of the one table, bucket or index. Empty: the name in the backup.
};

class RestoreJob {
 public:
    // The client must outlive the job.
    RestoreJob(Client& client, RestoreSelection selection, std::string backup_id)
        : client_(client), selection_(std::move(selection)), backup_id_(std::move(backup_id)) {}

    // `tables`: all of the backup. Fails with ENOENT if a selected name is not among them, and with EEXIST if the
    // destination is in use.
    ClientStatus plan(const std::vector<std::string>& tables);

    bool wants_table(const std::string& name) const;
    // Otherwise kFeedTable is read only to name the rules that are left out.
    bool restores_rules() const { return selection_.all_tables || !selection_.buckets.empty(); }
    ClientStatus begin_table(const std::string& name);
    ClientStatus add_rows(std::string_view piece);  // Of the table begun last: a serialized pb::RowsRead.

    RestoreTarget* target() { return target_.get(); }  // Null if no files are needed.
    // Returns whether the entry belongs into target(), and adapts it. See BlobSelector::select().
    Result<bool> select(pb::BackupEntry* entry);

    // The backup is damaged. Objects without their content are removed before their bucket appears.
    void note_lost_blob(const std::string& path) { lost_blobs_.push_back(path); }
    void note_unknown_losses() { has_unknown_losses_ = true; }  // Of any content, or of the settings of buckets.

    // The result of drop_default_coding(), for the report.
    void note_dropped_coding(std::optional<pb::Coding> coding) { dropped_coding_ = std::move(coding); }

    // `root` is the backup's first entry. Prints what was restored, and what the operator should know about it.
    ClientStatus finish(const pb::BackupHeader& header, const pb::BackupEntry& root);
    const std::vector<std::string>& omitted() const { return omitted_; }  // After finish(): what the selection lacks.
    // Removes what this run has created, because the backup has turned out to be damaged.
    void abandon();
    bool is_resumable() const { return !has_ended_; }  // False once it has finished its work, or abandoned it.

 private:
    enum class Action {
        kFill,    // Write the rows. A bucket also gets its content and its record.
        kAdopt,   // A bucket's table is intact and only its record is missing.
        kUnmark,  // An earlier run has published this bucket.
    };
    struct Item {
        std::string table;   // In the cluster.
        std::string bucket;  // In the cluster. Empty for a key-value table.
        Action action = Action::kFill;
        std::optional<BucketRecord> replaced;  // The record of a bucket that has lost its table.
        std::optional<pb::Bucket> settings;    // From the backup.
        bool is_begun = false;
        bool is_new = false;  // This run created the table.
    };

    ClientStatus check_selection(const std::vector<std::string>& tables) const;
    bool is_selected(const std::string& source) const;
    ClientStatus plan_table(const std::string& source);
    ClientStatus plan_bucket(const std::string& source);
    ClientStatus choose_bucket_table(const std::string& source, Item* item);
    ClientStatus plan_search(const std::vector<std::string>& tables);
    ClientStatus plan_files();
    ClientStatus check_conflicts() const;
    ClientStatus prepare();
    ClientStatus read_settings(std::string_view piece);
    void replace_lost_settings();
    ClientStatus finish_dialect(const pb::BackupHeader& header);
    ClientStatus finish_bucket(const std::string& source, const Item& item, const pb::BackupHeader& header);
    ClientStatus finish_tables(const pb::BackupHeader& header);
    ClientStatus finish_rules();
    void report_settings(const pb::BackupHeader& header);
    TableRestore table_restore(const std::string& source, const std::string& table);
    std::string mark_of(const std::string& source, const std::string& table) const;

    Client& client_;
    const RestoreSelection selection_;
    const std::string backup_id_;
    std::vector<std::string> cluster_tables_;
    std::map<std::string, BucketRecord> cluster_buckets_;
    std::map<std::string, Item> items_;             // By the name of the table in the backup.
    std::map<std::string, std::string> conflicts_;  // "table NAME" and the like -> what the operator can do.
    bool is_resumed_ = false;
    bool has_ended_ = false;
    std::unique_ptr<RestoreTarget> target_;
    std::optional<BlobSelector> selector_;
    std::optional<TableRestore> current_;  // Empty while the table of buckets or of rules is read.
    RuleRestore rules_{client_};
    ClientStatus nothing_missing_;  // The refusal of --only=tables, which stands unless a rule is missing.
    uint64_t rows_ = 0;
    std::vector<std::string> omitted_;
    std::vector<std::string> lost_blobs_;
    bool has_unknown_losses_ = false;
    std::optional<pb::Coding> dropped_coding_;
    std::unique_ptr<IndexRestore> indices_;  // Null if nothing of search is selected.
    std::set<std::string> search_entries_;   // Those to restore.
    std::string current_name_;               // Of the table or search entry that is being read.
};

}  // namespace sandstore
