// Changes the catalog's rows by compare-and-swap, and retries when another node was faster. The changes of one node
// take turns, so only as many compete as there are nodes.
#pragma once

#include <functional>
#include <string>

#include "services/search/catalog/catalog_mirror.h"

namespace sandstore::search {

class CatalogWriter {
 public:
    using Edit = std::function<void(CatalogState* draft)>;  // As Catalog::Edit.

    CatalogWriter(cluster::Router& router, CatalogMirror& mirror) : router_(router), mirror_(mirror) {}

    // Returns a state that includes the change, and possibly later ones. Creates the table if it is missing. If `edit`
    // reads and changes only one index, name it in `only_index`: changes of others then do not force a retry.
    Task<CatalogPointer> commit(Edit edit, std::string only_index = "");

 private:
    Task<bool> swap_rows(const CatalogState& base, pb::ChangeRows request, IndexPointer only_index);

    cluster::Router& router_;
    CatalogMirror& mirror_;
    Mutex turns_;
};

}  // namespace sandstore::search
