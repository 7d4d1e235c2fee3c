// Exports: the whole namespace as it is at one index, given to a client in pieces while entries go on being applied.
#include "actors/state/outcome.h"
#include "actors/state/state_machine.h"
#include "messages/envelope.pb.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

void StateMachine::answer_export(pb::ExportState& query, const ReplyTo& asker, Context& context) {
    Message reply;
    pb::QueryResult& result = *reply->mutable_query_result();
    uint64_t id = query.export_id();
    if (id == 0 && exports_.size() >= kExportsMax) forget_export_read_to_its_end();
    if (id == 0 && exports_.size() >= kExportsMax) {
        fill_status({pb::STATUS_RESOURCE_EXHAUSTED, "too many concurrent namespace exports (limit 4); try again later"},
                    result.mutable_status());
        return context.reply(asker, std::move(reply));
    }
    if (id == 0) {
        // Not to be mistaken for one that this node gave before it was started again.
        while (id == 0 || exports_.contains(id)) id = context.random();
        Export& made = exports_[id];
        made.frozen.index = state_->applied_index();
        made.frozen.writer = state_->freeze_for_export(feature_level_ <= 1 && pager_ == nullptr);
        if (pager_ != nullptr) made.frozen.base = pager_->base();
        made.used_at_us = context.now_us();
        query.set_export_id(id);  // For the next attempt after a cache miss.
        watch_exports(context);
    }
    const auto found = exports_.find(id);
    if (query.as_pages() && found != exports_.end() && found->second.frozen.writer != nullptr)
        return answer_export_pages(query, asker, context);
    if (found == exports_.end() || query.as_pages() || !give_piece(&found->second.frozen, query.piece(), context)) {
        fill_status({pb::STATUS_ESTALE, "the export has expired or is unknown on this node; restart it"},
                    result.mutable_status());
        return context.reply(asker, std::move(reply));
    }
    Export& read = found->second;
    read.used_at_us = context.now_us();
    result.set_export_id(id);
    result.set_export_index(read.frozen.index);
    result.set_more(read.frozen.writer != nullptr);
    reply.payload = read.frozen.last_given;
    context.reply(asker, std::move(reply));
    if (read.frozen.writer == nullptr) end_export(&read, context);
}

// Without a checkpoint of its own, an export keeps every page that is written after it began.
void StateMachine::store_export(Export* read, Context& context) {
    const bool is_stored =
        read->checkpoint != nullptr && (read->checkpoint.use_count() > 1 || read->checkpoint->page() != 0);
    if (is_stored || read->frozen.writer == nullptr) return;
    read->checkpoint = std::make_shared<pb::Checkpoint>();
    pager_->store({.state = read->frozen.writer->copy()->take(), .result = read->checkpoint});
    go_on_later(context);
}

// A client that has met damage reads the pages itself, and works around the unreadable ones. Page 0 ends the export.
void StateMachine::answer_export_pages(const pb::ExportState& query, const ReplyTo& asker, Context& context) {
    constexpr int kPagesPerReadMax = 64;
    Export& read = exports_.at(query.export_id());
    read.used_at_us = context.now_us();
    pb::QueryResult result;
    result.set_export_id(query.export_id());
    if (pager_ == nullptr || query.pages_size() > kPagesPerReadMax) {
        fill_status({pb::STATUS_EINVAL, "the state is not paged, or more than 64 pages were requested"},
                    result.mutable_status());
    } else if (query.pages().empty() && !pager_->is_writable()) {
        *result.mutable_status() = make_status(
            pb::STATUS_EIO, str_cat("the damaged state cannot be exported (", pager_->write_failure().message(),
                                    "); stop the node and run `sandstore salvage`"));
    } else if (query.pages().empty()) {
        store_export(&read, context);
        result.set_value(read.checkpoint->SerializeAsString());
        return context.reply(asker, message_of(std::move(result)));
    } else if (query.pages(0) != 0) {
        pb::PageJob job = page_job(pb::PageJob::READ, context.self().instance, pager_->database());
        *job.mutable_pages() = query.pages();
        exported_pages_[context.ask(port_for(job), message_of(job), Pager::kJobTimeoutUs)] = asker;
        return;
    }
    end_export(&read, context);
    context.reply(asker, message_of(std::move(result)));
}

void StateMachine::end_export(Export* read, Context& context) {
    constexpr uint32_t kGarbagePercentAfterExport = 30;
    if (read->frozen.writer != nullptr) let_go(std::exchange(read->frozen.writer, nullptr)->take(), context);
    if (std::exchange(read->checkpoint, nullptr) == nullptr) return;
    pb::CollectPages collect;
    collect.set_garbage_percent(kGarbagePercentAfterExport);
    context.send({pb::ACTOR_SNAPSHOTS, context.self().instance}, message_of(collect));
}

// It is kept only for a reader that did not get the last piece, and holds back nobody who begins.
void StateMachine::forget_export_read_to_its_end() {
    auto oldest = exports_.end();
    for (auto at = exports_.begin(); at != exports_.end(); ++at) {
        if (at->second.frozen.writer != nullptr) continue;
        if (oldest == exports_.end() || at->second.used_at_us < oldest->second.used_at_us) oldest = at;
    }
    if (oldest != exports_.end()) exports_.erase(oldest);
}

void StateMachine::watch_exports(Context& context) {
    if (watching_exports_) return;
    watching_exports_ = true;
    context.arm_timer(kExportIdleUs, kExportTimer);
}

void StateMachine::on_timer_fired(Context& context) {
    watching_exports_ = false;
    for (auto at = exports_.begin(); at != exports_.end();) {
        if (context.now_us() - at->second.used_at_us < kExportIdleUs) {
            ++at;
            continue;
        }
        end_export(&at->second, context);
        at = exports_.erase(at);
    }
    if (!exports_.empty()) watch_exports(context);
}

}  // namespace sandstore
