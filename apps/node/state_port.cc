#include "apps/node/state_port.h"

#include <algorithm>

#include "runtime/disk/thread_disk.h"
#include "runtime/node_memory.h"
#include "runtime/pages/page_store.h"

namespace sandstore {
namespace {

constexpr int kPageReadThreads = 4;
constexpr uint64_t kDatabasesShareOfMemory = 6;   // At most; the usual database takes half of kDatabaseBytes or less.
constexpr uint64_t kRootIndexShareOfMemory = 64;  // At most; it takes 1/170 of the database's size.
constexpr uint64_t kOpenDatabasesMax = 1024;

}  // namespace

void add_state_port(EventRuntime& runtime, const NodeOptions& options, std::shared_ptr<DiskCipher> cipher) {
    const auto files = std::make_shared<DiskFiles>(options.data_directory, options.faults, std::move(cipher));
    const uint64_t databases = node_memory().limit() / kDatabasesShareOfMemory / PageStore::kDatabaseBytes;
    const PageStoreSizes sizes{.root_index_bytes = node_memory().limit() / kRootIndexShareOfMemory};
    const auto store =
        std::make_shared<PageStore>(std::bind_front(&DiskFiles::execute, files), std::min(databases, kOpenDatabasesMax),
                                    options.disk_reserve_bytes, sizes);
    const auto run = [store](const Message& request) { return store->run(request); };
    for (const uint32_t instance : {0, 1}) {
        const LocalAddress port{pb::PORT_STATE, instance};
        runtime.own_port(port, std::make_unique<ThreadDisk>(runtime.base(), runtime.dispatcher(), port,
                                                            instance == 0 ? kPageReadThreads : 1, run));
    }
}

}  // namespace sandstore
