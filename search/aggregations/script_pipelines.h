// The pipelines bucket_script, bucket_selector, moving_fn and moving_avg. Functions throw Error.
#pragma once

#include "search/aggregations/result.h"

namespace sandstore::search::aggs {

// Reads the whole body of one of these, and checks it.
void read_script_pipeline(const Json& body, Spec* spec);
// As run_parent_pipeline().
void run_script_pipeline(size_t position, Result* parent, const Reduction& reduction);

}  // namespace sandstore::search::aggs
