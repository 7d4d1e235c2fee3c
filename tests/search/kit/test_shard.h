// A shard in memory, built from JSON documents, for tests of queries, aggregations and the search phases.
//
//     TestShard shard(R"({"properties": {"title": {"type": "text"}}})");
//     shard.put("1", R"({"title": "quick fox"})");
//     shard.end_segment();
//     shard.put("2", R"({"title": "lazy dog", "stars": 3})");
//     Weight weight(shard.parse(R"({"match": {"title": "fox"}})"), *shard.reader(), Scoring::kAll, &shard.budget);
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "search/mapping/mapping.h"
#include "search/query/query.h"
#include "search/store/shard_store.h"
#include "tests/search/kit/memory_file_system.h"

namespace sandstore::search {

class TestShard {
 public:
    // `mappings` and `analysis` are the JSON of an index's "mappings" and of its setting index.analysis. Segments are
    // never merged, so deleted documents keep counting in scores unless their whole segment is deleted.
    explicit TestShard(std::string_view mappings = "{}", std::string_view analysis = "null",
                       const StoreOptions& options = StoreOptions::tiny())
        : mapping_(Mapping::make(Json::parse(mappings), AnalyzerSet::make(Json::parse(analysis)))),
          store_(files_, cache_, "index", without_merges(options)) {}

    // Adds or replaces a document, and maps its new fields. Throws if the mapping refuses it.
    void put(std::string_view id, std::string_view source, std::string_view routing = {}) {
        const Json json = Json::parse(source);
        for (Json new_fields; !mapping_->check(json, &new_fields, id); new_fields = Json()) {
            mapping_ = mapping_->with_new_fields(new_fields);
        }
        mapping_->index(json, &indexed_, routing);
        const int64_t version = store_.lookup(id).value_or(DocumentVersion{}).version + 1;
        store_.put({std::string(id), std::string(routing), version, next_seq_no_++, std::string(source)}, indexed_);
    }
    bool remove(std::string_view id) { return store_.remove(id); }
    void end_segment() { store_.refresh(); }  // Later documents go to a new segment.

    // A view of all writes so far. It lives at least until the first call after another write.
    std::shared_ptr<const ShardReader> reader() {
        store_.refresh();
        return reader_ = store_.reader();
    }
    const std::shared_ptr<const Mapping>& mapping() const { return mapping_; }
    ShardStore& store() { return store_; }

    // Valid until put() maps a new field.
    QueryContext context() {
        QueryContext context;
        context.mapping = mapping_.get();
        context.budget = &budget;
        context.index_name = name;
        context.now_ms = now_ms;
        return context;
    }
    QueryPtr parse(std::string_view query) { return parse_query(Json::parse(query), context()); }

    Budget budget;
    std::string name = "test";
    int64_t now_ms = 1'735'689'600'000;  // 2025-01-01T00:00:00Z

 private:
    static StoreOptions without_merges(StoreOptions options) {
        options.memory_merge_factor = 1 << 16;
        options.memory_merged_bytes_max = 0;
        return options;
    }

    MemoryFileSystem files_;
    BlockCache cache_{uint64_t{8} << 20};
    std::shared_ptr<const Mapping> mapping_;
    ShardStore store_;
    IndexedDocument indexed_;
    int64_t next_seq_no_ = 0;
    std::shared_ptr<const ShardReader> reader_;
};

}  // namespace sandstore::search
