#include "services/search/indexer/attached_index.h"

#include <map>

#include "runtime/hex.h"
#include "search/phases/coordinator.h"
#include "services/cluster/router.h"
#include "services/search/indexer/mailbox_messages.h"
#include "services/search/indexer/pending_documents.h"
#include "services/search/indexer/source_document.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

Json wrapped(std::string key, Json value) {
    Json object;
    object.add(std::move(key), std::move(value));
    return object;
}

Json tree_query(const std::string& key) {
    return wrapped("prefix", wrapped(kSyncKeyField, to_hex(key + kKeySeparator)));
}

Json messages_query(const std::string& mailbox, const char* fact) {
    const Json keys = wrapped("prefix", wrapped(kSyncKeyField, to_hex(message_key(mailbox, ""))));
    return wrapped("bool", wrapped("filter", Json::array({keys, fact_query(fact)})));
}

Json unreadable_query() {
    return wrapped("term", wrapped(kContentStatusField, kUnreadableStatus));
}

Json page_request(Json query, const std::string& after) {
    Json body = Json::parse(R"({"_source": false, "seq_no_primary_term": true, "track_total_hits": false})");
    body.add("size", AttachedIndex::kPageEntries);
    body.add("sort", kSyncKeyField);
    body.add("docvalue_fields", Json::array()).push(kSyncStampField);
    Json& filters = body["query"]["bool"]["filter"];
    filters.push(std::move(query));
    if (!after.empty()) filters.push(wrapped("range", wrapped(kSyncKeyField, wrapped("gt", to_hex(after)))));
    return body;
}

std::vector<IndexedEntry> entries_in(const Json& response) {
    const auto first_text = [](const Json& list) { return list.items().empty() ? "" : list.items()[0].text(); };
    std::vector<IndexedEntry> entries;
    for (const Json& hit : response.get("hits").get("hits").items()) {
        entries.push_back({from_hex(first_text(hit.get("sort"))).value_or(""),
                           first_text(hit.get("fields").get(kSyncStampField)), hit.get("_id").text(),
                           hit.get("_seq_no").as_int64("_seq_no")});
        for (const Json& value : hit.get("fields").get(kSyncStampField).items()) {
            if (value.text().starts_with('|') || value.text().starts_with("~~"))
                entries.back().facts.push_back(value.text());
        }
    }
    return entries;
}

WriteItem write_item_of(const AttachedSource& source, const DocumentChange& change, ContentOptions options) {
    if (change.extraction) options.extraction = &*change.extraction;
    options.mailbox_status = change.mailbox_status;
    options.facts = change.facts;
    WriteItem item;
    item.action = !change.item     ? WriteItem::Action::kDelete
                  : change.indexed ? WriteItem::Action::kIndex
                                   : WriteItem::Action::kCreate;
    item.id = change.indexed ? change.indexed->id : source_document_id(source, change.item->entry.key);
    if (change.indexed) {
        item.if_seq_no = change.indexed->seq_no;
        item.if_primary_term = kPrimaryTerm;
    }
    if (change.item) item.body = render_source_document(source, *change.item, options);
    return item;
}

}  // namespace

// --- Reading

Task<Json> AttachedIndex::search(Json body) {
    const IndexPointer index = index_;
    SearchOptions options;
    options.token = shared_.router.world().random(kSearchTokenBytes);
    options.now_ms = static_cast<int64_t>(shared_.router.wall_us() / 1000);
    options.allows_partial_results = false;
    std::vector<SearchTarget> targets(index->settings().shards);
    for (uint32_t shard = 0; shard < targets.size(); ++shard)
        targets[shard].address = {index->name, index->uuid, shard, ""};
    std::optional<Coordinator> coordinator;
    Json response;
    const auto advance = [&] {
        if (!coordinator) coordinator.emplace(CheckedSearch(std::move(body), options), std::move(targets), options);
        std::vector<size_t> round = coordinator->next_round();
        if (round.empty()) response = Json::parse(coordinator->finish(0));
        return round;
    };
    while (true) {
        const std::vector<size_t> round = co_await shared_.pool.run(advance);
        if (round.empty()) co_return response;
        std::vector<Task<ShardAnswer>> calls;
        for (const size_t at : round) {
            ShardCallOptions where;
            where.node = coordinator->address(at).node;
            calls.push_back(shared_.shards.call(index, coordinator->address(at).shard, ShardRequest::Kind::kSearch,
                                                coordinator->request(at), std::move(where)));
        }
        for (size_t at = 0; at < round.size(); ++at) {
            ShardAnswer answer = co_await calls[at];
            if (answer.error) throw Error(*answer.error);
            coordinator->on_reply(round[at], answer.node, std::move(answer.body));
        }
    }
}

