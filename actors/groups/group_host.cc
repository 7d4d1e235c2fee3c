#include "actors/groups/group_host.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <functional>
#include <utility>

#include "actors/fs/limits.h"
#include "actors/log/group_logs.h"
#include "actors/log/page_upkeep.h"
#include "actors/objects/object_keys.h"
#include "actors/placement/group_plan.h"
#include "actors/raft/feature_level.h"
#include "actors/raft/raft_options.h"
#include "actors/root/service_tables.h"
#include "actors/table/search_tables.h"
#include "runtime/check.h"
#include "runtime/disk/page_format.h"
#include "runtime/message_of.h"
#include "runtime/node_condition.h"
#include "runtime/planted.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr std::string_view kMarks = "groups";

constexpr std::string_view kGroupDirectoryPrefix = "group-";

std::string snapshots_of(uint32_t group) {
    return str_cat(kGroupDirectoryPrefix, group, "/snapshots");
}

// Only if they are empty.
void remove_directories_of(uint32_t group, DiskCall* call) {
    call->remove_directory(snapshots_of(group));
    call->remove_directory(str_cat(kGroupDirectoryPrefix, group));
}

std::optional<uint64_t> number_in(std::string_view text) {
    uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    const bool is_whole = error == std::errc() && end == text.data() + text.size();
    return is_whole ? std::optional(number) : std::nullopt;
}

// "7-123": the group, and the entry that gave this node its replica.
std::optional<std::pair<uint32_t, uint64_t>> parse_mark(std::string_view name) {
    const size_t dash = name.find('-');
    if (dash == std::string_view::npos) return std::nullopt;
    const std::optional<uint64_t> group = number_in(name.substr(0, dash));
    const std::optional<uint64_t> since = number_in(name.substr(dash + 1));
    if (!group || !since || *group == 0 || *group > UINT32_MAX) return std::nullopt;
    return std::pair(static_cast<uint32_t>(*group), *since);
}

// "group-7/"
std::optional<uint32_t> parse_group_directory(std::string_view name) {
    if (!name.starts_with(kGroupDirectoryPrefix) || !name.ends_with('/')) return std::nullopt;
    name.remove_prefix(kGroupDirectoryPrefix.size());
    name.remove_suffix(1);
    const std::optional<uint64_t> group = number_in(name);
    if (!group || *group == 0 || *group > UINT32_MAX) return std::nullopt;
    return static_cast<uint32_t>(*group);
}

}  // namespace

