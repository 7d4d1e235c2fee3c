#include "actors/mount/mount_attributes.h"

#include <algorithm>
#include <cstdlib>

#include "actors/fs/acting_user.h"
#include "actors/fs/limits.h"
#include "actors/fs/move_names.h"
#include "actors/mount/mount.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

// What is set with a time, an owner or a mode, as programs do that copy files.
bool is_plain(const pb::SetAttributes& set) {
    return !set.has_size() && !set.has_copies() && !set.has_coding() && !set.access_time_now() &&
           !set.modify_time_now() && !set.was_read() && !set.drop_set_id();
}

bool is_allowed_to_owner(const pb::SetAttributes& set, const pb::Attributes& attributes) {
    return (!set.has_uid() || set.uid() == attributes.uid()) && (!set.has_gid() || set.gid() == attributes.gid()) &&
           (set.mode() & (kSetUserBit | kSetGroupBit)) == 0;
}

// A trusted host that may give files to other users can still be squashed: as root, or in one export.
bool may_be_squashed(const pb::SetAttributes& set, const pb::Attributes& attributes) {
    return attributes.uid() == kNobody || (set.has_uid() && set.uid() == 0 && attributes.uid() != 0) ||
           (set.has_gid() && set.gid() == 0 && attributes.gid() != 0);
}

void apply(const pb::SetAttributes& set, pb::Attributes* attributes) {
    if (set.has_mode()) attributes->set_mode(set.mode());
    if (set.has_uid()) attributes->set_uid(set.uid());
    if (set.has_gid()) attributes->set_gid(set.gid());
    if (set.has_access_time_us()) {
        attributes->set_access_time_us(set.access_time_us());
        attributes->set_access_time_rest_ns(set.access_time_rest_ns());
    }
    if (set.has_modify_time_us()) {
        attributes->set_modify_time_us(set.modify_time_us());
        attributes->set_modify_time_rest_ns(set.modify_time_rest_ns());
    }
}

// The entry that the mutation creates and that its reply gives to the kernel; null if there is none.
const pb::At* entry_made_by(const pb::Mutation& mutation) {
    switch (mutation.operation_case()) {
        case pb::Mutation::kMakeDirectory:
            return &mutation.make_directory().at();
        case pb::Mutation::kCreateFile:
            return &mutation.create_file().at();
        case pb::Mutation::kMakeNode:
            return &mutation.make_node().at();
        case pb::Mutation::kLinkFile:
            return &mutation.link_file().to();
        default:
            return nullptr;
    }
}

bool changes_content(const pb::Mutation& mutation) {
    return mutation.set_attributes().has_size() || mutation.has_change_range() || mutation.has_clone_range();
}

}  // namespace

// What a mutation changes of an open file must not be undone by what was written before.
uint64_t inode_changed_by(const pb::Mutation& mutation) {
    const auto inode_of = [](const pb::At& at) { return at.path().empty() ? at.inode() : 0; };
    switch (mutation.operation_case()) {
        case pb::Mutation::kSetAttributes:
            return inode_of(mutation.set_attributes().at());
        case pb::Mutation::kCloneRange:
            return inode_of(mutation.clone_range().to());
        case pb::Mutation::kChangeRange:
            return inode_of(mutation.change_range().at());
        case pb::Mutation::kSetExtendedAttribute:
            return inode_of(mutation.set_extended_attribute().at());
        default:
            return 0;
    }
}

std::vector<EntryName> entries_changed_by(const pb::Mutation& mutation) {
    if (const pb::At* made = entry_made_by(mutation)) return {name_of(*made)};
    if (mutation.has_remove_file()) return {name_of(mutation.remove_file().at())};
    if (mutation.has_remove_directory()) return {name_of(mutation.remove_directory().at())};
    if (mutation.has_rename()) return {name_of(mutation.rename().from()), name_of(mutation.rename().to())};
    return {};
}

// --- Changes of names and attributes --------------------------------------------------------------------------------

