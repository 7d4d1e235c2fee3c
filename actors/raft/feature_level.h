// What the entries of a log may be. The level stands in the configuration (RaftConfiguration.feature_level), in the
// log itself, and is raised by an operator when all members know the next one (`sandstore cluster raise-features`):
// from then on entries may come that a program which knows less would not understand, or would carry out differently.
// Such a program stops at the configuration that says so, before any of those entries.
//
// runtime/features.h lists what each level permits. A configuration that names neither a level nor an incarnation is at
// level 0: the leader moves it to level 1 once every member runs a later release. With only an incarnation, it is at 1.
//
// A new cluster starts at the highest level that all its founders support (StartRaft.founded_level).
// Table groups follow the root group's level (actors/groups/group_host_levels.cc).
#pragma once

#include <cstdint>

#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kHostsLevel = feature::kHosts;
inline constexpr uint32_t kPagedStateLevel = feature::kPagedState;

// The highest that this program knows. A constant of its own file, so that a test can link a program of another one.
extern const uint32_t kFeatureLevel;

// What a number in a message means: programs and logs from before there were levels say nothing.
constexpr uint32_t feature_level_of(uint32_t said) {
    return said == 0 ? 1 : said;
}

// Returns true if a pb::RaftConfiguration of the root group is at level 0.
bool is_level_0(const auto& configuration) {
    return configuration.feature_level() == 0 && configuration.founding().empty() && !configuration.voters().empty();
}

}  // namespace sandstore
