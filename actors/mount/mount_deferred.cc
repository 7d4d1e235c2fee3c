// Files that the mount creates in delegated directories, and commits later together with their content. Such a file
// counts as not stored, so whatever waits for its writes also waits for its creation.
#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/mount/mount.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint32_t kPermissionBits = 0777;
constexpr uint32_t kOwnerSearchBit = 0100;

// Whether the change of a directory can affect who may create files in it, or which group they get.
bool affects_creates(const pb::SetAttributes& set, const pb::Attributes* before) {
    constexpr uint32_t kDecidingBits = kSetGroupBit | 0700;
    if (before == nullptr) return set.has_mode() || set.has_uid() || set.has_gid();
    return (set.has_mode() && ((set.mode() ^ before->mode()) & kDecidingBits) != 0) ||
           (set.has_uid() && set.uid() != before->uid()) || (set.has_gid() && set.gid() != before->gid());
}

}  // namespace

// --- Calls that need no request

bool MountDelegations::create_deferred(const Call& call, const pb::OpenFile& request, Context& context) {
    // A program acts on a lock file as soon as open returns, and the writers of a log share one file.
    const bool is_safe = !request.create().exclusive() && mount_.watch.feature_level() >= feature::kFencedCreates;
    if ((request.append() || !(is_safe || mount_.settings.async_close())) && !planted("lock-file-deferred"))
        return false;
    const EntryName name = name_of(request.create().at());
    Delegation* delegation = held_delegation(name.first, context);
    if (delegation == nullptr || delegation->may_have(name.second) || name.second.size() > kNameBytesMax ||
        call.uid != delegation->caller_uid || call.gid != delegation->caller_gid || inode_numbers_.empty() ||
        deferred_count_ >= kDeferredFilesMax || (request.create().mode() & ~kPermissionBits) != 0) {
        return false;
    }
    const uint64_t inode = last_deferred_ = inode_numbers_.front();
    inode_numbers_.pop_front();
    File::Deferred deferred;
    deferred.name = name;
    deferred.is_exclusive = request.create().exclusive();
    deferred.since_us = context.now_us();
    deferred.request.set_inode(inode);
    deferred.request.set_mode(request.create().mode() & ~call.umask);
    deferred.request.set_uid(call.uid);
    deferred.request.set_gid(call.gid);
    deferred.request.set_time_us(context.wall_us());

    pb::Attributes attributes;
    attributes.set_inode(inode);
    attributes.set_type(pb::FILE_TYPE_REGULAR);
    attributes.set_mode(deferred.request.mode());
    attributes.set_uid(delegation->owner_uid);
    attributes.set_gid(delegation->owner_gid);
    attributes.set_links(1);
    attributes.set_birth_time_us(deferred.request.time_us());
    attributes.set_access_time_us(deferred.request.time_us());
    attributes.set_modify_time_us(deferred.request.time_us());
    attributes.set_change_time_us(deferred.request.time_us());

    note_deferred_name(name, inode, 1, context);
    pb::OpenFile writing = request;
    writing.set_write(true);  // Its close reports a failed create.
    Call current = call;
    current.known = mount_.changes.now();
    mount_.files.finish_open(current, mount_.files.make_handle(inode, writing, context), attributes, name, context);
    mount_.attributes.cache_attributes(attributes, context);
    File& file = mount_.files.at(inode);
    file.is_new = true;
    deferred.number = file.written.reserve();
    file.deferred = std::move(deferred);
    ++deferred_count_;
    mount_.writes.note_dirty(inode, context);
    return true;
}

// rsync opens a file once more to set its mode.
bool MountDelegations::open_deferred(const Call& call, const pb::OpenFile& request, Context& context) {
    File* file = mount_.files.find_file(request.inode());
    const pb::Attributes* attributes = mount_.attributes.cached_attributes(request.inode(), context);
    if (file == nullptr || !file->deferred || file->deferred->attempts > 0 || attributes == nullptr ||
        request.truncate() || held_delegation(file->deferred->name.first, context) == nullptr) {
        return false;
    }
    file->deferred->is_reopened = file->deferred->is_closed;
    mount_.files.finish_open(call, mount_.files.make_handle(request.inode(), request, context), *attributes,
                             std::nullopt, context);
    return true;
}

void MountDelegations::note_deferred_name(const EntryName& name, uint64_t inode, uint64_t added,
                                          const Context& context) {
    Delegation& delegation = delegations_.at(name.first);
    delegation.add_name(name.second);
    delegation.deferred.emplace(name.second, inode);
    mount_.changes.add(name, By::kThisMount);
    mount_.changes.add(name.first, By::kThisMount);
    mount_.leases.note_deferred(name);
    if (added != 0) mount_.attributes.predict_new_entry(name.first, context);
}

