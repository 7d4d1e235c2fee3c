#include "actors/mount/mount_files.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr int64_t kDayUs = int64_t{24} * 3600 * 1'000'000;
constexpr uint64_t kDropWaitUs = 1'000'000;

// Whether the mode alone allows the open. Returns nothing if that depends on what is not known here: the caller's
// supplementary groups and capabilities, or an ACL.
std::optional<bool> mode_allows(const MountCall& call, const pb::OpenFile& request, const pb::Attributes& attributes) {
    const uint32_t wanted = (request.read() ? 4U : 0U) | (request.write() || request.truncate() ? 2U : 0U);
    const auto allows = [&](unsigned shift) { return ((attributes.mode() >> shift) & wanted) == wanted; };
    if (attributes.type() != pb::FILE_TYPE_REGULAR) return std::nullopt;
    std::optional<bool> allowed;
    if (call.uid == attributes.uid()) {
        allowed = allows(6);
    } else if (!attributes.extended() && (call.gid == attributes.gid() || allows(3) == allows(0))) {
        allowed = allows(3);
    }
    return allowed == false && call.uid == 0 ? std::nullopt : allowed;
}

// Times are signed.
bool needs_access_time(const pb::Attributes& attributes, uint64_t wall_us) {
    const auto read_us = static_cast<int64_t>(attributes.access_time_us());
    return read_us <= static_cast<int64_t>(attributes.modify_time_us()) ||
           read_us <= static_cast<int64_t>(attributes.change_time_us()) ||
           read_us < static_cast<int64_t>(wall_us) - kDayUs;
}

}  // namespace

// --- Handles ---------------------------------------------------------------------------------------------------------

MountFiles::File* MountFiles::find_file(uint64_t inode) {
    const auto found = files_.find(inode);
    return found == files_.end() ? nullptr : &found->second;
}

MountFiles::Handle* MountFiles::find_handle(const Call& call, uint64_t handle, Context& context) {
    const auto found = handles_.find(handle);
    if (found != handles_.end()) return &found->second;
    mount_.calls.answer(call, make_status(pb::STATUS_EBADF), context);
    return nullptr;
}

uint64_t MountFiles::make_handle(uint64_t inode, const pb::OpenFile& request, Context& context) {
    File& file = files_[inode];
    if (file.handles++ == 0) {
        file.first_handle = next_handle_;
        file.changed_us = context.now_us();
        mount_.kernel.set_open(inode, true);
        file.error = mount_.writes.take_kept_error(inode);
    }
    if (request.write()) ++file.writers;
    if (request.write() && request.append()) file.has_appender = true;
    const uint64_t errors = file.error.count;
    handles_[next_handle_] = {
        inode, request.read(), request.write(), errors, file.error.is_synced ? errors : errors - 1, errors};
    return next_handle_++;
}

void MountFiles::drop_handle(uint64_t handle, Context& context) {
    const uint64_t inode = handles_.at(handle).inode;
    File& file = files_.at(inode);
    if (file.handles == 1 && file.deferred && file.deferred->is_closed) {  // This does not hasten its commit.
        file.deferred->waiters.emplace_back([this, handle](Context& turn) { drop_handle(handle, turn); });
        return;
    }
    if (file.handles == 1 && !file.is_clean()) {
        return mount_.writes.after_stored(
            inode, [this, handle](Context& turn) { drop_handle(handle, turn); }, context);
    }
    if (handles_.at(handle).writes) --file.writers;
    mount_.registration.note_closed(inode, context);
    handles_.erase(handle);
    file.openers.erase(handle);
    std::erase_if(file.recent_readers, [handle](const auto& reader) { return reader.first == handle; });
    if (--file.handles > 0) return;
    SANDSTORE_CHECK(file.is_clean() && file.writers == 0, "inode ", inode, " is closed with bytes that are not stored");
    mount_.writes.keep_error(inode, file.error);
    mount_.reads.forget_ahead(file);
    files_.erase(inode);
    mount_.kernel.set_open(inode, false);
    mount_.registration.release_if_unused(inode, context);
}

