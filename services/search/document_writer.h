// Carries out the writes of one request: finds or creates their indices, authorizes them, and sends them to their
// shards. Shards work in parallel, and each gets its writes in the order in which they were added.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/index_expression.h"
#include "services/search/core/call.h"
#include "services/search/document_write.h"

namespace sandstore::search {

// The functions that return no Task may run on a worker.
class DocumentWriter {
 public:
    // Reads the parameters refresh, timeout and wait_for_active_shards. Throws 400.
    explicit DocumentWriter(Call& call);

    // Throws now what would fail every write to this index or alias, before the body is read.
    Task<> check_target(std::string name);
    // Resolves names in `metadata`, so that a write fails if its index has been deleted or replaced since then.
    void use_metadata(MetadataPointer metadata) { metadata_ = std::move(metadata); }
    // Returns about how many bytes the write and its result take, apart from the document.
    size_t add(std::string_view name, DocumentWrite write);
    Task<> run();  // Writes fail one by one. It throws only if none was sent, or the connection is lost.

    size_t size() const { return entries_.size(); }
    size_t work_bytes() const;  // For Call::compute(), of work on all writes.
    void clear();

    // --- After run()
    const DocumentWrite& write(size_t number) const { return entries_[number].write; }
    const Error* error(size_t number) const;  // Null: it has succeeded.
    int status(size_t number) const;
    const std::string& index_name(size_t number) const;
    // Appends the members of a response, or of an item of a bulk response, without the braces.
    void append_result(size_t number, std::string* out) const;

 private:
    struct ShardBatch {
        IndexPointer index;
        uint32_t shard = 0;
        std::vector<WriteItem> items;
        size_t bytes = 0;
        ShardWriteOutcome outcome;
    };
    // An index or alias, as the request names it.
    struct Target {
        std::string name;  // After date math.
        bool may_create = false;
        DocumentTarget resolved;
        std::shared_ptr<const Error> error;
    };
    struct Entry {
        DocumentWrite write;
        Target* target = nullptr;
        const ShardBatch* batch = nullptr;  // Null if it has failed before it was sent.
        size_t position = 0;                // In the batch.
    };

    Task<> resolve(Target* target);
    void assign(Entry* entry, std::string_view id_prefix, uint32_t id_number);
    void insert_stored_script(std::string* update);
    Task<> send(ShardBatch* batch);
    Task<> await_active_shards(const ShardBatch& batch);
    Task<> guard(const IndexDefinition* index, bool is_retry);

    Call& call_;
    bool refreshes_ = false;
    bool is_refresh_forced_ = false;
    uint64_t timeout_us_ = 0;
    std::string active_shards_;  // Empty: the index's setting.
    MetadataPointer metadata_;
    // Once set, further new indices fail at once. Otherwise each would wait for the catalog's timeout in turn.
    std::shared_ptr<const Error> catalog_outage_;
    std::map<std::string, Target, std::less<>> targets_;
    std::deque<Entry> entries_;
    std::map<std::pair<std::string_view, uint32_t>, ShardBatch> batches_;  // By the index's UUID and the shard.
    size_t update_bytes_ = 0;
    size_t script_bytes_ = 0;  // Of the stored scripts that updates have received.
    size_t reply_bytes_ = 0;
};

}  // namespace sandstore::search
