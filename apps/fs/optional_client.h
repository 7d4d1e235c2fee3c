// For `sandstore cp` and its like, which need the cluster only for some addresses.
#pragma once

#include "apps/common/missing_cluster.h"
#include "apps/common/modules.h"

namespace sandstore {

// fs_client_options(), without the check that a cluster is there.
inline ClientOptions optional_fs_client_options() {
    ClientOptions options = options_of_optional_cluster();
    options.add_view = tls_module().add_bucket_view;
    return options;
}

}  // namespace sandstore
