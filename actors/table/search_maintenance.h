// How Sandstore's maintenance commands tell their changes of search's tables from those of a key-value client.
#pragma once

#include <string_view>

namespace sandstore {

// The Mutation.filler of `backup restore`, `fsck` and `cluster recover-tables`. A client's change of the catalog, or of
// the set of shard tables, is refused without it. It prevents accidents and grants nothing: with authentication, such
// changes are for administrators only.
inline constexpr std::string_view kSearchMaintenanceMark = "search maintenance";

}  // namespace sandstore
