#include "actors/raft/feature_level.h"

#include "runtime/features/latest.h"

#ifndef SANDSTORE_FEATURE_LEVEL
#define SANDSTORE_FEATURE_LEVEL feature::kLatest
#endif

namespace sandstore {

const uint32_t kFeatureLevel = SANDSTORE_FEATURE_LEVEL;

}  // namespace sandstore
