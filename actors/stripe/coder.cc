#include "actors/stripe/coder.h"

#include <algorithm>
#include <utility>

#include "actors/fs/protection.h"
#include "actors/fs/recoding.h"
#include "actors/state/change_feed.h"
#include "actors/stripe/stripe_checks.h"
#include "runtime/check.h"
#include "runtime/features/membership.h"
#include "runtime/message_of.h"
#include "runtime/node_pools.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"

namespace sandstore {
namespace {

// /health needs no key, so it names buckets, as for other problems, but no path of a user.
std::string owner_of_setting(std::string_view path) {
    constexpr std::string_view kBuckets = "/.objects/";  // Followed by NAME.ID.
    if (!path.starts_with(kBuckets)) return path == "/" ? "the root directory" : "a file or directory";
    path.remove_prefix(kBuckets.size());
    return str_cat("the bucket ", path.substr(0, path.rfind('.')));
}

}  // namespace

void Coder::receive(Message message, Context& context) {
    using Body = pb::Envelope;
    switch (message->body_case()) {
        case Body::kStartCoder:
            if (started_) {  // The node has reloaded its settings.
                settings_.set_after_us(message->start_coder().after_us());
                settings_.set_recode_after_us(message->start_coder().recode_after_us());
                return settings_.set_bytes_per_s(message->start_coder().bytes_per_s());
            }
            started_ = true;
            settings_ = message->start_coder();
            metrics_.ranges = &context.metrics().counter("sandstore_coder_ranges_total",
                                                         "File ranges erasure-coded at this node's request as leader.");
            metrics_.bytes = &context.metrics().counter("sandstore_coder_bytes_total",
                                                        "Bytes erasure-coded at this node's request as leader.");
            metrics_.failed = &context.metrics().counter(
                "sandstore_coder_failed_total", "File ranges whose erasure coding failed and will be retried.");
            return plan_round(settings_.interval_ms() * 1000, context);
        case Body::kRoleChanged:
            return on_role_changed(message->role_changed(), context);
        case Body::kLeaderNotes:
            recorded_ = message->leader_notes().coding();
            return recoding_.set_recorded(message->leader_notes().stable_members());
        case Body::kCodingPolicy:
            policy_ = message->coding_policy();
            return recoding_.recheck_census();
        case Body::kTimerFired:
            return on_timer_fired(message->timer_fired(), context);
        case Body::kReadIndexReply:
        case Body::kQueryResult:
        case Body::kAllocateChunksReply:
        case Body::kStatusReply:
        case Body::kMutationResult:
        case Body::kProposeReply:
        case Body::kRequestFailed:
            return on_answer(std::move(message), context);
        case Body::kConfigurationChanged:
            members_ = message->configuration_changed().configuration();
            feature_level_ = members_.feature_level();
            data_nodes_ = pool_size(expected_nodes(members_), kDataPool);
            recoding_.set_members(members_);
            report_unmet_setting(context);
            [[fallthrough]];
        case Body::kPeerUp:
        case Body::kPeerDown:
            ++changes_;
            if (!message->has_peer_down()) backlog_.retry_soon();
            return;
        default:
            return context.unexpected(message);
    }
}

void Coder::on_role_changed(const pb::RoleChanged& role, Context& context) {
    const bool leads = role.role() == pb::RoleChanged::LEADER;
    if (leads == leads_) return;
    leads_ = leads;
    widest_setting_.Clear();
    report_unmet_setting(context);
    report_coding({}, context);
    recoding_.stop();
    drop_round(context);
    stop_watching(context);
    is_first_walk_ = true;
    if (started_) plan_round(std::min(settings_.interval_ms() * 1000, kFirstRoundUs), context);
}

// --- Rounds ----------------------------------------------------------------------------------------------------------

void Coder::plan_round(uint64_t delay_us, Context& context) {
    context.cancel_timer(round_timer_);
    round_timer_ = leads_ && settings_.interval_ms() > 0 ? context.arm_timer(delay_us, kRoundTimer) : 0;
}

// Answers that are still to come belong to nothing.
void Coder::drop_round(Context& context) {
    context.cancel_timer(rate_timer_);
    rate_timer_ = 0;
    asked_.clear();
    ranges_.clear();
    next_begun_ = next_range_;
    page_.reset();
    refused_.clear();
}

void Coder::on_timer_fired(const pb::TimerFired& fired, Context& context) {
    if (fired.tag() == kWatchTimer) {
        watch_timer_ = 0;
        watch_ = context.ask(pb::ACTOR_STATE_MACHINE, watch_request(), kRaftTimeoutUs);
        return;
    }
    if (fired.tag() == kRateTimer) {
        rate_timer_ = 0;
        return ranges_.empty() ? ask_next_page(context) : go_on(context);
    }
    round_timer_ = 0;
    began_us_ = context.now_us();
    pb::ReadIndex read;
    read.set_leader_only(true);
    ask(pb::ACTOR_RAFT, message_of(read), kRaftTimeoutUs, {Step::kIndex}, context);
}

// Once.
void Coder::tell(const pb::Status& problem, Context& context) {
    if (problem_ != problem.message()) context.info("Erasure coding is paused", {{"reason", problem.message()}});
    problem_ = problem.message();
}

void Coder::fail_round(const pb::Status& status, Context& context) {
    tell(status, context);
    drop_round(context);
    plan_round(settings_.interval_ms() * 1000, context);
}

void Coder::ask(const Address& to, Message message, uint64_t timeout_us, Asked asked, Context& context) {
    asked_.emplace(context.ask(to, std::move(message), timeout_us), asked);
}

void Coder::on_answer(Message message, Context& context) {
    if (watch_ != 0 && message->reply_to() == watch_) return take_changes(message, context);
    const auto found = asked_.extract(message->reply_to());
    if (found.empty()) return;
    const Asked asked = found.mapped();
    if (message->has_request_failed()) {
        const pb::Status status = message->request_failed().status();
        if (asked.step == Step::kWrite && planted("stripe-used-before-stored")) return code(asked.range, context);
        return asked.range == 0 ? fail_round(status, context) : end_range(asked.range, status, context);
    }
    switch (asked.step) {
        case Step::kIndex: {
            if (message->read_index_reply().status().code() != pb::STATUS_OK) {
                return fail_round(message->read_index_reply().status(), context);
            }
            index_ = message->read_index_reply().index();
            pb::RangesToCode settings;
            settings.add_inodes(0);
            return ask_ranges(std::move(settings), Step::kSettings, context);
        }
        case Step::kSettings:
            return take_settings(message->query_result(), context);
        case Step::kFirstWatch:
            take_changes(message, context);
            return watched_index_ ? begin_pages(context) : fail_round(message->query_result().status(), context);
        case Step::kCensus:
            return take_census(message->query_result(), context);
        case Step::kQuery:
            return take_ranges(std::move(*message->mutable_query_result()), context);
        case Step::kAllocate:
            return write(asked.range, message->allocate_chunks_reply(), context);
        case Step::kWrite:
            if (message->status_reply().status().code() != pb::STATUS_OK) {
                return end_range(asked.range, message->status_reply().status(), context);
            }
            return code(asked.range, context);
        case Step::kCode: {
            const pb::ProposeReply& reply = message->propose_reply();
            pb::MutationResult result;
            if (reply.status().code() != pb::STATUS_OK) return end_range(asked.range, reply.status(), context);
            if (!result.ParseFromString(reply.result())) result.mutable_status()->set_code(pb::STATUS_INTERNAL);
            return end_range(asked.range, result.status(), context);
        }
    }
}

// --- What is to be coded ---------------------------------------------------------------------------------------------

CodingBacklog::Times Coder::times(const Context& context) const {
    return {context.now_us(), context.wall_us(), settings_.after_us()};
}

void Coder::take_settings(const pb::QueryResult& result, Context& context) {
    if (result.status().code() != pb::STATUS_OK) return fail_round(result.status(), context);
    clock_us_ = result.clock_us();
    widest_setting_ = result.widest_setting();
    report_unmet_setting(context);
    report_coding(result, context);
    schemes_ = result.schemes();
    if (policy_) recoding_.begin_round(result, context.now_us(), settings_.recode_after_us());
    if (const auto& note = recoding_.note()) {
        pb::LeaderNotes notes;
        *notes.mutable_stable_members() = *note;
        record(std::move(notes), context);
    }
    if (result.fingerprint() == 0) {  // No directory is coded.
        end_job(context);
        stop_watching(context);
        record_position(context);
        return plan_round(settings_.interval_ms() * 1000, context);
    }
    backlog_.note_settings(result.fingerprint());
    if (watched_index_) return begin_pages(context);
    // A walk must not begin before changes are recorded.
    ask(pb::ACTOR_STATE_MACHINE, watch_request(), kRaftTimeoutUs, {Step::kFirstWatch}, context);
}

Message Coder::watch_request() const {
    pb::Query query;
    query.mutable_watch_changes()->set_session_id(kCodingFeedSession);
    query.mutable_watch_changes()->set_after_index(watched_index_.value_or(0));
    return message_of(std::move(query));
}

// After a failure the next response has the changes, or says that they are lost.
void Coder::take_changes(const Message& reply, Context& context) {
    watch_ = 0;
    const pb::Changes& changes = reply->query_result().changes();
    if (reply->query_result().has_changes()) {
        backlog_.note_changes(changes, times(context));
        watched_index_ = changes.index();
    }
    const bool is_busy = changes.lost() || !changes.changes().empty();
    const uint64_t pause_us = std::min(is_busy ? kBusyWatchUs : kIdleWatchUs, settings_.interval_ms() * 1000);
    if (watched_index_) watch_timer_ = context.arm_timer(pause_us, kWatchTimer);
}

void Coder::stop_watching(Context& context) {
    context.cancel_timer(std::exchange(watch_timer_, 0));
    watch_ = 0;
    watched_index_.reset();
    backlog_ = {};
}

void Coder::ask_census(const pb::Census::Row& after, Context& context) {
    pb::Query query;
    query.set_minimum_index(index_);
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->set_limit(1);
    *query.mutable_chunks_of_node()->mutable_census_after() = after;
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kRaftTimeoutUs, {Step::kCensus}, context);
}

