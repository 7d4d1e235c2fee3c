// SnapshotStore's side of checkpoints. Their files only name a page in a database. So a transfer moves the page stream
// (runtime/pages/page_stream.h) into a new database, a split clones the database, and both then write such a file.
#include "actors/log/snapshot_store.h"
#include "actors/log/snapshot_store_parts.h"
#include "runtime/disk/page_format.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

pb::PageJob stream_job(pb::PageJob::Kind kind, uint32_t group, uint64_t database, const pb::Checkpoint& source,
                       uint64_t offset, uint64_t length = 0) {
    pb::PageJob job = page_job(kind, group, database);
    *job.add_checkpoints() = source;
    job.set_offset(offset);
    job.set_length(length);
    return job;
}

}  // namespace

bool SnapshotStore::on_page_message(const Message& message, Context& context) {
    if (upkeep_.receive(message, held_checkpoints(), context)) return true;
    if (!message->has_page_job_done() && !message->has_request_failed()) return false;
    const RequestId request = message->reply_to();
    if (auto read = page_reads_.extract(request); !read.empty()) {
        const pb::Status& status = status_of_job(message);
        report_page_damage(status, read.mapped()->snapshot.meta.checkpoint(), held_checkpoints(), context);
        reply_bytes(*read.mapped(), status, message.payload, context);
    } else if (saving_ != nullptr && saving_->database != 0 && request == saving_->piece_request) {
        on_pages_cloned(message, context);
    } else if (receiving_ != nullptr && receiving_->step == Receiving::Step::kImporting &&
               request == tasks_[kReceive].request) {
        on_pages_imported(message, context);
    } else {
        return message->has_page_job_done();
    }
    return true;
}

PageUpkeep::Checkpoints SnapshotStore::held_checkpoints() const {
    PageUpkeep::Checkpoints held;
    for (const KeptSnapshot& kept : kept_) {
        if (kept.meta.has_checkpoint()) held.push_back(kept.meta.checkpoint());
    }
    if (saving_ != nullptr && saving_->meta.has_checkpoint()) held.push_back(saving_->meta.checkpoint());
    if (saving_ != nullptr && saving_->database != 0) held.push_back(checkpoint_of(saving_->database, {}));
    if (receiving_ != nullptr && receiving_->database != 0) held.push_back(checkpoint_of(receiving_->database, {}));
    return held;
}

void SnapshotStore::look_after_pages(uint64_t delay_us, Context& context) {
    has_pages_ = has_pages_ || !held_checkpoints().empty();
    if (!has_pages_) return;
    upkeep_.start_scrubbing({start_.scrub_bytes_per_s(), start_.scrub_auto()}, context);
    upkeep_.set_mirrors(!kept_.empty() && kept_.front().meta.configuration().voters_size() < 2);
    if (may_collect()) upkeep_.clean(delay_us, context);
}

// A quarantined file may turn out to be intact at the next start, and would then need its pages.
bool SnapshotStore::may_collect() const {
    const std::string newest = kept_.empty() ? "" : path(snapshot_file(kept_.front().meta.index() + 1, 0));
    return has_pages_ && std::ranges::none_of(set_aside_, [&](const std::string& file) { return file > newest; });
}

void SnapshotStore::on_collect_pages(const Message& message, Context& context) {
    if (!may_collect()) return context.reply(reply_to(message), message_of(pb::CollectPages()));
    upkeep_.request_collection(message);
    if (retired_.empty()) look_after_pages(0, context);  // Otherwise that follows when the files are gone.
}

void SnapshotStore::write_checkpoint(const std::string& temporary_file, pb::SnapshotMeta* meta, DiskCall* call) const {
    call->write(temporary_file, 0, Payload(encode_checkpoint_file(start_.cluster_id(), meta)));
    call->sync(temporary_file);
    call->rename(temporary_file, path(snapshot_file(meta->index(), meta->term())));
}

// --- Saving

void SnapshotStore::save_checkpoint(const pb::Checkpoint& checkpoint, Context& context) {
    if (saving_->from_group == 0 || checkpoint.database() == saving_->database) {
        *saving_->meta.mutable_checkpoint() = checkpoint;
        return write_piece(context);
    }
    saving_->database = context.random() | 1;
    pb::PageJob job = stream_job(pb::PageJob::CLONE, context.self().instance, saving_->database, checkpoint, 0);
    job.set_from_group(saving_->from_group);
    saving_->piece_request = ask_page_store(job, {}, context);
    look_after_pages(kCleanAfterStartUs, context);
}

void SnapshotStore::on_pages_cloned(const Message& reply, Context& context) {
    saving_->piece_request = 0;
    pb::Status status = status_of_job(reply);
    if (status.code() == pb::STATUS_OK) return save_checkpoint(reply->page_job_done().checkpoint(), context);
    if (status.code() == pb::STATUS_CORRUPTED) status.set_code(pb::STATUS_EIO);  // The group has not begun elsewhere.
    fail_save(std::move(status), context);
}

// --- Sending and receiving

void SnapshotStore::export_pages(std::unique_ptr<Reading> reading, uint64_t length, Context& context) {
    if (page_reads_.size() >= kReadsMax) {
        return fail_read(*reading, pb::STATUS_RESOURCE_EXHAUSTED, "too many concurrent snapshot reads", context);
    }
    const pb::Checkpoint& source = reading->snapshot.meta.checkpoint();
    const pb::PageJob job = stream_job(pb::PageJob::EXPORT, context.self().instance, source.database(), source,
                                       reading->offset, std::min(length, kReadBytesMax));
    page_reads_[ask_page_store(job, {}, context)] = std::move(reading);
}

void SnapshotStore::import_pages(Context& context) {
    Arrival& arrival = arrivals_.front();
    if (!is_received(arrival.meta)) {
        receiving_ = std::make_unique<Receiving>();
        receiving_->meta = arrival.meta;
        receiving_->step = Receiving::Step::kImporting;
        receiving_->database = context.random() | 1;
        look_after_pages(0, context);
    }
    receiving_->next_offset += arrival.bytes.size();
    const pb::PageJob job = stream_job(pb::PageJob::IMPORT, context.self().instance, receiving_->database,
                                       arrival.meta.checkpoint(), arrival.offset);
    tasks_[kReceive].request = ask_page_store(job, std::move(arrival.bytes), context);
}

void SnapshotStore::on_pages_imported(const Message& reply, Context& context) {
    tasks_[kReceive].request = 0;
    const pb::Status& status = status_of_job(reply);
    if (status.code() != pb::STATUS_OK) return give_up_receiving(status, context);
    if (!reply->page_job_done().has_checkpoint()) return end_arrival({}, false, context);
    *receiving_->meta.mutable_checkpoint() = reply->page_job_done().checkpoint();
    receiving_->step = Receiving::Step::kNamingCheckpoint;
    DiskCall call;
    call.remove(path(kIncomingMetaFile));
    call.remove(path(kIncomingFile));
    write_checkpoint(path(kIncomingFile), &receiving_->meta, &call);
    ask_task(kReceive, std::move(call), context);
}

}  // namespace sandstore
