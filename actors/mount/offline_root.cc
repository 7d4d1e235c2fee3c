#include "actors/mount/offline_root.h"

#include <memory>
#include <utility>

#include "actors/mount/mount.h"

namespace sandstore {

namespace {

// A thread that has made no call in the root for this long, beyond any wait, had only asked for the attributes.
constexpr uint64_t kPathWalkUs = 60'000'000;

// The attributes do not include the ACL, so any change of a directory that has extended attributes counts.
bool has_same_permissions(const pb::Attributes& before, const pb::Attributes& now) {
    const bool may_have_new_acl =
        (before.extended() || now.extended()) && before.change_time_us() != now.change_time_us();
    return before.mode() == now.mode() && before.uid() == now.uid() && before.gid() == now.gid() && !may_have_new_acl;
}

}  // namespace

// The thread 0 stands for all callers in other PID namespaces, whose calls cannot be told apart.
void OfflineRoot::limit_wait(const Call& call, Context& context) {
    if (call.thread == 0 || call.is_own || mount_.settings.remember_ms() == 0 || mount_.calls.has_ended(call)) return;
    mount_.requests.after(
        kWaitUs, [this, call](Context& turn) { give(call, turn); }, context);
}

void OfflineRoot::give(const Call& call, Context& context) {
    const pb::Attributes* known = mount_.kernel_attributes.last_of_directory(mount_.kernel.traits().root_inode());
    if (known == nullptr || mount_.calls.has_ended(call) || mount_.calls.is_interrupted(call)) return;
    const uint64_t kept_us = mount_.settings.timeout_us() + kPathWalkUs;
    std::erase_if(given_, [&](const auto& entry) { return context.now_us() - entry.second.used_us > kept_us; });
    if (given_.size() >= kThreadsMax) return;
    given_[call.thread] = {*known, context.now_us()};
    pb::KernelReply reply;
    *reply.mutable_attributes() = *known;
    mount_.calls.answer(call, std::move(reply), context);
}

bool OfflineRoot::intercept(const Call& call, Message& message, Context& context) {
    const auto given = given_.find(call.thread);
    if (given == given_.end()) return false;
    const pb::KernelCall& request = message->kernel_call();
    const uint64_t root = mount_.kernel.traits().root_inode();
    const EntryName name = name_of(request.question().stat().at());
    if (name == EntryName(root, "")) {  // The kernel checks again.
        given_.erase(given);
        return false;
    }
    const bool changes_root = request.has_change() && inode_changed_by(request.change()) == root;
    if (name.first != root && request.open().inode() != root && !changes_root) return false;
    given->second.used_us = context.now_us();
    const auto held = std::make_shared<Message>(std::move(message));
    const auto found = [this, call, name, held, before = given->second.attributes](const Call&, const Message& reply,
                                                                                   Context& turn) {
        const pb::Status status = status_of_answer(reply);
        if (mount_.calls.has_ended(call)) return;
        if (status.code() != pb::STATUS_OK) return mount_.calls.answer(call, status, turn);
        if (!has_same_permissions(before, reply->query_result().attributes())) return refuse(call, name, turn);
        given_.erase(call.thread);
        mount_.calls.end_stall(call);
        if (!mount_.delegations.intercept(call, *held, turn)) mount_.calls.dispatch(call, std::move(*held), turn);
    };
    mount_.calls.stall(call, context);
    mount_.lookups.find(call, at_inode(root), found, context);
    return true;
}

// After a failed lookup of a cached name the kernel drops that name, and looks it up again without a new check.
void OfflineRoot::refuse(const Call& call, const EntryName& name, Context& context) {
    if (mount_.kernel.inode_at(name) != 0) {
        mount_.kernel.remove_entry(name);
    } else {
        given_.erase(call.thread);
    }
    mount_.calls.answer(call, make_status(pb::STATUS_ESTALE), context);
}

}  // namespace sandstore
