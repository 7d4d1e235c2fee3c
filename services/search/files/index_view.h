// The part of one attached index that one file search may see: the files that pass its filters, and that its user may
// read now. Nothing else in this folder reads an index. Run one task at a time; they throw Error or cluster::Error.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "search/index/index_expression.h"
#include "services/search/core/call.h"
#include "services/search/files/file_request.h"
#include "services/search/indexer/document_facts.h"
#include "services/search/sources/file_permissions.h"

namespace sandstore::search {

// Counts are exact at least up to this number, and a search by meaning ranks so many files by each criterion.
inline constexpr size_t kRankedFilesMin = 100;

struct FoundFile {
    std::string key;
    std::string stamp;
    double score = 0;
    Json hit;
    DocumentFacts facts = {};
};

struct FoundFiles {
    std::vector<FoundFile> best;
    size_t total = 0;
    bool is_total_exact = true;  // Otherwise there may be more.
};

struct FileCounts {
    std::map<std::string, int64_t> unread;      // By content_status.
    std::map<std::string, int64_t> unembedded;  // By passages_status.
    std::map<std::string, int64_t> reasons;     // The unread files again, once for each of their reasons.
    bool are_exact = true;
    std::set<std::string> counted;  // Paths with their fields, if they were counted one by one.
};

class IndexView {
 public:
    // `call` and `request` must outlive this.
    IndexView(Call& call, const FileRequest& request, const ResolvedIndex& resolved);

    Task<> check_permissions();                                         // Call it first.
    bool is_hidden() const { return is_restricted_ && !permissions_; }  // The user may read nothing.
    bool is_restricted() const { return is_restricted_; }               // The user may not read everything.
    bool is_outside_path() const { return filters_.is_null(); }
    bool is_incomplete() const { return is_incomplete_; }  // A shard has failed, or too many files had to be checked.

    std::string place_of(const std::string& key) const;  // The same in every index that has this file or message.

    // These return the best `count` files, and read no stored document. A file may be shown only through fetch().
    Task<FoundFiles> find(Json query, size_t count);
    Task<FoundFiles> find_nearest(size_t count);
    Task<> count_statuses(bool shares_files, FileCounts* counts);  // Adds those that no other view has added.
    // Returns the files with whole hits: with snippets for `highlighted` unless that is null, and the nearest passage.
    Task<std::vector<FoundFile>> fetch(std::vector<std::string> keys, Json highlighted);

    const IndexPointer index;
    const AttachedSource source;
    SourceRecord record;            // As of the first check_permissions().
    Json vector;                    // Of the query. Null: the index is searched only by words.
    bool has_fixed_scores = false;  // No other file affects a file's score.

 private:
    using QueryMaker = std::function<Json(Json filter, size_t size)>;

    Task<FoundFiles> find_readable(const QueryMaker& make_query, size_t count);
    Json filter() const;
    Json nearest_query(Json filter, size_t count) const;
    Task<Json> search(Json body);
    Task<std::vector<FoundFile>> readable_in(Json response, size_t count, bool is_final);
    Task<> learn_mailboxes(const std::vector<FoundFile>& files);

    Call& call_;
    const FileRequest& request_;
    Json filters_;
    uint64_t checked_until_us_ = 0;
    bool is_restricted_ = false;
    bool is_incomplete_ = false;
    std::unique_ptr<FilePermissions> permissions_;
    Json readable_query_;
    std::set<std::pair<std::string, std::string>> allowed_;  // Keys with their stamps.
    std::set<std::string> denied_keys_;                      // Later queries leave these two out.
    std::set<std::string> denied_prefixes_;
    std::map<std::string, bool> current_mailboxes_;  // By key: whether the user may read all messages that it has.
};

}  // namespace sandstore::search