// --- Opening ---------------------------------------------------------------------------------------------------------

void MountFiles::open(const Call& call, const pb::OpenFile& request, Context& context) {
    if (request.has_create() && mount_.delegations.create_deferred(call, request, context)) return;
    if (request.has_create()) return create(call, request, context);
    if (mount_.delegations.open_deferred(call, request, context)) return;
    const uint64_t handle = request.directory() ? 0 : make_handle(request.inode(), request, context);
    if (handle != 0) handles_.at(handle).size_at_open = mount_.sizes.highest_size(request.inode());
    const auto found = [this, handle, request](const Call& asked, const Message& reply, Context& turn) {
        const bool has_caught_up = reply->query_result().has_changes() || (request.inode() & kViewInode) != 0;
        if (has_caught_up || status_of_answer(reply).code() != pb::STATUS_OK) {
            return on_open_stat(asked, handle, request, reply, turn);
        }
        // A node of an earlier release. A query for the changes since the entry before the last known never waits.
        const auto kept = std::make_shared<Message>(reply.clone());
        const auto heard = [this, asked, handle, request, kept](const Message& changes, Context& last) {
            const bool is_heard = status_of_answer(changes).code() == pb::STATUS_OK;
            on_open_stat(asked, handle, request, is_heard ? *kept : changes, last);
        };
        mount_.watch.ask_for_changes(std::max<uint64_t>(mount_.watch.seen_index(), 1) - 1, 0, heard, turn);
    };
    const auto stored = [this, call, handle, found, inode = request.inode()](Context& turn) {
        if (mount_.calls.has_ended(call)) return fail_open(call, handle, pb::Status(), turn);
        mount_.calls.stall(call, turn);
        mount_.lookups.find(call, at_inode(inode), found, turn);
    };
    mount_.writes.after_stored(request.inode(), call, stored, context);
}

void MountFiles::on_open_stat(const Call& call, uint64_t handle, const pb::OpenFile& request, const Message& reply,
                              Context& context) {
    pb::Status status = status_of_answer(reply);
    pb::Attributes attributes = reply->query_result().attributes();
    if (const auto removed = mount_.kernel.removed_directory(request.inode());
        removed && status.code() == pb::STATUS_ESTALE && (request.inode() & kViewInode) == 0) {
        attributes = *removed;
        status = {};
    }
    if (status.code() != pb::STATUS_OK || mount_.calls.has_ended(call)) return fail_open(call, handle, status, context);
    if (attributes.links() == 0 && planted("replaced-file-stale"))
        return fail_open(call, handle, make_status(pb::STATUS_ESTALE), context);
    if (request.directory()) {
        pb::KernelReply opened;
        opened.set_handle(next_handle_++);
        mount_.listing.open_listing(opened.handle(), request.inode());
        return mount_.calls.answer(call, std::move(opened), context);
    }
    if (request.write() && attributes.read_only()) {
        return fail_open(call, handle, make_status(pb::STATUS_EROFS), context);
    }
    if (request.truncate()) return truncate_opened(call, handle, std::nullopt, context);
    if (mount_.changes.is_unchanged(attributes.inode(), call.known))
        mount_.attributes.cache_attributes(attributes, context);
    File& file = files_.at(request.inode());
    // Only a file that was open before can have old bytes in its record.
    const bool is_shortened = file.first_handle != handle && attributes.size() < handles_.at(handle).size_at_open;
    const bool needs_size = file.has_appender || is_shortened;
    if (!needs_size && keeps_first_pages(request.inode())) return open_after_drop(call, handle, attributes, context);
    if (!needs_size || !(file.has_reader || request.read()))
        return finish_open(call, handle, attributes, std::nullopt, context);
    open_after_size(call, handle, attributes, context);
}

void MountFiles::open_after_size(const Call& call, uint64_t handle, const pb::Attributes& attributes,
                                 Context& context) {
    const auto prepared = [this, call, handle, attributes](Context& turn) {
        if (mount_.calls.has_ended(call)) return fail_open(call, handle, pb::Status(), turn);
        finish_open(call, handle, attributes, std::nullopt, turn);
    };
    mount_.sizes.prepare_open(call, attributes, handles_.at(handle).size_at_open, prepared, context);
}

