// A command's access to a checkpoint some of whose pages may be lost, on a local disk or on a running node.
#pragma once

#include <functional>
#include <string>

#include "actors/state/page_cache.h"
#include "actors/state/replicated_state.h"
#include "client/client.h"

namespace sandstore {

// Receives each loss: a path, or "table:NAME/KEY", and a sentence for the operator.
using OnLoss = std::function<void(const std::string& name, const std::string& reason)>;
inline constexpr std::string_view kLostRowPrefix = "table:";

class DamagedPages {
 public:
    // Returns what is left of a page, which may be nothing. Any other failure is an exception, which passes through.
    using Read = std::function<std::string(uint64_t page)>;

    DamagedPages(const pb::Checkpoint& checkpoint, Read read);

    // Fills a configured state, which must not outlive this. False: the first page is lost.
    bool open(ReplicatedState* state);
    void trim();  // Frees memory, and invalidates all references into the state.

 private:
    PageRef root_;
    Read read_;
    PageCache cache_;
};

// Runs `use` on the current state of the client's Raft group. `use` may throw a ClientStatus, which is returned.
ClientStatus with_exported_pages(Client& client, const std::function<void(DamagedPages&)>& use);

// Asks for one thing and waits.
Message ask_cluster(Client& client, Message request);

}  // namespace sandstore
