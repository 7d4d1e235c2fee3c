// What the search phases need to know about nested fields and nested queries.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/query/query.h"

namespace sandstore::search {

struct Field;

// The nested field at `path`. Throws query_shard_exception (400) if there is none.
const Field& require_nested_field(std::string_view path, const QueryContext& context);

// Matches the objects of the nested field at `path` that match `query`, with its scores. It runs on the reader of the
// field's level.
QueryPtr nested_objects_query(const std::string& path, QueryPtr query);

// The parts of a nested query.
struct NestedClause {
    std::string path;
    QueryPtr query;
    Json inner_hits;  // Null: none.
};
// The outermost nested queries in `query`, except negated ones. They live as long as it does.
std::vector<const NestedClause*> nested_clauses(const Query& query);

}  // namespace sandstore::search
