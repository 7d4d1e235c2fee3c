// One pass over one bucket: a job of the copy engine in which each entry is the whole history of a key.
#pragma once

#include <cstdint>

#include "apps/s3_import/history_copier.h"
#include "apps/s3_import/survey.h"

namespace sandstore::s3_import {

struct PassResult {
    Survey survey;
    HistoryCounts counts;
    bool has_failures = false;  // Each key that has failed was printed.
    uint64_t took_us = 0;
};

// The target must have begun a run. Progress goes to stderr. Throws std::runtime_error if the whole pass fails.
PassResult run_pass(const SurveyTerms& terms, const TargetBucket& target, bool allows_plaintext);

}  // namespace sandstore::s3_import
