#include "actors/log/page_upkeep.h"

#include <algorithm>
#include <utility>

#include "runtime/check.h"
#include "runtime/disk/page_format.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kPageJobTimeoutUs = 300'000'000;
constexpr uint64_t kCleanAgainUs = 5'000'000;
constexpr uint64_t kScrubStepBytes = uint64_t{1} << 20;
constexpr uint64_t kScrubStepsBetweenPasses = 64;
constexpr uint64_t kCheckStepBytes = uint64_t{4} << 20;

bool is_held(const pb::Checkpoint& checkpoint, const PageUpkeep::Checkpoints& held) {
    return std::ranges::any_of(held, [&](const pb::Checkpoint& other) {
        return other.database() == checkpoint.database() && other.page() == checkpoint.page();
    });
}

RequestId ask_to_scrub(const pb::Checkpoint& checkpoint, uint64_t offset, uint64_t length, Context& context) {
    pb::PageJob job = page_job(pb::PageJob::SCRUB, context.self().instance, checkpoint.database());
    *job.add_checkpoints() = checkpoint;
    job.set_offset(offset);
    job.set_length(length);
    return ask_page_store(job, {}, context);
}

uint64_t scrub_step_us(uint64_t bytes_per_s) {
    return 1000 + kScrubStepBytes * 1'000'000 / bytes_per_s;
}

}  // namespace

RequestId ask_page_store(const pb::PageJob& job, Payload payload, Context& context) {
    return context.ask(port_for(job), message_of(job, std::move(payload)), kPageJobTimeoutUs);
}

void report_page_damage(const pb::Status& status, const pb::Checkpoint& checkpoint, const PageUpkeep::Checkpoints& held,
                        Context& context) {
    if (status.code() != pb::STATUS_CORRUPTED || !is_held(checkpoint, held)) return;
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
        pass_ = std::exchange(next_pass_, {});
        clean_request_ = ask_page_store(page_job(pb::PageJob::LIST, context.self().instance, 0), {}, context);
    } else if (message->timer_fired().tag() == kScrubTimer) {
        scrub_some(held, context);
    } else if (request != 0 && request == clean_request_) {
        on_clean_reply(message, held, context);
    } else if (request != 0 && request == scrub_request_) {
        on_scrubbed(message, held, context);
    } else if (const auto check = checks_.extract(request); !check.empty()) {
        on_checked(check.mapped(), message, held, context);
    } else {
        return false;
    }
    return true;
}

// --- Garbage

void PageUpkeep::clean(uint64_t delay_us, Context& context) {
    is_clean_due_ = clean_request_ != 0;
    if (delay_us == 0 && !next_pass_.askers.empty()) context.cancel_timer(std::exchange(clean_timer_, 0));
    if (clean_request_ == 0 && clean_timer_ == 0) clean_timer_ = context.arm_timer(delay_us, kCleanTimer);
}

void PageUpkeep::Pass::tighten(uint32_t percent) {
    if (percent != 0 && (garbage_percent == 0 || percent < garbage_percent)) garbage_percent = percent;
}

void PageUpkeep::request_collection(const Message& request) {
    next_pass_.tighten(request->collect_pages().garbage_percent());
    if (request->request_id() != 0) next_pass_.askers.push_back(reply_to(request));
}

void PageUpkeep::reply_collected(Context& context) {
    for (const ReplyTo& asker : std::exchange(pass_.askers, {})) context.reply(asker, message_of(pb::CollectPages()));
}

// The databases are listed before the state machine is asked, so one that it creates later is not among them.
void PageUpkeep::on_clean_reply(const Message& reply, const Checkpoints& held, Context& context) {
    clean_request_ = 0;
    const pb::PageJobDone& done = reply->page_job_done();
    if (const pb::Status& status = status_of_job(reply); status.code() != pb::STATUS_OK) {
        context.warn("Cannot delete unused pages of the replicated state", {{"why", status.message()}});
        reply_collected(context);
        next_pass_.tighten(pass_.garbage_percent);
        if (status.code() != pb::STATUS_CORRUPTED || is_clean_due_)
            clean(next_pass_.askers.empty() ? kCleanAgainUs : 0, context);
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
        return;
    }
    reply_collected(context);
    if (is_clean_due_) clean(0, context);
}

