// The keys of Metadata::records, and the rules that apply when an index becomes visible.
//
//   policy/ID        {"policy", "version", "seq_no", "caller"}: a lifecycle policy, and its author
//   repository/NAME  {"type", "settings"}: a snapshot repository
//   script/ID        {"lang", "source"}: a stored script
//   search_pipeline/ID  the definition, as it was given
//   index/UUID       {"rolled_over_ms", "managed"}, both optional. It is removed with its index.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/index/metadata.h"

namespace sandstore::search {

inline constexpr std::string_view kPolicyRecords = "policy/";
inline constexpr std::string_view kRepositoryRecords = "repository/";
inline constexpr std::string_view kScriptRecords = "script/";
inline constexpr std::string_view kSearchPipelineRecords = "search_pipeline/";
inline constexpr std::string_view kIndexRecords = "index/";

// An index has this setting while it is being restored: "BACKUP_ID SOURCE_INDEX", or "snapshot TASK_ID".
inline constexpr const char* kRestoreSetting = "index.restore_in_progress";
// An index has this setting while it is being created by a rollover: the alias, and the UUID of its write index.
inline constexpr const char* kRolloverSetting = "index.rollover_in_progress";
inline constexpr std::string_view kRolloverOvertaken = "concurrent_modification_exception";  // 409

std::string index_record_key(const IndexDefinition& index);

// Returns the "managed" member of an index's record at the start of a policy. It has its own copy of the policy, so
// that an author cannot change what runs with the permissions of `caller`, who attached it.
Json start_of_policy(const Json& policy_record, Json caller, int64_t now_ms);

// A member of "managed", for an attached index whose name a user has given, without a wildcard, to attach the policy.
inline constexpr const char* kNamedByUser = "named";
// Whether an attached index has this policy only because release 584177c6 applied the policy's template to it.
bool was_adopted_by_template(const Json& managed, const IndexDefinition& index);

// Returns the index to which an alias writes, or null if it has none.
IndexPointer write_index_of(const Metadata& metadata, std::string_view alias);

// Adds a new index. In the same step, it moves the alias of a rollover to it, and attaches the policy whose
// ism_template matches, unless it is attached or being restored. Throws as check_can_add() does, and
// kRolloverOvertaken if the alias has another write index by now; `metadata` is then unchanged.
void add_created_index(Metadata* metadata, const IndexPointer& index, int64_t now_ms);

}  // namespace sandstore::search