void GroupHost::receive(Message message, Context& context) {
    const bool is_answer = message->reply_to() != 0 && message->reply_to() == request_;
    if (is_answer) request_ = 0;
    if (on_health_message(message, context)) return;
    switch (message->body_case()) {
        case pb::Envelope::kStartGroups:
            SANDSTORE_CHECK(!settings_, "the groups were started twice");
            settings_ = std::move(*message->mutable_start_groups());
            context.send(pb::ACTOR_GROUP_LOGS, message_of(pb::StartLog(settings_->log())));
            watch_.set_node(settings_->node_id());
            report_health(context);
            if (early_groups_) on_groups_changed(*std::exchange(early_groups_, std::nullopt), context);
            return go_on(context);
        case pb::Envelope::kScrubRate:
            settings_->mutable_snapshots()->set_scrub_bytes_per_s(message->scrub_rate().bytes_per_s());
            settings_->mutable_snapshots()->set_scrub_auto(message->scrub_rate().automatic());
            for (const auto& [group, life] : running_)
                context.send({pb::ACTOR_SNAPSHOTS, group}, message_of(message->scrub_rate()));
            return;
        case pb::Envelope::kPeerView:
            return on_peer_view(message->peer_view(), context);
        case pb::Envelope::kGroupsChanged:
            return on_groups_changed(message, context);
        case pb::Envelope::kClusterView:
            return on_cluster_view(message->cluster_view(), context);
        case pb::Envelope::kRoleChanged:
            on_role_changed(message, context);
            maintain_marks(context);
            see_to_splits(context);
            return see_to_merges(context);
        case pb::Envelope::kConfigurationChanged:
            if (message->from_instance() == 0) {
                const pb::RaftConfiguration& root = message->configuration_changed().configuration();
                is_host_ = settings_ && std::ranges::count(root.hosts(), settings_->node_id()) > 0;
                note_addresses(root, context);
            }
            return note_level(message);
        case pb::Envelope::kDroppedGroupsFenced:
            return context.reply(reply_to(message), message_of(fenced_groups()));
        case pb::Envelope::kGroupsAlive:
            return on_groups_alive(message, context);
        case pb::Envelope::kShardCopyState:
            return on_shard_copy_state(message->shard_copy_state(), context);
        case pb::Envelope::kGroupShape:
            return on_group_shape(message, context);
        case pb::Envelope::kGroupFigures:
            return note_figures(message->group_figures());
        case pb::Envelope::kTimerFired:
            if (message->timer_fired().tag() == kBeatTimer) return beat(context);
            if (message->timer_fired().tag() == kOldWordTimer) {
                was_confirmed_ = true;
            } else {
                retry_ = 0;
            }
            return go_on(context);
        default:
            break;
    }
    if (on_set_aside_message(message, is_answer, context)) return;
    if (divisions_.erase(message->reply_to()) > 0 || on_merge_answer(message, context)) return;
    if (message->has_hand_rows()) return on_hand_rows(message, context);
    if (!is_answer) return context.unexpected(message);
    if (step_ == Step::kErase) return on_shard_erased(message, context);
    switch (message->body_case()) {
        case pb::Envelope::kReadIndexReply: {
            const pb::ReadIndexReply& reply = message->read_index_reply();
            if (reply.status().code() != pb::STATUS_OK) return try_again_later(reply.status().message(), context);
            pb::Query query;
            query.set_minimum_index(reply.index());
            query.mutable_list_groups()->set_epoch_only(!asked_for_all_);
            request_ = context.ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kConfirmTimeoutUs);
            return;
        }
        case pb::Envelope::kQueryResult:
            return on_confirmed(message->query_result(), context);
        case pb::Envelope::kStatusReply:  // The group's log is gone.
            if (!settings_->snapshots().has_state_port()) return list_files(group_, context);
            request_ = ask_page_store(page_job(pb::PageJob::DROP, group_, 0), {}, context);
            return;
        case pb::Envelope::kPageJobDone:
            if (status_of_job(message).code() == pb::STATUS_OK) return list_files(group_, context);
            return try_again_later(status_of_job(message).message(), context);
        case pb::Envelope::kDiskReply:
            return on_disk_reply(message->disk_reply(), context);
        case pb::Envelope::kRequestFailed:
            return try_again_later(message->request_failed().status().message(), context);
        default:
            return context.unexpected(message);
    }
}

void GroupHost::on_cluster_view(const pb::ClusterView& view, Context& context) {
    view_ = view;
    for (const auto& [group, life] : running_) send_addresses(group, context);
}

void GroupHost::note_addresses(const pb::RaftConfiguration& root, Context& context) {
    std::map<std::string, std::string> addresses;
    for (const pb::RaftMember& member : root.addresses()) addresses[member.id()] = member.address();
    if (addresses == recorded_addresses_) return;
    recorded_addresses_ = std::move(addresses);
    for (const auto& [group, life] : running_) send_addresses(group, context);
}

// A follower's NOT_LEADER hint needs the leader's address: a client that looked the group up before a replica moved has
// no other way to find it. Only the root group knows the address of a node that joined without being listed.
void GroupHost::send_addresses(uint32_t group, Context& context) const {
    if (!view_) return;
    pb::ClusterView view = *view_;
    std::map<std::string, std::string> unlisted = recorded_addresses_;
    for (const pb::Member& member : view.members()) unlisted.erase(member.id());
    for (const auto& [id, address] : unlisted) {
        pb::Member* member = view.add_members();
        member->set_id(id);
        member->set_address(address);
    }
    std::sort(view.mutable_members()->begin(), view.mutable_members()->end(),
              [](const pb::Member& a, const pb::Member& b) { return a.id() < b.id(); });
    context.send({pb::ACTOR_FILES, group}, message_of(std::move(view)));
}

const pb::GroupReplica* GroupHost::own_replica(const pb::Group& group) const {
    return copy_on(group, settings_->node_id());
}

// --- One thing after the other ---------------------------------------------------------------------------------------

