#include "services/search/files/index_view.h"

#include <algorithm>

#include "runtime/hex.h"
#include "services/search/files/permission_filter.h"
#include "services/search/indexer/mailbox_messages.h"
#include "services/search/indexer/source_document.h"
#include "services/search/search_runner.h"
#include "services/search/semantic/passage_document.h"

namespace sandstore::search {
namespace {

constexpr size_t kFileChecksAtOnce = 64;
constexpr size_t kDeniedKeysMax = 50'000;   // A `terms` query has at most 65,536.
constexpr size_t kDeniedPrefixesMax = 256;  // Each is a clause.
constexpr size_t kPreviewSnippetBytes = 400;
constexpr size_t kPreviewSnippets = 20;
constexpr size_t kPreviewStartBytes = 16 << 10;

constexpr std::string_view kUnfinishedFilesQuery = R"({"bool": {"should": [
    {"bool": {"must_not": {"term": {"content_status": "text"}}}},
    {"terms": {"passages_status": ["pending", "truncated", "partial", "withheld"]}}]}})";
constexpr std::string_view kSnippetOptions = R"({"fragment_size": 120, "number_of_fragments": 3, "order": "score",
    "options": {"excerpts": true}, "fields": {"content": {}, "content.parts": {}, "tags.text": {}}})";

std::string column_of_hit(const Json& hit, std::string_view field) {
    const std::vector<Json>& values = hit.get("fields").get(field).items();
    return values.empty() ? "" : values[0].text();
}

FoundFile file_of_hit(Json hit) {
    FoundFile file = {from_hex(column_of_hit(hit, kSyncKeyField)).value_or(""),
                      column_of_hit(hit, kSyncStampField),
                      hit.get("_score").as_double("_score"),
                      {},
                      facts_in(hit.get("fields").get(kSyncStampField))};
    file.hit = std::move(hit);
    return file;
}

UnreadReasons reasons_of(const FoundFile& file) {
    const std::string status = column_of_hit(file.hit, kContentStatusField);
    if (status == "text") return {};
    UnreadReasons reasons = listed_reasons(file.facts);
    // A list of reasons does not replace these two.
    if (reasons.empty() || status == "unparsable" || status == kUnreadableStatus) reasons.insert(status);
    return reasons;
}

// Moves the headers of a message from the hit's `metadata` to `message`.
void name_message(FoundFile* file) {
    const Json metadata = file->hit.get("_source").get("metadata");
    file->hit["_source"].erase("metadata");
    if (!is_message_key(file->key)) return;
    Json& message = file->hit.add("message", Json::object({{"id", message_id_of(file->key)}}));
    for (const Json& pair : metadata.items()) {
        const size_t end = pair.text().find('=');
        message.add(pair.text().substr(0, end), pair.text().substr(end + 1));
    }
}

template <typename Keys>
Json keys_query(const Keys& keys) {
    Json terms = Json::array();
    for (const std::string& key : keys) terms.push(to_hex(key));
    return field_query("terms", kSyncKeyField, std::move(terms));
}

Json filtered(Json query, Json filter) {
    Json both = field_query("bool", "must", std::move(query));
    both["bool"].add("filter", std::move(filter));
    return both;
}

Json columns_request(Json query, size_t size) {
    Json body = Json::object({{"size", size}, {"_source", false}, {"track_total_hits", true}});
    body.add("docvalue_fields",
             Json::array({kSyncKeyField, kSyncStampField, kContentStatusField, kPassagesStatusField}));
    body.add("query", std::move(query));
    return body;
}

}  // namespace

IndexView::IndexView(Call& call, const FileRequest& request, const ResolvedIndex& resolved)
    : index(resolved.index),
      source(source_of(*index).value()),
      call_(call),
      request_(request),
      filters_(request.filters_for(source)) {
    if (!is_outside_path() && !resolved.filter.is_null()) filters_.push(resolved.filter);
}

std::string IndexView::place_of(const std::string& key) const {
    return str_cat(source.bucket, "/", path_of_key(source, key), kKeySeparator, message_id_of(key));
}

// --- Permissions

