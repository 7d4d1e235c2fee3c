// Nested objects as hits: the `inner_hits` of nested queries, and the hits of top_hits inside a nested aggregation.
// The classes are for one thread, their constructors' arguments must outlive them, and every function throws Error.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "search/phases/file_passages.h"
#include "search/phases/shard_search.h"
#include "search/store/shard_reader.h"

namespace sandstore::search {

// Throws 400 if the `inner_hits` in a query are invalid or exceed a limit of the index.
void check_inner_hits(const Query& query, const IndexSettings& settings);

// The top-level document that was last parsed. A hit shares it with its inner hits, as neighboring objects do.
class ParsedRoot {
 public:
    // `reader` is that of the top level. For `skips_passages`, see file_passages.h. Valid until the next call.
    const ParsedDocument& load(const ShardReader& reader, const DocAddress& root, bool skips_passages, Budget* budget);

 private:
    DocAddress address_ = {UINT32_MAX, 0};
    std::shared_ptr<const ParsedDocument> parsed_;
};

// Finds the objects of one nested field in the sources of their documents.
class NestedSources {
 public:
    struct Object {
        StoredDocument document;  // Its top-level document, whose source has nothing but the object, at its full path.
        Json identity;            // The hit's `_nested`.
    };

    // `reader` is that of the field's level.
    NestedSources(const Field& nested, const ShardReader& reader, Budget* budget)
        : nested_(nested), reader_(reader), budget_(budget) {}

    Object read(const DocAddress& address, bool skips_passages, ParsedRoot* parsed);
    // The object within a source from read() that has been filtered.
    Json unwrap(const Json& source) const;

 private:
    const Field& nested_;
    const ShardReader& reader_;
    Budget* budget_;
};

// The `inner_hits` of the hits of one reader.
class InnerHitsFetcher {
 public:
    // Null unless one of the queries, which may be null, asks for inner hits.
    static std::unique_ptr<InnerHitsFetcher> make(const ShardSearch& search, std::span<const QueryPtr> queries,
                                                  const ShardReader& reader, Budget* budget, ParsedRoot* root);
    InnerHitsFetcher();
    ~InnerHitsFetcher();

    void select(std::span<const Hit> parents);
    Json render(size_t parent);  // For a position in the last call of select().

 private:
    class Definition;
    std::vector<std::unique_ptr<Definition>> definitions_;
};

}  // namespace sandstore::search
