#include "actors/mount/mount_lookups.h"

#include <algorithm>

#include "actors/fs/move_names.h"
#include "actors/mount/mount.h"
#include "runtime/features/mounts.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

pb::Query stat_query(const pb::At& at) {
    pb::Query query;
    *query.mutable_stat()->mutable_at() = at;
    return query;
}

}  // namespace

void MountLookups::question(const Call& call, pb::Query query, Context& context) {
    if (query.get_extended_attribute().name() == kFlushAttribute)
        return mount_.calls.answer(call, make_status(pb::STATUS_ENODATA), context);
    if (answer_from_memory(call, query, context)) return;
    if (query.has_stat()) {
        const pb::At& at = query.stat().at();
        if (at.path() == "." || at.path() == "..") return look_up_handle(call, at.inode(), at.path() == "..", context);
        return at.path().empty() ? get_attributes(call, at, context) : look_up(call, at, context);
    }
    const auto answered = [this, call, query](Message result, Context& turn) {
        pb::KernelReply reply;
        *reply.mutable_status() = status_of_answer(result);
        if (result->has_query_result()) *reply.mutable_answer() = std::move(*result->mutable_query_result());
        const bool lists = query.has_list_extended_attributes();
        const uint64_t inode =
            (lists ? query.list_extended_attributes().at() : query.get_extended_attribute().at()).inode();
        if (reply.status().code() == pb::STATUS_ESTALE && (inode & kViewInode) == 0 &&
            mount_.kernel.removed_directory(inode)) {
            *reply.mutable_status() = make_status(lists ? pb::STATUS_OK : pb::STATUS_ENODATA);
        } else if (!mount_.names.has_name(inode) || mount_.leases.time_left_us(inode, turn) != 0) {
            // Without a lease, only a lookup would bring the next change before its use.
            extended_.add(query, reply, call.known, call.since_us + mount_.settings.remember_ms() * 1000);
        }
        mount_.calls.answer(call, std::move(reply), turn);
    };
    mount_.requests.ask(message_of(std::move(query)), answered, context);
}

// The kernel asks for attributes after each change that it makes, and for extended ones with every write.
bool MountLookups::answer_from_memory(const Call& call, const pb::Query& query, Context& context) {
    if (query.has_stat()) {
        const EntryName name = name_of(query.stat().at());
        const bool is_lookup = !name.second.empty();
        const uint64_t inode = is_lookup ? mount_.delegations.deferred_at(name, context) : name.first;
        if (const File* file = mount_.files.find_file(inode); file != nullptr && !file->is_clean()) {
            // The commit sets the change time, which a reader would take for a concurrent change.
            if (!is_lookup && file->deferred && file->deferred->is_reopened) return false;
            // Storing bytes sets the modification time, unless one goes along with them.
            const bool is_known = (file->then && file->then->has_modify_time_us()) || file->written_end == 0;
            // The kernel does not cache these attributes, and so asks again if a program wants them.
            return (is_known || is_lookup) &&
                   mount_.attributes.foretell(call, inode, is_lookup ? &name : nullptr, context);
        }
        if (is_lookup) return false;
        const pb::Attributes* cached = usable_attributes(call, inode, context);
        if (cached != nullptr) answer_attributes(call, *cached, nullptr, context);
        return cached != nullptr;
    }
    if (query.get_extended_attribute().name().starts_with(kMoveAttribute)) {
        const bool is_noted = mount_.attributes.expect_move(call, query.get_extended_attribute());
        mount_.calls.answer(call, make_status(is_noted ? pb::STATUS_OK : pb::STATUS_ENODATA), context);
        return true;
    }
    const bool lists = query.has_list_extended_attributes();
    if ((!lists && !query.has_get_extended_attribute()) || query.get_extended_attribute().name() == kFlushAttribute)
        return false;
    const pb::At& at = lists ? query.list_extended_attributes().at() : query.get_extended_attribute().at();
    if (const pb::KernelReply* cached = extended_.find(query, mount_.changes, context.now_us())) {
        mount_.calls.answer(call, *cached, context);
        return true;
    }
    if (!at.path().empty() || !mount_.kernel.has_no_extended_attributes(at.inode())) return false;
    mount_.calls.answer(call, make_status(lists ? pb::STATUS_OK : pb::STATUS_ENODATA), context);
    return true;
}

// The kernel checks a directory's permissions with these attributes, so they need a lease or a delegation.
const pb::Attributes* MountLookups::usable_attributes(const Call& call, uint64_t inode, const Context& context) const {
    const pb::Attributes* cached = mount_.attributes.cached_attributes(inode, context);
    if (cached == nullptr || cached->type() != pb::FILE_TYPE_DIRECTORY || call.is_own) return cached;
    const bool is_covered = mount_.watch.feature_level() < feature::kLeaseConditions ||
                            mount_.delegations.is_delegated(inode) || mount_.leases.time_left_us(inode, context) != 0;
    return is_covered ? cached : nullptr;
}

