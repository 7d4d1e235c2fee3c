// What backup, fsck, scrub and recover-tables do with search indices.
#include "apps/common/search_tools.h"

#include "apps/search_tools/tools.h"

namespace sandstore {

const SearchTools* search_tools() {
    static constexpr SearchTools kTools = {search::make_index_export, search::make_index_restore,
                                           search::check_indices,     search::check_segments,
                                           search::read_index_names,  search::recover_shards};
    return &kTools;
}

}  // namespace sandstore
