#include "actors/mount/mount_lookups.h"

#include <algorithm>

#include "actors/fs/move_names.h"
#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

void MountLookups::question(const Call& call, pb::Query query, Context& context) {
    if (query.get_extended_attribute().name() == kFlushAttribute)
        return mount_.calls.answer(call, make_status(pb::STATUS_ENODATA), context);
    if (answer_from_memory(call, query, context)) return;
    if (query.has_stat()) {
        const pb::At& at = query.stat().at();
        if (at.path() == "." || at.path() == "..") return look_up_handle(call, at.inode(), at.path() == "..", context);
        return at.path().empty() ? get_attributes(call, at, context) : look_up(call, at, context);
    }
    if (query.has_read_link()) mount_.delegations.note_link(query.read_link().at().inode());
    const auto answered = [this, call, query](Message result, Context& turn) {
        pb::KernelReply reply;
        *reply.mutable_status() = status_of_answer(result);
        if (result->has_query_result()) *reply.mutable_answer() = std::move(*result->mutable_query_result());
        extended_.add(query, reply, call.known, call.since_us + mount_.settings.remember_ms() * 1000);
        mount_.calls.answer(call, std::move(reply), turn);
    };
    mount_.requests.ask(message_of(std::move(query)), answered, context);
}

// The kernel asks for attributes after each change that it makes, and for extended ones with every write.
bool MountLookups::answer_from_memory(const Call& call, const pb::Query& query, Context& context) {
    if (query.has_stat()) {
        const uint64_t inode = query.stat().at().inode();
        if (!query.stat().at().path().empty()) return false;
        if (const File* file = mount_.files.find_file(inode); file != nullptr && !file->is_clean()) {
            // The commit sets the change time, which a reader would take for a concurrent change.
            if (file->deferred && file->deferred->is_reopened) return false;
            // Storing bytes sets the modification time, unless one goes along with them.
            const bool is_known = (file->then && file->then->has_modify_time_us()) || file->written_end == 0;
            return is_known && mount_.attributes.foretell(call, inode, context);
        }
        const pb::Attributes* cached = mount_.attributes.cached_attributes(inode, context);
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

void MountLookups::stat(const Call& call, const pb::At& at, ThenStat then, Context& context) {
    pb::Query query;
    *query.mutable_stat()->mutable_at() = at;
    query.mutable_with_changes()->set_after_index(mount_.watch.seen_index());
    Call sent = call;
    sent.known = mount_.changes.now();
    const auto answered = [this, sent, after_index = mount_.watch.seen_index(),
                           granted = mount_.delegations.grant_count(),
                           then = std::move(then)](const Message& reply, Context& turn) {
        Call current = sent;
        const bool is_ignored = sent.kind == pb::KernelCall::kOpen && planted("open-without-catching-up");
        if (reply->query_result().has_changes() && !is_ignored) {
            const pb::Changes& changes = reply->query_result().changes();
            mount_.watch.hear(after_index, changes, turn);
            mount_.delegations.note_caught_up(granted);
            if (changes.index() >= mount_.watch.seen_index()) current.known.remote = mount_.changes.now().remote;
        }
        then(current, reply, turn);
    };
    mount_.requests.ask(message_of(std::move(query)), answered, context);
}

// The kernel is never told to cache that a name is missing: only the cluster knows that it still is.
void MountLookups::look_up(const Call& call, const pb::At& at, Context& context) {
    const bool had_entry = mount_.kernel.inode_at(name_of(at)) != 0;
    if (mount_.delegations.is_known_missing(name_of(at), context))
        return answer_missing(call, name_of(at), had_entry, context);
    mount_.calls.note_finding(call);
    const auto found = [this, had_entry, name = name_of(at)](const Call& asked, const Message& reply, Context& turn) {
        if (mount_.calls.has_ended(asked)) return;
        const pb::Status status = status_of_answer(reply);
        const bool is_in_view = (name.first & kViewInode) != 0;
        if (status.code() == pb::STATUS_ENOENT || (status.code() == pb::STATUS_ESTALE && !is_in_view)) {
            return answer_missing(asked, name, had_entry, turn);
        }
        if (status.code() != pb::STATUS_OK) return mount_.calls.answer(asked, status, turn);
        const pb::Attributes& attributes = reply->query_result().attributes();
        mount_.kernel.note_lookup(asked.thread, name, attributes);
        if (!mount_.writes.is_dirty(attributes.inode())) return answer_attributes(asked, attributes, &name, turn);
        const auto again = [this, asked, name, attributes](const Call& later, const Message& fresh, Context& last) {
            const bool is_fresh = status_of_answer(fresh).code() == pb::STATUS_OK;
            if (!is_fresh) return mount_.calls.answer(later, status_of_answer(fresh), last);
            const bool is_same_name = mount_.changes.is_unchanged(name, asked.known);
            answer_attributes(is_same_name ? later : asked, fresh->query_result().attributes(), &name, last);
        };
        const auto stored = [this, asked, again, inode = attributes.inode()](Context& later) {
            if (!mount_.calls.has_ended(asked)) stat(asked, at_inode(inode), again, later);
        };
        mount_.writes.after_stored(attributes.inode(), asked, stored, turn);
    };
    stat(call, at, found, context);
}

// The kernel resolves a file handle whose inode it has not cached, and then finds the way up from a directory.
void MountLookups::look_up_handle(const Call& call, uint64_t inode, bool wants_parent, Context& context) {
    // The inodes below /.buckets have a meaning only in this process.
    if (inode >= kViewInode) return mount_.calls.answer(call, make_status(pb::STATUS_ESTALE), context);
    mount_.calls.note_finding(call);
    pb::Query query;
    *query.mutable_stat()->mutable_at() = at_inode(inode);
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
    const auto stored = [this, query, found](Context& turn) { mount_.requests.ask(message_of(query), found, turn); };
    mount_.writes.after_stored(inode, call, stored, context);
}

void MountLookups::answer_missing(const Call& call, const EntryName& name, bool had_entry, Context& context) {
    if (mount_.changes.is_unchanged(name, call.known)) mount_.kernel.remove_entry(name);
    const bool repeats = mount_.settings.remember_ms() > 0 && !planted("stale-path-used") &&
                         mount_.kernel.must_repeat_failed_lookup(call.thread, name, had_entry, call.since_us);
    pb::KernelReply missing;
    *missing.mutable_status() = make_status(repeats ? pb::STATUS_ESTALE : pb::STATUS_ENOENT);
    if (planted("missing-name-cached")) missing.set_remember_ms(mount_.settings.remember_ms());
    mount_.calls.answer(call, std::move(missing), context);
}

void MountLookups::get_attributes(const Call& call, const pb::At& at, Context& context) {
    const auto found = [this, inode = at.inode()](const Call& asked, const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        if (status.code() == pb::STATUS_OK) {
            if (mount_.delegations.is_delegated(inode) && mount_.changes.is_unchanged(inode, asked.known))
                mount_.attributes.cache_attributes(reply->query_result().attributes(), turn);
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
        const pb::Attributes* cached = mount_.attributes.cached_attributes(at.inode(), turn);
        if (cached != nullptr && !mount_.writes.is_dirty(at.inode())) {
            return answer_attributes(later, *cached, nullptr, turn);
        }
        stat(later, at, found, turn);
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
    const bool is_cacheable = is_current && (name == nullptr || mount_.changes.is_unchanged(*name, call.known));
    if (is_cacheable || planted("overtaken-reply-cached")) reply->set_remember_ms(mount_.settings.remember_ms());
    if (name != nullptr) {
        mount_.kernel.add_entry(*name, given, is_current);
    } else {
        mount_.kernel.add_attributes(given, is_current);
    }
    mount_.sizes.note_attributes(given);
}

void MountLookups::answer_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                     Context& context) {
    if (mount_.calls.has_ended(call)) return;
    pb::Attributes given = attributes;
    if (const File* file = mount_.files.find_file(attributes.inode())) file->add_unstored_bytes(&given);
    if (!mount_.sizes.must_hold(given)) return send_attributes(call, attributes, name, std::nullopt, context);
    if (call.is_own) return send_attributes(call, attributes, name, given.size(), context);  // A step finds the file.
    const auto release = [this, call, given, entry = name == nullptr ? std::nullopt : std::optional(*name)](
                             std::optional<uint64_t> kernel_size, Context& turn) {
        send_attributes(call, given, entry ? &*entry : nullptr, kernel_size, turn);
    };
    mount_.sizes.hold_reply(call, given, release, context);
}

void MountLookups::send_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                   std::optional<uint64_t> kernel_size, Context& context) {
    if (mount_.calls.has_ended(call)) return;
    pb::KernelReply reply;
    if (!kernel_size || !mount_.kernel.knows(attributes.inode())) {
        give_attributes(call, attributes, name, &reply);
    } else if (call.kind == pb::KernelCall::kQuestion) {
        *reply.mutable_attributes() = attributes;
        reply.set_forget_attributes(true);
        if (name != nullptr) mount_.kernel.add_lookup(*name, attributes.inode());
        // The kernel uses them after all if it has just evicted the inode.
        if (mount_.files.find_file(attributes.inode()) == nullptr) mount_.sizes.note_attributes(attributes);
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