void Coder::take_census(const pb::QueryResult& result, Context& context) {
    if (result.status().code() != pb::STATUS_OK) return fail_round(result.status(), context);
    const pb::Census& census = result.census();
    const RecodeRules rules{recoding_.mode(), policy_.value(), settings_.part_bytes_min()};
    const auto has_work = [&](const pb::Census::Row& row) {
        return std::ranges::any_of(schemes_, [&](const auto& wanted) { return may_be_recoded(wanted, row, rules); });
    };
    if (!census.complete() || std::ranges::any_of(census.rows(), has_work)) {
        backlog_.want_walk();
    } else if (census.more() && !census.rows().empty()) {
        return ask_census(*census.rows().rbegin(), context);
    }
    recoding_.note_census();
    begin_pages(context);
}

// If the proposal fails, the next round repeats it.
void Coder::end_job(Context& context) {
    if (recoding_.job() == 0) return;
    pb::Command command = new_command(context);
    command.mutable_mutation()->mutable_end_job()->set_job_id(recoding_.job());
    context.ask(pb::ACTOR_RAFT, message_of(pb::Propose(), Payload(command.SerializeAsString())), kRaftTimeoutUs);
}

void Coder::begin_pages(Context& context) {
    if (recoding_.wants_census()) return ask_census({}, context);
    if (std::exchange(is_first_walk_, false) && recorded_.ByteSizeLong() > 0)
        backlog_.resume_walk(recorded_, context.now_us());
    const bool was_walking = backlog_.walk().has_value();
    backlog_.begin_round(times(context));
    if (!was_walking) recorded_at_us_ = context.now_us();
    ask_next_page(context);
}

