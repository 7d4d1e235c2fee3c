// Accepting writes, back pressure, and writeback errors.
#include "actors/mount/mount_writes.h"

#include <algorithm>

#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kKernelPageBytesMin = 4096;
constexpr uint64_t kKernelPageBytesMax = 65'536;
constexpr uint64_t kRestOfAppendUs = 1'000'000;

// The kernel ends a request at the end of a page that it has not read, and sends the rest of the write(2) after it.
bool may_be_first_part(uint64_t offset, uint64_t length) {
    return offset % kKernelPageBytesMin != 0 && (offset + length) % kKernelPageBytesMin == 0 &&
           length < kKernelPageBytesMax;
}

}  // namespace

// --- Accepting writes ------------------------------------------------------------------------------------------------

void MountWrites::write(const Call& call, const pb::WriteFile& request, const Payload& bytes, Context& context) {
    HeldWrite write{call, request, bytes};
    const auto handle = mount_.files.handles().find(request.handle());
    const bool ends_append =
        handle != mount_.files.handles().end() && mount_.files.at(handle->second.inode).open_append != 0;
    if ((held_writes_.empty() || ends_append) && try_write(write, context)) return;
    // The kernel drops a page whose writeback fails, so such a write has no timeout.
    if (!request.mapped()) mount_.calls.stall(call, context);
    held_writes_.push_back(std::move(write));
    if (held_writes_.size() == 1) store_everything(context);
}

void MountWrites::admit_held_writes(Context& context) {
    while (!held_writes_.empty()) {
        HeldWrite write = std::move(held_writes_.front());
        held_writes_.pop_front();
        if (try_write(write, context)) continue;
        held_writes_.push_front(std::move(write));
        if (has_store_slot()) store_everything(context);
        return;
    }
}

// After a failure, a write through a description that was open at the time could leave a hole where the lost bytes
// were. A program that has seen the error may repair the file, as a database does when it rolls back.
pb::Status MountWrites::refusal_of(const HeldWrite& write, Handle& handle, File& file) {
    if (mount_.locks.is_fenced_off(handle.inode, write.request.handle())) return lost_lock_status();
    const uint64_t errors = file.error.count;
    if (handle.errors_at_open == errors || write.request.mapped() || planted("writes-continue-after-failure"))
        return {};
    const uint64_t offset = write.request.offset();
    const bool appends = write.request.append();
    if (handle.errors_synced == errors && (appends || offset <= std::max(file.stored_size, file.written_end)))
        return {};
    if (handle.errors_refused == errors && !appends && offset + write.bytes.size() <= file.stored_size) return {};
    handle.errors_refused = errors;
    file.error.is_reported = true;
    return file.error.status;
}

bool MountWrites::try_write(const HeldWrite& write, Context& context) {
    const auto& [call, request, bytes] = write;
    Handle* handle = mount_.calls.has_ended(call) ? nullptr : mount_.files.find_handle(call, request.handle(), context);
    if (handle == nullptr) return true;
    const uint64_t inode = handle->inode;
    File& file = mount_.files.at(inode);
    if (const pb::Status refusal = refusal_of(write, *handle, file); refusal.code() != pb::STATUS_OK) {
        mount_.calls.answer(call, refusal, context);
        return true;
    }
    const bool appends = request.append() && (!request.mapped() || planted("mapped-page-appended"));
    // After this write, the content that was closed might no longer fit into the commit that creates the file.
    const bool has_closed_content =
        file.deferred && file.deferred->is_closed && file.then && file.then->has_modify_time_us();
    if (!file.written.takes(appends) || has_closed_content) {
        const auto again = [this, write](Context& turn) { this->write(write.call, write.request, write.bytes, turn); };
        if (!request.mapped()) mount_.calls.stall(call, context);
        after_stored(inode, again, context);
        return true;
    }
    const bool is_full =
        written_bytes_ >= mount_.settings.write_bytes_max() || file.written.piece_count() >= kPiecesPerFileMax;
    if (is_full && file.open_append == 0) return false;
    mount_.reads.forget_ahead(file);
    if (file.then) {  // Its time is now that of this write.
        file.then->clear_modify_time_us();
        file.then->clear_modify_time_rest_ns();
    }
    if (!appends || file.is_clean())
        file.appended_from = appends && !planted("outdated-append-counted") ? request.offset() : 0;
    if (appends && file.written.empty()) file.append_offset = request.offset();
    const Payload flat = bytes.flat();
    const std::string_view view = flat.flat_view();
    written_bytes_ += appends ? file.written.append(view) : file.written.write(request.offset(), view);
    file.written_end = std::max(file.written_end, request.offset() + view.size());
    file.open_append = 0;
    if (appends && may_be_first_part(request.offset(), view.size())) await_rest_of_append(inode, call.number, context);
    note_dirty(inode, context);
    if (!request.mapped()) {
        mount_.sizes.note_written_bytes(inode, request.offset(), view, appends);
        store(inode, context);
        const uint64_t end = request.offset() + view.size();
        appends ? mount_.sizes.answer_append(call, request.handle(), request.offset(), end, context)
                : mount_.sizes.answer_write(call, request.handle(), end, context);
        return true;
    }
    // No close(2) may follow, so munmap(2) and umount(2) have to wait. If the cluster is down, the bytes stay buffered.
    const uint64_t errors = file.error.count;
    const auto stored = [this, call = call, inode, errors](Context& turn) {
        const File* after = mount_.files.find_file(inode);
        mount_.calls.answer(call, after == nullptr || after->error.count == errors ? pb::Status() : after->error.status,
                            turn);
    };
    mount_.requests.after(
        mount_.settings.timeout_us(),
        [this, call = call](Context& turn) { mount_.calls.answer(call, pb::Status(), turn); }, context);
    after_stored(inode, stored, context);
    return true;
}

