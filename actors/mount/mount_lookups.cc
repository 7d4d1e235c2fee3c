// Lookups, attributes and other queries.
#include <algorithm>

#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

void MountActor::question(const Call& call, pb::Query query, Context& context) {
    if (query.get_extended_attribute().name() == kFlushAttribute)
        return answer(call, make_status(pb::STATUS_ENODATA), context);
    if (answer_from_memory(call, query, context)) return;
    if (query.has_stat()) {
        const pb::At& at = query.stat().at();
        return at.path().empty() ? get_attributes(call, at, context) : look_up(call, at, context);
    }
    if (query.has_read_link()) followed_links_.insert(query.read_link().at().inode());
    const auto answered = [this, call](Message result, Context& turn) {
        pb::KernelReply reply;
        *reply.mutable_status() = status_of_answer(result);
        if (result->has_query_result()) *reply.mutable_answer() = std::move(*result->mutable_query_result());
        answer(call, std::move(reply), turn);
    };
    ask(message_of(std::move(query)), answered, context);
}

// The kernel asks for attributes after each change that it makes, and for extended ones with every write.
bool MountActor::answer_from_memory(const Call& call, const pb::Query& query, Context& context) {
    if (query.has_stat()) {
        const uint64_t inode = query.stat().at().inode();
        if (!query.stat().at().path().empty()) return false;
        if (const File* file = find_file(inode); file != nullptr && !file->is_clean()) {
            // The commit sets the change time, which a reader would take for a concurrent change.
            if (file->deferred && file->deferred->is_reopened) return false;
            // Storing bytes sets the modification time, unless one goes along with them.
            const bool is_known = (file->then && file->then->has_modify_time_us()) || file->written_end == 0;
            return is_known && foretell(call, inode, context);
        }
        const pb::Attributes* cached = cached_attributes(inode, context);
        if (cached != nullptr) answer_attributes(call, *cached, nullptr, context);
        return cached != nullptr;
    }
    const bool lists = query.has_list_extended_attributes();
    if ((!lists && !query.has_get_extended_attribute()) || query.get_extended_attribute().name() == kFlushAttribute)
        return false;
    const pb::At& at = lists ? query.list_extended_attributes().at() : query.get_extended_attribute().at();
    if (!at.path().empty() || !kernel_.has_no_extended_attributes(at.inode())) return false;
    answer(call, make_status(lists ? pb::STATUS_OK : pb::STATUS_ENODATA), context);
    return true;
}

void MountActor::stat(const Call& call, const pb::At& at, ThenStat then, Context& context) {
    pb::Query query;
    *query.mutable_stat()->mutable_at() = at;
    query.mutable_with_changes()->set_after_index(seen_index_);
    Call sent = call;
    sent.known = changes_.now();
    const auto answered = [this, sent, after_index = seen_index_, granted = delegations_granted_,
                           then = std::move(then)](const Message& reply, Context& turn) {
        Call current = sent;
        const bool is_ignored = sent.kind == pb::KernelCall::kOpen && planted("open-without-catching-up");
        if (reply->query_result().has_changes() && !is_ignored) {
            const pb::Changes& changes = reply->query_result().changes();
            hear(after_index, changes, turn);
            delegations_caught_up_ = std::max(delegations_caught_up_, granted);
            if (changes.index() >= seen_index_) current.known.remote = changes_.now().remote;
        }
        then(current, reply, turn);
    };
    ask(message_of(std::move(query)), answered, context);
}

