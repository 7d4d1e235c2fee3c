// Explains the score of one document, in the shape and the wording of OpenSearch's `_explain`.
#pragma once

#include "search/query/matcher.h"

namespace sandstore::search::queries {

struct Explained {
    bool is_match = false;
    float score = 0;
    Json tree;
};

Explained explain_plan(const Plan& plan, DocId doc, Workspace* workspace);

}  // namespace sandstore::search::queries
