#include "actors/log/page_upkeep.h"

#include <algorithm>
#include <utility>

#include "runtime/disk/page_format.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kPageJobTimeoutUs = 300'000'000;
constexpr uint64_t kCleanAgainUs = 5'000'000;
constexpr uint64_t kScrubStepBytes = uint64_t{1} << 20;
constexpr uint64_t kScrubStepsBetweenPasses = 64;

uint64_t scrub_step_us(uint64_t bytes_per_s) {
    return 1000 + kScrubStepBytes * 1'000'000 / bytes_per_s;
}

}  // namespace

RequestId ask_page_store(const pb::PageJob& job, Payload payload, Context& context) {
    return context.ask(port_for(job), message_of(job, std::move(payload)), kPageJobTimeoutUs);
}

void report_page_damage(const pb::Status& status, const pb::Checkpoint& checkpoint, const PageUpkeep::Checkpoints& held,
                        Context& context) {
    const auto is_same = [&](const pb::Checkpoint& other) {
        return other.database() == checkpoint.database() && other.page() == checkpoint.page();
    };
    if (status.code() != pb::STATUS_CORRUPTED || std::ranges::none_of(held, is_same)) return;
    pb::StateDamaged damaged;
    damaged.set_why(status.message());
    damaged.set_database(checkpoint.database());
    context.send({pb::ACTOR_RAFT, context.self().instance}, message_of(std::move(damaged)));
}

bool PageUpkeep::receive(const Message& message, const Checkpoints& held, Context& context) {
    const RequestId request = message->reply_to();
    if (message->timer_fired().tag() == kCleanTimer) {
        clean_timer_ = 0;
        jobs_.clear();
        clean_request_ = ask_page_store(page_job(pb::PageJob::LIST, context.self().instance, 0), {}, context);
    } else if (message->timer_fired().tag() == kScrubTimer) {
        scrub_some(held, context);
    } else if (request != 0 && request == clean_request_) {
        on_clean_reply(message, held, context);
    } else if (request != 0 && request == scrub_request_) {
        on_scrubbed(message, held, context);
    } else {
        return false;
    }
    return true;
}

// --- Garbage

void PageUpkeep::clean(uint64_t delay_us, Context& context) {
    is_clean_due_ = clean_request_ != 0;
    if (clean_request_ == 0 && clean_timer_ == 0) clean_timer_ = context.arm_timer(delay_us, kCleanTimer);
}

// The databases are listed before the state machine is asked, so one that it creates later is not among them.
void PageUpkeep::on_clean_reply(const Message& reply, const Checkpoints& held, Context& context) {
    clean_request_ = 0;
    const pb::PageJobDone& done = reply->page_job_done();
    if (const pb::Status& status = status_of_job(reply); status.code() != pb::STATUS_OK) {
        context.warn("Cannot delete unused pages of the replicated state", {{"why", status.message()}});
        if (status.code() != pb::STATUS_CORRUPTED || is_clean_due_) clean(kCleanAgainUs, context);
        if (jobs_.empty()) return;
        for (const pb::Checkpoint& root : jobs_.back().checkpoints()) report_page_damage(status, root, held, context);
        return;
    }
    if (reply->has_pages_in_use()) {
        plan(reply->pages_in_use(), held, context);
    } else if (jobs_.empty()) {
        databases_.assign(done.databases().begin(), done.databases().end());
        clean_request_ = context.ask({pb::ACTOR_STATE_MACHINE, context.self().instance}, message_of(pb::PagesInUse()),
                                     kPageJobTimeoutUs);
        return;
    } else if (done.more()) {
        jobs_.back().set_offset(jobs_.back().offset() + 1);
    } else {
        jobs_.pop_back();
    }
    if (!jobs_.empty()) {
        clean_request_ = ask_page_store(jobs_.back(), {}, context);
    } else if (is_clean_due_) {
        clean(0, context);
    }
}

void PageUpkeep::plan(const pb::PagesInUse& used, Checkpoints held, Context& context) {
    held.insert(held.end(), used.checkpoints().begin(), used.checkpoints().end());
    pb::PageJob collect = page_job(pb::PageJob::COLLECT, context.self().instance, used.database());
    collect.set_first_page(used.first_page());
    for (const pb::Checkpoint& checkpoint : held) {
        if (checkpoint.database() == used.database() && checkpoint.page() != 0) *collect.add_checkpoints() = checkpoint;
        std::erase(databases_, checkpoint.database());
    }
    if (used.first_page() > 1 && !collect.checkpoints().empty()) jobs_.push_back(std::move(collect));
    for (const uint64_t database : databases_) {
        if (database != used.database())
            jobs_.push_back(page_job(pb::PageJob::DROP, context.self().instance, database));
    }
}

// --- Scrubbing

// It starts anywhere, so that a node that restarts often still covers everything.
void PageUpkeep::start_scrubbing(uint64_t bytes_per_s, Context& context) {
    if (bytes_per_s == 0 || std::exchange(scrub_bytes_per_s_, bytes_per_s) != 0) return;
    scrub_offset_ = context.random();
    context.arm_timer(scrub_step_us(bytes_per_s) * (1 + scrub_offset_ % kScrubStepsBetweenPasses), kScrubTimer);
}

void PageUpkeep::scrub_some(const Checkpoints& held, Context& context) {
    if (held.empty() || held.front().page() == 0) {
        scrub_bytes_per_s_ = 0;
        return;
    }
    scrubbed_ = held.front();
    scrub_offset_ = scrub_offset_ % scrubbed_.bytes() / kScrubStepBytes * kScrubStepBytes;
    pb::PageJob job = page_job(pb::PageJob::SCRUB, context.self().instance, scrubbed_.database());
    *job.add_checkpoints() = scrubbed_;
    job.set_offset(scrub_offset_);
    job.set_length(kScrubStepBytes);
    scrub_request_ = ask_page_store(job, {}, context);
}

void PageUpkeep::on_scrubbed(const Message& reply, const Checkpoints& held, Context& context) {
    report_page_damage(status_of_job(reply), scrubbed_, held, context);
    uint64_t steps = std::max(1U, reply->page_job_done().open_databases());
    scrub_offset_ += kScrubStepBytes;
    if (scrub_offset_ >= scrubbed_.bytes()) {
        scrub_offset_ = 0;
        steps *= kScrubStepsBetweenPasses;
    }
    context.arm_timer(steps * scrub_step_us(scrub_bytes_per_s_), kScrubTimer);
}

}  // namespace sandstore