// Whether an invalidation is on its way that drops only some pages. An open that overtakes it has to drop them all.
bool MountFiles::keeps_first_pages(uint64_t inode) const {
    const uint64_t current_bytes = mount_.kernel.current_bytes(inode);
    return current_bytes != 0 && current_bytes != UINT64_MAX && mount_.kernel.may_have_pages(inode) &&
           !mount_.kernel.is_postponed(inode);
}

// The wait has a limit, because an invalidation can be waiting for a read that waits for the cluster.
void MountFiles::open_after_drop(const Call& call, uint64_t handle, const pb::Attributes& attributes,
                                 Context& context) {
    const auto is_waiting = std::make_shared<bool>(true);
    const auto resume = [this, call, handle, attributes, is_waiting](bool is_dropped, Context& turn) {
        if (!std::exchange(*is_waiting, false)) return;
        if (mount_.calls.has_ended(call)) return fail_open(call, handle, pb::Status(), turn);
        // An appender that has come since needs what prepare_open() does.
        if (files_.at(attributes.inode()).has_appender) return open_after_size(call, handle, attributes, turn);
        finish_open(call, handle, attributes, std::nullopt, turn, is_dropped);
    };
    mount_.requests.after(
        kDropWaitUs, [resume](Context& turn) { resume(false, turn); }, context);
    mount_.watch.after_queued([resume](Context& turn) { resume(true, turn); }, context);
}

void MountFiles::truncate_opened(const Call& call, uint64_t handle, const std::optional<EntryName>& name,
                                 Context& context) {
    pb::Mutation mutation;
    *mutation.mutable_set_attributes()->mutable_at() = at_inode(handles_.at(handle).inode);
    mutation.mutable_set_attributes()->set_size(0);
    mutation.mutable_set_attributes()->set_drop_set_id(call.uid != 0);
    const auto truncated = [this, call, handle, name](const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        if (status.code() != pb::STATUS_OK) return fail_open(call, handle, status, turn);
        Handle& opened = handles_.at(handle);
        opened.errors_synced = opened.errors_at_open = files_.at(opened.inode).error.count;
        finish_open(call, handle, reply->mutation_result().attributes(), name, turn);
    };
    const auto stored = [this, call, handle, mutation, truncated](Context& turn) {
        if (mount_.calls.has_ended(call)) return fail_open(call, handle, pb::Status(), turn);
        mount_.attributes.send_change(call, mutation, truncated, turn);
    };
    mount_.writes.after_stored(handles_.at(handle).inode, call, stored, context);
}

// The kernel checks no permissions on a file that this call returns, so the file has to be new.
void MountFiles::create(const Call& call, const pb::OpenFile& request, Context& context) {
    pb::Mutation mutation;
    *mutation.mutable_create_file() = request.create();
    if (!planted("create-opens-existing-file")) mutation.mutable_create_file()->set_exclusive(true);
    mount_.calls.note_finding(call);
    const auto created = [this, call, request](const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        const EntryName name = name_of(request.create().at());
        if (status.code() == pb::STATUS_EEXIST && !request.create().exclusive()) {
            return open_existing(call, request, turn);
        }
        if (status.code() != pb::STATUS_OK) return mount_.calls.answer(call, status, turn);
        const pb::Attributes& attributes = reply->mutation_result().attributes();
        const uint64_t handle = make_handle(attributes.inode(), request, turn);
        files_.at(attributes.inode()).is_new = true;
        Call current = call;
        if (mount_.attributes.cached_attributes(attributes.inode(), turn) != nullptr)
            current.known.own = mount_.changes.now().own;
        finish_open(current, handle, attributes, name, turn);
    };
    mount_.attributes.send_change(call, std::move(mutation), created, context);
}

