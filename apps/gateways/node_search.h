// Search on a node: its flags, the shard service and the REST listener. The rest of the program reaches search only
// through search_hook().
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/modules.h"

namespace sandstore {

namespace s3 {
class Router;
}

struct SearchHook {
    std::vector<std::string_view> flags;       // Of `sandstore node`.
    void (*read_flags)(NodeOptions* options);  // After parse_flags().
    std::string (*check)(const NodeOptions&);  // Returns the problem with the flags, or an empty string.
    // Adds the shard service to the node and, with --search-listen, serves the API for as long as the result lives.
    // `router` must outlive the result. Throws std::runtime_error if it cannot listen or open the data directory.
    std::shared_ptr<void> (*open)(const NodeDoors& node, s3::Router& router);
};

const SearchHook& search_hook();

}  // namespace sandstore