// Another mount's append must not come between the parts, so nothing is stored until the next write, fsync or close.
void MountWrites::await_rest_of_append(uint64_t inode, uint64_t call, Context& context) {
    mount_.files.at(inode).open_append = call;
    const auto give_up = [this, inode, call](Context& turn) {
        File* file = mount_.files.find_file(inode);
        if (file == nullptr || file->open_append != call) return;
        file->stores_all = true;
        end_append(inode, turn);
    };
    mount_.requests.after(kRestOfAppendUs, give_up, context);
}

void MountWrites::end_append(uint64_t inode, Context& context) {
    if (std::exchange(mount_.files.at(inode).open_append, 0) != 0) store(inode, context);
}

// Invalidating a file's pages makes the kernel write the dirty ones first.
void MountWrites::write_back_pages(const Call& call, Context& context) {
    for (const auto& [number, handle] : mount_.files.handles()) {
        if (handle.writes && !planted("mapped-pages-dropped-at-exit")) mount_.kernel.invalidate_inode(handle.inode);
    }
    mount_.watch.after_invalidated([this, call](Context& turn) { mount_.calls.answer(call, pb::Status(), turn); },
                                   context);
}

// --- Errors ----------------------------------------------------------------------------------------------------------

void MountWrites::fail_writes(uint64_t inode, const pb::Status& status, Context& context) {
    context.warn("Cannot store buffered writes", {{"inode", inode}, {"why", status.message()}});
    File& file = mount_.files.at(inode);
    file.error = {status, file.error.count + 1, false, false};
    has_failed_since_sync_ = true;
    file.stream = 0;
    file.open_append = 0;
    file.written_end = 0;
    written_bytes_ -= file.written.clear();
    for (const WriteBuffer::Piece& piece : std::exchange(file.ready, {})) {
        written_bytes_ -= piece.bytes.size();
        file.written.stored(piece.number);
    }
    for (auto at = file.stores.begin(); at != file.stores.end();) {
        const auto& [id, store] = *at++;
        if (!store.is_sent) drop_store(inode, id, context);
    }
    mount_.watch.invalidate(inode, context);  // The kernel has cached the lost bytes.
    mount_.watch.send_invalidations(context);
}

// As on Linux, each open file description gets an error once.
void MountWrites::sync(const Call& call, uint64_t handle, Context& context) {
    // A directory's deferred files are committed by now.
    if (const uint64_t directory = mount_.listing.directory_of(handle); directory != 0)
        return mount_.calls.answer(call, mount_.delegations.take_directory_error(directory), context);
    const Handle* found = mount_.files.find_handle(call, handle, context);
    if (found == nullptr) return;
    const auto stored = [this, call, handle](Context& turn) {
        if (mount_.calls.has_ended(call)) return;
        Handle& synced = mount_.files.handle_at(handle);
        WritebackError& error = mount_.files.at(synced.inode).error;
        if (std::exchange(synced.errors_synced, error.count) == error.count) {
            return mount_.calls.answer(
                call, mount_.locks.has_lost_lock(synced.inode, handle) ? lost_lock_status() : pb::Status(), turn);
        }
        error.is_synced = error.is_reported = true;
        mount_.calls.answer(call, error.status, turn);
    };
    end_append(found->inode, context);  // The kernel does not let fsync overlap a write.
    after_stored(found->inode, call, stored, context);
}