// Another client has taken the name since the lookup. ESTALE makes the kernel look it up again and check permissions,
// but only once per system call, and the name may keep coming and going. So the clear cases are decided here.
void MountFiles::open_existing(const Call& call, const pb::OpenFile& request, Context& context) {
    const auto found = [this, request](const Call& asked, const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        const EntryName name = name_of(request.create().at());
        const pb::Attributes& attributes = reply->query_result().attributes();
        if (status.code() == pb::STATUS_ENOENT && turn.now_us() - asked.since_us < mount_.settings.timeout_us()) {
            return create(asked, request, turn);
        }
        if (status.code() != pb::STATUS_OK) return mount_.calls.answer(asked, status, turn);
        // The reply would change the size under the file's readers, which a lookup does safely.
        if (!request.truncate() && mount_.sizes.must_hold(attributes))
            return mount_.calls.answer(asked, make_status(pb::STATUS_ESTALE), turn);
        // For another user's file the kernel has further rules, such as fs.protected_regular.
        const std::optional<bool> allowed = mode_allows(asked, request, attributes);
        if (allowed != true || asked.uid != attributes.uid()) {
            const bool is_last_attempt = note_create_conflict(asked.thread, name.second);
            if (!allowed || !is_last_attempt) return mount_.calls.answer(asked, make_status(pb::STATUS_ESTALE), turn);
            if (!*allowed) return mount_.calls.answer(asked, make_status(pb::STATUS_EACCES), turn);
        }
        const uint64_t handle = make_handle(attributes.inode(), request, turn);
        if (request.truncate()) return truncate_opened(asked, handle, name, turn);
        finish_open(asked, handle, attributes, name, turn);
    };
    mount_.lookups.stat(call, request.create().at(), found, context);
}

// Returns true if the thread's last attempt has met this name too, so that the kernel is repeating the system call.
bool MountFiles::note_create_conflict(uint32_t thread, const std::string& name) {
    constexpr size_t kConflictsMax = 4096;
    if (const auto earlier = create_conflicts_.extract(thread); earlier && earlier.mapped() == name) return true;
    if (create_conflicts_.size() >= kConflictsMax) create_conflicts_.clear();
    create_conflicts_[thread] = name;
    return false;
}

// `name`: the reply also gives the kernel this entry.
// `is_dropped`: the pages that had changed before the open are gone.
void MountFiles::finish_open(const Call& call, uint64_t handle, const pb::Attributes& attributes,
                             const std::optional<EntryName>& name, Context& context, bool is_dropped) {
    const uint64_t inode = attributes.inode();
    create_conflicts_.erase(call.thread);
    File& file = files_.at(inode);
    file.notes_read = !mount_.settings.no_access_times() && !mount_.settings.read_only() &&
                      needs_access_time(attributes, context.wall_us());
    file.stored_size = attributes.size();
    const bool reads = handles_.at(handle).reads;
    const bool is_first_reader = reads && !std::exchange(file.has_reader, true);
    if (reads) file.last_reader = call.thread;
    file.openers[handle] = call.thread;
    pb::KernelReply reply;
    reply.set_handle(handle);
    const bool is_in_view = (inode & kViewInode) != 0;
    const bool has_unplaced_appends = is_first_reader && file.has_appender && !file.is_clean();
    const bool has_old_pages = !is_dropped && mount_.kernel.current_bytes(inode) != UINT64_MAX;
    reply.set_keep_pages((!is_in_view && !has_unplaced_appends && !has_old_pages) || planted("open-keeps-old-pages"));
    if (reads) mount_.kernel.note_read(inode);
    if (name) {
        mount_.lookups.give_attributes(call, attributes, &*name, &reply);
    } else {
        *reply.mutable_attributes() = attributes;
        // No reply that was sent before the file had a reader may change its size from now on.
        const bool is_stale =
            mount_.kernel.has_stale_attributes(inode) && !mount_.kernel_attributes.is_unsettled(inode, context);
        reply.set_forget_attributes(is_stale || (is_first_reader && mount_.sizes.is_uncertain(inode)));
    }
    if (name || reply.keep_pages()) return mount_.calls.answer(call, std::move(reply), context);
    mount_.calls.end_stall(call);
    const auto answer = [this, call, reply](Context& turn) { mount_.calls.answer(call, reply, turn); };
    mount_.sizes.before_drop(inode, answer, context);
}

