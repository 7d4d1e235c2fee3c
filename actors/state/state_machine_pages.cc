// The state machine's part in state on disk (docs/design/paged-state.md): when it is stored and evicted, who waits for
// pages, and what happens when one is damaged.
#include "actors/raft/feature_level.h"
#include "actors/state/page_codec.h"
#include "actors/state/state_machine.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kDirtyBytesMin = uint64_t{16} << 10;
constexpr uint64_t kDirtyBytesMax = uint64_t{256} << 20;
constexpr uint64_t kBatchBytesMax = uint64_t{2} << 20;
constexpr size_t kLoadingRequestsMax = 64;
constexpr uint64_t kPinnedBytesMax = uint64_t{8} << 20;  // Above the limit. Beyond it, one request loads at a time.
constexpr size_t kPrefetchedEntriesMax = 64;
constexpr size_t kPrefetchedPagesMax = 128;
constexpr uint64_t kPageRetryUs = 500'000;
constexpr uint64_t kDirtyBytesBeforeSplit = uint64_t{4} << 20;
constexpr uint64_t kStoresBeforeSplitMax = 4;
constexpr uint64_t kIdleAfterUs = 5'000'000;

}  // namespace

// --- Memory

void StateMachine::note_configuration(const pb::RaftConfiguration& configuration) {
    if (state_->is_at_level_0() && !is_level_0(configuration)) state_->leave_level_0();
    feature_level_ = configuration.feature_level();
    is_alone_ = configuration.voters_size() < 2;
    const bool is_allowed = configuration.feature_level() >= kPagedStateLevel || pager_ != nullptr;
    if (is_allowed && settings_.has_paged_from_bytes()) may_page_ = true;
}

uint64_t StateMachine::dirty_bytes_max() const {
    return std::clamp(cache_bytes_ / 3, kDirtyBytesMin, kDirtyBytesMax);
}

// Without a working disk, entries are applied in memory and admission control stops those that add to it.
bool StateMachine::waits_for_disk() const {
    if (pager_ == nullptr) return false;
    return !pager_->is_ready(apply_wait_) || apply_wait_.miss.is_damaged ||
           (pager_->is_writable() && pager_->cache().dirty_bytes >= dirty_bytes_max());
}

void StateMachine::fill_size(pb::StateSize* size) const {
    state_->fill_size(size);
    size->set_evictable(may_page_ && (pager_ == nullptr || pager_->is_writable()));
    if (pager_ == nullptr) return;
    size->set_database(pager_->database());
    size->set_memory_bytes(pager_->cache().clean_bytes() + pager_->dirty_bytes());
    size->set_dirty_bytes(pager_->dirty_bytes());
    size->set_written_bytes(pager_->written_bytes());
}

void StateMachine::tell_size(Context& context) {
    pb::Applied nothing;
    fill_size(nothing.mutable_size());
    context.send({pb::ACTOR_RAFT, context.self().instance}, message_of(std::move(nothing)));
}

void StateMachine::note_growth(Context& context) {
    if (!may_page_ && pager_ == nullptr) return;
    pb::StateSize size;
    state_->fill_size(&size);
    if (pager_ != nullptr)
        pager_->cache().dirty_bytes += size.memory_bytes() - std::min(size.memory_bytes(), whole_bytes_);
    whole_bytes_ = size.memory_bytes();
    if (pager_ != nullptr) pager_->set_state_bytes(size.snapshot_bytes());
    note_activity(context);
}

void StateMachine::note_activity(Context& context) {
    const uint64_t told = told_demand_.bytes();
    if (!may_page_ || settings_.has_cache_bytes() || std::max(whole_bytes_, told) < kCacheBytesMin) return;
    was_active_ = true;
    if (idle_timer_ == 0) idle_timer_ = context.arm_timer(kIdleAfterUs, kIdleTimer);
    if (!told_demand_.idle() && std::max(whole_bytes_, told) - std::min(whole_bytes_, told) <= told / 16) return;
    told_demand_.set_bytes(whole_bytes_);
    told_demand_.set_idle(false);
    context.send(pb::ACTOR_RESOURCES, message_of(told_demand_));
}

