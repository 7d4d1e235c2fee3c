#include "actors/mount/mount_requests.h"

#include "actors/mount/mount.h"
#include "actors/objects/view_places.h"
#include "runtime/message_of.h"

namespace sandstore {

void MountRequests::ask(Message request, Then then, Context& context, uint64_t timeout_us) {
    const uint64_t until_us = timeout_us == 0 ? mount_.settings.timeout_us() : timeout_us;
    const bool is_for_view = place_in_view(request.envelope()).has_value();
    if (const uint64_t holder = mount_.delegations.holder(); holder != 0 && !is_for_view) {
        if (request->has_mutation()) request->mutable_mutation()->mutable_delegation()->set_holder(holder);
        if (request->has_query()) request->mutable_query()->set_holder(holder);
    }
    if (!is_for_view) then = mount_.leases.follow(request, std::move(then));
    const RequestId id =
        context.ask({pb::ACTOR_CLIENT, is_for_view ? kViewAddress.instance : 0}, std::move(request), until_us);
    pending_.emplace(id, std::move(then));
}

void MountRequests::after(uint64_t delay_us, Next next, Context& context) {
    timers_.emplace(next_timer_, std::move(next));
    context.arm_timer(delay_us, 0, next_timer_++);
}

void MountRequests::on_reply(Message message, Context& context) {
    auto found = pending_.extract(message->reply_to());
    if (found.empty()) return context.unexpected(message);
    found.mapped()(std::move(message), context);
}

void MountRequests::ask_kernel(pb::ForgetCached request, Then then, Context& context, uint64_t timeout_us) {
    pending_.emplace(context.ask(pb::PORT_KERNEL, message_of(std::move(request)), timeout_us), std::move(then));
}

void MountRequests::on_timer(uint64_t number, Context& context) {
    if (auto timer = timers_.extract(number)) timer.mapped()(context);
}

}  // namespace sandstore
