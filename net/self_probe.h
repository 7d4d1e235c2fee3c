// Asks once, at our own address from the member list, who answers there. Another process with our node id means that
// two of us run: data would be lost, so the node must not go on.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "net/dialer.h"
#include "net/handshake.h"
#include "net/transport_options.h"

namespace sandstore {

class SelfProbe {
 public:
    // Called at most once, with the instance id of the other process; the probe must not be destroyed in it.
    using OnDuplicate = std::function<void(const std::string& instance_id)>;

    SelfProbe(NetContext& net, Resolver& resolver, const TransportOptions& options, const LocalNames& names,
              std::string address, OnDuplicate on_duplicate);

    bool awaits_first_answer() const { return asked_ == 0 || (asked_ == 1 && dialer_ != nullptr); }
    // Returns the address if this process has responded there in the last two minutes, and otherwise "".
    std::string confirmed_address() const { return net_.host.now_us() < confirmed_until_us_ ? address_ : ""; }

 private:
    void ask();
    void on_answer(Dialer::Result result);

    NetContext& net_;
    Resolver& resolver_;
    const TransportOptions& options_;
    const LocalNames& names_;
    std::string address_;
    OnDuplicate on_duplicate_;
    uint32_t asked_ = 0;
    uint64_t confirmed_until_us_ = 0;
    LoopTimer timer_;
    std::unique_ptr<Dialer> dialer_;
};

}  // namespace sandstore
