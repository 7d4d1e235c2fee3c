#include "actors/state/pager.h"

#include <algorithm>

#include "actors/state/page_codec.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr size_t kStoredBytesPerTurn = size_t{256} << 10;

std::vector<TypedNode> roots_of(ReplicatedState& state) {
    NodeLister lister;
    state.persist(lister);
    return std::move(lister.children);
}

}  // namespace

Pager::Pager(PageBase base, Context& context)
    : cache_(base.first_page),
      base_(std::move(base)),
      durable_end_(base_.first_page),
      sent_end_(base_.first_page),
      read_pages_(context.metrics().counter("sandstore_state_page_reads_total",
                                            "Pages of replicated state that were read because they were not cached.")),
      written_bytes_total_(context.metrics().counter("sandstore_state_page_written_bytes_total",
                                                     "Bytes of replicated state that were written as pages.")) {}

// --- Jobs

void Pager::send_requests(Context& context) {
    if (cache_.requested_pages() == 0) return;
    Load& load = loads_[cache_.next_load()];
    load.nodes = cache_.take_load();
    read_pages_.add(load.nodes.size());
    send_load(&load, context);
}

void Pager::send_load(Load* load, Context& context) {
    pb::PageJob job = page_job(pb::PageJob::READ, context.self().instance, database());
    for (const auto& node : load->nodes) job.add_pages(node->page->ref.id);
    load->request = context.ask(port_for(job), message_of(job), kJobTimeoutUs);
}

void Pager::send_write(Context& context) {
    if (sent_.empty() && is_batch_closed_) {
        sent_ = Payload(std::exchange(batch_, {}));
        sent_end_ = cache_.next_id();
        is_batch_closed_ = false;
    }
    if (write_request_ != 0 || sent_.empty()) return;
    pb::PageJob job = page_job(pb::PageJob::WRITE, context.self().instance, database());
    SANDSTORE_CHECK(durable_end_ > base_.checkpoint.page() && durable_end_ < sent_end_, "writing pages ", durable_end_,
                    " to ", sent_end_, " after checkpoint ", base_.checkpoint.page());
    job.set_first_page(durable_end_);
    job.set_state_bytes(state_bytes_);
    write_request_ = context.ask(port_for(job), message_of(job, sent_), kJobTimeoutUs);
}

bool Pager::on_reply(const Message& reply, Context& context) {
    const pb::Status& status = status_of_job(reply);
    const bool is_damage = status.code() == pb::STATUS_CORRUPTED;
    if (is_damage) damage_ = status.message();
    if (reply->reply_to() == write_request_) {
        on_written(status, context);
        return true;
    }
    const auto load =
        std::ranges::find_if(loads_, [&](const auto& of) { return of.second.request == reply->reply_to(); });
    if (load == loads_.end()) return false;
    if (status.code() != pb::STATUS_OK && !is_damage) {
        load->second.request = 0;
        has_failed_jobs_ = true;
        return true;
    }
    const Payload payload = reply.payload.flat();
    std::string_view pages = payload.flat_view();
    for (const auto& node : load->second.nodes) cache_.fill(node.get(), take_frame(&pages));
    loads_.erase(load);
    return true;
}

void Pager::on_written(const pb::Status& status, Context& context) {
    write_request_ = 0;
    if (status.code() != pb::STATUS_OK && is_writable()) {
        context.warn("Cannot write replicated state to disk; keeping it in memory", {{"why", status.message()}});
    }
    write_failure_ = status;
    if (!is_writable()) {
        has_failed_jobs_ = true;
        return;
    }
    written_bytes_total_.add(sent_.size());
    sent_ = {};
    durable_end_ = sent_end_;
    cache_.note_durable(durable_end_);
    send_write(context);
}

void Pager::retry(Context& context) {
    has_failed_jobs_ = false;
    for (auto& [number, load] : loads_) {
        if (load.request == 0) send_load(&load, context);
    }
    send_write(context);
}

// --- Stores

uint64_t Pager::freeze(bool for_checkpoint) {
    frozen_bytes_ += std::exchange(cache_.dirty_bytes, 0);
    if (for_checkpoint) written_bytes_ = 0;
    return cache_.next_id();
}

void Pager::measure_dirty(ReplicatedState& current) {
    frozen_bytes_ = 0;
    cache_.dirty_bytes = PageCache::measure_dirty(roots_of(current));
}

bool Pager::can_store() const {
    if (stores_.empty()) return false;
    const uint64_t head = stores_.front().head.id;
    return !is_writable() ||
           (head == 0 ? !is_batch_closed_ : head < durable_end_ || planted("checkpoint-before-pages"));
}

std::unique_ptr<ReplicatedState> Pager::store_some(size_t batch_bytes, Context& context) {
    if (!can_store()) return nullptr;
    Store& store = stores_.front();
    if (!is_writable() || store.head.id != 0) return end_store(write_failure_, context);
    const size_t size_before = batch_.size();
    const uint64_t clean_before = cache_.clean_bytes();
    batch_.reserve(batch_bytes + batch_bytes / 8);
    const size_t bytes_max = std::min(batch_bytes, size_before + kStoredBytesPerTurn);
    const bool is_stored = cache_.store(roots_of(*store.state), bytes_max, &batch_);
    frozen_bytes_ -= std::min(frozen_bytes_, cache_.clean_bytes() - clean_before);
    const bool is_checkpoint = store.asker.request_id != 0 || store.result != nullptr;
    if (!is_checkpoint) written_bytes_ += batch_.size() - size_before;
    if (is_stored && is_checkpoint) {
        PageEncoder head;
        store.state->persist(head);
        store.head = cache_.store(std::move(head), &batch_);
    }
    is_batch_closed_ = is_stored || batch_.size() >= batch_bytes;
    send_write(context);
    return is_stored && !is_checkpoint ? end_store({}, context) : nullptr;
}

std::unique_ptr<ReplicatedState> Pager::end_store(const pb::Status& status, Context& context) {
    Store store = std::move(stores_.front());
    stores_.pop_front();
    pb::StatePiece piece;
    *piece.mutable_status() = status;
    // To the new group of a split, CORRUPTED would mean that it has begun elsewhere.
    if (status.code() == pb::STATUS_CORRUPTED) piece.mutable_status()->set_code(pb::STATUS_EIO);
    if (status.code() == pb::STATUS_OK) {
        SANDSTORE_CHECK(store.head.id < durable_end_, "checkpoint ", store.head.id, " is not durable; pages before ",
                        durable_end_, " are");
        *piece.mutable_checkpoint() = checkpoint_of(database(), store.head);
        if (store.result != nullptr) *store.result = piece.checkpoint();
        if (store.first_page != 0) base_ = {piece.checkpoint(), store.first_page};
    }
    context.reply(store.asker, message_of(std::move(piece)));
    return std::move(store.state);
}

void Pager::close(Context& context) {
    while (!stores_.empty()) end_store(make_status(pb::STATUS_UNAVAILABLE, "superseded by a newer snapshot"), context);
}

}  // namespace sandstore