Task<> IndexView::check_permissions() {
    const uint64_t now_us = call_.shared.router.now_us();
    if (is_restricted_ || now_us < checked_until_us_) co_return;
    if (checked_until_us_ == 0) record = co_await read_source_record(call_.shared.router, index->uuid);
    const pb::Status whole = co_await call_.shared.sources->check(call_.guest(), source, index->uuid);
    checked_until_us_ = now_us + kSourceCheckValidUs;
    is_restricted_ = whole.code() != pb::STATUS_OK;
    if (!is_restricted_) co_return;
    permissions_ = co_await call_.shared.sources->check_each_file(call_.guest(), source, record.listed_position);
    if (permissions_) readable_query_ = readable_files_query(permissions_->areas);
}

Json IndexView::filter() const {
    Json filter = field_query("bool", "filter", filters_);
    if (!permissions_) return filter;
    filter["bool"]["filter"].push(readable_query_);
    if (!denied_keys_.empty()) filter["bool"]["must_not"].push(keys_query(denied_keys_));
    for (const std::string& prefix : denied_prefixes_) filter["bool"]["must_not"].push(key_prefix_query(prefix));
    return filter;
}

// A message keeps the stamp that its mailbox had when it was indexed. The mailbox's own document has a later one.
Task<> IndexView::learn_mailboxes(const std::vector<FoundFile>& files) {
    std::set<std::string> keys;
    for (const FoundFile& file : files) {
        const std::string key(file_key_of(file.key));
        if (is_message_key(file.key) && current_mailboxes_.emplace(key, false).second) keys.insert(key);
    }
    if (keys.empty()) co_return;
    Json response = co_await search(columns_request(field_query("bool", "filter", keys_query(keys)), keys.size()));
    for (Json& hit : response["hits"]["hits"].items()) {
        const FoundFile mailbox = file_of_hit(std::move(hit));
        const std::string stamp = fact_value(mailbox.facts, kVerifiedFactStart);
        const std::string closed = co_await permissions_->closed_prefix(mailbox.key);
        if (closed.empty() && !stamp.empty())
            current_mailboxes_[mailbox.key] = co_await permissions_->may_read(mailbox.key, stamp);
    }
}

// Returns the first `count` hits that the user may read. If `is_final`, the source has been asked about each.
Task<std::vector<FoundFile>> IndexView::readable_in(Json response, size_t count, bool is_final) {
    std::vector<FoundFile> readable;
    std::vector<Json>& hits = response["hits"]["hits"].items();
    if (permissions_ && !is_final && !hits.empty()) co_await permissions_->catch_up();
    for (size_t next = 0; next < hits.size() && readable.size() < count && !is_hidden();) {
        std::vector<FoundFile> files;
        for (const size_t end = std::min(hits.size(), next + kFileChecksAtOnce); next < end; ++next)
            files.push_back(file_of_hit(std::move(hits[next])));
        if (is_restricted_) co_await learn_mailboxes(files);
        std::map<size_t, Task<bool>> checks;  // By the position in `files`, as is the next.
        std::set<size_t> closed_files;
        for (size_t at = 0; is_restricted_ && at < files.size(); ++at) {
            const FoundFile& file = files[at];
            const std::string key(file_key_of(file.key));
            const bool is_known = key != file.key
                                      ? current_mailboxes_.at(key)
                                      : !is_final && permissions_->is_known_readable(key, file.stamp, file.facts);
            if (is_known || allowed_.contains({file.key, file.stamp})) continue;
            const std::string closed = co_await permissions_->closed_prefix(key);
            if (!closed.empty() && denied_prefixes_.size() < kDeniedPrefixesMax) denied_prefixes_.insert(closed);
            if (denied_prefixes_.contains(closed)) {
                closed_files.insert(at);
            } else {
                checks.emplace(at, permissions_->may_read(key, file.stamp));
            }
        }
        for (size_t at = 0; at < files.size(); ++at) {
            bool is_allowed = !closed_files.contains(at);
            if (checks.contains(at)) {
                is_allowed = co_await checks.at(at);
                if (!is_allowed) denied_keys_.insert(files[at].key);
                if (is_allowed) allowed_.emplace(files[at].key, files[at].stamp);
            }
            if (is_allowed && readable.size() < count) readable.push_back(std::move(files[at]));
        }
        if (next < hits.size()) co_await call_.shared.router.sleep(0);
    }
    co_return readable;
}

// --- Searching