// Other clients wait for the file only until it exists, so all of it must fit into its first commit.
bool MountDelegations::close_deferred(uint64_t inode, Context& context) {
    File& file = mount_.files.at(inode);
    if (!mount_.settings.async_close() || !file.deferred || file.deferred->attempts > 0 || !file.fits_first_store() ||
        held_delegation(file.deferred->name.first, context) == nullptr) {
        return false;
    }
    file.deferred->is_closed = true;
    file.deferred->is_reopened = false;
    mount_.writes.end_append(inode, context);
    if (file.written_end == 0 || file.deferred->attempts > 0) return true;
    if (!file.then) {
        file.then.emplace();
        file.then_number = file.written.reserve();
    }
    if (!file.then->has_modify_time_us()) file.then->set_modify_time_us(context.wall_us());
    return true;
}

bool MountDelegations::rename_deferred(const Call& call, const pb::Rename& rename, Context& context) {
    const EntryName from = name_of(rename.from());
    const EntryName to = name_of(rename.to());
    Delegation* delegation = held_delegation(from.first, context);
    if (!mount_.settings.async_close() || rename.exchange() || delegation == nullptr || to.first != from.first ||
        to.second.size() > kNameBytesMax || delegation->may_have(to.second)) {
        return false;
    }
    const auto found = delegation->deferred.find(from.second);
    if (found == delegation->deferred.end() || mount_.files.at(found->second).deferred->attempts > 0) return false;
    const uint64_t inode = found->second;
    delegation->deferred.erase(found);
    mount_.files.at(inode).deferred->name = to;
    mount_.changes.add(from, By::kThisMount);
    note_deferred_name(to, inode, 0, context);
    mount_.kernel.move_entry(from, to);
    mount_.calls.answer(call, pb::Status(), context);
    return true;
}

// --- Calls that the cluster can answer only once it has these files

void MountDelegations::add_deferred_at(const pb::At& at, std::vector<uint64_t>* inodes) {
    if (const File* file = mount_.files.find_file(at.inode()); file != nullptr && file->deferred)
        inodes->push_back(at.inode());
    const auto delegation = delegations_.find(at.inode());
    if (delegation == delegations_.end()) return;
    const std::map<std::string, uint64_t>& deferred = delegation->second.deferred;
    if (const auto found = deferred.find(at.path()); found != deferred.end()) inodes->push_back(found->second);
    if (!at.path().empty()) return;
    for (const auto& [name, inode] : deferred) inodes->push_back(inode);
}

std::vector<uint64_t> MountDelegations::deferred_before(const pb::KernelCall& request) {
    std::vector<uint64_t> inodes;
    const auto add_handle = [&](uint64_t handle) {
        if (const uint64_t directory = mount_.listing.directory_of(handle); directory != 0)
            add_deferred_at(at_inode(directory), &inodes);
        if (const auto found = mount_.files.handles().find(handle);
            found != mount_.files.handles().end() && !request.has_sync())
            add_deferred_at(at_inode(found->second.inode), &inodes);
    };
    const pb::Query& query = request.question();
    if (query.has_stat()) {
        if (mount_.files.find_file(query.stat().at().inode()) == nullptr) add_deferred_at(query.stat().at(), &inodes);
    } else if (request.has_question() || (request.has_change() && changes_directory(request.change()))) {
        for (const auto& [directory, delegation] : delegations_) add_deferred_at(at_inode(directory), &inodes);
    } else if (request.has_change()) {
        for (const EntryName& name : entries_changed_by(request.change())) {
            pb::At at = at_inode(name.first);
            at.set_path(name.second);
            add_deferred_at(at, &inodes);
        }
    } else if (request.open().has_create()) {
        add_deferred_at(request.open().create().at(), &inodes);
    } else if (request.has_lock()) {
        add_deferred_at(at_inode(request.lock().lock().inode()), &inodes);
    } else if (request.has_list() || request.has_sync() || request.has_read()) {
        add_handle(request.list().handle() | request.sync().handle() | request.read().handle());
    }
    return inodes;
}

// Such a change can decide whether a create below the directory is allowed, and what it does.
bool MountDelegations::changes_directory(const pb::Mutation& mutation) const {
    if (mutation.has_rename()) {
        const uint64_t replaced = mount_.kernel.inode_at(name_of(mutation.rename().to()));
        return mount_.kernel.may_be_directory(mount_.kernel.inode_at(name_of(mutation.rename().from()))) ||
               (replaced != 0 && mount_.kernel.may_be_directory(replaced));
    }
    const uint64_t inode = inode_changed_by(mutation);
    return mutation.has_remove_directory() || (inode != 0 && mount_.kernel.may_be_directory(inode));
}