void Coder::ask_next_page(Context& context) {
    const bool is_over = context.now_us() - began_us_ >= kRoundMaxUs && page_.has_value();
    const std::optional<pb::RangesToCode> next = is_over ? std::nullopt : backlog_.next_page();
    if (!next) {
        if (backlog_.is_idle() && !recoding_.wants_census()) end_job(context);
        drop_round(context);
        return plan_round(is_over ? 0 : settings_.interval_ms() * 1000, context);
    }
    page_query_ = *next;
    ask_ranges(*next, Step::kQuery, context);
}

void Coder::ask_ranges(pb::RangesToCode ranges, Step step, Context& context) {
    ranges.set_limit(kRangesPerQuery);
    ranges.set_changed_before_us(context.wall_us() - std::min(context.wall_us(), settings_.after_us()));
    ranges.set_range_bytes_max(settings_.chunk_bytes_max());
    ranges.set_part_bytes_min(settings_.part_bytes_min());
    ranges.set_recode(recoding_.mode());
    pb::Query query;
    query.set_minimum_index(index_);
    query.set_default_copies(default_copies_for(settings_.copies(), members_));
    if (policy_) *query.mutable_coding_policy() = *policy_;
    *query.mutable_ranges_to_code() = std::move(ranges);
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kRaftTimeoutUs, {step}, context);
}

