// PORT_STATE on a real node: the PageStore (runtime/pages/page_store.h) on worker threads.
#pragma once

#include <memory>

#include "apps/common/node_options.h"
#include "runtime/disk/disk_cipher.h"
#include "runtime/event_runtime.h"

namespace sandstore {

// Throws std::runtime_error if the data directory cannot be opened. `cipher` may be null.
void add_state_port(EventRuntime& runtime, const NodeOptions& options, std::shared_ptr<DiskCipher> cipher);

}  // namespace sandstore
