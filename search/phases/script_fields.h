// The `script_fields` of hits. Functions throw Error.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "search/query/document_script.h"

namespace sandstore::search {

struct ScriptField {
    std::string name;
    ScriptPointer script;
    bool ignores_failure = false;
};

std::vector<ScriptField> parse_script_fields(const Json& json);

// For one thread. `fields`, `reader`, and the context's mapping and budget must outlive it.
class ScriptFieldReader {
 public:
    ScriptFieldReader(const std::vector<ScriptField>& fields, const QueryContext& context, const ShardReader& reader);

    void add_values(const DocAddress& address, Json* fields);  // `fields` is a hit's, and may be a null value.

 private:
    const std::vector<ScriptField>& fields_;
    const ShardReader& reader_;
    Budget* budget_;
    std::deque<IndexScript> scripts_;
    std::deque<DocumentScript> runners_;
};

}  // namespace sandstore::search
