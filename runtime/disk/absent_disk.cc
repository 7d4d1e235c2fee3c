#include "runtime/disk/absent_disk.h"

#include <event2/event.h>

#include <utility>

#include "runtime/message_of.h"

namespace sandstore {

AbsentDisk::AbsentDisk(event_base* base, PortHost& host, LocalAddress self, int error)
    : host_(host), self_(self), error_(error) {
    const auto on_asked = [](evutil_socket_t, short, void* port) { static_cast<AbsentDisk*>(port)->answer_all(); };
    answers_event_ = event_new(base, -1, 0, on_asked, this);
}

AbsentDisk::~AbsentDisk() {
    event_free(answers_event_);
}

void AbsentDisk::handle(Message message) {
    if (asked_.empty()) event_active(answers_event_, EV_TIMEOUT, 0);
    asked_.push_back(reply_to(message));
}

void AbsentDisk::answer_all() {
    pb::DiskReply reply;
    reply.set_error(error_);
    for (const ReplyTo& to : std::exchange(asked_, {})) host_.reply(to, self_, message_of(reply));
}

}  // namespace sandstore