void GroupHost::go_on(Context& context) {
    if (!settings_) return;
    maintain_marks(context);
    const bool is_busy = request_ != 0 || retry_ != 0;
    if (!has_looked_) {
        if (is_busy) return;
        DiskCall look;
        look.make_directory(kMarks);
        look.list_directories("");
        look.list(kMarks);
        return ask_disk(Step::kLook, 0, std::move(look), context);
    }
    const pb::Group* comes = nullptr;
    bool waits = false;
    std::erase_if(unsettled_, [this](uint32_t id) { return is_settled(id); });
    // start() does not change the set.
    for (const uint32_t id : unsettled_) {
        const auto wanted = wanted_.find(id);
        if (wanted == wanted_.end()) continue;
        const pb::Group& group = wanted->second;
        if (is_set_aside(id)) continue;
        const auto mark = marks_.find(id);
        if (mark == marks_.end() && comes == nullptr) comes = &group;
        const bool has_all = mark != marks_.end() && mark->second != 0 && !is_of_before(group) && can_start(group);
        if (!has_all || running_.contains(id)) continue;
        if (may_go_on(context)) {
            start(group, context);
        } else {
            waits = true;
        }
    }
    // Once begun, a removal is ended, whatever is known by then.
    const auto is_to_go = [this](uint32_t id) {
        const auto mark = marks_.find(id);
        const auto group = wanted_.find(id);
        return mark != marks_.end() && (mark->second == 0 || group == wanted_.end() || is_of_before(group->second));
    };
    // All unwanted replicas are stopped before the files of any are deleted, because a table's name waits for that.
    auto goes = std::ranges::find_if(unsettled_, std::bind_front(&GroupHost::is_left_over, this));
    if (goes == unsettled_.end() || has_no_space_) goes = std::ranges::find_if(unsettled_, is_to_go);
    if (is_busy) return;
    if (needs_all_) return confirm(context);
    if (known_index_ == 0 || (comes == nullptr && goes == unsettled_.end() && !waits)) return tidy(context);
    if (!is_confirmed_ && !planted("group-removed-on-old-word")) return confirm(context);
    // On a full disk, removals make the room for new replicas.
    if (comes != nullptr && !(has_no_space_ && goes != unsettled_.end())) return mark(*comes, context);
    if (goes != unsettled_.end()) remove(*goes, context);
}

// The group runs here as it should, or it is neither wanted nor marked.
bool GroupHost::is_settled(uint32_t group) const {
    const auto wanted = wanted_.find(group);
    const auto mark = marks_.find(group);
    if (wanted == wanted_.end()) return mark == marks_.end();
    return mark != marks_.end() && mark->second != 0 && !is_of_before(wanted->second) && running_.contains(group);
}

// The root group no longer assigns the replica to this node, but after a restart an older list could start it.
bool GroupHost::is_left_over(uint32_t group) const {
    const auto mark = marks_.find(group);
    return mark != marks_.end() && mark->second != 0 && !wanted_.contains(group);
}

// A replica runs only while it has a marker file, and gets one only from a list that the root leader has confirmed.
pb::DroppedGroupsFenced GroupHost::fenced_groups() const {
    pb::DroppedGroupsFenced fenced;
    const bool is_marking = request_ != 0 && step_ == Step::kMark && !wanted_.contains(group_);
    if (!has_looked_ || is_marking || std::ranges::any_of(unsettled_, std::bind_front(&GroupHost::is_left_over, this)))
        return fenced;
    fenced.set_index(known_index_);
    if (settings_->raft().lease_reads()) fenced.set_lease_us(settings_->raft().election_timeout_min_ms() * 1000);
    return fenced;
}

// Earlier releases left the directories of a removed group behind. A directory that holds a file is kept, so this
// needs no confirmation.
void GroupHost::tidy(Context& context) {
    while (!leftovers_.empty()) {
        const uint32_t group = leftovers_.extract(leftovers_.begin()).value();
        if (marks_.contains(group) || set_aside_.replicas.contains(group)) continue;
        DiskCall removal;
        remove_directories_of(group, &removal);
        return ask_disk(Step::kTidy, group, std::move(removal), context);
    }
}

// First that the group began here, if it did: what is half removed must not begin it anew.
void GroupHost::remove(uint32_t group, Context& context) {
    if (running_.contains(group)) end(group, context);
    if (marks_.at(group) != 0) {
        DiskCall forget;
        forget.replace(str_cat(kMarks, "/", group, "-0"), Payload());  // Empty, so that it fits on a full disk.
        forget.remove(mark_of(group));
        return ask_disk(Step::kForget, group, std::move(forget), context);
    }
    if (!without_segments_.contains(group)) return erase_shard(group, context);
    step_ = Step::kClose;
    group_ = group;
    pb::CloseGroupLog close;
    close.set_group(group);
    request_ = context.ask(pb::ACTOR_GROUP_LOGS, message_of(close), kDiskTimeoutUs);
}

