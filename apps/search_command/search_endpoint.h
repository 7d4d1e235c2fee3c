// A command's access to the search API, which it finds through the nodes of --servers unless --search-url names it.
#pragma once

#include <stdexcept>
#include <string>
#include <vector>

#include "runtime/flags.h"
#include "search/base/json.h"

namespace sandstore {

FlagGroup search_endpoint_flags();

// The node is of an earlier release, which lacks the route.
struct UnknownRoute : std::runtime_error {
    using std::runtime_error::runtime_error;
};

class SearchEndpoint {
 public:
    SearchEndpoint();  // After parse_flags(). Throws std::runtime_error if no node responds.

    // Returns the response to a request that is safe to repeat. It retries other nodes, 429 and 503 until --timeout.
    // `body` may be null. Throws std::runtime_error or UnknownRoute with the API's reason.
    search::Json call(const char* method, const std::string& path, const search::Json& body = {});

 private:
    void find_next_endpoint();
    void find_in_status();

    std::vector<std::string> unasked_;  // Servers whose URLs are looked up only when the known ones fail.
    std::vector<std::string> urls_;
    size_t next_ = 0;
    std::string authorization_;
};

}  // namespace sandstore
