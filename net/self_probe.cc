#include "net/self_probe.h"

#include "runtime/node_addresses.h"

namespace sandstore {

constexpr uint64_t kAddressConfirmedUs = 120'000'000;  // Later, the address may have passed to a successor.

SelfProbe::SelfProbe(NetContext& net, Resolver& resolver, const TransportOptions& options, const LocalNames& names,
                     std::string address, OnDuplicate on_duplicate)
    : net_(net),
      resolver_(resolver),
      options_(options),
      names_(names),
      address_(std::move(address)),
      on_duplicate_(std::move(on_duplicate)),
      timer_(net.base, [this] { ask(); }) {
    timer_.start_us(0);
}

void SelfProbe::ask() {
    asked_++;
    DialOptions dial;
    dial.connect_timeout_us = options_.connect_timeout_us;
    dial.hello_timeout_us = options_.hello_timeout_us;
    dialer_ = std::make_unique<Dialer>(net_, resolver_, dial, address_, make_hello(pb::Hello::PROBE, names_),
                                       [this](Dialer::Result result) { on_answer(std::move(result)); });
}

void SelfProbe::on_answer(Dialer::Result result) {
    dialer_.reset();
    if (result.connection) result.connection->close();
    const pb::HelloReply& reply = result.reply;
    if (reply.node_id() == names_.node_id && !reply.instance_id().empty()) {
        // A name that /etc/hosts maps to the loopback interface leads every clone of the machine to itself.
        if (reply.instance_id() == names_.instance_id && result.connection &&
            is_machine_local(result.connection->remote()) == is_machine_local(address_))
            confirmed_until_us_ = net_.host.now_us() + kAddressConfirmedUs;
        if (reply.instance_id() != names_.instance_id) on_duplicate_(reply.instance_id());
        return;  // It is us, or it is settled.
    }
    // Nobody there yet, or somebody who is still starting and does not know its own name.
    if (asked_ < options_.probes_max && (!result.connection || reply.node_id().empty())) {
        return timer_.start_us(options_.probe_interval_us);
    }
    net_.log(LogLevel::kInfo, "this node is not reachable at its own address in the member list",
             {{"address", address_}, {"answer", result.error.empty() ? reply.node_id() : result.error}});
}

}  // namespace sandstore