// The response may have files that the user may not read. It is null if there is nothing to search.
Task<Json> IndexView::search(Json body) {
    if (is_hidden() || !index->is_open()) co_return Json();
    index->check_access(IndexDefinition::Access::kRead);
    std::vector<ChosenShard> shards;
    std::vector<SearchTarget> targets;
    for (uint32_t shard = 0; shard < index->settings().shards; ++shard) {
        targets.push_back({{index->name, index->uuid, shard, ""}});
        shards.push_back({.target = targets.back(), .index = index, .checks_source = false});
    }
    SearchOptions options = search_options(call_, SearchParameters({}));
    options.allows_partial_results = request_.allows_partial_results;
    options.uses_fixed_statistics = has_fixed_scores;
    std::optional<Coordinator> coordinator;
    const std::function<void()> plan = [&] {
        coordinator.emplace(CheckedSearch(std::move(body), options), std::move(targets), options);
    };
    co_await run_search_work(call_, true, plan);
    std::string text;
    try {
        text = co_await run_rounds(call_, &coordinator.value(), shards);
    } catch (const Error& error) {
        if (error.status != 503 || !request_.allows_partial_results) throw;
        is_incomplete_ = true;
        co_return Json();
    }
    call_.hold(text.size());
    Json response;
    const std::function<void()> parse = [&] { response = Json::parse(text); };
    co_await call_.compute(text.size(), parse);
    if (response.get("_shards").get("failed") != 0) is_incomplete_ = true;
    call_.authorize(Permission::kRead, index->name);
    co_await check_permissions();  // A private file may have been indexed while the shards worked.
    co_return response;
}

// The query is repeated without the files that were denied, so that they displace no others and change no count.
Task<FoundFiles> IndexView::find_readable(const QueryMaker& make_query, size_t count) {
    FoundFiles found;
    for (size_t size = count;; size = std::min(4 * size, kFileHitsWindow)) {
        Json response = co_await search(columns_request(make_query(filter(), size), size));
        if (response.is_null()) co_return found;
        const bool is_all = response.get("hits").get("hits").items().size() < size;
        const auto total = static_cast<size_t>(response.get("hits").get("total").get("value").as_int64("total"));
        found.best = co_await readable_in(std::move(response), count, false);
        found.total = is_restricted_ ? found.best.size() : total;
        found.is_total_exact = !is_restricted_ || found.best.size() < count;
        if (is_all || found.best.size() == count) co_return found;
        if (denied_keys_.size() >= kDeniedKeysMax) break;
    }
    is_incomplete_ = true;
    found.is_total_exact = false;
    co_return found;
}

Task<FoundFiles> IndexView::find(Json query, size_t count) {
    const QueryMaker make = [&query](Json filter, size_t /*size*/) { return filtered(query, std::move(filter)); };
    co_return co_await find_readable(make, count);
}

Json IndexView::nearest_query(Json filter, size_t count) const {
    Json knn = Json::object({{"vector", vector}, {"k", count}});
    knn.add("filter", std::move(filter));
    Json query = field_query("nested", "query", field_query("knn", "passages.vector", std::move(knn)));
    query["nested"].add("path", kPassagesField);
    query["nested"].add("score_mode", "max");
    return query;
}

Task<FoundFiles> IndexView::find_nearest(size_t count) {
    const QueryMaker make = std::bind_front(&IndexView::nearest_query, this);
    co_return co_await find_readable(make, count);
}

