// The background work on a group's databases (messages/pages.proto), as a part of its SnapshotStore: it deletes the
// databases and pages that nothing uses, and scrubs the newest checkpoint. Both have at most one job in flight.
// It also verifies pages on request, for fsck.
#pragma once

#include <vector>

#include <map>
#include "actors/log/scrub_rate.h"
#include "messages/pages.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class PageUpkeep {
 public:
    // What the SnapshotStore keeps, newest first, and then what it is saving or receiving.
    using Checkpoints = std::vector<pb::Checkpoint>;

    static constexpr uint32_t kCleanTimer = 100;
    static constexpr uint32_t kScrubTimer = 101;

    void clean(uint64_t delay_us, Context& context);
    // Collects more thoroughly in the next pass, and replies when that has ended or failed.
    void request_collection(const Message& request);
    void check(const Message& request, const Checkpoints& held, Context& context);
    // Without another replica, the topmost pages of the newest checkpoint are stored twice.
    void set_mirrors(bool mirrors) { mirrors_ = mirrors; }
    void start_scrubbing(ScrubRate rate, Context& context);
    // Returns false if the message is neither a reply nor a timer of its own.
    bool receive(const Message& message, const Checkpoints& held, Context& context);

 private:
    static constexpr size_t kChecksMax = 16;

    struct Pass {
        uint32_t garbage_percent = 0;  // As in PageJob.
        std::vector<ReplyTo> askers;
        void tighten(uint32_t percent);
    };
    struct Check {
        ReplyTo asker;
        pb::Checkpoint checkpoint;
        uint64_t offset = 0;
    };

    void reply_collected(Context& context);
    void on_checked(const Check& check, const Message& reply, const Checkpoints& held, Context& context);
    void on_clean_reply(const Message& reply, const Checkpoints& held, Context& context);
    void plan(const pb::PagesInUse& used, Checkpoints held, Context& context);
    void scrub_some(const Checkpoints& held, Context& context);
    void on_scrubbed(const Message& reply, const Checkpoints& held, Context& context);

    TimerId clean_timer_ = 0;
    bool is_clean_due_ = false;
    RequestId clean_request_ = 0;
    std::vector<uint64_t> databases_;
    std::vector<pb::PageJob> jobs_;  // The last one is in flight.
    Pass pass_;
    Pass next_pass_;
    bool mirrors_ = false;
    uint64_t mirrored_page_ = 0;
    std::map<RequestId, Check> checks_;

    ScrubRate scrub_rate_;  // 0: not scrubbing.
    RequestId scrub_request_ = 0;
    pb::Checkpoint scrubbed_;
    uint64_t scrub_offset_ = 0;
};

RequestId ask_page_store(const pb::PageJob& job, Payload payload, Context& context);
// Tells the RaftNode if the job found damage. Pages of a checkpoint that is no longer held may simply be gone.
void report_page_damage(const pb::Status& status, const pb::Checkpoint& checkpoint, const PageUpkeep::Checkpoints& held,
                        Context& context);

}  // namespace sandstore