void PageUpkeep::plan(const pb::PagesInUse& used, Checkpoints held, Context& context) {
    held.insert(held.end(), used.checkpoints().begin(), used.checkpoints().end());
    pb::PageJob collect = page_job(pb::PageJob::COLLECT, context.self().instance, used.database());
    collect.set_first_page(used.first_page());
    collect.set_garbage_percent(pass_.garbage_percent);
    for (const pb::Checkpoint& checkpoint : held) {
        if (checkpoint.database() == used.database() && checkpoint.page() != 0) *collect.add_checkpoints() = checkpoint;
        std::erase(databases_, checkpoint.database());
    }
    if (used.first_page() > 1 && !collect.checkpoints().empty()) jobs_.push_back(std::move(collect));
    if (mirrors_ && !held.empty() && held.front().page() != 0 && held.front().database() == used.database() &&
        std::exchange(mirrored_page_, held.front().page()) != held.front().page()) {
        *jobs_.emplace_back(page_job(pb::PageJob::MIRROR, context.self().instance, used.database())).add_checkpoints() =
            held.front();
    }
    for (const uint64_t database : databases_) {
        if (database == used.database()) continue;
        // With 0, the job would delete all databases of the group.
        SANDSTORE_CHECK(database != 0 && std::ranges::count(held, database, &pb::Checkpoint::database) == 0,
                        "database ", database, " is in use");
        jobs_.push_back(page_job(pb::PageJob::DROP, context.self().instance, database));
    }
}

// --- Checks on request

void PageUpkeep::check(const Message& request, const Checkpoints& held, Context& context) {
    const ReplyTo asker = reply_to(request);
    if (held.empty() || held.front().page() == 0) return context.reply(asker, message_of(pb::CheckPages()));
    if (checks_.size() >= kChecksMax)
        return context.reply(
            asker, request_failed(pb::STATUS_RESOURCE_EXHAUSTED, "too many concurrent page checks (limit 16)"));
    const uint64_t offset = std::min(request->check_pages().offset(), held.front().bytes());
    checks_[ask_to_scrub(held.front(), offset, kCheckStepBytes, context)] = {asker, held.front(), offset};
}

void PageUpkeep::on_checked(const Check& check, const Message& reply, const Checkpoints& held, Context& context) {
    const pb::Status& status = status_of_job(reply);
    if (status.code() == pb::STATUS_CORRUPTED && !is_held(check.checkpoint, held) && !held.empty()) {
        checks_[ask_to_scrub(held.front(), check.offset, kCheckStepBytes, context)] = {check.asker, held.front(),
                                                                                       check.offset};
        return;
    }
    report_page_damage(status, check.checkpoint, held, context);
    pb::CheckPages checked;
    *checked.mutable_status() = status;
    checked.set_bytes(check.checkpoint.bytes());
    if (check.offset + kCheckStepBytes < checked.bytes()) checked.set_offset(check.offset + kCheckStepBytes);
    context.reply(check.asker, message_of(std::move(checked)));
}

// --- Scrubbing

// It starts anywhere, so that a node that restarts often still covers everything.
void PageUpkeep::start_scrubbing(ScrubRate rate, Context& context) {
    if (rate.bytes_per_s == 0 || std::exchange(scrub_rate_, rate).bytes_per_s != 0) return;
    scrub_offset_ = context.random();
    context.arm_timer(scrub_step_us(rate.bytes_per_s) * (1 + scrub_offset_ % kScrubStepsBetweenPasses), kScrubTimer);
}

void PageUpkeep::scrub_some(const Checkpoints& held, Context& context) {
    if (held.empty() || held.front().page() == 0) {
        scrub_rate_ = {};
        return;
    }
    scrubbed_ = held.front();
    scrub_offset_ = scrub_offset_ % scrubbed_.bytes() / kScrubStepBytes * kScrubStepBytes;
    scrub_request_ = ask_to_scrub(scrubbed_, scrub_offset_, kScrubStepBytes, context);
}

void PageUpkeep::on_scrubbed(const Message& reply, const Checkpoints& held, Context& context) {
    report_page_damage(status_of_job(reply), scrubbed_, held, context);
    uint64_t pause_us = std::max(1U, reply->page_job_done().open_databases()) * scrub_step_us(scrub_rate_.bytes_per_s);
    if (scrub_rate_.automatic) {  // Each database keeps the schedule by itself, so together they keep it too.
        const uint64_t steps = scrubbed_.bytes() / kScrubStepBytes + kScrubStepsBetweenPasses;
        pause_us = std::min(pause_us, kAutoScrubPassSeconds * 1'000'000 / steps);
    }
    scrub_offset_ += kScrubStepBytes;
    if (scrub_offset_ >= scrubbed_.bytes()) {
        scrub_offset_ = 0;
        pause_us *= kScrubStepsBetweenPasses;
    }
    context.arm_timer(pause_us, kScrubTimer);
}

}  // namespace sandstore