void MountLookups::ask(const Call& call, pb::Query query, ThenStat then, Context& context) {
    Call sent = call;
    sent.known = mount_.changes.now();
    const auto answered = [this, sent, then = std::move(then)](const Message& reply, Context& turn) {
        Call current = sent;
        const pb::QueryResult& result = reply->query_result();
        if (result.has_changes() && result.changes().index() >= mount_.watch.seen_index())
            current.known.remote = mount_.changes.now().remote;
        then(current, reply, turn);
    };
    mount_.leases.ask(std::move(query), answered, context);
}

void MountLookups::answer_or_ask(const Call& call, pb::Query query, ThenStat then, Context& context) {
    std::optional<pb::QueryResult> leased = mount_.leases.answer(query, context);
    if (!leased) return ask(call, std::move(query), std::move(then), context);
    Call current = call;
    current.known = mount_.changes.now();
    then(current, message_of(std::move(*leased)), context);
}

void MountLookups::stat(const Call& call, const pb::At& at, ThenStat then, Context& context) {
    ask(call, stat_query(at), std::move(then), context);
}

void MountLookups::find(const Call& call, const pb::At& at, ThenStat then, Context& context) {
    answer_or_ask(call, stat_query(at), std::move(then), context);
}

void MountLookups::look_up(const Call& call, const pb::At& at, Context& context) {
    if (mount_.delegations.is_known_missing(name_of(at), context)) return answer_missing(call, name_of(at), context);
    mount_.calls.note_finding(call);
    const auto found = [this, name = name_of(at)](const Call& asked, const Message& reply, Context& turn) {
        if (mount_.calls.has_ended(asked)) return;
        const pb::Status status = status_of_answer(reply);
        if (status.code() == pb::STATUS_ENOENT || status.code() == pb::STATUS_ESTALE)
            return answer_missing(asked, name, turn);
        if (status.code() != pb::STATUS_OK) return mount_.calls.answer(asked, status, turn);
        const pb::Attributes& attributes = reply->query_result().attributes();
        keep_if_delegated(asked, attributes, turn);
        if (!mount_.writes.is_dirty(attributes.inode())) return answer_attributes(asked, attributes, &name, turn);
        const auto again = [this, name](const Call& later, const Message& fresh, Context& last) {
            const bool is_fresh = status_of_answer(fresh).code() == pb::STATUS_OK;
            if (!is_fresh) return mount_.calls.answer(later, status_of_answer(fresh), last);
            answer_attributes(later, fresh->query_result().attributes(), &name, last);
        };
        const auto stored = [this, asked, again, inode = attributes.inode()](Context& later) {
            if (!mount_.calls.has_ended(asked)) find(asked, at_inode(inode), again, later);
        };
        mount_.writes.after_stored(attributes.inode(), asked, stored, turn);
    };
    find(call, at, found, context);
}

// The attributes of a delegated directory are predicted from these.
void MountLookups::keep_if_delegated(const Call& call, const pb::Attributes& attributes, Context& context) {
    if (mount_.delegations.is_delegated(attributes.inode()) &&
        mount_.changes.is_unchanged(attributes.inode(), call.known))
        mount_.attributes.cache_attributes(attributes, context);
}

// The kernel resolves a file handle whose inode it has not cached, and then finds the way up from a directory.
void MountLookups::look_up_handle(const Call& call, uint64_t inode, bool wants_parent, Context& context) {
    // The inodes below /.buckets have a meaning only in this process.
    if (inode >= kViewInode) return mount_.calls.answer(call, make_status(pb::STATUS_ESTALE), context);
    mount_.calls.note_finding(call);
    pb::Query query = stat_query(at_inode(inode));
    query.mutable_stat()->set_handle_root(mount_.kernel.traits().root_inode());
    const auto found = [this, call, wants_parent](const Message& reply, Context& turn) {
        const pb::QueryResult& result = reply->query_result();
        pb::Status status = status_of_answer(reply);
        const bool is_resolved = wants_parent ? result.parent_inode() != 0 : result.handle_generation() != 0;
        if (status.code() == pb::STATUS_OK && !is_resolved)
            status = make_status(pb::STATUS_ESTALE, "the node's release does not support file handles");
        if (status.code() != pb::STATUS_OK) return mount_.calls.answer(call, status, turn);
        if (wants_parent) return look_up_handle(call, result.parent_inode(), false, turn);
        const EntryName nameless;
        answer_attributes(call, result.attributes(), &nameless, turn);
    };
    const auto stored = [this, query, found](Context& turn) { mount_.leases.ask(query, found, turn); };
    mount_.writes.after_stored(inode, call, stored, context);
}

void MountLookups::answer_missing(const Call& call, const EntryName& name, Context& context) {
    if (mount_.changes.is_unchanged(name, call.known)) mount_.kernel.remove_entry(name);
    mount_.calls.answer(call, make_status(pb::STATUS_ENOENT), context);
}

