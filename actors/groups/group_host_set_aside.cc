// GroupHost: replicas that outlive the root log that created them.
//
// `cluster recover` continues from one voter's log, which may end before entries that created, split, merged or moved
// a group. The recovered root group must not be trusted about such a group: following it would delete the replica, or
// run it under a wrong key range. So each marker file holds the group's latest record, and `cluster recover` renames
// the markers (group_marks.h). A replica with a renamed marker neither runs nor is deleted until
//
//   - its record turns out to be no newer than the end of the surviving log, or
//   - `cluster recover-tables` has written the record into the root group and releases the replica.
#include <algorithm>
#include <utility>

#include "actors/groups/group_host.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr size_t kMarksPerDiskCall = 64;
constexpr uint64_t kMarkBytesMax = 64 << 10;
constexpr int kSetAsidePerPage = 64;

// The last entry of that incarnation that is in the root log. 0: unknown.
uint64_t last_surviving_index(const pb::RaftConfiguration& root, const std::string& founding) {
    if (founding == root.founding()) return UINT64_MAX;  // The recovery was prepared but not carried out.
    const auto& indexes = root.recovered_indexes();
    const auto found = std::find(root.recovered().rbegin(), root.recovered().rend(), founding);
    const auto from_end = found - root.recovered().rbegin();
    return found == root.recovered().rend() || from_end >= indexes.size() ? 0 : indexes.rbegin()[from_end];
}

}  // namespace

void GroupHost::note_mark(const pb::DiskFile& file) {
    set_aside_.was_recovered = set_aside_.was_recovered || file.name() == kRecoveredMark;
    const std::optional<GroupMark> mark = GroupMark::parse(file.name());
    if (!mark) return;
    if (mark->founding) {
        set_aside_.was_recovered = true;
        set_aside_.replicas[mark->group].mark = *mark;
        set_aside_.unread.insert(mark->group);
    } else {
        const bool has_record = file.size() != 1;
        set_aside_.recorded_epochs[mark->group] = has_record ? mark->since : 0;
    }
}

void GroupHost::note_record(const pb::Group& group) {
    const auto recorded = set_aside_.recorded_epochs.find(group.id());
    if (recorded != set_aside_.recorded_epochs.end() && recorded->second < group.epoch()) {
        set_aside_.outdated.insert(group.id());
    }
}

Payload GroupHost::record_for_mark(const pb::Group& group) {
    set_aside_.recorded_epochs[group.id()] = group.epoch();
    return Payload(group.SerializeAsString());
}

bool GroupHost::is_set_aside(uint32_t group) const {
    return set_aside_.replicas.contains(group) || (request_ != 0 && step_ == Step::kLineage);
}

// The lost entries may have moved the group away from this node. Founding it again would create an empty twin.
bool GroupHost::may_found(const pb::Group& group) const {
    if (!set_aside_.was_recovered) return true;
    if (!set_aside_.root) return false;
    const auto& indexes = set_aside_.root->recovered_indexes();
    return indexes.empty() || group.created() > *indexes.rbegin();
}

// --- Steps -----------------------------------------------------------------------------------------------------------

void GroupHost::maintain_marks(Context& context) {
    SetAside& state = set_aside_;
    if (!has_looked_ || request_ != 0 || retry_ != 0) return;
    if (!state.unread.empty()) return read_inherited_marks(context);
    state.has_current_records = state.has_current_records || is_confirmed_;
    if (state.was_recovered && !state.root) {
        if (first_leader_.empty()) return;
        // Not this node's own configuration: it is an old one while the log is being copied.
        const Address leader(first_leader_ == settings_->node_id() ? "" : first_leader_, pb::ACTOR_RAFT);
        step_ = Step::kLineage;
        request_ = context.ask(leader, message_of(pb::RaftStatusRequest()), kConfirmTimeoutUs);
    } else if (!state.released.empty()) {
        resume_released(context);
    } else if (state.has_current_records) {
        update_marks(context);
    } else if (!state.outdated.empty() && known_index_ != 0 && !first_leader_.empty()) {
        confirm(context);
    }
}

void GroupHost::read_inherited_marks(Context& context) {
    DiskCall call;
    set_aside_.in_flight.clear();
    for (const uint32_t id : set_aside_.unread) {
        if (set_aside_.in_flight.size() == kMarksPerDiskCall) break;
        set_aside_.in_flight.push_back({id, 0});
        call.read(set_aside_.replicas.at(id).mark.path(), 0, kMarkBytesMax);
    }
    ask_disk(Step::kReadMarks, set_aside_.in_flight.front().group, std::move(call), context);
}

void GroupHost::on_inherited_marks(const Message& reply) {
    const std::string bytes = reply.payload.to_string();
    size_t offset = 0;
    int read = 0;
    for (const GroupMark& mark : set_aside_.in_flight) {
        const uint64_t length = reply->disk_reply().read_lengths(read++);
        pb::Group& record = set_aside_.replicas.at(mark.group).record;
        if (!record.ParseFromString(bytes.substr(offset, length)) || record.id() != mark.group) record.Clear();
        record.set_id(mark.group);
        offset += length;
        set_aside_.unread.erase(mark.group);
    }
}