// The files keep their errors for their own writers.
void MountWrites::sync_all(const Call& call, Context& context) {
    const auto stored = [this, call](Context& turn) {
        if (mount_.calls.has_ended(call)) return;
        pb::Status status = mount_.delegations.take_directory_error(mount_.kernel.traits().root_inode());
        if (std::exchange(has_failed_since_sync_, false) && status.code() == pb::STATUS_OK) status = unreported_loss();
        mount_.calls.answer(call, status, turn);
    };
    mount_.calls.stall(call, context);
    after_all_stored(0, stored, context);
}

// Every close(2) of a duplicate comes here, also in a child that ignores the result. So the error stays for fsync.
void MountWrites::flush(const Call& call, const pb::FlushFile& request, Context& context) {
    const Handle* handle = mount_.files.find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    if (mount_.delegations.close_deferred(inode, context)) return mount_.calls.answer(call, pb::Status(), context);
    const auto report = [this, call, number = request.handle()](Context& turn) {
        if (mount_.calls.has_ended(call)) return;
        Handle& closed = mount_.files.handle_at(number);
        WritebackError& error = mount_.files.at(closed.inode).error;
        const bool is_news = closed.writes && error.count > std::max(closed.errors_synced, closed.errors_at_open);
        if (planted("close-consumes-error")) closed.errors_synced = error.count;
        error.is_reported = error.is_reported || is_news;
        mount_.calls.answer(call, is_news ? error.status : pb::Status(), turn);
    };
    // A reader's close need not wait for what others have written.
    const auto unlocked = [this, call, inode, report, writes = handle->writes](Context& turn) {
        const File* file = mount_.files.find_file(inode);
        if (writes || (file != nullptr && file->then)) return after_stored(inode, call, report, turn);
        report(turn);
    };
    mount_.files.at(inode).is_new = false;
    if (handle->writes) end_append(inode, context);  // The kernel does not let close overlap a write.
    if (mount_.locks.has_locks(inode)) mount_.calls.stall(call, context);
    mount_.locks.unlock_all(inode, {request.lock_owner(), false}, 0, unlocked, context);
}

pb::Status MountWrites::take_unreported_error(uint64_t inode) {
    const auto take = [](WritebackError& error) {
        return std::exchange(error.is_reported, true) ? pb::Status() : error.status;
    };
    if (File* file = mount_.files.find_file(inode)) return take(file->error);
    const auto closed = errors_of_closed_.find(inode);
    return closed == errors_of_closed_.end() ? pb::Status() : take(closed->second);
}

pb::Status MountWrites::unreported_loss() const {
    const auto loss = [](uint64_t inode, const WritebackError& error) {
        return make_status(error.status.code(), str_cat("inode ", inode, ": ", error.status.message()));
    };
    for (const auto& [inode, file] : mount_.files.all()) {
        if (!file.error.is_reported) return loss(inode, file.error);
    }
    for (const auto& [inode, error] : errors_of_closed_) {
        if (!error.is_reported) return loss(inode, error);
    }
    return has_forgotten_loss_ ? make_status(pb::STATUS_EIO, "see the log for the files") : pb::Status();
}

void MountWrites::keep_error(uint64_t inode, const WritebackError& error) {
    if (!error.is_synced) errors_of_closed_[inode] = error;
    if (errors_of_closed_.size() > kRememberedMax) {
        has_forgotten_loss_ = has_forgotten_loss_ || !errors_of_closed_.begin()->second.is_reported;
        errors_of_closed_.erase(errors_of_closed_.begin());
    }
}

WritebackError MountWrites::take_kept_error(uint64_t inode) {
    auto kept = errors_of_closed_.extract(inode);
    return kept ? std::move(kept.mapped()) : WritebackError();
}

void MountWrites::save(SavedState* state) const {
    for (const auto& [inode, error] : errors_of_closed_) {
        SavedState::InodeError& saved = *state->add_errors_of_closed();
        saved.set_inode(inode);
        save_value(error, saved.mutable_error());
    }
    state->set_has_forgotten_loss(has_forgotten_loss_);
    state->set_has_failed_since_sync(has_failed_since_sync_);
}

void MountWrites::restore(const SavedState& state) {
    for (const SavedState::InodeError& saved : state.errors_of_closed())
        errors_of_closed_[saved.inode()] = restored(saved.error());
    has_forgotten_loss_ = state.has_forgotten_loss();
    has_failed_since_sync_ = state.has_failed_since_sync();
}

}  // namespace sandstore