void Coder::take_ranges(pb::QueryResult result, Context& context) {
    if (result.status().code() != pb::STATUS_OK) return fail_round(result.status(), context);
    clock_us_ = result.clock_us();
    for (const pb::RangeToCode& found : result.ranges()) {
        if (refused_.contains({found.coding().data(), found.coding().parity()})) {
            backlog_.note_failure(found.inode(), context.now_us());
            continue;
        }
        Range& range = ranges_[next_range_++];
        range.found = found;
        range.offset = found.extents(0).offset();
        for (const pb::Extent& extent : found.extents()) range.length += extent.length();
    }
    page_ = std::move(result);
    go_on(context);
}

void Coder::report_unmet_setting(Context& context) {
    constexpr uint64_t kUntilEndedUs = UINT64_MAX / 2;
    const uint32_t nodes = widest_setting_.nodes(), parity = widest_setting_.parity();
    const bool is_unmet = data_nodes_ != 0 && nodes > data_nodes_;
    if (!std::exchange(has_unmet_setting_, is_unmet) && !is_unmet) return;
    pb::ReportedProblem problem;
    problem.set_kind(pb::ReportedProblem::REDUNDANCY_UNMET);
    if (is_unmet) {
        problem.set_lifetime_us(kUntilEndedUs);
        problem.set_detail(
            str_cat(escape_invalid_utf8(owner_of_setting(widest_setting_.path())), " asks for ",
                    parity == 0 ? str_cat(nodes, " replicas") : str_cat("erasure coding ", nodes - parity, "+", parity),
                    ", but the number of data nodes is ", data_nodes_));
    }
    context.send(pb::ACTOR_STATUS, message_of(std::move(problem)));
}

void Coder::report_coding(const pb::QueryResult& settings, Context& context) {
    pb::CodingReport report;
    if (settings.has_coding()) *report.mutable_coding() = settings.coding();
    report.set_copies(settings.copies());
    if (const std::string text = report.SerializeAsString(); std::exchange(reported_, text) != text)
        context.send(pb::ACTOR_STATUS, message_of(std::move(report)));
}

void Coder::record(pb::LeaderNotes notes, Context& context) {
    pb::Mutation mutation;
    *mutation.mutable_leader_notes() = std::move(notes);
    context.ask(pb::ACTOR_FILES, message_of(std::move(mutation)), kRaftTimeoutUs);
}

// A record that fails only makes the next leader repeat a part of the walk.
void Coder::record_position(Context& context) {
    const std::optional<pb::FileCursor>& walk = backlog_.walk();
    const bool is_due = walk ? context.now_us() - recorded_at_us_ >= kRecordEveryUs : recorded_.ByteSizeLong() > 0;
    if (!is_due || feature_level_ < feature::kLeaderNotes) return;
    recorded_at_us_ = context.now_us();
    pb::LeaderNotes notes;
    *notes.mutable_coding() = walk.value_or(pb::FileCursor());
    record(std::move(notes), context);
}

void Coder::go_on(Context& context) {
    if (ranges_.empty()) {
        backlog_.finish_page(page_query_, *page_, times(context));
        if (page_query_.inodes().empty()) record_position(context);
        context.cancel_timer(rate_timer_);
        rate_timer_ = context.arm_timer(kPagePauseUs, kRateTimer);
        return;
    }
    while (next_begun_ < next_range_ && next_begun_ - ranges_.begin()->first < kAtOnce) {
        if (paid_until_us_ > context.now_us()) {
            if (rate_timer_ == 0) rate_timer_ = context.arm_timer(paid_until_us_ - context.now_us(), kRateTimer);
            return;
        }
        if (const uint64_t rate = settings_.bytes_per_s(); rate > 0) {
            const uint64_t bytes = ranges_.at(next_begun_).length;
            paid_until_us_ = std::max(paid_until_us_, context.now_us()) + bytes * 1'000'000 / rate;
        }
        allocate(next_begun_++, context);
    }
}