void MountAttributes::change(const Call& call, pb::Mutation mutation, Context& context) {
    if (mutation.has_set_attributes() && put_off(call, mutation.set_attributes(), context)) return;
    // A file that lost its content after a successful close must not replace another file.
    if (mount_.settings.async_close() && mutation.has_rename() &&
        mount_.kernel.inode_at(name_of(mutation.rename().to())) != 0) {
        const pb::Status loss =
            mount_.writes.take_unreported_error(mount_.kernel.inode_at(name_of(mutation.rename().from())));
        if (loss.code() != pb::STATUS_OK) return mount_.calls.answer(call, loss, context);
    }
    std::optional<EntryName> made;
    if (const pb::At* at = entry_made_by(mutation)) made = name_of(*at);
    if (made) mount_.calls.note_finding(call);
    // The kernel gets no attributes with the replies to the other changes.
    const bool has_attributes = made || mutation.has_set_attributes();
    const auto changed = [this, call, made, has_attributes, set = mutation.set_attributes()](const Message& reply,
                                                                                             Context& turn) {
        const pb::Attributes& attributes = reply->mutation_result().attributes();
        const pb::Status status = status_of_answer(reply);
        if (status.code() == pb::STATUS_ESTALE && change_removed_directory(call, set, turn)) return;
        if (status.code() != pb::STATUS_OK || attributes.inode() == 0 || !has_attributes)
            return mount_.calls.answer(call, status, turn);
        // on_changed() has cached the attributes if they are current.
        Call current = call;
        if (cached_attributes(attributes.inode(), turn) != nullptr) current.known.own = mount_.changes.now().own;
        if (set.has_size()) return mount_.lookups.send_attributes(current, attributes, nullptr, std::nullopt, turn);
        mount_.lookups.answer_attributes(current, attributes, made ? &*made : nullptr, turn);
    };
    const uint64_t inode = mutation.has_link_file() ? mutation.link_file().from().inode() : inode_changed_by(mutation);
    const auto stored = [this, call, changed, mutation = std::move(mutation)](Context& turn) {
        send_change(call, mutation, changed, turn);
    };
    mount_.writes.after_stored(inode, call, stored, context);
}

// A removed directory can still be open, or be a working directory. Only this kernel has it, with its mode and owner.
bool MountAttributes::change_removed_directory(const Call& call, const pb::SetAttributes& set, Context& context) {
    std::optional<pb::Attributes> removed = mount_.kernel.removed_directory(set.at().inode());
    if (!removed || (removed->inode() & kViewInode) != 0) return false;
    apply(set, &*removed);
    mount_.kernel.add_attributes(*removed, false);
    pb::KernelReply reply;
    *reply.mutable_attributes() = std::move(*removed);
    mount_.calls.answer(call, std::move(reply), context);
    return true;
}

bool MountAttributes::expect_move(const Call& call, const pb::GetExtendedAttribute& query) {
    if (mount_.watch.feature_level() < feature::kMovedFiles) return false;
    if (expected_moves_.size() >= kRememberedMax) expected_moves_.erase(expected_moves_.begin());
    expected_moves_[{query.at().inode(), call.uid, call.thread}] =
        std::strtoull(query.name().c_str() + kMoveAttribute.size(), nullptr, 10);
    return true;
}

void MountAttributes::mark_move(const Call& call, pb::Mutation* mutation) {
    if (expected_moves_.empty() || (!mutation->has_remove_file() && !mutation->has_remove_directory())) return;
    const uint64_t inode = mount_.kernel.inode_at(entries_changed_by(*mutation).front());
    const auto expected = expected_moves_.extract({inode, call.uid, call.thread});
    if (!expected) return;
    if (mutation->has_remove_directory()) return mutation->mutable_remove_directory()->set_moved(true);
    set_moved(expected.mapped(), mutation->mutable_remove_file());
}

// After EOPNOTSUPP the kernel copies the bytes itself, by the rules and with the errors of reads and writes.
void MountAttributes::clone(const Call& call, uint64_t source_handle, const pb::Mutation& mutation, Context& context) {
    // Fewer bytes would keep a whole chunk alive, and take longer than a buffered write.
    constexpr uint64_t kClonedBytesMin = uint64_t{64} << 10;
    const pb::CloneRange& range = mutation.clone_range();
    const uint64_t from = range.from().inode();
    const uint64_t to = range.to().inode();
    if (mount_.watch.feature_level() < feature::kCloneRange || range.length() < kClonedBytesMin || from >= kViewInode)
        return mount_.calls.answer(call, make_status(pb::STATUS_EOPNOTSUPP), context);
    const auto cloned = [this, call](const Message& result, Context& turn) {
        pb::KernelReply reply;
        *reply.mutable_status() = status_of_answer(result);
        reply.set_offset(result->mutation_result().cloned_bytes());
        mount_.calls.answer(call, std::move(reply), turn);
    };
    const auto both_stored = [this, call, source_handle, mutation, from, to, cloned](Context& turn) {
        const Handle* handle = mount_.files.find_handle(call, call.handle, turn);
        if (handle == nullptr) return;
        if (handle->errors_at_open != mount_.files.at(to).error.count ||
            mount_.locks.has_lost_lock(from, source_handle))
            return mount_.calls.answer(call, make_status(pb::STATUS_EOPNOTSUPP), turn);
        send_change(call, mutation, cloned, turn);
    };
    const auto source_stored = [this, call, to, both_stored](Context& turn) {
        mount_.writes.after_stored(to, call, both_stored, turn);
    };
    mount_.writes.after_stored(from, call, source_stored, context);
}

