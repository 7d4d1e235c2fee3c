// Runs the script of an update, an update by query or a reindex on one document.
#pragma once

#include "search/script/script.h"

namespace sandstore::search {

// `context` is the script's `ctx`: an object with "_source", "op" and metadata. Returns it as the script has left it.
// With `keeps_order`, the objects of the source keep the order of their members; otherwise they get that of a HashMap.
// Throws script_exception, also if "_source" is no longer an object.
Json run_update_script(ScriptRunner* runner, const Json& context, bool keeps_order);

}  // namespace sandstore::search