void StateMachine::on_idle_timer(Context& context) {
    if (pager_ != nullptr) tell_size(context);
    idle_timer_ = std::exchange(was_active_, false) ? context.arm_timer(kIdleAfterUs, kIdleTimer) : 0;
    if (idle_timer_ != 0) return;
    told_demand_.set_idle(true);
    context.send(pb::ACTOR_RESOURCES, message_of(told_demand_));
}

void StateMachine::on_cache_share(const pb::CacheShare& share, Context& context) {
    cache_bytes_ = share.bytes();
    if (idle_timer_ == 0 && pager_ != nullptr) idle_timer_ = context.arm_timer(kIdleAfterUs, kIdleTimer);
    go_on_later(context);
}

void StateMachine::end_turn(Context& context) {
    if (pager_ == nullptr) {
        if (!may_page_ || restoring_ != nullptr || whole_bytes_ <= std::min(cache_bytes_, settings_.paged_from_bytes()))
            return;
        pager_ = std::make_unique<Pager>(PageBase{checkpoint_of(context.random() | 1, {}), 1}, context);
        pager_->cache().dirty_bytes = whole_bytes_;
        context.info("Moving the replicated state to disk",
                     {{"group", context.self().instance}, {"bytes", whole_bytes_}});
        tell_size(context);
    }
    PageCache& cache = pager_->cache();
    if (cache.requested_pages() != 0) note_activity(context);
    pager_->send_requests(context);
    const uint64_t stored_from =
        std::min(dirty_bytes_max(), stores_before_split_ ? kDirtyBytesBeforeSplit : UINT64_MAX);
    if (!pager_->is_storing() && pager_->is_writable() && cache.dirty_bytes >= stored_from) {
        pager_->freeze(false);
        pager_->store({state_->copy()});
        go_on_later(context);
    }
    if (pager_->has_failed_jobs()) retry_later(context);
    if (pager_->can_store()) go_on_later(context);

    const uint64_t clean_max = std::max(cache_bytes_ / 4, cache_bytes_ - std::min(cache_bytes_, pager_->dirty_bytes()));
    if (cache.clean_bytes() <= clean_max) return;
    // What a waiting operation has read stays in memory, so each of its attempts gets further than the last.
    uint64_t kept_attempt = UINT64_MAX;
    const auto keep = [&kept_attempt](const PageWait& wait) {
        if (wait.miss.load != 0) kept_attempt = std::min(kept_attempt, wait.attempt);
    };
    keep(apply_wait_);
    keep(report_wait_);
    for (const Held& request : loading_) keep(request.wait);
    if (cache.evict(clean_max, kept_attempt)) go_on_later(context);
}

void StateMachine::store_some(Context& context) {
    if (pager_ == nullptr) return;
    auto stored = pager_->store_some(std::min(dirty_bytes_max(), kBatchBytesMax), context);
    if (stored == nullptr) return;
    let_go(std::move(stored), context);
    if (!pager_->is_storing() && pager_->is_writable()) pager_->measure_dirty(*state_);
    tell_size(context);
    if (stores_before_split_ && ++*stores_before_split_ <= kStoresBeforeSplitMax) report(context);
}

// The upper half of a split serves nothing until its changed pages are written, so most of them are written before.
bool StateMachine::is_ready_to_split(bool is_wanted) {
    if (!is_wanted || pager_ == nullptr) {
        stores_before_split_.reset();
        return true;
    }
    stores_before_split_ = stores_before_split_.value_or(0);
    return pager_->is_writable() &&
           (pager_->dirty_bytes() <= 2 * kDirtyBytesBeforeSplit || *stores_before_split_ >= kStoresBeforeSplitMax);
}

// --- Waiting for pages