// `then` is not called if the call has ended before the mutation was sent.
void MountAttributes::send_change(const Call& call, pb::Mutation mutation, Then then, Context& context) {
    if (mount_.calls.has_ended(call)) return;
    mount_.calls.end_stall(call);  // From here on it gets its real outcome.
    mutation.set_uid(call.uid);
    mutation.set_gid(call.gid);
    mutation.set_umask(call.umask);
    if (mutation.has_remove_file()) mutation.mutable_remove_file()->set_keep_us(mount_.settings.trash_us());
    if (mutation.has_remove_directory()) mutation.mutable_remove_directory()->set_keep_us(mount_.settings.trash_us());
    mark_move(call, &mutation);
    // Removing a journal commits a transaction.
    const uint64_t database = mount_.locks.locked_database_of(name_of(mutation.remove_file().at()));
    if (changes_content(mutation) || database != 0) {
        const uint64_t inode = database != 0 ? database : inode_changed_by(mutation);
        if (mount_.locks.is_fenced_off(inode, call.handle)) {
            pb::MutationResult refused;
            *refused.mutable_status() = lost_lock_status();
            return then(message_of(std::move(refused)), context);
        }
        mutation.set_fenced(mount_.locks.needs_fence(inode));
    }
    if (mutation.fenced()) mount_.registration.begin_fenced();
    if (mutation.set_attributes().has_size()) mount_.sizes.begin_truncation(inode_changed_by(mutation));
    for (const EntryName& name : entries_changed_by(mutation)) mount_.delegations.note_name(name);
    mount_.delegations.ask_for_delegation(&mutation, context);
    Call sent = call;
    sent.known = mount_.changes.now();
    Message request = message_of(mutation);
    const auto answered = [this, sent, mutation = std::move(mutation), then = std::move(then)](Message reply,
                                                                                               Context& turn) {
        if (mutation.fenced()) {
            mount_.registration.end_fenced();
            if (status_of_answer(reply).code() == pb::STATUS_ENOLCK) {
                *reply->mutable_mutation_result()->mutable_status() = lost_lock_status();
                mount_.registration.lose_registration(turn);
            }
        }
        note_kernel_size(mutation, reply, turn);
        if (mutation.has_change_range() || mutation.has_clone_range())
            mount_.sizes.note_writer(inode_changed_by(mutation), sent);
        on_changed(sent, mutation, reply, turn);
        then(std::move(reply), turn);
    };
    mount_.requests.ask(std::move(request), answered, context);
}

// The kernel derives the size from these changes itself.
void MountAttributes::note_kernel_size(const pb::Mutation& mutation, const Message& reply, Context& context) {
    const uint64_t inode = inode_changed_by(mutation);
    const bool is_done = status_of_answer(reply).code() == pb::STATUS_OK;
    if (const pb::SetAttributes& set = mutation.set_attributes(); set.has_size())
        mount_.sizes.end_truncation(inode, is_done ? std::optional(set.size()) : std::nullopt, context);
    if (const pb::ChangeRange& range = mutation.change_range();
        is_done && mutation.has_change_range() && !range.keep_size())
        mount_.sizes.note_write(inode, range.offset() + range.length());
    if (const uint64_t bytes = reply->mutation_result().cloned_bytes(); bytes != 0)
        mount_.sizes.note_write(inode, mutation.clone_range().to_offset() + bytes);
}

