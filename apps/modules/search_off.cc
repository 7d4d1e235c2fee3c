// SEARCH=off: no search engine, and none of its libraries in the binary. The node gets no shard data.
#include "apps/common/modules.h"

namespace sandstore {

const Module& search_module() {
    static const Module kModule = {.option = "SEARCH", .value = "off"};
    return kModule;
}

}  // namespace sandstore
