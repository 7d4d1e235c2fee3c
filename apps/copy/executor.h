// Carries out a plan in bounded batches. It looks at each file again before it deletes it.
#pragma once

#include "apps/copy/planner.h"

namespace sandstore {

// Reports each step, and in a dry run changes nothing. Throws std::runtime_error after a signal or an outage.
void execute_plan(const CopyJob& job, CopyPlan& plan, CopyReport& report);

}  // namespace sandstore