// The watch does not report this mount's own changes, so the caches are updated here.
void MountAttributes::on_changed(const Call& call, const pb::Mutation& mutation, const Message& reply,
                                 Context& context) {
    const pb::MutationResult& result = reply->mutation_result();
    const pb::Status status = status_of_answer(reply);
    const std::vector<EntryName> entries = entries_changed_by(mutation);
    const uint64_t inode = inode_changed_by(mutation);
    if (is_temporary(status)) {  // It may have been applied.
        mount_.watch.invalidate(inode, context);
        for (const EntryName& name : entries) {
            mount_.watch.invalidate(name.first, context);
            mount_.watch.invalidate(name, context);
        }
        return mount_.watch.send_invalidations(context);
    }
    if (status.code() != pb::STATUS_OK) return;
    if (mutation.delegation().wants_directory()) mount_.delegations.take_delegation(call, mutation, result, context);
    takes_attributes_ = takes_attributes_ || result.has_directory();
    if (const pb::Attributes* before = cached_attributes(inode, context)) {
        may_set_owner_ = may_set_owner_ || (result.has_attributes() && before->uid() != result.attributes().uid() &&
                                            mutation.set_attributes().has_uid());
    }
    // The kernel lowers its own count of links, which may be out of date, and refuses link(2) if that reaches 0.
    if (mutation.has_remove_file() || mutation.has_rename()) {
        const uint64_t unlinked = mount_.kernel.inode_at(entries.back());
        if (mount_.kernel.has_other_links(unlinked)) mount_.kernel_attributes.unsettle(unlinked, context);
        mount_.kernel_attributes.send(context);
    }
    if (mutation.has_rename()) note_rename(mutation.rename());
    if (mutation.has_rename()) mount_.names.note_renamed(call, mutation.rename(), context);
    if (mutation.has_remove_file() || mutation.has_remove_directory()) note_unlinked(entries.front());
    if (result.has_directory()) note_own_change(result.directory(), call.known, context);
    for (const EntryName& name : entries) {
        mount_.changes.add(name, By::kThisMount);
        if (name.first != result.directory().inode()) note_own_change(name.first);
    }
    if (result.has_attributes()) {
        note_own_change(result.attributes(), call.known, context);
    } else if (inode != 0) {
        note_own_change(inode);
    }
    if (mutation.has_set_extended_attribute()) mount_.kernel.note_extended_attributes(inode, true);
    if (changes_content(mutation) && result.has_attributes()) note_resized(mutation, result.attributes());
}

void MountAttributes::note_rename(const pb::Rename& rename) {
    const EntryName from = name_of(rename.from());
    const EntryName to = name_of(rename.to());
    if (const uint64_t replaced = mount_.kernel.inode_at(to); replaced != 0) note_own_change(replaced);
    rename.exchange() ? mount_.kernel.exchange_entries(from, to) : mount_.kernel.move_entry(from, to);
}

void MountAttributes::note_unlinked(const EntryName& name) {
    if (const uint64_t inode = mount_.kernel.inode_at(name); inode != 0) {
        note_own_change(inode);
    } else {
        attributes_.clear();  // Any of these files may have lost a link.
    }
    mount_.kernel.remove_entry(name);
    mount_.names.note_removed(name);
}

void MountAttributes::note_resized(const pb::Mutation& mutation, const pb::Attributes& attributes) {
    const uint64_t inode = inode_changed_by(mutation);
    const bool is_emptied = mutation.set_attributes().has_size() && mutation.set_attributes().size() == 0;
    if (is_emptied) mount_.writes.take_kept_error(inode);
    File* file = mount_.files.find_file(inode);
    if (file == nullptr) return;
    mount_.reads.forget_ahead(*file);
    if (is_emptied) file->error.is_synced = file->error.is_reported = true;
    file->stored_size = attributes.size();
}

// --- Cached attributes ----------------------------------------------------------------------------------------------

void MountAttributes::note_own_change(const pb::Attributes& attributes, RecentChanges::Moment known, Context& context) {
    const bool is_current = mount_.changes.is_unchanged(attributes.inode(), known);
    note_own_change(attributes.inode());
    mount_.registration.note_awaited(attributes, context);
    if (is_current) cache_attributes(attributes, context);
}

void MountAttributes::note_own_change(uint64_t inode) {
    mount_.changes.add(inode, By::kThisMount);
    attributes_.erase(inode);
}

void MountAttributes::cache_attributes(const pb::Attributes& attributes, Context& context) {
    mount_.kernel.note_extended_attributes(attributes.inode(), attributes.extended());
    if (mount_.settings.remember_ms() == 0) return;
    // The cluster's attributes of a directory lack the deferred files.
    if (mount_.delegations.has_deferred_files(attributes.inode())) return;
    if (attributes_.size() >= kRememberedMax) attributes_.clear();
    attributes_[attributes.inode()] = {attributes, context.now_us() + mount_.settings.remember_ms() * 1000};
}

