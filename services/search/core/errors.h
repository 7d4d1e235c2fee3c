// Failures of the cluster in OpenSearch's terms, and the shape of error responses.
#pragma once

#include "search/base/error.h"
#include "search/base/json.h"

namespace sandstore::search {

// Returns {"error":{"root_cause":[...],"type":...,"reason":...},"status":...}. A "root_cause" among the error's details
// replaces the default one, which is the error itself without "caused_by".
Json error_response(const Error& error);

// Call only inside a catch block. Returns the current exception in OpenSearch's terms: an Error as it is, and the
// Router's cluster::Error as 429, 503 or 500. Rethrows any other exception.
Error current_error();

}  // namespace sandstore::search
