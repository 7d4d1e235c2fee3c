// The mount's requests and timers, each with the function that continues after it.
#pragma once

#include <map>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountRequests : public MountPart {
 public:
    using MountPart::MountPart;

    void on_reply(Message message, Context& context);
    void ask(Message request, Then then, Context& context, uint64_t timeout_us = 0);
    void after(uint64_t delay_us, Next next, Context& context);

    void ask_kernel(pb::ForgetCached request, Then then, Context& context, uint64_t timeout_us);
    void on_timer(uint64_t number, Context& context);
    size_t count() const { return pending_.size(); }  // In flight.

 private:
    std::map<RequestId, Then> pending_;
    std::map<uint64_t, Next> timers_;
    uint64_t next_timer_ = 1;
};

}  // namespace sandstore
