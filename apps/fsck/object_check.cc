#include "apps/fsck/object_check.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <stdexcept>
#include <utility>

#include "actors/objects/object_keys.h"
#include "apps/backup/scratch.h"
#include "apps/fsck/blob_ledger.h"
#include "client/table.h"
#include "messages/buckets.pb.h"
#include "runtime/hex.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// A scan reads the rows of one key in one page unless they fill a page. Only then, and only beside a write, can it miss
// a blob that moves to an earlier row. The blob would have to do so again in each further read of that key.
constexpr int kRereadsOfTornKeys = 2;
constexpr uint32_t kBlobsPerPage = 5000;
constexpr const char* kFirstBucketName = "0";  // Earlier rows of the buckets table mark a restore in progress.

class ClusterObjects final : public ObjectSource {
 public:
    explicit ClusterObjects(ClientOptions options) : client_(std::move(options)) {}

    Result<std::set<std::string>> tables() override {
        const Result<std::vector<pb::Group>> groups = Table::list(client_);
        if (groups.code() == pb::STATUS_INVALID_ARGUMENT) return std::set<std::string>();  // A release without tables.
        if (!groups.ok()) return groups.status();
        std::set<std::string> names;
        for (const pb::Group& group : *groups) names.insert(group.name());
        return names;
    }

    Result<pb::RowsRead> read_rows(const std::string& table, const pb::KeyRange& range) override {
        if (table != table_name_) table_.emplace(client_, table_name_ = table);
        Result<pb::RowsRead> rows = table_->read(range);
        if (rows.ok() || rows.code() == pb::STATUS_ENOENT) return rows;
        // A table that is dropped during the read fails in other ways, too.
        const Result<pb::KeyRange> again = table_->first_part(range);
        return again.code() == pb::STATUS_ENOENT ? again.status() : rows.status();
    }

    Result<pb::QueryResult> list(const std::string& directory, const std::string& after) override {
        pb::Query query;
        query.mutable_list_directory()->mutable_at()->set_path(directory);
        query.mutable_list_directory()->set_after(after);
        query.mutable_list_directory()->set_limit(kBlobsPerPage);
        const auto answer = std::make_shared<std::optional<Message>>();
        client_.submit(message_of(std::move(query)), [answer](Message reply) { *answer = std::move(reply); });
        client_.run_until([&answer] { return answer->has_value(); }, 2 * client_.options().timeout_us);
        if (!answer->has_value()) return ClientStatus(pb::STATUS_DEADLINE_EXCEEDED);
        const Message& reply = **answer;
        const pb::Status& status =
            reply->has_query_result() ? reply->query_result().status() : reply->request_failed().status();
        if (status.code() != pb::STATUS_OK) return ClientStatus(status);
        return reply->query_result();
    }

    Result<pb::Attributes> stat(const std::string& path) override { return client_.stat(path, false); }

 private:
    Client client_;
    std::string table_name_;
    std::optional<Table> table_;
};

struct ReadFailure : std::runtime_error {
    explicit ReadFailure(const ClientStatus& status) : std::runtime_error(status.text()), code(status.code) {}
    pb::StatusCode code;
};

// Returns nothing if there is no such thing, and throws ReadFailure for other errors.
template <typename Value>
std::optional<Value> if_present(Result<Value> result) {
    if (result.code() == pb::STATUS_ENOENT || result.code() == pb::STATUS_ENOTDIR) return std::nullopt;
    if (!result.ok()) throw ReadFailure(result.status());
    return std::move(result).take();
}

struct RowContent {
    std::vector<BlobUse> blobs;
    std::string version;
    std::string upload;
    bool is_object = false;
};

RowContent content_of(const pb::TableRow& row) {
    RowContent content;
    const RowKind kind = kind_of(row.key());
    const std::string rest = row.key().substr(std::min(row.key().size(), home_of(row.key()).size() + 2));
    pb::ObjectVersion object;
    if (kind == RowKind::kLoose) {
        content.blobs.push_back({.name = to_hex(rest)});
    } else if (kind == RowKind::kPart && object.add_parts()->ParseFromString(row.value())) {
        content.upload = to_hex(rest.substr(0, sizeof(uint64_t)));
        content.is_object = true;
    } else if ((kind == RowKind::kCurrent || kind == RowKind::kVersion) && object.ParseFromString(row.value())) {
        content.version = object.named() ? to_hex(big_endian(object.sequence())) : "null";
        if (!object.imported().id().empty()) content.version = object.imported().id();
        content.is_object = !object.marker();
    }
    for (const pb::ObjectPart& part : object.parts()) {
        if (!part.blob().empty())
            content.blobs.push_back({to_hex(part.blob()), part.size(), row.key(), object.sequence()});
    }
    return content;
}

