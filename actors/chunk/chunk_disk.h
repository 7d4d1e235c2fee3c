// What ChunkService and its volumes ask of one of the chunk disks, each request with what is to be done at its end. A
// plain object that its actor gives the replies, failures and timers to.
//
// A disk that is of no use any more is taken out, where there are others: from then on each request, also those under
// way, ends as if the disk had not answered, and nothing reaches it. The only one cannot be taken out.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/disk/disk_call.h"

namespace sandstore {

// The end of a disk request. Without an answer nobody knows what was done and what will still be done.
struct DiskOutcome {
    bool answered = false;
    pb::DiskReply reply;  // With `answered`.
    Payload payload;
    pb::Status failure;  // Without.

    bool ok() const { return answered && reply.error() == 0; }
    // By the port, before any effect.
    bool refused() const { return !answered && failure.code() == pb::STATUS_RESOURCE_EXHAUSTED; }
    int error() const { return answered ? reply.error() : 0; }
    pb::Status status(std::string_view doing) const;  // `doing` completes "Cannot ...".
};

class ChunkDisk {
 public:
    static constexpr uint64_t kTimeoutUs = 60'000'000;  // A disk that is silent for longer counts as unavailable.
    static constexpr uint64_t kRetryUs = 1'000'000;

    using Done = std::function<void(DiskOutcome&, Context&)>;
    // Asked before the disk is taken out, with the reason. False: it cannot be spared.
    using OnBroken = std::function<bool(const std::string& why, Context&)>;

    // `number`: the port's instance.
    explicit ChunkDisk(uint32_t retry_tag, uint32_t number = 0, OnBroken on_broken = {})
        : retry_tag_(retry_tag), number_(number), on_broken_(std::move(on_broken)) {}

    uint32_t number() const { return number_; }

    void ask(DiskCall call, Done done, Context& context);
    // Asks again, a second later, as long as there is no answer or something is short: descriptors, memory. Only what
    // may be done twice; `doing` as for status(). Never ends on a disk that is taken out.
    void ask_patiently(DiskCall call, std::string_view doing, Done done, Context& context);

    bool take_out(const std::string& why, Context& context);          // False: it cannot be spared.
    void take_out_or_stop(const std::string& why, Context& context);  // The disk, or else the node.
    bool is_out() const { return out_; }
    bool is_busy() const { return !requests_.empty(); }
    // Into the log, but not of a disk that is taken out: that was said.
    void warn(const std::string& text, Context& context) const;

    // A failed sync ends the use of the disk: the kernel may have dropped the pages, and a second one succeed without
    // the bytes.
    void on_reply(Message message, Context& context);
    bool on_failure(uint64_t request_id, const pb::Status& status, Context& context);  // False: no request of these.
    void on_retry(uint64_t data, Context& context);                                    // A timer with the tag fired.

 private:
    static constexpr uint64_t kEndRefused = 0;  // Data of a timer; others have the numbers of those who wait.

    struct Patience {
        DiskCall call;
        std::string doing;
        Done done;
    };

    void end(uint64_t request_id, DiskOutcome outcome, Context& context);
    void end_refused(Context& context);

    const uint32_t retry_tag_;
    const uint32_t number_;
    const OnBroken on_broken_;
    std::map<RequestId, Done> requests_;
    std::map<uint64_t, Patience> waiting_;
    uint64_t next_wait_ = 1;
    bool out_ = false;
    bool ending_refused_ = false;
    std::deque<Done> refused_;  // Of a disk that is out: not ended yet.
};

}  // namespace sandstore
