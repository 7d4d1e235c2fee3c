// The behavior of a query of kind kExtension, which lives in files of its own. The query's clauses are planned like
// those of a bool query, and are in Plan::children.
#pragma once

#include <string>

#include "search/query/explain.h"

namespace sandstore::search::queries {

// Immutable, and safe to share between threads.
class Extension {
 public:
    virtual ~Extension() = default;

    // Called once for each shard. Returns true if the clauses are not to be planned in the usual way.
    virtual bool prepare(Planner* /*planner*/, Plan* /*plan*/) const { return false; }
    // As make_matcher() and explain_plan(). The default explanation has only the score and the description.
    virtual MatcherPtr match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const = 0;
    virtual Explained explain(const Plan& plan, DocId doc, Workspace* workspace) const;
    virtual std::string describe(const Query& query) const = 0;  // In Lucene's notation, without the boost.

    bool needs_scores = false;  // The scores of the clauses decide what matches, so they are computed in a filter too.
};

}  // namespace sandstore::search::queries