// The first group's leader says how far its log is now, and then our own state of it is asked, as any reader would. Who
// has no state of it asks the leader for all.
void GroupHost::confirm(Context& context) {
    step_ = Step::kConfirm;
    confirmed_index_ = known_index_;
    asked_for_all_ = needs_all_;
    // A former voter may have its list from its own state of the root group, which no longer advances.
    if (is_told_by_others_ || is_host_) {
        if (first_leader_.empty()) return try_again_later("the root group has no known leader", context);
        pb::Query query;
        query.mutable_list_groups()->set_epoch_only(!asked_for_all_);
        const Address leader(first_leader_ == settings_->node_id() ? "" : first_leader_, pb::ACTOR_FILES);
        request_ = context.ask(leader, message_of(std::move(query)), kConfirmTimeoutUs);
        return;
    }
    request_ = context.ask(pb::ACTOR_RAFT, message_of(pb::ReadIndex()), kConfirmTimeoutUs);
}

void GroupHost::on_confirmed(const pb::QueryResult& result, Context& context) {
    if (result.status().code() != pb::STATUS_OK) return try_again_later(result.status().message(), context);
    // A leader of an earlier release reports no epoch, and always lists all groups.
    if (!asked_for_all_ && result.has_groups_epoch()) {
        if (result.groups_epoch() == known_index_) {
            is_confirmed_ = was_confirmed_ = true;
        } else if (known_index_ == confirmed_index_) {
            needs_all_ = true;
        }
        return go_on(context);
    }
    // A later list has arrived since the query was sent.
    if (known_index_ != confirmed_index_ && result.groups_epoch() < known_index_) return go_on(context);
    known_index_ = std::max<uint64_t>(result.has_groups_epoch() ? result.groups_epoch() : known_index_, 1);
    needs_all_ = false;
    is_confirmed_ = was_confirmed_ = true;
    take_up(result.groups(), context);
}

void GroupHost::mark(const pb::Group& group, Context& context) {
    DiskCall mark;
    mark.replace(str_cat(kMarks, "/", group.id(), "-", own_replica(group)->since()), record_for_mark(group));
    marking_since_ = own_replica(group)->since();
    ask_disk(Step::kMark, group.id(), std::move(mark), context);
}

// One after the other; when there is nothing left, the mark goes too.
void GroupHost::list_files(uint32_t group, Context& context) {
    DiskCall call;
    call.list(snapshots_of(group));
    ask_disk(Step::kList, group, std::move(call), context);
}

void GroupHost::ask_disk(Step step, uint32_t group, DiskCall call, Context& context) {
    step_ = step;
    group_ = group;
    call_ = std::move(call);
    // Snapshots are removed through the port that wrote them. It keeps files open, and would otherwise hold on to their
    // space.
    const bool is_of_snapshots = step == Step::kList || step == Step::kRemove;
    request_ = context.ask(is_of_snapshots ? pb::PORT_CHUNK_DISK : pb::PORT_LOG_DISK,
                           message_of(call_.request, call_.payload), kDiskTimeoutUs);
}

// What was begun is begun again from what is known then.
void GroupHost::try_again_later(std::string_view why, Context& context) {
    if (step_ == Step::kConfirm || step_ == Step::kLineage) {
        context.debug("Table groups are waiting for the root group's leader", {{"reason", why}});
    } else {
        context.warn("Cannot access a group's files; retrying", {{"group", group_}, {"error", why}});
    }
    retry_ = context.arm_timer(kRetryUs, kRetryTimer);
}

std::string GroupHost::mark_of(uint32_t group) const {
    return str_cat(kMarks, "/", group, "-", marks_.at(group));
}