// Returns false if the call is to be dispatched now.
bool MountDelegations::intercept(const Call& call, Message& message, Context& context) {
    if (delegations_.empty()) return false;
    const pb::KernelCall& request = message->kernel_call();
    const pb::Mutation& change = request.change();
    if (request.has_change() && changes_directory(change)) {
        const pb::SetAttributes& set = change.set_attributes();
        const bool denies_search = set.has_mode() && (set.mode() & kOwnerSearchBit) == 0;  // Also of all below it.
        if (change.has_rename() || denies_search || change.set_extended_attribute().name().starts_with("sandstore."))
            end_all_delegations();
        if (change.has_remove_directory())
            disown_directory(mount_.kernel.inode_at(name_of(change.remove_directory().at())));
        if (change.has_set_extended_attribute() ||
            affects_creates(set, mount_.attributes.cached_attributes(set.at().inode(), context)))
            end_delegation(inode_changed_by(change));
    }
    if (deferred_count_ == 0) return false;
    if (request.has_question() && mount_.lookups.answer_from_memory(call, request.question(), context)) return true;
    if (change.has_rename() && rename_deferred(call, change.rename(), context)) return true;
    const std::vector<uint64_t> inodes = deferred_before(request);
    if (inodes.empty() || planted("own-call-overtakes-create")) return false;
    mount_.calls.stall(call, context);
    const auto waiting = std::make_shared<std::pair<size_t, Message>>(inodes.size(), std::move(message));
    const Next created = [this, call, waiting](Context& turn) {
        if (--waiting->first > 0 || mount_.calls.has_ended(call)) return;
        if (!mount_.calls.is_interrupted(call)) mount_.calls.end_stall(call);
        Call later = call;
        later.known = mount_.changes.now();
        mount_.calls.dispatch(later, std::move(waiting->second), turn);
    };
    for (const uint64_t inode : inodes) {
        mount_.files.at(inode).deferred->waiters.push_back(created);
        hasten_create(inode, context);
    }
    return true;
}

// --- The first commit

void MountDelegations::hasten_create(uint64_t inode, Context& context) {
    if (!std::exchange(mount_.files.at(inode).deferred->is_due, true)) mount_.writes.store(inode, context);
}

void MountDelegations::add_create(File& file, pb::ClientWrite* request, const Context& context) {
    File::Deferred& deferred = *file.deferred;
    ++deferred.attempts;
    deferred.is_due = true;
    deferred.sent_us = context.now_us();
    request->mutable_at()->set_inode(deferred.name.first);
    request->mutable_at()->set_path(deferred.name.second);
    request->mutable_at()->set_no_follow(true);
    request->set_create(true);
    *request->mutable_deferred() = deferred.request;
    // After a close that has succeeded, refusing the file would lose it silently.
    request->mutable_deferred()->set_fenced(mount_.watch.feature_level() >= feature::kFencedCreates &&
                                            !deferred.is_closed);
    request->mutable_delegation()->set_holder(holder_);
    request->mutable_delegation()->set_wants_inodes(wants_inode_numbers(context));
}

// Returns what is to run once the store has ended. If content was refused, the file is created without it.
std::vector<MountDelegations::Next> MountDelegations::on_create_ended(uint64_t inode, const Message& reply,
                                                                      Context& context) {
    File& file = mount_.files.at(inode);
    const pb::Status status = status_of_answer(reply);
    const EntryName name = file.deferred->name;
    if (reply->client_write_reply().delegation().directory() == name.first) {
        renew_delegation(reply->client_write_reply().delegation(), file.deferred->sent_us, context);
    } else {
        end_delegation(name.first);
    }
    // If this is a lock file, it may have had a second holder, and must not replace the file that it guards.
    if (reply->client_write_reply().delegation().lost() && file.deferred->is_exclusive && file.deferred->is_closed) {
        file.error = {make_status(pb::STATUS_EIO, "the file was stored too late to be exclusive (async-close)"),
                      file.error.count + 1, false, false};
    }
    if (status.code() != pb::STATUS_OK) {
        if ((file.deferred->is_closed || file.deferred->attempts > 1) && directory_errors_.size() < kRememberedMax)
            directory_errors_[name.first] = status;
        if (file.deferred->attempts == 1) return {};
        context.warn("Cannot create a file",
                     {{"directory", name.first}, {"name", name.second}, {"why", status.message()}});
        if (file.then) file.written.stored(file.then_number);
        file.then.reset();
        inode_numbers_.clear();
        mount_.watch.invalidate(name, context);
        mount_.watch.invalidate(name.first, context);
    }
    mount_.changes.add(name.first, By::kThisMount);
    delegations_.at(name.first).deferred.erase(name.second);
    --deferred_count_;
    if (file.deferred->is_closed) file.is_new = false;
    file.written.stored(file.deferred->number);
    std::vector<Next> waiters = std::move(file.deferred->waiters);
    file.deferred.reset();
    return waiters;
}

}  // namespace sandstore