void StateMachine::prefetch_entries() {
    RecordReader reader = batch_->reader;
    Record record = batch_->next.value_or(Record());
    const size_t begin = reader.offset();
    for (size_t count = 0; count < kPrefetchedEntriesMax; ++count) {
        const Payload command = record.data.flat();
        if (record.type == RecordType::kCommand) state_->prefetch(command.flat_view());
        const bool is_enough = pager_->cache().requested_pages() >= kPrefetchedPagesMax ||
                               reader.offset() - begin > dirty_bytes_max() / 16;
        if (is_enough || !reader.next(&record)) return;
    }
}

bool StateMachine::may_load() const {
    if (loading_.empty()) return true;
    const uint64_t bytes = pager_->cache().clean_bytes();
    return loading_.size() < kLoadingRequestsMax && bytes - std::min(bytes, cache_bytes_) < kPinnedBytesMax;
}

void StateMachine::wait_for_pages(Held request, Context& context) {
    if (request.wait.miss.is_damaged) {
        note_damage(pager_->database(), pager_->damage(), context);
        refuse_for_damage(request, context);
        const pb::ExportState& query = request.request->query().export_state();
        const auto read = exports_.find(query.export_id());
        if (read != exports_.end()) end_export(&read->second, context);
        exports_.erase(query.export_id());
    } else if (request.wait.miss.load != 0) {
        loading_.push_back(std::move(request));
    } else if (unloaded_.size() < kHeldMax) {
        unloaded_.push_back(std::move(request));
    } else {
        refuse(request.request, request.asker, pb::STATUS_RESOURCE_EXHAUSTED,
               "too many reads are waiting for the disk; try again later", context);
    }
}

void StateMachine::resume_requests(Context& context) {
    uint64_t work = 0;
    for (Held& request : std::exchange(loading_, {})) {
        const bool is_ready = pager_->is_ready(request.wait);
        if (is_ready && work < kWorkPerTurn) {
            work += serve(std::move(request), context);
        } else {
            loading_.push_back(std::move(request));
        }
    }
    while (!unloaded_.empty() && may_load() && work < kWorkPerTurn) {
        Held request = unloaded_.take_front();
        const uint64_t deadline_us = request.asker.deadline_us;
        if (deadline_us == 0 || deadline_us > context.now_us()) work += serve(std::move(request), context);
    }
    if (work >= kWorkPerTurn) go_on_later(context);
}

void StateMachine::on_page_reply(const Message& message, Context& context) {
    if (message->page_job_done().sync_failed()) {
        return context.fail_stop(str_cat("Cannot sync the replicated state to disk: ", status_of_job(message).message(),
                                         ". Check the disk, then restart the node"));
    }
    if (restoring_ != nullptr && message->reply_to() == restoring_->section)
        return on_checkpoint_opened(message, context);
    if (const auto asker = exported_pages_.extract(message->reply_to()); !asker.empty()) {
        pb::QueryResult result;
        if (status_of_job(message).code() != pb::STATUS_CORRUPTED) *result.mutable_status() = status_of_job(message);
        return context.reply(asker.mapped(), message_of(std::move(result), message.payload));
    }
    if (pager_ == nullptr) return;
    const bool was_writable = pager_->is_writable();
    if (!pager_->on_reply(message, context)) return;
    if (was_writable != pager_->is_writable()) {
        if (!was_writable) pager_->measure_dirty(*state_);
        tell_size(context);
    }
    if (pager_->write_failure().code() == pb::STATUS_CORRUPTED)
        note_damage(pager_->database(), pager_->damage(), context);
    go_on_later(context);
}

// --- Damage

void StateMachine::note_damage(uint64_t database, std::string_view why, Context& context) {
    damage_ = why;
    retry_later(context);
    const auto notify = [&](uint64_t named_database) {
        pb::StateDamaged damaged;
        damaged.set_why(damage_);
        damaged.set_database(named_database);
        context.send({pb::ACTOR_RAFT, context.self().instance}, message_of(std::move(damaged)));
    };
    if (std::exchange(damaged_database_, database) != database) notify(database);
    if (is_stuck_ && is_alone_) notify(0);  // RaftNode then refuses writes until the next Applied.
}

