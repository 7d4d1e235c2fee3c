// The port of a disk that is not there: whatever it is asked fails with the same error, from the event loop as any
// other disk's answers.
#pragma once

#include <vector>

#include "runtime/actor.h"

struct event;
struct event_base;

namespace sandstore {

class AbsentDisk final : public Port {
 public:
    AbsentDisk(event_base* base, PortHost& host, LocalAddress self, int error);
    ~AbsentDisk() override;
    AbsentDisk(const AbsentDisk&) = delete;
    AbsentDisk& operator=(const AbsentDisk&) = delete;

    void handle(Message message) override;

 private:
    void answer_all();

    PortHost& host_;
    const LocalAddress self_;
    const int error_;
    event* answers_event_;  // Not of a descriptor: made active when there are requests.
    std::vector<ReplyTo> asked_;
};

}  // namespace sandstore