void MountLookups::get_attributes(const Call& call, const pb::At& at, Context& context) {
    const auto found = [this, inode = at.inode()](const Call& asked, const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        if (status.code() == pb::STATUS_OK) {
            keep_if_delegated(asked, reply->query_result().attributes(), turn);
            return answer_attributes(asked, reply->query_result().attributes(), nullptr, turn);
        }
        // A removed directory can still be open, or be a working directory.
        const std::optional<pb::Attributes> removed = mount_.kernel.removed_directory(inode);
        if (status.code() != pb::STATUS_ESTALE || !removed || (inode & kViewInode) != 0) {
            return mount_.calls.answer(asked, status, turn);
        }
        pb::KernelReply empty;
        *empty.mutable_attributes() = *removed;
        mount_.calls.answer(asked, std::move(empty), turn);
    };
    const auto stored = [this, call, at, found](Context& turn) {
        if (mount_.calls.has_ended(call)) return;
        Call later = call;
        later.known = mount_.changes.now();
        const pb::Attributes* cached = usable_attributes(call, at.inode(), turn);
        if (cached != nullptr && !mount_.writes.is_dirty(at.inode())) {
            return answer_attributes(later, *cached, nullptr, turn);
        }
        find(later, at, found, turn);
    };
    mount_.writes.after_stored(at.inode(), call, stored, context);
}

void MountLookups::give_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                   pb::KernelReply* reply) {
    pb::Attributes& given = *reply->mutable_attributes() = attributes;
    bool is_current = mount_.changes.is_unchanged(attributes.inode(), call.known);
    if (File* file = mount_.files.find_file(attributes.inode())) {
        file->add_unstored_bytes(&given);
        is_current = is_current && file->is_clean();
    }
    if (is_current && !mount_.sizes.watches_reads(attributes.inode(), call.since_us))
        reply->set_remember_ms(mount_.settings.remember_ms());
    if (name != nullptr) {
        mount_.kernel.add_entry(*name, given, is_current);
        mount_.names.offer(call, *name);
    } else {
        mount_.kernel.add_attributes(given, is_current);
    }
    mount_.sizes.note_reply(call, given);
}

void MountLookups::answer_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                     Context& context) {
    if (mount_.calls.has_ended(call)) return;
    pb::Attributes given = attributes;
    if (const File* file = mount_.files.find_file(attributes.inode())) file->add_unstored_bytes(&given);
    if (!mount_.sizes.must_hold(given) && !mount_.sizes.is_overtaken(call, given.inode(), attributes.size()))
        return send_attributes(call, attributes, name, std::nullopt, context);
    if (call.is_own) return send_attributes(call, attributes, name, given.size(), context);  // A step finds the file.
    const auto release = [this, call, given, entry = name == nullptr ? std::nullopt : std::optional(*name)](
                             std::optional<uint64_t> kernel_size, Context& turn) {
        send_attributes(call, given, entry ? &*entry : nullptr, kernel_size, turn);
    };
    mount_.sizes.hold_reply(call, given, attributes.size(), name != nullptr, release, context);
}

void MountLookups::send_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                   std::optional<uint64_t> kernel_size, Context& context) {
    if (mount_.calls.has_ended(call)) return;
    const bool is_lookup = name != nullptr && call.kind == pb::KernelCall::kQuestion;
    if (is_lookup && mount_.names.holds_entry(call, *name, attributes, context)) return;
    const EntryName asked = is_lookup ? *name : EntryName(attributes.inode(), "");
    // The lookup of a file handle has no name.
    if (call.kind == pb::KernelCall::kQuestion && attributes.type() == pb::FILE_TYPE_DIRECTORY && asked.first != 0) {
        if (mount_.directory_locks.holds(call, asked, attributes.inode())) return;
        if (is_lookup && mount_.moves.holds_entry(call, asked, attributes.inode(), context)) return;
    }
    pb::KernelReply reply;
    if (!kernel_size || !mount_.kernel.knows(attributes.inode())) {
        if (call.kind == pb::KernelCall::kQuestion) mount_.sizes.keep_pages(attributes, &reply, context);
        give_attributes(call, attributes, name, &reply);
    } else if (call.kind == pb::KernelCall::kQuestion) {
        *reply.mutable_attributes() = attributes;
        reply.set_forget_attributes(true);
        if (name != nullptr) mount_.kernel.add_lookup(*name, attributes.inode());
        mount_.sizes.note_ignored_attributes(call, attributes);
    } else {  // The kernel never ignores the reply to a change.
        pb::Attributes resized = attributes;
        resized.set_size(*kernel_size);
        give_attributes(call, resized, name, &reply);
        reply.clear_remember_ms();
    }
    mount_.calls.answer(call, std::move(reply), context);
}

void MountLookups::release_inodes(const pb::ReleaseInodes& request, Context& context) {
    for (const pb::ReleaseInodes::Inode& released : request.inodes()) {
        mount_.kernel.release(released.inode(), released.lookups());
        mount_.registration.release_if_unused(released.inode(), context);
    }
}

}  // namespace sandstore