void StateMachine::keep_state_before_last_entry(const ReplicatedState& before,
                                                std::span<const std::optional<Record>> steps) {
    while (!steps.empty() && !steps.back()) steps = steps.first(steps.size() - 1);
    if (steps.empty()) return;  // The entry began in an earlier turn.
    std::unique_ptr<ReplicatedState> current = std::exchange(state_, before.copy());
    for (const std::optional<Record>& step : steps.first(steps.size() - 1)) repeat(step);
    batch_->before_unfinished = std::exchange(state_, std::move(current));
}

// An only replica cannot be rebuilt, and an entry that waits for a lost page would hold up all others. So the entry is
// tried again without what it can do without, and then fails without an effect. Returns false if it must wait.
bool StateMachine::avoid_damage(Context& context) {
    const bool is_unfinished = state_->is_unfinished();
    if (!batch_->may_refuse || !pager_->is_writable() || (is_unfinished && batch_->before_unfinished == nullptr))
        return false;
    const bool is_first_try =
        !is_unfinished && std::exchange(batch_->spared_index, batch_->next->index) != batch_->next->index;
    if (!is_unfinished && !is_first_try && batch_->next->type == RecordType::kConfiguration) return false;
    is_stuck_ = false;
    apply_wait_ = {};
    note_damage(pager_->database(), pager_->damage(), context);
    batch_->applied.set_avoided_damage(true);
    if (is_first_try) {
        state_->avoid_damage();
        return true;
    }
    if (is_unfinished) {
        let_go(std::exchange(state_, std::move(batch_->before_unfinished)), context);
        while (batch_->collected.ids_size() > batch_->collected_before) batch_->collected.mutable_ids()->RemoveLast();
        if (!batch_->applied.results().empty()) batch_->applied.mutable_results()->RemoveLast();
    } else {
        batch_->next.reset();
        ++batch_->records;
    }
    state_->pass_over_entry();
    pb::MutationResult refusal;
    *refusal.mutable_status() = make_status(
        pb::STATUS_EIO,
        str_cat("the state of Raft group ", context.self().instance, " is damaged on this node (", damage_,
                "), and this write needs the damaged part; nothing was changed. `sandstore fsck` names the loss"));
    pb::ApplyResult& result = *batch_->applied.add_results();
    result.set_index(state_->applied_index());
    result.set_result(refusal.SerializeAsString());
    return true;
}

void StateMachine::refuse_for_damage(const Held& request, Context& context) {
    const char* advice =
        !is_alone_ ? "it is being rebuilt from another replica"
        : is_stuck_ && !is_discarded_ && !settings_.reads_damaged()
            ? "no further writes can be applied. Stop the node and run `sandstore salvage`, or restore a backup"
            : "there is no other replica. `sandstore fsck` names what `sandstore salvage` cannot recover. Restore it "
              "from a backup";
    refuse(request.request, request.asker, is_alone_ ? pb::STATUS_EIO : pb::STATUS_UNAVAILABLE,
           str_cat("the state of Raft group ", context.self().instance, " is damaged on this node (", damage_, "); ",
                   advice),
           context);
}

void StateMachine::retry_later(Context& context) {
    if (retry_timer_ == 0) retry_timer_ = context.arm_timer(kPageRetryUs, kRetryTimer);
}

// Pages that seemed damaged are read again too, because an I/O error may pass.
void StateMachine::on_retry_timer(Context& context) {
    retry_timer_ = 0;
    if (restoring_ != nullptr && restoring_->section == 0) open_checkpoint(context);
    if (pager_ == nullptr) return;
    pager_->retry(context);
    pager_->cache().forget_damage();
    apply_wait_.miss.is_damaged = report_wait_.miss.is_damaged = false;
    go_on_later(context);
}