class ObjectCheck {
 public:
    ObjectCheck(ObjectSource& source, const ObjectCheckOptions& options) : source_(source), options_(options) {}

    ObjectReport run() {
        std::set<std::string> tables;
        attempt(kBucketsTable, [&] { tables = bucket_tables(); });
        for (const std::string& table : tables) {
            if (!report_.is_denied) attempt(table, [&] { check_bucket(table); });
        }
        return std::move(report_);
    }

 private:
    using RowVisitor = std::function<void(const pb::TableRow&)>;

    void attempt(const std::string& table, const std::function<void()>& check) {
        try {
            check();
        } catch (const ReadFailure& failure) {
            report_.is_denied = failure.code == pb::STATUS_EACCES || failure.code == pb::STATUS_EPERM;
            if (!report_.is_denied) report_.unchecked[table] = failure.what();
        } catch (const std::runtime_error& failure) {  // Of a temporary file.
            report_.unchecked[table] = failure.what();
        }
    }

    void add(ObjectFinding finding) {
        ++report_.counts[finding.fault];
        if (report_.findings.size() < ObjectReport::kFindingsMax) report_.findings.push_back(std::move(finding));
    }

    static std::string bucket_of(const std::string& table) {
        return table.substr(kObjectTables.size(), table.rfind('.') - kObjectTables.size());
    }

    // Visits each row once. Adds to `torn` the keys whose rows were not read at one point in time.
    void scan(const std::string& table, const RowVisitor& visit, ScratchStore* torn = nullptr) {
        pb::KeyRange rest;
        while (const std::optional<pb::RowsRead> page = if_present(source_.read_rows(table, rest))) {
            const auto& rows = page->rows();
            // The rows of the last key are read again with the next page: a blob moves among them.
            const std::string last_home(page->more() ? home_of(rows.rbegin()->key()) : "");
            if (page->more() && home_of(rows.begin()->key()) == last_home) {
                if (!scan_key(table, last_home, page, visit) && torn != nullptr) torn->put(last_home, "");
                rest.set_from(behind_home(last_home));
                continue;
            }
            for (const pb::TableRow& row : rows) {
                if (page->more() && home_of(row.key()) == last_home) break;
                visit(row);
            }
            if (!page->more()) return;
            rest.set_from(last_home);
        }
    }

    static pb::KeyRange rows_of_key(const std::string& home) {
        pb::KeyRange range;
        range.set_from(home);
        range.set_to(behind_home(home));
        return range;
    }

    // Visits the rows of one key, from their first page on. Returns false if their range has changed meanwhile.
    bool scan_key(const std::string& table, const std::string& home, std::optional<pb::RowsRead> page,
                  const RowVisitor& visit) {
        const uint64_t version = page ? page->version() : 0;
        for (pb::KeyRange rest = rows_of_key(home); page; page = if_present(source_.read_rows(table, rest))) {
            for (const pb::TableRow& row : page->rows()) visit(row);
            if (!page->more()) return page->version() == version;
            rest.set_from(page->rows().rbegin()->key() + '\0');
        }
        return true;
    }

    // The table of every bucket of which anything exists: its row, its table or its directory.
    std::set<std::string> bucket_tables() {
        std::set<std::string> names = if_present(source_.tables()).value_or(std::set<std::string>());
        const bool has_buckets = names.contains(kBucketsTable);
        for (std::string after;;) {
            const std::optional<pb::QueryResult> page = if_present(source_.list(std::string(kBlobsDirectory), after));
            if (!page) break;
            for (const pb::DirectoryEntry& entry : page->entries())
                names.insert(str_cat(kObjectTables, after = entry.name()));
            if (!page->more()) break;
        }
        bool is_restoring = false;
        const auto note_bucket = [&](const pb::TableRow& row) {
            pb::Bucket bucket;
            is_restoring = is_restoring || row.key() < kFirstBucketName;
            if (bucket.ParseFromString(row.value())) names.insert(bucket_table(bucket.name(), bucket.id()));
        };
        if (has_buckets) scan(kBucketsTable, note_bucket);
        if (is_restoring) throw ReadFailure(ClientStatus(pb::STATUS_EBUSY, "a restore of buckets is unfinished"));
        std::erase_if(names, [](const std::string& name) { return !is_bucket_table(name); });
        return names;
    }