void GroupHost::on_disk_reply(const pb::DiskReply& reply, Context& context) {
    if (reply.sync_failed()) {
        return context.fail_stop(
            str_cat("Cannot write the group marker files: ", describe_failure(call_.request, reply),
                    ". Check the disk, then restart the node"));
    }
    const bool is_of_directory =
        reply.error() != 0 && reply.failed_operation() < static_cast<uint32_t>(call_.request.operations_size()) &&
        call_.request.operations(static_cast<int>(reply.failed_operation())).has_remove_directory();
    if (is_of_directory) {  // For example, it holds a file that is not the group's. That must not stop other work.
        context.warn("Cannot remove the directory of a removed group",
                     {{"group", group_}, {"error", describe_failure(call_.request, reply)}});
        if (step_ == Step::kTidy) return go_on(context);
        DiskCall removal;
        removal.remove(mark_of(group_));
        return ask_disk(Step::kUnmark, group_, std::move(removal), context);
    }
    if (step_ == Step::kMark) note_space(reply.error() == ENOSPC || reply.error() == EDQUOT, context);
    if (reply.error() != 0) return try_again_later(describe_failure(call_.request, reply), context);
    switch (step_) {
        case Step::kLook:
            remember_marks(reply);
            break;
        case Step::kMark:  // The group may have gone meanwhile: then the mark has it removed.
            marks_[group_] = marking_since_;
            unsettled_.insert(group_);
            break;
        case Step::kList: {
            DiskCall removal;
            if (reply.files().empty()) {
                remove_directories_of(group_, &removal);
                removal.remove(mark_of(group_));
                return ask_disk(Step::kUnmark, group_, std::move(removal), context);
            }
            for (const pb::DiskFile& file : reply.files()) {
                removal.remove(str_cat(snapshots_of(group_), "/", file.name()));
            }
            return ask_disk(Step::kRemove, group_, std::move(removal), context);
        }
        case Step::kRemove:  // And looked for once more: something may have been on its way.
            return list_files(group_, context);
        case Step::kUnmark:
            marks_.erase(group_);
            without_segments_.erase(group_);
            context.info("Group removed", {{"group", group_}});
            break;
        case Step::kForget:
            marks_[group_] = 0;
            if (!has_no_space_ && std::ranges::any_of(unsettled_, std::bind_front(&GroupHost::is_left_over, this)))
                break;
            return remove(group_, context);
        case Step::kConfirm:
        case Step::kReadMarks:
        case Step::kLineage:
        case Step::kResume:
        case Step::kUpdateMarks:
        case Step::kErase:
        case Step::kClose:
        case Step::kTidy:
            break;
    }
    go_on(context);
}

void GroupHost::remember_marks(const pb::DiskReply& reply) {
    has_looked_ = true;
    for (const pb::DiskFile& file : reply.files()) {
        note_mark(file);
        if (const auto mark = parse_mark(file.name())) {
            marks_[mark->first] = std::max(marks_[mark->first], mark->second);
            unsettled_.insert(mark->first);
        } else if (const auto group = parse_group_directory(file.name())) {
            leftovers_.insert(*group);
        }
    }
    std::erase_if(leftovers_, [this](uint32_t group) { return marks_.contains(group); });
}

// --- The actors of a group -------------------------------------------------------------------------------------------

// Whether that entry of the root log is from before the last `cluster recover`. True as long as `root` is unknown.
static bool predates_recovery(uint64_t index, const std::optional<pb::RaftConfiguration>& root) {
    return !root || (!root->recovered_indexes().empty() && index <= *root->recovered_indexes().rbegin());
}