// --- Checkpoints

void StateMachine::open_checkpoint(Context& context) {
    const pb::Checkpoint& checkpoint = restoring_->meta.checkpoint();
    pb::PageJob job = page_job(pb::PageJob::OPEN, context.self().instance, checkpoint.database());
    job.add_pages(checkpoint.page());
    restoring_->section = context.ask(port_for(job), message_of(job), Pager::kJobTimeoutUs);
}

void StateMachine::on_checkpoint_opened(const Message& message, Context& context) {
    restoring_->section = 0;
    const pb::Status& status = status_of_job(message);
    if (status.code() != pb::STATUS_OK && status.code() != pb::STATUS_CORRUPTED) return retry_later(context);
    const pb::Checkpoint checkpoint = restoring_->meta.checkpoint();
    const Payload payload = message.payload.flat();
    std::string_view pages = payload.flat_view();
    const std::optional<PageView> head = parse_page(root_of(checkpoint), take_frame(&pages));
    const bool is_salvaged = status.code() == pb::STATUS_CORRUPTED;
    is_alone_ = restoring_->meta.configuration().voters_size() < 2;
    if (!head || (is_salvaged && !is_alone_)) {
        is_stuck_ = is_discarded_ = true;
        note_damage(checkpoint.database(),
                    status.message().empty() ? "its first page does not match its checksum" : status.message(),
                    context);
        return answer_held(context);
    }
    const uint64_t first_page = std::max(message->page_job_done().next_page(), checkpoint.page() + 1);
    auto pager = std::make_unique<Pager>(PageBase{checkpoint, first_page}, context);
    std::unique_ptr<ReplicatedState> state = restoring_->restorer->take();
    PageDecoder decoder(*head, &pager->cache());
    state->persist(decoder);
    if (!decoder.is_complete() || state->applied_index() != restoring_->meta.index()) {
        return end_restoring(pb::STATUS_CORRUPTED, "Its first page has an unknown format or another index", context);
    }
    use_restored(std::move(state), std::move(pager), context);
    if (is_salvaged) note_damage(checkpoint.database(), status.message(), context);
}

// Exports and snapshots of the previous state must restart.
void StateMachine::retire_pager(Context& context) {
    if (pager_ == nullptr) return;
    pager_->close(context);
    pager_->cache().begin_attempt(0, false);
    drop_frozen(context);
    given_.reset();
    exports_.clear();
    for (Held& request : std::exchange(loading_, {})) unloaded_.push_back(std::move(request));
    apply_wait_ = report_wait_ = {};
    retired_pagers_.push_back(std::move(pager_));
}

void StateMachine::on_pages_in_use(const Message& message, Context& context) {
    pb::PagesInUse used;
    if (restoring_ != nullptr) *used.add_checkpoints() = restoring_->meta.checkpoint();
    if (pager_ != nullptr) {
        used.set_database(pager_->database());
        used.set_first_page(UINT64_MAX);
        const auto add = [&used](const PageBase& base) {
            if (base.checkpoint.page() != 0) *used.add_checkpoints() = base.checkpoint;
            used.set_first_page(std::min(used.first_page(), base.first_page));
        };
        add(pager_->base());
        for (const Frozen* frozen : {frozen_.get(), given_.get()}) {
            if (frozen != nullptr && frozen->writer != nullptr) add(frozen->base);
        }
        for (const auto& [id, read] : exports_) {
            if (read.frozen.writer == nullptr) continue;
            const bool is_stored = read.checkpoint != nullptr && read.checkpoint->page() != 0;
            add(is_stored ? PageBase{*read.checkpoint, UINT64_MAX} : read.frozen.base);
        }
        if (planted("pages-after-checkpoint-collected")) used.set_first_page(pager_->cache().next_id());
    }
    context.reply(reply_to(message), message_of(std::move(used)));
}

}  // namespace sandstore
