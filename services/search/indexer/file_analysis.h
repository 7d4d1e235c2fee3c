// The analyzers of an attached index.
#pragma once

#include "search/analysis/analyzer.h"
#include "search/base/json.h"

namespace sandstore::search {

// Adds to `settings`, which are flat and hold the user's own, the analyzers `file_name` and `word_parts`, and from
// analysis version 3 on a `default` one. If the user has set a part of an analyzer, the rest is that of version 2.
void add_file_analyzers(AnalysisVersion version, Json* settings);

// Adds the field `path.parts` and its analyzer to the body of a new index. It also splits names where the case changes,
// and between letters and digits.
void add_path_parts(Json* body);

}  // namespace sandstore::search