void MountFiles::fail_open(const Call& call, uint64_t handle, const pb::Status& status, Context& context) {
    if (handle != 0) drop_handle(handle, context);
    mount_.calls.answer(call, status, context);
}

// --- Closing ---------------------------------------------------------------------------------------------------------

// The kernel does not wait for this call, but it sends few of them at once, so the work is done after the answer.
void MountFiles::close(const Call& call, const pb::CloseFile& request, Context& context) {
    if (mount_.listing.close_listing(request.handle())) return mount_.calls.answer(call, pb::Status(), context);
    const Handle* handle = find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    mount_.calls.answer(call, pb::Status(), context);
    mount_.locks.unlock_description(inode, request, context);
    drop_handle(request.handle(), context);
}

// --- Handover --------------------------------------------------------------------------------------------------------

void MountFiles::save(SavedState* state) const {
    state->set_next_handle(next_handle_);
    for (const auto& [thread, name] : create_conflicts_) {
        SavedState::CreateConflict& saved = *state->add_create_conflicts();
        saved.set_thread(thread);
        saved.set_name(name);
    }
    for (const auto& [inode, file] : files_) {
        SANDSTORE_CHECK(file.is_clean() && !file.deferred, inode);
        SavedState::File& saved = *state->add_files();
        saved.set_inode(inode);
        saved.set_stored_size(file.stored_size);
        save_value(file.error, saved.mutable_error());
        save_value(file.last_page, saved.mutable_last_page());
        save_value(file.offered_page, saved.mutable_offered_page());
        saved.set_last_reader(file.last_reader);
        saved.set_is_new(file.is_new);
        saved.set_has_reader(file.has_reader);
        saved.set_has_appender(file.has_appender);
        saved.set_notes_read(file.notes_read);
    }
    for (const auto& [number, handle] : handles_) {
        SavedState::Handle& saved = *state->add_handles();
        saved.set_number(number);
        saved.set_inode(handle.inode);
        saved.set_reads(handle.reads);
        saved.set_writes(handle.writes);
        saved.set_errors_at_open(handle.errors_at_open);
        saved.set_errors_synced(handle.errors_synced);
        saved.set_errors_refused(handle.errors_refused);
        saved.set_size_at_open(handle.size_at_open);
        saved.set_first_user(static_cast<uint32_t>(handle.first_user));
        const std::map<uint64_t, uint32_t>& openers = files_.at(handle.inode).openers;
        if (const auto opener = openers.find(number); opener != openers.end()) saved.set_opener(opener->second);
    }
}

void MountFiles::restore(const SavedState& state, const Context& context) {
    next_handle_ = state.next_handle();
    for (const auto& saved : state.create_conflicts()) create_conflicts_[saved.thread()] = saved.name();
    for (const SavedState::File& saved : state.files()) {
        File& file = files_[saved.inode()];
        file.stored_size = saved.stored_size();
        file.error = restored(saved.error());
        file.last_page = restored(saved.last_page());
        file.offered_page = restored(saved.offered_page());
        file.last_reader = saved.last_reader();
        file.is_new = saved.is_new();
        file.has_reader = saved.has_reader();
        file.has_appender = saved.has_appender();
        file.notes_read = saved.notes_read();
        file.changed_us = context.now_us();
    }
    for (const SavedState::Handle& saved : state.handles()) {
        handles_[saved.number()] = {.inode = saved.inode(),
                                    .reads = saved.reads(),
                                    .writes = saved.writes(),
                                    .errors_at_open = saved.errors_at_open(),
                                    .errors_synced = saved.errors_synced(),
                                    .errors_refused = saved.errors_refused(),
                                    .size_at_open = saved.size_at_open(),
                                    .first_user = static_cast<Handle::FirstUser>(saved.first_user())};
        File& file = files_.at(saved.inode());
        if (file.handles++ == 0) file.first_handle = saved.number();
        if (saved.writes()) ++file.writers;
        file.openers[saved.number()] = saved.opener();
    }
}

}  // namespace sandstore