    // The bucket's row, if it belongs to this table.
    std::optional<pb::Bucket> bucket_row(const std::string& table) {
        const std::optional<pb::RowsRead> found =
            if_present(source_.read_rows(kBucketsTable, Table::only(bucket_of(table))));
        pb::Bucket bucket;
        if (!found || found->rows().empty() || !bucket.ParseFromString(found->rows(0).value())) return std::nullopt;
        return bucket_table(bucket.name(), bucket.id()) == table ? std::optional(bucket) : std::nullopt;
    }

    bool is_live(const std::string& table) {
        const std::optional<pb::Bucket> bucket = bucket_row(table);
        return bucket && !bucket->deleted();
    }

    bool has_rows(const std::string& table) {
        const std::optional<pb::RowsRead> page = if_present(source_.read_rows(table, Table::all()));
        return page && !page->rows().empty();
    }

    // A bucket's row is written after its table and directory are created, is marked as deleted before they are
    // removed, and is removed last.
    void check_bucket(const std::string& table) {
        const std::string directory = blob_directory(table);
        const auto broken = [&](std::string detail) {
            add({.fault = ObjectFault::kBrokenBucket,
                 .bucket = bucket_of(table),
                 .path = directory,
                 .detail = std::move(detail)});
        };
        if (is_live(table)) {
            ++report_.buckets;
            if (!if_present(source_.read_rows(table, Table::only("-"))) && is_live(table)) {
                broken(str_cat("its table ", table, " is missing; restore the bucket from a backup"));
            } else if (!if_present(source_.stat(directory)) && is_live(table)) {
                broken(str_cat("its directory is missing; as root, run `sandstore fs mkdir -p ", directory, "`"));
            }
        } else if (has_rows(table) && !bucket_row(table) && has_rows(table)) {
            broken(str_cat("its settings are missing, but table ", table,
                           " has objects; run `sandstore s3 reattach s3://", bucket_of(table),
                           "`, or restore the bucket from a backup"));
        }
        check_blobs(table);
    }

    // The files are listed before the rows are read, so each one that still exists afterwards must have had a row.
    void check_blobs(const std::string& table) {
        BlobLedger ledger(options_.blobs_in_memory_max);
        for (std::string after;;) {
            const std::optional<pb::QueryResult> page = if_present(source_.list(blob_directory(table), after));
            if (!page) break;
            for (const pb::DirectoryEntry& entry : page->entries())
                ledger.add_file(after = entry.name(), entry.attributes().size());
            if (!page->more()) break;
        }
        ScratchStore torn(ScratchOptions{.needs_disk = true});
        const auto note_row = [&](const pb::TableRow& row) {
            const RowContent content = content_of(row);
            report_.objects += content.is_object;
            for (const BlobUse& use : content.blobs) {
                ledger.add_use(use);
                if (!use.row.empty() && is_damaged(table, use)) ledger.add_suspect(use);
            }
        };
        scan(table, note_row, &torn);
        ledger.match();
        std::string reported_row;  // One finding for an object with many missing parts.
        ledger.for_each_suspect([&](const BlobUse& use) {
            if (use.row != reported_row && check_use(table, use)) reported_row = use.row;
        });
        if (ledger.has_unnamed()) check_unnamed(table, torn, &ledger);
    }

    void check_unnamed(const std::string& table, const ScratchStore& torn, BlobLedger* ledger) {
        const auto note_row = [ledger](const pb::TableRow& row) {
            for (const BlobUse& use : content_of(row).blobs) ledger->add_use(use);
        };
        torn.for_each([&](const std::string& home, const std::string&) {
            for (int reads = 0; reads < kRereadsOfTornKeys; ++reads) {
                if (scan_key(table, home, if_present(source_.read_rows(table, rows_of_key(home))), note_row)) break;
            }
            return true;
        });
        const std::optional<pb::Bucket> bucket = bucket_row(table);
        if (bucket && bucket->deleted()) return;  // Its table is removed before its files.
        ledger->for_each_unnamed([&](const std::string& name) {
            std::string path = str_cat(blob_directory(table), "/", name);
            if (!if_present(source_.stat(path))) return;
            add({.fault = ObjectFault::kNoObject, .bucket = bucket_of(table), .path = std::move(path)});
        });
    }