// --- One range -------------------------------------------------------------------------------------------------------

void Coder::allocate(uint64_t number, Context& context) {
    const Range& range = ranges_.at(number);
    pb::AllocateChunks allocate;
    *allocate.mutable_coding() = range.found.coding();
    allocate.set_count(range.found.coding().data() + range.found.coding().parity());
    allocate.set_chunk_bytes(part_bytes(range.length, range.found.coding().data()));
    ask(pb::ACTOR_FILES, message_of(std::move(allocate)), kRaftTimeoutUs, {Step::kAllocate, number}, context);
}

void Coder::write(uint64_t number, const pb::AllocateChunksReply& parts, Context& context) {
    Range& range = ranges_.at(number);
    if (parts.status().code() != pb::STATUS_OK) {  // Too few nodes: so it is for all that want as many.
        tell(parts.status(), context);
        refused_.emplace(range.found.coding().data(), range.found.coding().parity());
        return end_range(number, parts.status(), context);
    }
    range.parts = parts;
    range.allocated_us = context.now_us();
    range.changes = changes_;
    pb::StripeWrite write;
    for (const pb::Extent& extent : range.found.extents()) {
        pb::StripeWrite::Source& source = *write.add_sources();
        *source.mutable_chunk() = extent.chunk();
        source.set_offset(extent.chunk_offset());
        source.set_length(extent.length());
    }
    write.set_data(range.found.coding().data());
    *write.mutable_parts() = parts.places();
    const auto& holders = range.found.extents(0).chunk().replicas();
    const std::string& holder = holders.at(static_cast<int>(context.random() % static_cast<uint64_t>(holders.size())));
    const Address service(holder == settings_.node_id() ? "" : holder, pb::ACTOR_STRIPES);
    ask(service, message_of(std::move(write)), kWriteTimeoutUs, {Step::kWrite, number}, context);
}

pb::Command Coder::new_command(const Context& context) const {
    pb::Command command;
    command.set_time_us(context.wall_us());
    command.set_clock_us(clock_us_);
    if (feature_level_ >= kProtectionLevel)
        command.set_default_copies(default_copies_for(settings_.copies(), members_));
    if (policy_) {
        *command.mutable_coding_policy() = *policy_;
        command.mutable_coding_policy()->clear_data_max();
    }
    return command;
}

void Coder::code(uint64_t number, Context& context) {
    const Range& range = ranges_.at(number);
    pb::Command command = new_command(context);
    // No wall clock moves the cluster's. The state's may be behind, and what is released is kept for a while from now.
    const uint64_t written_for_us = context.now_us() - range.allocated_us;
    command.set_clock_us(std::max(clock_us_, range.parts.places(0).allocated_at_us() + written_for_us));
    pb::CodeRange& code = *command.mutable_mutation()->mutable_code_range();
    code.set_inode(range.found.inode());
    code.set_offset(range.offset);
    code.set_length(range.length);
    code.set_digest(range.found.digest());
    code.set_data(range.found.coding().data());
    code.set_part_bytes(part_bytes(range.length, code.data()));
    for (const pb::ChunkPlace& place : range.parts.places()) {
        pb::ChunkPlace& part = *code.add_parts();
        *part.mutable_id() = place.id();
        *part.mutable_replicas() = place.replicas();
        part.set_allocated_at_us(place.allocated_at_us());
    }
    ask(pb::ACTOR_RAFT, message_of(pb::Propose(), Payload(command.SerializeAsString())), kRaftTimeoutUs,
        {Step::kCode, number}, context);
}

void Coder::end_range(uint64_t number, const pb::Status& status, Context& context) {
    const auto range = ranges_.extract(number);
    if (status.code() == pb::STATUS_OK) {
        if (refused_.empty()) problem_.clear();  // The next pause is logged, even if it has the same reason.
        metrics_.ranges->add();
        metrics_.bytes->add(range.mapped().length);
        if (range.mapped().changes != changes_) context.send(pb::ACTOR_MOVER, message_of(pb::EarlierChunks()));
    } else {
        metrics_.failed->add();
        backlog_.note_failure(range.mapped().found.inode(), context.now_us());
        context.debug("Cannot erasure-code a range", {{"reason", status.message()}});
    }
    go_on(context);
}

}  // namespace sandstore