void GroupHost::start(const pb::Group& group, Context& context) {
    const uint32_t id = group.id();
    running_[id] = group.recovered_at();
    is_here_stale_ = true;
    pb::HostGroup host;
    host.set_group(id);
    host.set_kind(group.kind());
    context.send(pb::PORT_GROUPS, message_of(host));
    pb::OpenGroupLog log;
    log.set_group(id);
    context.send(pb::ACTOR_GROUP_LOGS, message_of(log));
    pb::StartSnapshots snapshots = settings_->snapshots();
    snapshots.set_directory(snapshots_of(id));
    if (group.begins()) *snapshots.mutable_first() = first_state_of(group);
    context.send({pb::ACTOR_SNAPSHOTS, id}, message_of(std::move(snapshots)));
    pb::StartRaft raft = settings_->raft();
    raft.set_may_sleep(true);
    raft.set_holds_objects(is_object_table(group.name()));
    raft.clear_ask_to_rejoin();  // The operator has decided that for the whole node: see may_go_on().
    // Who comes later gets its log from a leader; only those on whom the group began may begin it. One that begins with
    // rows of another group has a log from the start: without one it waits for a leader, too.
    const bool was_there = marks_.at(id) == group.created() && own_replica(group)->since() == group.created();
    if ((was_there && group.parent() == 0 && may_found(group)) || planted("group-begun-twice")) {
        for (const pb::RaftStorage& founder : group.founders()) raft.add_bootstrap_voters(founder.id());
        std::ranges::sort(*raft.mutable_bootstrap_voters());
        *raft.mutable_bootstrap_storages() = group.founders();
        raft.set_founding(str_cat("group-", id, "-", group.created()));
    } else {
        raft.set_join(true);
    }
    if (group.recovered_at() != 0) fill_life(group, &raft);
    if (raft.join() && set_aside_.was_recovered && predates_recovery(own_replica(group)->since(), set_aside_.root)) {
        // The lost root entries may have moved the replica away. With `join`, this keeps an empty log from voting.
        for (const pb::RaftStorage& founder : group.founders()) raft.add_bootstrap_voters(founder.id());
    }
    // The operator chooses the root group's leader; the other leaders are spread over the nodes above priority 0.
    // Placement ignores priorities, so a group may have no live replica on such a node.
    constexpr uint32_t kLastResortPriority = 11;  // Just above a witness, which cannot serve its shard.
    const bool is_metadata_drive = raft.election_priority() > kMetadataDrivePriority;
    if (raft.election_priority() != 0) raft.clear_election_priority();
    if (raft.has_election_priority()) raft.set_election_priority(kLastResortPriority);
    if (is_metadata_drive) raft.set_election_priority(kMetadataDrivePriority);
    if (group.has_shard()) adapt_to_shard(group, &raft);
    if (raft.reports_usage()) {
        pb::GroupsChanged started;
        pb::Group& named = *started.add_groups();
        named.set_id(id);
        named.set_name(group.name());
        context.send(pb::ACTOR_RESOURCES, message_of(std::move(started)));
    }
    context.send({pb::ACTOR_RAFT, id}, message_of(std::move(raft)));
    pb::StartStateMachine state_machine = settings_->state_machine();
    state_machine.set_is_shard(group.has_shard());
    if (group.has_shard()) state_machine.clear_paged_from_bytes();  // Its rows are only the writes since a flush.
    if (is_search_table(group.name())) {                            // It is never split.
        state_machine.clear_range_bytes_max();
        state_machine.clear_range_rows_max();
    }
    const bool may_page = state_machine.has_paged_from_bytes() && cluster_level_ >= kPagedStateLevel;
    context.send({pb::ACTOR_STATE_MACHINE, id}, message_of(std::move(state_machine)));
    if (may_page) {  // A new group could fill the memory before its own log has the cluster's level.
        pb::ConfigurationChanged root;
        root.mutable_configuration()->set_feature_level(cluster_level_);
        context.send({pb::ACTOR_STATE_MACHINE, id}, message_of(std::move(root)));
    }
    pb::StartFiles files = settings_->files();
    files.set_kind(group.kind());
    // Its own log follows the cluster's level with a delay (group_host_levels.cc).
    files.set_feature_level(std::max(cluster_level_, is_object_table(group.name()) ? kObjectsLevel : kTreesLevel));
    files.set_is_shard(group.has_shard());
    files.set_is_search_table(is_search_table(group.name()));
    files.set_is_service_table(is_service_table(group.name()));
    if (files.is_search_table()) files.set_feature_level(std::max(cluster_level_, kSearchLevel));
    context.send({pb::ACTOR_FILES, id}, message_of(std::move(files)));
    send_addresses(id, context);
    if (peers_.view().slow_sync_us() > 0 || is_impaired(peers_.view().condition())) send_own_condition(id, context);
    if (group.has_shard()) {
        run_shard(group, context);
    } else {
        without_segments_.insert(id);
    }
    context.info("Group started", {{"group", id}, {"table", group.name()}});
    if (beat_ == 0) beat(context);
}

void GroupHost::end(uint32_t id, Context& context) {
    end_shard(id, context);
    running_.erase(id);
    if (wanted_.contains(id)) {
        watch_.expect(id, context.now_us());
    } else {
        watch_.forget(id);
    }
    report_health_soon(kHealthSoonUs, context);
    led_.erase(id);
    levels_.erase(id);
    raises_.erase(id);
    shapes_.erase(id);
    figures_.erase(id);
    if (settings_->raft().reports_usage()) {
        pb::GroupUsage usage;
        usage.set_group(id);
        usage.set_ended(true);
        context.send(pb::ACTOR_RESOURCES, message_of(std::move(usage)));
    }
    split_asked_us_.erase(id);
    unsettled_.insert(id);
    is_here_stale_ = true;
    pb::HostGroup host;
    host.set_group(id);
    host.set_end(true);
    context.send(pb::PORT_GROUPS, message_of(host));
}

}  // namespace sandstore