Task<std::vector<IndexedEntry>> AttachedIndex::find(Json query, std::string after) {
    const Json response = co_await search(page_request(std::move(query), after));
    co_return entries_in(response);
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_files(Json query, const std::string& after) {
    Json files = wrapped("bool", wrapped("filter", std::move(query)));
    files["bool"].add("must_not", fact_query(kMessageFact));
    return find(std::move(files), after);
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_below(const std::string& below, const std::string& after) {
    return find_files(below.empty() ? wrapped("match_all", Json::object()) : tree_query(below), after);
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_keys(const std::vector<std::string>& keys, bool with_trees) {
    Json terms;
    Json choices;
    for (const std::string& key : keys) {
        terms.push(to_hex(key));
        if (with_trees) choices.push(tree_query(key));
    }
    choices.push(wrapped("terms", wrapped(kSyncKeyField, std::move(terms))));
    return find_files(wrapped("bool", wrapped("should", std::move(choices))), "");
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_inodes(const std::vector<uint64_t>& inodes,
                                                           const std::string& after) {
    Json terms;
    for (const uint64_t inode : inodes) terms.push(str_cat(inode));
    return find_files(wrapped("terms", wrapped(kSyncInodeField, std::move(terms))), after);
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_unreadable(const std::string& after) {
    return find(unreadable_query(), after);
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_pending(const std::string& after) {
    Json query = wrapped("bool", wrapped("filter", pending_query(extractors, splits_mailboxes)));
    if (extractors.ocr != nullptr) query["bool"].add("must_not", awaiting_ocr_query());
    return find(std::move(query), after);
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_messages(const std::vector<std::string>& keys) {
    Json terms = Json::array();
    for (const std::string& key : keys) terms.push(to_hex(key));
    return find(wrapped("terms", wrapped(kSyncKeyField, std::move(terms))), "");
}

Task<std::vector<IndexedEntry>> AttachedIndex::find_messages_of(const std::string& mailbox, const std::string& after) {
    return find(messages_query(mailbox, kMessageFact), after);
}

Task<std::optional<StoredDocument>> AttachedIndex::get(std::string id) {
    const uint32_t shard = index_->shard_of(id);
    std::vector<std::string> ids;
    ids.push_back(std::move(id));
    std::vector<std::optional<StoredDocument>> found = co_await shared_.shards.get(index_, shard, std::move(ids));
    co_return std::move(found[0]);
}

Task<bool> AttachedIndex::has_any(Json query) {
    Json body = Json::parse(R"({"size": 0, "track_total_hits": 1})");
    body.add("query", std::move(query));
    const Json found = co_await search(std::move(body));
    co_return found.get("hits").get("total").get("value").as_int64("total") > 0;
}

Task<bool> AttachedIndex::has_pending() {
    if (extractors.empty()) co_return false;
    co_return co_await has_any(pending_query(extractors, splits_mailboxes));
}

Task<bool> AttachedIndex::has_outdated_mailbox() {
    Json query = Json::parse(kUnreadFilesQuery);
    query["bool"].add("filter", fact_query(kMailboxFact));
    return has_any(std::move(query));
}

Task<int64_t> AttachedIndex::count_matches(Json query) {
    Json body = Json::parse(R"({"size": 0, "track_total_hits": true})");
    body.add("query", std::move(query));
    const Json found = co_await search(std::move(body));
    co_return found.get("hits").get("total").get("value").as_int64("total");
}

Task<int64_t> AttachedIndex::count_messages(const std::string& mailbox, const char* fact) {
    return count_matches(messages_query(mailbox, fact));
}

Task<> AttachedIndex::count(SourceRecord* record) {
    const int64_t documents = co_await count_matches(wrapped("match_all", Json::object()));
    const int64_t unread = co_await count_matches(Json::parse(kUnreadFilesQuery));
    record->unreadable = co_await count_matches(unreadable_query());
    record->documents = documents;
    record->unread = unread;
}

// --- Writing

Task<ShardWriteOutcome> AttachedIndex::send(uint32_t shard, std::vector<WriteItem> items) {
    ShardWriteOptions options;
    options.refresh = true;
    options.guard = guard_;
    return shared_.shards.write(index_, shard, std::move(items), std::move(options));
}

Task<std::optional<Error>> AttachedIndex::replace(std::string id, int64_t seq_no, std::string source) {
    const uint32_t shard = index_->shard_of(id);
    std::vector<WriteItem> items(1);
    items[0].id = std::move(id);
    items[0].if_seq_no = seq_no;
    items[0].if_primary_term = kPrimaryTerm;
    items[0].body = std::move(source);
    const ShardWriteOutcome outcome = co_await send(shard, std::move(items));
    if (outcome.error) throw Error(*outcome.error);
    co_return outcome.results[0].error;
}

Task<> AttachedIndex::remove_messages(std::string mailbox) {
    while (true) {
        const std::vector<IndexedEntry> page = co_await find_messages_of(mailbox, "");
        if (page.empty()) co_return;
        std::vector<DocumentChange> removals;
        for (const IndexedEntry& message : page) removals.emplace_back().indexed = message;
        co_await write_some(&removals, 0);
        if (!removals.empty()) fail(500, "exception", "a shard refuses to delete the messages of a mailbox");
    }
}

Task<> AttachedIndex::refresh() {
    for (uint32_t shard = 0; shard < index_->settings().shards; ++shard) {
        const ShardWriteOutcome outcome = co_await send(shard, std::vector<WriteItem>());
        if (outcome.error) throw Error(*outcome.error);
    }
}

// A node may lack the memory for all terms of a long text, and a user's analyzer may refuse some content, as with an
// immense term. Such a file is shortened until it is accepted, so that it does not block the others.
Task<> AttachedIndex::write(std::vector<DocumentChange> changes) {
    constexpr uint64_t kShortestTextBytes = 64 << 10;
    for (const DocumentChange& change : changes) {
        if (change.indexed && has_fact(change.indexed->facts, kMailboxFact) && change.mailbox_status == nullptr)
            co_await remove_messages(change.indexed->key);
    }
    for (uint64_t bytes = kIndexedBytesMax; bytes >= kShortestTextBytes && !changes.empty(); bytes /= 2)
        co_await write_some(&changes, bytes);
    if (!changes.empty()) co_await write_some(&changes, 0);
}

// Leaves in `changes` those that the shards have refused as invalid.
Task<> AttachedIndex::write_some(std::vector<DocumentChange>* changes, uint64_t text_bytes_max) {
    struct Batch {
        std::vector<WriteItem> items;
        std::vector<DocumentChange> changes;
    };
    const IndexPointer index = index_;
    std::map<uint32_t, Batch> batches;
    const auto render = [&] {
        const AttachedSource source = source_of(*index).value();
        for (DocumentChange& change : std::exchange(*changes, {})) {
            WriteItem item = write_item_of(source, change, {text_bytes_max, extractors});
            Batch& batch = batches[index->shard_of(item.id)];
            batch.items.push_back(std::move(item));
            batch.changes.push_back(std::move(change));
        }
        return true;
    };
    co_await shared_.pool.run(render);
    if (before_write) {
        std::vector<WriteItem*> items;
        for (auto& entry : batches) {
            for (WriteItem& item : entry.second.items) items.push_back(&item);
        }
        co_await before_write(std::move(items));
    }
    std::vector<Task<ShardWriteOutcome>> writes;
    writes.reserve(batches.size());
    for (auto& [shard, batch] : batches) writes.push_back(send(shard, std::move(batch.items)));
    size_t next = 0;
    for (auto& entry : batches) {
        const ShardWriteOutcome outcome = co_await writes[next];
        ++next;
        if (outcome.error) throw Error(*outcome.error);
        for (size_t at = 0; at < outcome.results.size(); ++at) {
            const std::optional<Error>& error = outcome.results[at].error;
            if (error && error->status != 400) throw Error(*error);
            if (error) changes->push_back(std::move(entry.second.changes[at]));
        }
    }
}

}  // namespace sandstore::search
