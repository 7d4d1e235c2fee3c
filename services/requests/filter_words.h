// The values that the filters `status` and `operation` can match on this node, so that a misspelt one is an error.
#pragma once

#include <set>
#include <string>

#include "services/requests/logged_request.h"
#include "services/requests/request_query.h"

namespace sandstore::requests {

class FilterWords {
 public:
    // Whatever a record has can be searched for, even if no list names it.
    void learn(const LoggedRequest& request);
    // Returns an empty string, or which filter is unknown here, with a suggestion. Another node may know it.
    std::string problem_with(const RequestQuery& query) const;

 private:
    std::set<std::string> errors_;
    std::set<std::string> operations_;
};

}  // namespace sandstore::requests
