// For reports of the root group, which knows an index only by its UUID.
#pragma once

#include <map>
#include <string>

#include "services/search/catalog/catalog_rows.h"

namespace sandstore::search {

// The names of all indices, including those that are being created.
inline std::map<std::string, std::string> names_by_uuid(const CatalogState& state) {
    std::map<std::string, std::string> names;
    for (const Metadata::Indices* indices : {&state.metadata.indices(), &state.creating}) {
        for (const auto& [name, index] : *indices) names[index->uuid] = name;
    }
    return names;
}

}  // namespace sandstore::search
