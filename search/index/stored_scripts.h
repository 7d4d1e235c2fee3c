// Stored scripts, which are records of the Metadata (records.h). Shards never see them: the coordinating node replaces
// each "id" in a request by the source. Functions throw Error.
#pragma once

#include <string>

#include "search/index/metadata.h"

namespace sandstore::search {

// `script` is {"lang": "painless", "source": ...}. Replaces a script of the same id. Throws 400, also for too many.
void put_stored_script(Metadata* metadata, const std::string& id, const Json& script);
const Json& stored_script(const Metadata& metadata, std::string_view id);  // A null value if there is none.
Json all_stored_scripts(const Metadata& metadata);                         // An object, by id.
bool has_stored_scripts(const Metadata& metadata);

// `script` is the "script" of a request. Throws 400 if its id is unknown. Returns false if it has no id.
bool resolve_stored_script(const Metadata& metadata, Json* script);
// The same for all scripts in the body of a search. Also throws 400 if their sources are too long together.
void resolve_stored_scripts(const Metadata& metadata, Json* body);
bool has_scripts(const Json& body);

}  // namespace sandstore::search
