// The linker takes this file only for a program without apps/modules/index_tools.cc.
#include "apps/common/search_tools.h"

namespace sandstore {

const SearchTools* search_tools() {
    return nullptr;
}

}  // namespace sandstore
