// Carries out the gets of one request, with one stream of requests to each shard.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "search/phases/source_filter.h"
#include "services/search/core/call.h"

namespace sandstore::search {

struct DocumentRead {
    // What a response shows of the document.
    struct Selection {
        std::optional<SourceFilter> source;
        std::optional<std::vector<std::string>> stored_fields;  // With these, the source is shown only on request.
    };

    std::string index_name;  // An index or an alias; afterwards the concrete index, if there is one.
    std::string id;
    std::string routing;
    std::optional<int64_t> version;
    std::shared_ptr<const Selection> selection;  // Never null.

    // --- Results
    std::shared_ptr<const Error> error;
    IndexPointer index;
    std::optional<StoredDocument> document;
};

// Reads the parameters preference, realtime and refresh, and fills in the results. Reads fail one by one. Returns about
// the size of the results in bytes.
Task<size_t> read_documents(Call& call, std::vector<DocumentRead>* reads);

// The response for a read without an error. Takes the document's source, and may run on a worker. Throws 400 for a
// stored field that is an object.
Json render_read(DocumentRead* read);

}  // namespace sandstore::search