// The kernel is never told to cache that a name is missing: only the cluster knows that it still is.
void MountActor::look_up(const Call& call, const pb::At& at, Context& context) {
    const bool had_entry = kernel_.inode_at(name_of(at)) != 0;
    if (is_known_missing(name_of(at), context)) return answer_missing(call, name_of(at), had_entry, context);
    finding_.insert(call.number);
    const auto found = [this, had_entry, name = name_of(at)](const Call& asked, const Message& reply, Context& turn) {
        if (has_ended(asked)) return;
        const pb::Status status = status_of_answer(reply);
        const bool is_in_view = (name.first & kViewInode) != 0;
        if (status.code() == pb::STATUS_ENOENT || (status.code() == pb::STATUS_ESTALE && !is_in_view)) {
            return answer_missing(asked, name, had_entry, turn);
        }
        if (status.code() != pb::STATUS_OK) return answer(asked, status, turn);
        const pb::Attributes& attributes = reply->query_result().attributes();
        kernel_.note_lookup(asked.thread, name, attributes);
        if (!written_to_.contains(attributes.inode())) return answer_attributes(asked, attributes, &name, turn);
        const auto again = [this, asked, name, attributes](const Call& later, const Message& fresh, Context& last) {
            const bool is_fresh = status_of_answer(fresh).code() == pb::STATUS_OK;
            if (!is_fresh) return answer(later, status_of_answer(fresh), last);
            const bool is_same_name = changes_.is_unchanged(name, asked.known);
            answer_attributes(is_same_name ? later : asked, fresh->query_result().attributes(), &name, last);
        };
        const auto stored = [this, asked, again, inode = attributes.inode()](Context& later) {
            if (!has_ended(asked)) stat(asked, at_inode(inode), again, later);
        };
        after_stored(attributes.inode(), asked, stored, turn);
    };
    stat(call, at, found, context);
}

void MountActor::answer_missing(const Call& call, const EntryName& name, bool had_entry, Context& context) {
    if (changes_.is_unchanged(name, call.known)) kernel_.remove_entry(name);
    const bool repeats = settings_.remember_ms() > 0 && !planted("stale-path-used") &&
                         kernel_.must_repeat_failed_lookup(call.thread, name, had_entry, call.since_us);
    pb::KernelReply missing;
    *missing.mutable_status() = make_status(repeats ? pb::STATUS_ESTALE : pb::STATUS_ENOENT);
    if (planted("missing-name-cached")) missing.set_remember_ms(settings_.remember_ms());
    answer(call, std::move(missing), context);
}

void MountActor::get_attributes(const Call& call, const pb::At& at, Context& context) {
    const auto found = [this, inode = at.inode()](const Call& asked, const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        if (status.code() == pb::STATUS_OK) {
            if (delegations_.contains(inode) && changes_.is_unchanged(inode, asked.known))
                cache_attributes(reply->query_result().attributes(), turn);
            return answer_attributes(asked, reply->query_result().attributes(), nullptr, turn);
        }
        // A removed directory can still be open, or be a working directory.
        const std::optional<pb::Attributes> removed = kernel_.removed_directory(inode);
        if (status.code() != pb::STATUS_ESTALE || !removed || (inode & kViewInode) != 0) {
            return answer(asked, status, turn);
        }
        pb::KernelReply empty;
        *empty.mutable_attributes() = *removed;
        answer(asked, std::move(empty), turn);
    };
    const auto stored = [this, call, at, found](Context& turn) {
        if (has_ended(call)) return;
        Call later = call;
        later.known = changes_.now();
        const pb::Attributes* cached = cached_attributes(at.inode(), turn);
        if (cached != nullptr && !written_to_.contains(at.inode())) {
            return answer_attributes(later, *cached, nullptr, turn);
        }
        stat(later, at, found, turn);
    };
    after_stored(at.inode(), call, stored, context);
}

void MountActor::give_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                 pb::KernelReply* reply) {
    pb::Attributes& given = *reply->mutable_attributes() = attributes;
    bool is_current = changes_.is_unchanged(attributes.inode(), call.known);
    if (File* file = find_file(attributes.inode())) {
        file->add_unstored_bytes(&given);
        is_current = is_current && file->is_clean();
    }
    const bool is_cacheable = is_current && (name == nullptr || changes_.is_unchanged(*name, call.known));
    if (is_cacheable || planted("overtaken-reply-cached")) reply->set_remember_ms(settings_.remember_ms());
    if (name != nullptr) {
        kernel_.add_entry(*name, given, is_current);
    } else {
        kernel_.add_attributes(given, is_current);
    }
}

void MountActor::answer_attributes(const Call& call, const pb::Attributes& attributes, const EntryName* name,
                                   Context& context) {
    if (has_ended(call)) return;
    pb::KernelReply reply;
    give_attributes(call, attributes, name, &reply);
    answer(call, std::move(reply), context);
}

void MountActor::release_inodes(const pb::ReleaseInodes& request, Context& context) {
    for (const pb::ReleaseInodes::Inode& released : request.inodes()) {
        kernel_.release(released.inode(), released.lookups());
        release_if_unused(released.inode(), context);
    }
}

}  // namespace sandstore