Task<> IndexView::count_statuses(bool shares_files, FileCounts* counts) {
    const auto add = [this, counts](std::string_view field, const std::string& status, int64_t files,
                                    const std::string& path = "") {
        const bool is_content = field == kContentStatusField;
        if (is_content ? status == "text" : vector.is_null() || status.empty() || status == "complete") return;
        if (path.empty() || counts->counted.insert(str_cat(field, " ", path)).second)
            (is_content ? counts->unread : counts->unembedded)[status] += files;
    };
    const std::vector<std::string_view> fields = {kContentStatusField, kPassagesStatusField};
    Json response;
    if (!is_restricted_ && !shares_files) {
        Json body = columns_request(filtered(Json::parse(kUnfinishedFilesQuery), filter()), 0);
        for (const std::string_view field : fields)
            body["aggs"][field]["terms"] = Json::object({{"field", field}, {"size", 32}});
        Json& unlisted = body["aggs"]["unlisted"];
        unlisted["filter"]["bool"]["should"] =
            Json::array({field_query("bool", "must_not", fact_query(kReasonsFact)),
                         field_query("terms", kContentStatusField, Json::array({"unparsable", kUnreadableStatus}))});
        unlisted["aggs"]["statuses"]["terms"] = Json::object({{"field", kContentStatusField}, {"size", 32}});
        for (const char* reason : kListedUnreadReasons)
            body["aggs"]["listed"]["filters"]["filters"].add(reason, fact_query(reason_fact(reason)));
        response = co_await search(std::move(body));
    }
    if (!is_restricted_ && !shares_files) {  // The search has checked it again.
        for (const std::string_view field : fields) {
            for (const Json& bucket : response.get("aggregations").get(field).get("buckets").items())
                add(field, bucket.get("key").text(), bucket.get("doc_count").as_int64("doc_count"));
        }
        const Json& totals = response.get("aggregations");
        for (const Json& bucket : totals.get("unlisted").get("statuses").get("buckets").items()) {
            if (bucket.get("key") != "text")
                counts->reasons[bucket.get("key").text()] += bucket.get("doc_count").as_int64("doc_count");
        }
        for (const auto& [reason, bucket] : totals.get("listed").get("buckets").members()) {
            if (bucket.get("doc_count") != 0) counts->reasons[reason] += bucket.get("doc_count").as_int64("doc_count");
        }
        co_return;
    }
    const FoundFiles found = co_await find(Json::parse(kUnfinishedFilesQuery), kRankedFilesMin);
    if (!found.is_total_exact || found.total > found.best.size()) counts->are_exact = false;
    for (const FoundFile& file : found.best) {
        const std::string path = place_of(file.key);
        if (counts->counted.insert(path).second) {
            for (const std::string& reason : reasons_of(file)) ++counts->reasons[reason];
        }
        for (const std::string_view field : fields) add(field, column_of_hit(file.hit, field), 1, path);
    }
}

Task<std::vector<FoundFile>> IndexView::fetch(std::vector<std::string> keys, Json highlighted) {
    Json filters = filters_;  // A file may have changed since it was ranked.
    filters.push(keys_query(keys));
    Json body = columns_request(field_query("bool", "filter", std::move(filters)), keys.size());
    body["_source"] = Json::array({"type", "bucket", "path", "path_encoded", "size", "modified", "metadata"});
    if (request_.lists_unread) body["_source"].push(kContentStatusField);
    if (request_.has_snippets && !vector.is_null()) {
        Json& nearest = body["query"]["bool"].add("should", nearest_query(keys_query(keys), keys.size()));
        nearest["nested"]["inner_hits"] =
            Json::parse(R"({"size": 1, "_source": ["passages.start", "passages.end", "passages.text"]})");
    }
    if (request_.has_snippets && !highlighted.is_null()) {
        Json& highlight = body.add("highlight", Json::parse(kSnippetOptions));
        highlight.add("highlight_query", std::move(highlighted));
        if (request_.is_preview) {
            highlight["fragment_size"] = kPreviewSnippetBytes;
            highlight["number_of_fragments"] = kPreviewSnippets;
            highlight.erase("order");
            highlight["fields"]["content"].add("no_match_size", kPreviewStartBytes);
        }
        if (request_.marks.empty()) {
            highlight.add("encoder", "html");
        } else {
            highlight["pre_tags"].push(request_.marks[0]);
            highlight["post_tags"].push(request_.marks[1]);
        }
    }
    Json response = co_await search(std::move(body));
    std::vector<FoundFile> files = co_await readable_in(std::move(response), keys.size(), true);
    if (request_.lists_unread) std::erase_if(files, [](const FoundFile& file) { return reasons_of(file).empty(); });
    for (FoundFile& file : files) {
        const auto& best = file.hit.get("inner_hits").get(kPassagesField).get("hits").get("hits").items();
        if (!best.empty()) file.hit.add("passage", best[0].get("_source"));
        name_message(&file);
        for (const std::string& reason : reasons_of(file)) file.hit["unread_reasons"].push(reason);
        file.hit.erase("inner_hits");
        file.hit.erase("fields");
    }
    co_return files;
}

}  // namespace sandstore::search
