// What the handlers of _snapshot share. A snapshot is self-contained: it shares no objects with other snapshots. Its
// manifest has the members that a GET shows, and in "contents" one object for each index, by name:
//
//   {"number", "shards", "parts", "bytes"}
//
// The functions throw Error.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "search/index/index_expression.h"
#include "services/search/snapshots/repository.h"
#include "services/search/tasks/task_manager.h"

namespace sandstore::search {

inline constexpr const char* kManifestKeys = "snapshots/";
// The members of a snapshot's "global" object that hold templates, in the order in which they can be restored.
struct SavedTemplates {
    const char* key;
    TemplateKind kind;
};
inline constexpr SavedTemplates kSavedTemplates[] = {{"component", TemplateKind::kComponent},
                                                     {"composable", TemplateKind::kComposable},
                                                     {"legacy", TemplateKind::kLegacy}};

// Returns null if there is none. A snapshot whose task has ended without finishing it has the state FAILED.
Task<Json> read_manifest(Call& call, Repository& repository, std::string name);
[[noreturn]] void snapshot_missing(const Repository& repository, std::string_view name);
std::string snapshot_data_key(const Json& manifest, std::string_view rest);
Json snapshot_info(Json manifest);  // As a GET shows it.

// The "indices" of a request's body as an expression, and its options. `known` lists the body's other members.
std::string snapshot_indices(const Json& body, std::string_view known, ResolveOptions* options);
bool snapshot_option(const Json& body, std::string_view name, bool otherwise);
// Runs the task, and responds with its result or, without wait_for_completion, as soon as it has started.
Task<> respond_to_snapshot_task(Call& call, TaskSpec spec);

Task<> create_snapshot(Call& call);        // snapshot_create.cc
Task<> restore_snapshot(Call& call);       // snapshot_restore.cc
std::span<const Route> snapshot_routes();  // snapshot_api.cc. They need a TaskManager.

}  // namespace sandstore::search
