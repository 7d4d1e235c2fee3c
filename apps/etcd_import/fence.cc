#include "apps/etcd_import/fence.h"

#include <algorithm>

#include "runtime/text.h"

namespace sandstore::etcd_import {
namespace {

// "sandstor" in ASCII. No member has this ID, which tells the fence from an alarm that etcd has raised.
constexpr uint64_t kFenceMemberId = 0x73616e6473746f72;

bool is_fence(const Alarm& alarm) {
    return alarm.alarm() == Alarm::CORRUPT && alarm.memberid() == kFenceMemberId;
}

Alarm fence_alarm() {
    Alarm alarm;
    alarm.set_alarm(Alarm::CORRUPT);
    alarm.set_memberid(kFenceMemberId);
    return alarm;
}

}  // namespace

Fence::Fence(Source& source) : source_(source) {
    for (const Alarm& alarm : source_.alarms()) {
        if (is_fence(alarm)) {
            was_raised_ = true;
        } else if (alarm.alarm() == Alarm::CORRUPT) {
            throw std::runtime_error(str_cat("cannot switch: etcd has a CORRUPT alarm for member ", alarm.memberid(),
                                             ", so the copy may lack acknowledged writes. Repair etcd, run `etcdctl "
                                             "alarm disarm`, and run the command again"));
        }
    }
}

void Fence::raise() {
    // etcd 3.4 enforces only the alarm that was raised last, and none after any was disarmed. Raising an alarm that is
    // still listed has no effect.
    if (was_raised_ && !source_.refuses_changes()) source_.set_alarm(fence_alarm(), false);
    source_.set_alarm(fence_alarm(), true);
}

std::string_view Fence::undo() {
    try {
        // If another alarm stayed listed, only the members that restart would enforce it, and their data would diverge.
        if (was_raised_ || !std::ranges::all_of(source_.alarms(), is_fence))
            return "etcd keeps its alarms: run the command again, or `etcdctl alarm disarm` to stay on etcd";
        source_.set_alarm(fence_alarm(), false);
        return "etcd accepts writes";
    } catch (const std::runtime_error&) {
        return "etcd may still have the alarm: run the command again, or `etcdctl alarm disarm` to stay on etcd";
    }
}

}  // namespace sandstore::etcd_import