void GroupHost::judge_inherited(const pb::RaftConfiguration& root, Context& context) {
    set_aside_.root = root;
    for (auto& [id, replica] : set_aside_.replicas) {
        replica.known_index = last_surviving_index(root, replica.mark.founding.value_or(""));
        if (std::max(replica.record.epoch(), replica.mark.since) <= replica.known_index) {
            set_aside_.released[id] = replica.mark.since;
            continue;
        }
        watch_.set_aside(id);
        context.warn(
            "Replica set aside because the recovered root log does not know it; run `sandstore cluster recover-tables`",
            {{"group", id}, {"table", replica.record.name()}});
    }
}

// Written first and removed afterwards, so that a crash leaves the replica set aside.
void GroupHost::resume_released(Context& context) {
    DiskCall call;
    set_aside_.in_flight.clear();
    for (const auto& [id, since] : set_aside_.released) {
        if (set_aside_.in_flight.size() == kMarksPerDiskCall) break;
        const SetAside::Replica& replica = set_aside_.replicas.at(id);
        set_aside_.in_flight.push_back({id, since});
        call.replace(set_aside_.in_flight.back().path(), Payload(replica.record.SerializeAsString()));
        call.remove(replica.mark.path());
    }
    ask_disk(Step::kResume, set_aside_.in_flight.front().group, std::move(call), context);
}

void GroupHost::on_resumed() {
    for (const GroupMark& mark : set_aside_.in_flight) {
        marks_[mark.group] = mark.since;
        unsettled_.insert(mark.group);
        set_aside_.replicas.erase(mark.group);
        set_aside_.released.erase(mark.group);
        set_aside_.recorded_epochs[mark.group] = 0;
        set_aside_.outdated.insert(mark.group);
    }
}

void GroupHost::update_marks(Context& context) {
    SetAside& state = set_aside_;
    if (state.recorded_epochs.size() > 2 * marks_.size() + kMarksPerDiskCall) {
        std::erase_if(state.recorded_epochs, [this](const auto& entry) { return !marks_.contains(entry.first); });
    }
    DiskCall call;
    size_t writes = 0;
    while (!state.outdated.empty() && writes < kMarksPerDiskCall) {
        const uint32_t id = state.outdated.extract(state.outdated.begin()).value();
        const auto group = wanted_.find(id);
        const auto mark = marks_.find(id);
        if (group == wanted_.end() || mark == marks_.end() || mark->second == 0) continue;
        if (is_of_before(group->second) || state.recorded_epochs[id] >= group->second.epoch()) continue;
        call.replace(mark_of(id), record_for_mark(group->second));
        ++writes;
    }
    if (writes > 0) ask_disk(Step::kUpdateMarks, 0, std::move(call), context);
}

bool GroupHost::on_set_aside_message(const Message& message, bool is_answer, Context& context) {
    if (message->mutation().recover_group().has_set_aside()) {
        on_set_aside_request(message, context);
        return true;
    }
    if (!is_answer) return false;
    const bool succeeded = message->has_disk_reply() && message->disk_reply().error() == 0;
    if (step_ == Step::kLineage && message->has_raft_status()) {
        if (message->raft_status().role() == pb::RoleChanged::LEADER) {
            judge_inherited(message->raft_status().configuration(), context);
        } else {
            try_again_later("the root group's leader has changed", context);
        }
    } else if (step_ == Step::kReadMarks && succeeded) {
        on_inherited_marks(message);
    } else if (step_ == Step::kResume && succeeded) {
        on_resumed();
    } else if (step_ == Step::kUpdateMarks && !message->disk_reply().sync_failed()) {
        // No retry: on a full disk it would hold up the deletions that free space.
        if (!succeeded) context.warn("Cannot update the records in the group marker files");
    } else {
        return false;
    }
    go_on(context);
    return true;
}

// --- Requests of `cluster recover-tables` ----------------------------------------------------------------------------

void GroupHost::on_set_aside_request(const Message& message, Context& context) {
    const pb::SetAsideRequest& request = message->mutation().recover_group().set_aside();
    pb::MutationResult result;
    const bool is_judged = has_looked_ && (set_aside_.replicas.empty() || set_aside_.root);
    if (!is_judged || known_index_ < request.release_index()) {
        *result.mutable_status() = make_status(pb::STATUS_EBUSY, "the node has not caught up with the root group yet");
        return context.reply(reply_to(message), message_of(std::move(result)));
    }
    for (const uint32_t id : request.release()) {
        const auto replica = set_aside_.replicas.find(id);
        if (replica == set_aside_.replicas.end()) continue;
        set_aside_.released[id] = since_after_release(replica->second.record);
    }
    pb::RecoveryReport& report = *result.mutable_recovery();
    for (auto at = set_aside_.replicas.upper_bound(request.after()); at != set_aside_.replicas.end(); ++at) {
        if (set_aside_.released.contains(at->first)) continue;
        report.set_more(report.set_aside_size() == kSetAsidePerPage);
        if (report.more()) break;
        pb::SetAsideReplica& listed = *report.add_set_aside();
        *listed.mutable_group() = at->second.record;
        listed.set_known_index(at->second.known_index);
    }
    context.reply(reply_to(message), message_of(std::move(result)));
    go_on(context);
}

// 0 deletes the replica: the group does not need it, or has continued from another replica since.
uint64_t GroupHost::since_after_release(const pb::Group& record) const {
    const auto wanted = wanted_.find(record.id());
    if (wanted == wanted_.end()) return 0;
    const pb::Group& group = wanted->second;
    const bool is_superseded =
        group.recovered_at() != 0 && group.recovered_at() != record.recovered_at() && !is_survivor(group);
    return is_superseded && !record.name().empty() ? 0 : own_replica(group)->since();
}

}  // namespace sandstore
