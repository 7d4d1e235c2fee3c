// The operations that this node's front ends serve, by the names in their requests' records. With them, the request log
// tells a misspelt filter from one that matches nothing. For the event loop's thread.
#pragma once

#include <set>
#include <string>

namespace sandstore {

inline std::set<std::string>& known_operations() {
    static thread_local std::set<std::string> names;
    return names;
}

}  // namespace sandstore
