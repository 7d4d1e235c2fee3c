// Ranks the files of several indices. A file that is in more than one is ranked once.
#pragma once

#include <list>

#include "services/search/files/index_view.h"

namespace sandstore::search {

struct RankedFile {
    IndexView* view = nullptr;
    std::string key;
    double score = 0;
    bool is_exact = true;
    size_t snippet_query = 0;  // A position in Ranking::snippet_queries.
};

struct Ranking {
    std::vector<RankedFile> files;      // The best one first.
    std::vector<Json> snippet_queries;  // A null one gives no snippets.
    size_t total = 0;
    bool is_total_exact = true;
};

// Both rank at least the best `count` files. This one finds those that match the query, and after them, as
// similar ones, those that match `wider` unless that is null.
Task<Ranking> rank_by_query(Call& call, std::list<IndexView>* views, Json query, Json wider, size_t count);
// The files with all words come first, then those with all identifiers, those with other forms of all
// words, and then those that are only close in meaning.
Task<Ranking> rank_by_meaning(Call& call, std::list<IndexView>* views, std::string text, size_t count);

// Runs `step` for all views concurrently.
Task<> for_each_view(std::list<IndexView>* views, const std::function<Task<>(IndexView&)>& step);

}  // namespace sandstore::search