    bool is_damaged(const std::string& table, const BlobUse& use) const {
        return !options_.damaged_files.empty() &&
               options_.damaged_files.contains(str_cat(blob_directory(table), "/", use.name));
    }

    // A blob is complete before a row needs it, and is never needed again once it has become garbage. So if a row
    // needs it both before and after it is found missing, it is lost. Returns whether a finding was added.
    bool check_use(const std::string& table, const BlobUse& use) {
        std::string path = str_cat(blob_directory(table), "/", use.name);
        const std::optional<pb::Attributes> file = if_present(source_.stat(path));
        const bool is_whole = file && file->size() >= use.size;
        if (is_whole && !is_damaged(table, use)) return false;
        // Since the scan, an upload may have been completed, and a version superseded or become current again.
        const std::string home(home_of(use.row));
        const std::string other = use.row == home ? row_of(home, RowKind::kVersion, use.sequence) : home;
        for (const std::string& row : {use.row, other}) {
            const std::optional<pb::RowsRead> again = if_present(source_.read_rows(table, Table::only(row)));
            if (!again || again->rows().empty()) continue;
            const RowContent content = content_of(again->rows(0));
            if (std::ranges::count(content.blobs, use.name, &BlobUse::name) == 0) continue;
            add({.fault = is_whole ? ObjectFault::kDamagedContent : ObjectFault::kNoContent,
                 .bucket = bucket_of(table),
                 .key = object_key_of(row),
                 .version = content.version,
                 .upload = content.upload,
                 .path = std::move(path)});
            return true;
        }
        return false;
    }

    ObjectSource& source_;
    const ObjectCheckOptions& options_;
    ObjectReport report_;
};

}  // namespace

std::unique_ptr<ObjectSource> objects_of_cluster(ClientOptions options) {
    return std::make_unique<ClusterObjects>(std::move(options));
}

ObjectReport check_objects(ObjectSource& source, const ObjectCheckOptions& options) {
    return ObjectCheck(source, options).run();
}

std::string_view name_of(ObjectFault fault) {
    switch (fault) {
        case ObjectFault::kNoContent:
            return "without_content";
        case ObjectFault::kDamagedContent:
            return "damaged_content";
        case ObjectFault::kNoObject:
            return "unreferenced_content";
        case ObjectFault::kBrokenBucket:
            break;
    }
    return "broken_bucket";
}

std::string sentence_of(const ObjectFinding& finding) {
    if (finding.fault == ObjectFault::kBrokenBucket)
        return one_line(str_cat("s3://", finding.bucket, ": ", finding.detail));
    if (finding.fault == ObjectFault::kNoObject) {
        return one_line(str_cat(finding.path, ": content that no object of bucket ", finding.bucket, " refers to"));
    }
    std::string text = str_cat("s3://", finding.bucket, "/", finding.key);
    if (!finding.upload.empty()) str_append(&text, " (upload ", finding.upload, ")");
    if (!finding.version.empty() && finding.version != "null") str_append(&text, " (version ", finding.version, ")");
    const std::string_view what = finding.fault == ObjectFault::kNoContent ? "missing or incomplete" : "damaged";
    return one_line(str_cat(text, ": the object's content is ", what, " (", finding.path, ")"));
}

std::vector<std::string> advice_for(const ObjectReport& report) {
    std::vector<std::string> advice;
    if (report.counts.contains(ObjectFault::kNoContent) || report.counts.contains(ObjectFault::kDamagedContent)) {
        advice.emplace_back(
            "Objects without intact content cannot be read. Restore them from a backup, upload them again, or delete "
            "them (`sandstore s3 rm`). Delete a listed version by its id, and abort a listed upload.");
    }
    if (report.counts.contains(ObjectFault::kNoObject)) {
        advice.emplace_back(
            "Unreferenced content may be the only copy of an object whose row was lost, and is never deleted "
            "automatically. Save it with `sandstore fs get PATH`, then remove it with `sandstore fs rm "
            "--destroy-objects PATH`.");
    }
    return advice;
}

}  // namespace sandstore