const pb::Attributes* MountAttributes::cached_attributes(uint64_t inode, const Context& context) const {
    const auto found = attributes_.find(inode);
    return found == attributes_.end() || found->second.until_us <= context.now_us() ? nullptr
                                                                                    : &found->second.attributes;
}

void MountAttributes::predict_new_entry(uint64_t inode, const Context& context) {
    const auto cached = attributes_.find(inode);
    if (cached == attributes_.end()) return;
    pb::Attributes& directory = cached->second.attributes;
    directory.set_size(directory.size() + 1);
    directory.set_change_time_us(std::max(directory.change_time_us(), context.wall_us()));
    directory.set_modify_time_us(directory.change_time_us());
    directory.clear_modify_time_rest_ns();
}

// --- Attributes that come with the last bytes -----------------------------------------------------------------------

// Programs that copy a file set its times, owner and mode one by one before they close it. These changes become one log
// entry with its last bytes, and are stored by the same rules.
bool MountAttributes::put_off(const Call& call, const pb::SetAttributes& set, Context& context) {
    const uint64_t inode = set.at().inode();
    File* file = mount_.files.find_file(inode);
    if (file == nullptr || !set.at().path().empty() || !takes_attributes_ || !is_plain(set)) return false;
    const auto is_appended = [](const WriteBuffer::Piece& piece) { return piece.append; };
    if (!file->has_unsent_bytes() && !(file->is_new && file->stores.empty())) return false;
    if (!file->written.takes(false) || std::ranges::any_of(file->ready, is_appended)) return false;
    if (std::ranges::any_of(file->stores, [](const auto& store) { return store.second.is_alone; })) return false;
    const pb::Attributes* cached = cached_attributes(inode, context);
    if (cached == nullptr || cached->extended()) return false;
    // The cluster may allow this client less than the kernel does, and a refusal would take the bytes along.
    const bool is_privileged = may_set_owner_ && !may_be_squashed(set, *cached);
    if (!is_privileged && !(file->is_new && is_allowed_to_owner(set, *cached))) return false;
    if (!file->then) {
        file->then.emplace();
        file->then_number = file->written.reserve();
    }
    if (set.has_access_time_us()) file->then->clear_access_time_rest_ns();
    if (set.has_modify_time_us()) file->then->clear_modify_time_rest_ns();
    file->then->MergeFrom(set);
    mount_.writes.note_dirty(inode, context);
    return foretell(call, inode, nullptr, context);
}

// Answers with the attributes that the file will have when it is stored. Returns false if they are not known.
bool MountAttributes::foretell(const Call& call, uint64_t inode, const EntryName* name, Context& context) {
    const File& file = mount_.files.at(inode);
    const pb::Attributes* cached = cached_attributes(inode, context);
    const auto has_attributes = [](const auto& store) { return store.second.request.has_then(); };
    if (cached == nullptr || (!file.then && !file.deferred) || std::ranges::any_of(file.stores, has_attributes))
        return false;
    pb::Attributes attributes = *cached;
    if (file.then) {
        apply(*file.then, &attributes);
        attributes.set_change_time_us(std::max(attributes.change_time_us(), context.wall_us()));
    }
    pb::KernelReply reply;
    file.add_unstored_bytes(&(*reply.mutable_attributes() = attributes));
    if (name != nullptr || mount_.sizes.must_hold(reply.attributes())) {
        mount_.lookups.answer_attributes(call, attributes, name, context);
    } else {
        mount_.kernel.add_attributes(reply.attributes(), !mount_.kernel.has_stale_attributes(inode));
        mount_.sizes.note_reply(call, reply.attributes());
        mount_.calls.answer(call, std::move(reply), context);
    }
    return true;
}

// --- Handover

void MountAttributes::save(SavedState* state) const {
    for (const auto& [key, expected] : expected_moves_) {
        SavedState::Move& saved = *state->add_expected_moves();
        saved.set_inode(std::get<0>(key));
        saved.set_uid(std::get<1>(key));
        saved.set_thread(std::get<2>(key));
        saved.set_expected(expected);
    }
}

void MountAttributes::restore(const SavedState& state) {
    for (const SavedState::Move& saved : state.expected_moves())
        expected_moves_[{saved.inode(), saved.uid(), saved.thread()}] = saved.expected();
}

}  // namespace sandstore
