#include "tests/sim/sim_cluster.h"

#include <algorithm>
#include <cstdlib>

#include "actors/chunk/chunk_service.h"
#include "actors/chunk/repairer.h"
#include "actors/cluster/bootstrap.h"
#include "actors/etcd/etcd_poller.h"
#include "actors/frontend/file_service.h"
#include "actors/frontend/resource_monitor.h"
#include "actors/groups/balancer.h"
#include "actors/groups/group_actors.h"
#include "actors/groups/group_host.h"
#include "actors/log/group_logs.h"
#include "actors/log/log_store.h"
#include "actors/log/snapshot_store.h"
#include "actors/mount/mount_actor.h"
#include "actors/peers/peer_monitor.h"
#include "actors/placement/mover.h"
#include "actors/raft/raft_node.h"
#include "actors/root/file_state_machine.h"
#include "actors/status/status_service.h"
#include "actors/stripe/coder.h"
#include "actors/stripe/stripe_service.h"
#include "client/client_actor.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/sim_settings.h"
#include "tests/sim/sim_state_port.h"

namespace sandstore {

struct SimCluster::Ports {
    SimDiskPort log_disk;
    SimDiskPort chunk_disk;
    SimEtcdPort http;
    std::vector<std::unique_ptr<SimDiskPort>> chunk_disks;  // Those for chunks alone.
    std::unique_ptr<GroupActors> groups;
    SimStatePort state;
    Ports(SimRuntime& runtime, Dispatcher& dispatcher, SimDisk& disk, SimEtcd& etcd, uint64_t disk_reserve_bytes)
        : log_disk(runtime, dispatcher, disk, {pb::PORT_LOG_DISK, 0}, true),
          chunk_disk(runtime, dispatcher, disk, {pb::PORT_CHUNK_DISK, 0}, false),
          http(runtime, dispatcher, etcd),
          state(runtime, dispatcher, disk, disk_reserve_bytes) {}
};

namespace {

template <typename SomeActor>
void add(Dispatcher& dispatcher, pb::ActorKind kind, bool restartable = false) {
    dispatcher.add_actor({{kind, 0}, [] { return std::make_unique<SomeActor>(); }, restartable});
}

// Also when those that are leaving have left.
bool goes_on_without(const Configuration& configuration, const std::function<bool(const std::string&)>& stays) {
    const auto& leaving = configuration.message().leaving();
    size_t left = 0;
    size_t members = 0;
    bool all_stay = true;
    size_t voters = 0;
    for (const std::string& id : configuration.members()) {
        all_stay = all_stay && stays(id);
        if (std::ranges::count(leaving, id) > 0) continue;
        members++;
        if (std::ranges::count(configuration.voters(), id) == 0) continue;
        voters++;
        left += stays(id) ? 1 : 0;
    }
    // Of two members both store each chunk, learners too.
    if (!all_stay && (members <= 2 || configuration.members().size() == 2)) return false;
    // And so does a host, where all others but one are being drained.
    const auto stores = [&](const std::string& id) { return std::ranges::count(leaving, id) == 0; };
    const size_t homes = members + static_cast<size_t>(std::ranges::count_if(configuration.hosts(), stores));
    if (homes <= 2 && !std::ranges::all_of(configuration.hosts(), stays)) return false;
    return configuration.is_quorum(stays) && 2 * left > voters;
}

// The checksum covers all of a snapshot file except its last four bytes.
uint32_t snapshot_checksum(std::string_view file) {
    return crc32c(file.substr(0, file.size() - sizeof(uint32_t)));
}

pb::NodeProfile drive_profile(const std::string& host, bool is_for_metadata) {
    pb::NodeProfile profile;
    profile.set_host(host);
    profile.set_metadata_drive(is_for_metadata);
    return profile;
}

}  // namespace

std::string SimCluster::zone_of(const std::string& id) const {
    return options_.zones == 0 ? "a" : str_cat("z", std::stoull(id.substr(id.find('-') + 1)) % options_.zones);
}

std::string SimCluster::rack_of(const std::string& id) const {
    return options_.zones == 0 ? "" : str_cat("r", std::stoull(id.substr(id.find('-') + 1)) % 2);
}

SimCluster::SimCluster(int nodes, uint64_t seed, SimOptions options)
    : options_(options),
      runtime_(seed),
      network_(runtime_),
      conduct_([this](const std::string& id) { return core_of(id); }),
      promises_([this](const std::string& id) { return core_of(id); },
                [this](const std::string& id) { return runtime_.node(id)->now_us(); }),
      snapshot_conduct_([this](const std::string& id) { return core_of(id); },
                        [this](const std::string& id, const std::string& name) {
                            return disks_.at(id)->contents(str_cat("snapshots/", name));
                        }) {
    for (int i = 1; i <= nodes + options.spares; i++) {
        const std::string id = str_cat("node-", i);
        ids_.push_back(id);
        disks_[id] = std::make_unique<SimDisk>(mix64(seed + static_cast<uint64_t>(i)));
        disks_[id]->set_delays({.operation_us = 20, .sync_us = 150, .jitter_us = 200});
        for (uint32_t disk_number = 1; disk_number <= options.chunk_disks; disk_number++) {
            auto& disk =
                chunk_disks_[id].emplace_back(std::make_unique<SimDisk>(mix64(seed ^ crc32c(id)) + disk_number));
            disk->set_delays({.operation_us = 20, .sync_us = 150, .jitter_us = 200});
        }
        std::string labels = str_cat(R"("zone":")", zone_of(id), '"');
        if (!rack_of(id).empty()) str_append(&labels, R"(,"rack":")", rack_of(id), '"');
        etcd_.records["/sandstore/config/nodes/" + id] =
            str_cat(R"({"id":")", id, R"(","address":")", SimNetwork::address_of(id),
                    R"(","role":"metadata-raft-member","metadata":{)", labels, "}}");
    }
    std::string members;
    for (int i = 1; i <= nodes; i++) str_append(&members, members.empty() ? "\"" : ",\"", "node-", i, "\"");
    etcd_.records["/sandstore/config/cluster"] = str_cat(R"({"id":"sim","members":[)", members, "]}");
    runtime_.on_stop = [this](const std::string& node, const std::string& reason) { node_stopped(node, reason); };
    runtime_.after_step = [this] {
        check_step();
        if (after_step) after_step();
    };
    network_.on_send = [this](const std::string& from, const std::string& hop, const Message& message) {
        if (message->from_instance() != 0 || !message->relay().from().empty()) return;
        const std::string& to = message->has_relay() ? message->relay().to() : hop;
        invariants_.on_send(from, message);
        conduct_.on_send(from, to, message, runtime_.now_us());
        promises_.on_send(from, to, message);
    };
}

SimCluster::~SimCluster() = default;

// SANDSTORE_SIM_LOG=debug|info shows the nodes' log lines, in virtual time.
Logger& SimCluster::logger_of(const std::string& id) {
    std::unique_ptr<Logger>& logger = loggers_[id];
    if (logger == nullptr) {
        LogOptions options;
        options.node_id = id;
        const char* level = std::getenv("SANDSTORE_SIM_LOG");
        const bool wanted = level != nullptr && parse_log_level(level, &options.level);
        logger = wanted ? std::make_unique<Logger>(options) : std::make_unique<Logger>();
    }
    return *logger;
}

void SimCluster::start_all() {
    for (const std::string& id : ids_) start(id);
}

void SimCluster::start(const std::string& id) {
    if (is_running(id)) return;
    if (options_.encrypts_from != 0 && ++starts_ >= options_.encrypts_from) {
        disks_.at(id)->give_key();
        for (const auto& disk : chunk_disks_[id]) disk->give_key();
    }
    Dispatcher& dispatcher = runtime_.add_node(id, logger_of(id), options_.mailbox_messages);
    ports_[id] = std::make_unique<Ports>(runtime_, dispatcher, *disks_.at(id), etcd_, options_.disk_reserve_bytes);
    dispatcher.add_port({pb::PORT_LOG_DISK, 0}, &ports_[id]->log_disk);
    dispatcher.add_port({pb::PORT_CHUNK_DISK, 0}, &ports_[id]->chunk_disk);
    for (const auto& disk : chunk_disks_[id]) {
        std::vector<std::unique_ptr<SimDiskPort>>& ports = ports_[id]->chunk_disks;
        const LocalAddress port{pb::PORT_CHUNK_DISK, static_cast<uint32_t>(ports.size() + 1)};
        ports.push_back(std::make_unique<SimDiskPort>(runtime_, dispatcher, *disk, port, false));
        ports.back()->on_request = [this, id, port](const pb::DiskRequest& request) {
            disk_conduct_.on_disk_request(id, port.instance, request);
        };
        dispatcher.add_port(port, ports.back().get());
    }
    dispatcher.add_port({pb::PORT_HTTP_CLIENT, 0}, &ports_[id]->http);
    network_.attach(id, dispatcher, false);
    const bool plain = options_.plain_log;
    dispatcher.add_actor({{pb::ACTOR_BOOTSTRAP, 0}, [plain] { return std::make_unique<Bootstrap>(!plain); }});
    add<LogStore>(dispatcher, pb::ACTOR_LOG);
    add<SnapshotStore>(dispatcher, pb::ACTOR_SNAPSHOTS);
    const uint32_t level = level_of(id);
    dispatcher.add_actor({{pb::ACTOR_RAFT, 0}, [level] { return std::make_unique<RaftNode>(level); }});
    dispatcher.add_actor({{pb::ACTOR_STATE_MACHINE, 0}, make_file_state_machine});
    add<FileService>(dispatcher, pb::ACTOR_FILES);
    add<ChunkService>(dispatcher, pb::ACTOR_CHUNKS);
    add<Repairer>(dispatcher, pb::ACTOR_REPAIRER);
    add<Mover>(dispatcher, pb::ACTOR_MOVER);
    add<StripeService>(dispatcher, pb::ACTOR_STRIPES);
    add<Coder>(dispatcher, pb::ACTOR_CODER);
    add<StatusService>(dispatcher, pb::ACTOR_STATUS);
    add<GroupHost>(dispatcher, pb::ACTOR_GROUPS);
    add<Balancer>(dispatcher, pb::ACTOR_BALANCER);
    add<GroupLogs>(dispatcher, pb::ACTOR_GROUP_LOGS);
    if (options_.monitors_resources) add<ResourceMonitor>(dispatcher, pb::ACTOR_RESOURCES);
    dispatcher.add_actor({GroupLogs::kOwnLog, [] { return std::make_unique<LogStore>(); }});
    ports_[id]->groups = std::make_unique<GroupActors>(
        dispatcher, [level] { return std::make_unique<RaftNode>(level); }, look_at_raft);
    dispatcher.add_port({pb::PORT_GROUPS, 0}, ports_[id]->groups.get());
    add<EtcdPoller>(dispatcher, pb::ACTOR_ETCD_POLLER, true);
    if (auto path = trace_paths_.find(id); path != trace_paths_.end()) {
        // Each process has a file of its own: the first one as named, then with the number of its life.
        const uint64_t life = ++traced_lives_[id];
        const std::string file = life == 1 ? path->second : str_cat(path->second, ".", life);
        std::string error;
        traces_[id] = TraceWriter::open(file, id, dispatcher.root_seed(), &error);
        SANDSTORE_CHECK(traces_[id] != nullptr, error);
        dispatcher.set_recorder(traces_[id].get());
    }
    invariants_.node_started(id);
    conduct_.node_started(id);
    disk_conduct_.node_started(id);
    promises_.node_started(id);
    snapshot_conduct_.node_started(id);
    watch(dispatcher, id);
    post_start_messages(dispatcher, id, level);
    if (options_.probe_ms != 0) {
        add<PeerMonitor>(dispatcher, pb::ACTOR_PEERS);
        pb::StartPeers peers;
        peers.set_node_id(id);
        peers.set_interval_us(options_.probe_ms * 1000);
        peers.set_silent_rounds(8);
        peers.set_late_us(options_.probe_ms * 160);
        peers.add_disks("/data");
        dispatcher.send(pb::ACTOR_PEERS, message_of(std::move(peers)));
    }
    if (options_.monitors_resources) {
        dispatcher.send(pb::ACTOR_RESOURCES, message_of(resource_limits_of(id, options_)));
    }
}

// Of the program that this start of the node runs. What else an older program lacks is not imitated.
uint32_t SimCluster::level_of(const std::string& id) {
    const bool first = updated_.insert(id).second;
    const bool older = options_.older && first && mix64(runtime_.seed() ^ crc32c(id)) % 2 == 0;
    return options_.plain_log || older ? 1 : kFeatureLevel;
}

uint64_t SimCluster::own(const std::string& id, uint64_t size) const {
    return options_.varied ? size * (1 + mix64(runtime_.seed() ^ crc32c(id) ^ size) % 4) : size;
}

void SimCluster::post_start_messages(Dispatcher& dispatcher, const std::string& id, uint32_t level) {
    pb::StartLog log = log_settings_of(own(id, options_.segment_bytes), options_);
    pb::StartRaft raft;
    const auto patience = options_.patience.find(id);
    const uint64_t drawn = 1 + mix64(runtime_.seed() + crc32c(id)) % options_.patience_max;
    const uint64_t times = patience == options_.patience.end() ? drawn : patience->second;
    raft.set_election_timeout_min_ms(options_.election_min_ms * times);
    raft.set_election_timeout_max_ms(options_.election_max_ms * times);
    raft.set_heartbeat_interval_ms(options_.heartbeat_ms);
    raft.set_append_window(options_.append_window);
    raft.set_append_bytes_max(own(id, options_.append_bytes_max));
    raft.set_cache_bytes(own(id, options_.cache_bytes));
    if (options_.random_priorities)
        raft.set_election_priority(static_cast<uint32_t>(mix64(runtime_.seed() ^ crc32c(id)) % 4 * 30 + 1));
    if (auto own = options_.priorities.find(id); own != options_.priorities.end()) {
        raft.set_election_priority(own->second);
    }
    raft.set_uncommitted_bytes_max(own(id, options_.uncommitted_bytes_max));
    raft.set_lease_reads(options_.lease_reads);
    raft.set_reports_usage(options_.monitors_resources);
    raft.set_snapshot_log_bytes(own(id, options_.snapshot_log_bytes));
    raft.set_snapshot_piece_bytes(own(id, options_.snapshot_piece_bytes));
    pb::StartStateMachine state;
    state.set_session_timeout_us(options_.session_timeout_us);
    state.set_sessions_max(options_.sessions_max);
    state.set_range_rows_max(options_.range_rows_max);
    state.set_chunk_commit_window_us(options_.chunk_commit_window_us);
    pb::StartSnapshots snapshots;
    if (options_.pages_state) {
        static constexpr std::array<uint64_t, 6> kCacheBytes = {0, 0, 16 << 10, 64 << 10, 512 << 10, UINT64_MAX};
        const uint64_t luck = mix64(runtime_.seed() ^ crc32c(id) ^ runtime_.now_us());
        state.set_cache_bytes(kCacheBytes[luck % kCacheBytes.size()]);
        state.set_paged_from_bytes(mix64(luck) % 2 == 0 ? 0 : 16 << 10);
        snapshots.set_has_state_port(true);
        snapshots.set_scrub_bytes_per_s(32 << 20);
    }
    pb::StartFiles files;
    files.set_copies(kSimCopies);
    files.set_placement(options_.placement);
    files.set_chunk_bytes_max(256 * 1024);
    files.set_requests_max(4096);
    files.set_inline_bytes_max(options_.inline_bytes);
    files.set_part_bytes(options_.part_bytes);
    pb::StartChunks chunks;
    chunks.set_chunk_bytes_max(256 * 1024);
    chunks.set_stats_interval_ms(1000);
    chunks.set_disk_reserve_bytes(options_.disk_reserve_bytes);
    chunks.set_volume_bytes(options_.volume_bytes);
    chunks.set_vacuum_percent(options_.vacuum_percent);
    for (uint32_t number = 1; number <= options_.chunk_disks; number++) chunks.add_disks(str_cat("/disk", number));
    chunks.set_scrub_bytes_per_s(options_.scrub_bytes_per_s);
    chunks.set_repair_bytes_per_s(options_.repair_bytes_per_s);
    pb::StartRepairer repairer;
    repairer.set_interval_ms(options_.repairer_interval_ms);
    repairer.set_orphan_grace_us(options_.orphan_grace_us);
    repairer.set_chunk_commit_window_us(options_.chunk_commit_window_us);
    pb::StartMover mover = mover_settings_of(options_);
    pb::StartCoder coder;
    coder.set_copies(kSimCopies);
    coder.set_interval_ms(options_.mover_interval_ms);
    coder.set_after_us(options_.code_after_us);
    coder.set_recode_after_us(options_.recode_after_us);
    coder.set_chunk_bytes_max(kSimRangeBytesMax);
    coder.set_part_bytes_min(kSimPartBytesMin);
    pb::StartStatus status;
    status.set_node_id(id);
    status.set_copies(kSimCopies);
    status.set_voters(options_.voters);
    pb::StartNode node;
    node.set_node_id(id);
    node.set_ask_members(true);
    node.set_feature_level(level);
    node.set_rejoins_after_removal(options_.self_joining);
    node.set_may_stand_by(options_.may_stand_by);
    node.set_voters(options_.voters);
    node.set_instance_id(str_cat(id, "-", runtime_.now_us()));
    if (const auto host = options_.host_labels.find(id); host != options_.host_labels.end()) {
        *node.mutable_profile() = drive_profile(host->second, options_.metadata_drives.contains(id));
        *status.mutable_node_profile() = node.profile();
    }
    pb::StartPoller poller;
    poller.add_endpoints("etcd:2379");
    poller.set_poll_interval_ms(1000);
    poller.set_request_timeout_ms(1000);
    poller.set_retry_min_ms(100);
    poller.set_retry_max_ms(1000);
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(log)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(snapshots));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(raft)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(state)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(files)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(chunks)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(repairer)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(mover)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(pb::StartStripes()));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(coder)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(status)));
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(node)));
    dispatcher.send(pb::ACTOR_ETCD_POLLER, message_of(std::move(poller)));
}

void SimCluster::kill(const std::string& id) {
    // Later, because this may be called from inside the node's own step.
    runtime_.remove_node(id);
    traces_.erase(id);
    network_.detach(id);
    ports_.erase(id);
}

void SimCluster::power_cut(const std::string& id) {
    kill(id);
    cut_power_of_disks(id);
}

void SimCluster::cut_power_of_disks(const std::string& id) {
    disks_.at(id)->crash();
    for (const auto& disk : chunk_disks_[id]) disk->crash();
}

bool SimCluster::has_doubtful_disk(const std::string& id) {
    return disks_.at(id)->doubtful() ||
           std::ranges::any_of(chunk_disks_[id], [](const auto& disk) { return disk->doubtful(); });
}

void SimCluster::vanish(const std::string& id) {
    runtime_.remove_node(id);
    traces_.erase(id);
    network_.vanish(id);
    ports_.erase(id);
    cut_power_of_disks(id);
}

const RaftCore* SimCluster::core_of(const std::string& id) const {
    const RaftNode* node = disks_.contains(id) ? raft(id) : nullptr;
    return node == nullptr ? nullptr : node->core();
}

RaftNode* SimCluster::raft(const std::string& id) const {
    Dispatcher* dispatcher = runtime_.node(id);
    return dispatcher == nullptr ? nullptr : static_cast<RaftNode*>(dispatcher->actor({pb::ACTOR_RAFT, 0}));
}

StateMachine* SimCluster::state_machine(const std::string& id) {
    Dispatcher* dispatcher = runtime_.node(id);
    return dispatcher == nullptr ? nullptr
                                 : static_cast<StateMachine*>(dispatcher->actor({pb::ACTOR_STATE_MACHINE, 0}));
}

bool SimCluster::inspect(const std::string& id, const std::function<void()>& look, uint32_t group) {
    const Actor* actor = is_running(id) ? runtime_.node(id)->actor({pb::ACTOR_STATE_MACHINE, group}) : nullptr;
    Pager* pager = actor == nullptr ? nullptr : static_cast<const StateMachine*>(actor)->pager();
    if (pager == nullptr) {
        look();
        return true;
    }
    return pager->cache().peek([&](uint64_t page) { return ports_.at(id)->state.peek(group, pager->database(), page); },
                               look);
}

std::string SimCluster::leader() const {
    std::string leader;
    uint64_t term = 0;
    for (const std::string& id : ids_) {
        RaftNode* node = raft(id);
        if (node == nullptr || node->core() == nullptr || !node->core()->is_leader()) continue;
        if (node->core()->term() > term) {
            term = node->core()->term();
            leader = id;
        }
    }
    return leader;
}

std::vector<std::string> SimCluster::members() {
    const std::string by = leader();
    return by.empty() ? ids_ : raft(by)->core()->configuration().members();
}

std::vector<std::string> SimCluster::homes() {
    const std::string by = leader();
    if (by.empty()) return ids_;
    const std::set<std::string> all = members_of(raft(by)->core()->configuration().message());
    return {all.begin(), all.end()};
}

bool SimCluster::can_spare(const std::string& id) const {
    return std::ranges::all_of(ids_, [&](const std::string& follower) {
        const RaftCore* core = core_of(follower);
        return core != nullptr &&
               (core->configuration().empty() ||
                goes_on_without(core->configuration(), [&](const std::string& node) { return node != id; }));
    });
}

void SimCluster::add_client(const std::string& id) {
    Dispatcher& dispatcher = runtime_.add_node(id, logger_of(id));
    network_.attach(id, dispatcher, true);
    add<ClientActor>(dispatcher, pb::ACTOR_CLIENT);
    watch(dispatcher, id);
    pb::StartClient start;
    start.set_hedges_reads(options_.probe_ms != 0);
    for (const std::string& node : ids_) start.add_servers(SimNetwork::address_of(node));
    start.set_chunk_bytes_max(options_.client_chunk_bytes);
    start.set_attempt_timeout_ms(options_.attempt_timeout_ms);
    start.set_retry_min_ms(5);
    start.set_retry_max_ms(40);
    client_start_ = start;
    dispatcher.send(pb::ACTOR_CLIENT, message_of(std::move(start)));
}

// A kernel that remembers nothing.
class SimCluster::KernelPort final : public Port {
 public:
    KernelPort(SimRuntime& runtime, std::string id) : runtime_(runtime), id_(std::move(id)) {}
    void handle(Message message) override {
        const auto done = [this, asker = reply_to(message)] {
            runtime_.node(id_)->reply(asker, {pb::PORT_KERNEL, 0}, message_of(pb::StatusReply()));
        };
        runtime_.schedule(0, done, id_);
    }

 private:
    SimRuntime& runtime_;
    const std::string id_;
};

void SimCluster::add_mount(const std::string& id) {
    pb::StartMount start;
    start.set_timeout_us(60'000'000);
    start.set_write_bytes_max(1 << 20);
    start.set_ahead_bytes(1 << 20);
    add_mount(id, start, kernels_.emplace_back(std::make_unique<KernelPort>(runtime_, id)).get());
}

void SimCluster::add_mount(const std::string& id, const pb::StartMount& start, Port* kernel) {
    add_client(id);
    Dispatcher& dispatcher = *runtime_.node(id);
    add<MountActor>(dispatcher, pb::ACTOR_MOUNT);
    dispatcher.add_port({pb::PORT_KERNEL, 0}, kernel);
    bool started = false;
    dispatcher.ask(pb::ACTOR_MOUNT, message_of(start), 60'000'000, [&started](const Message& reply) {
        started = reply->status_reply().status().code() == pb::STATUS_OK;
    });
    SANDSTORE_CHECK(runtime_.run_until([&started] { return started; }, 60'000'000), "no cluster for ", id);
}

Message SimCluster::call_mount(const std::string& client, pb::KernelCall call, Payload payload) {
    constexpr uint64_t kPatienceUs = 300'000'000;
    call.set_call(++kernel_calls_);
    std::optional<Message> answer;
    runtime_.node(client)->ask(pb::ACTOR_MOUNT, message_of(std::move(call), std::move(payload)), kPatienceUs,
                               [&answer](Message reply) { answer = std::move(reply); });
    SANDSTORE_CHECK(runtime_.run_until([&answer] { return answer.has_value(); }, kPatienceUs), "no answer at all");
    return std::move(*answer);
}

void SimCluster::ask(const std::string& client, Message message, uint64_t timeout_us,
                     std::function<void(Message)> done) {
    runtime_.node(client)->ask(pb::ACTOR_CLIENT, std::move(message), timeout_us, std::move(done));
}

// Each group has a client of its own on every machine that asks it something.
void SimCluster::ask_group(const std::string& client, uint32_t group, Message message, uint64_t timeout_us,
                           std::function<void(Message)> done) {
    Dispatcher& dispatcher = *runtime_.node(client);
    const LocalAddress address{pb::ACTOR_CLIENT, group};
    if (dispatcher.actor(address) == nullptr) {
        dispatcher.add_actor({address, [] { return std::make_unique<ClientActor>(); }});
        pb::StartClient start = client_start_;
        start.set_group(group);
        dispatcher.send(address, message_of(std::move(start)));
    }
    dispatcher.ask(address, std::move(message), timeout_us, std::move(done));
}

Message SimCluster::call(const std::string& client, Message message, uint64_t timeout_us) {
    std::optional<Message> answer;
    ask(client, std::move(message), timeout_us, [&answer](Message reply) { answer = std::move(reply); });
    SANDSTORE_CHECK(runtime_.run_until([&answer] { return answer.has_value(); }, 2 * timeout_us), "no answer at all");
    return std::move(*answer);
}

std::string SimCluster::describe() {
    std::string text;
    for (const std::string& id : ids_) {
        RaftNode* node = raft(id);
        if (node == nullptr || node->core() == nullptr) {
            str_append(&text, id, node == nullptr ? " is down" : " is booting", "\n");
            continue;
        }
        const RaftCore& core = *node->core();
        str_append(&text, id, " role=", core.role(), " term=", core.term(), " last=", core.last_index(),
                   " persisted=", core.persisted_index(), " commit=", core.commit_index(),
                   " applied=", node->applied_index());
        for (const auto& [peer, progress] : core.peers()) {
            str_append(&text, " [", peer, core.is_reachable(peer) ? "" : " unreachable", " match=", progress.match(),
                       " next=", progress.next(), progress.state() == Progress::State::kProbe ? " probe" : "",
                       progress.reading() ? " reading" : "", "]");
        }
        str_append(&text, "\n");
    }
    return text;
}

std::string SimCluster::compare_states() {
    constexpr size_t kHashRoundsMax = 5;
    uint64_t index = 0;
    const bool caught_up = runtime_.run_until(
        [this, &index] {
            for (const std::string& id : members()) {
                RaftNode* node = raft(id);
                if (node == nullptr) continue;
                if (node->core() == nullptr) return false;
                index = std::max(index, node->core()->commit_index());
            }
            for (const std::string& id : members()) {
                RaftNode* node = raft(id);
                if (node != nullptr && node->applied_index() < index) return false;
            }
            return true;
        },
        60'000'000);
    if (!caught_up) return str_cat("not all nodes reach index ", index, "\n", describe());
    // Background work can commit an entry between two requests. The nodes that are behind it are then asked again.
    std::map<std::string, pb::StateHash> hashes;
    const std::vector<std::string> ids = members();
    for (size_t turn = 0; turn < ids.size() * kHashRoundsMax; ++turn) {
        const std::string& id = ids[turn % ids.size()];
        Dispatcher* dispatcher = runtime_.node(id);
        if (dispatcher == nullptr || (hashes.contains(id) && hashes[id].applied_index() == index)) continue;
        hashes.erase(id);
        pb::StateHashRequest request;
        request.set_minimum_index(index);
        bool answered = false;
        dispatcher->ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(request)), 20'000'000, [&](Message reply) {
            answered = true;
            if (reply->has_state_hash()) hashes[id] = reply->state_hash();
        });
        runtime_.run_until([&answered] { return answered; }, 30'000'000);
        if (!hashes.contains(id)) return str_cat(id, " does not reach index ", index, "\n", describe());
        index = std::max(index, hashes[id].applied_index());
    }
    for (const auto& [id, hash] : hashes) {
        const auto& [first, expected] = *hashes.begin();
        if (hash.applied_index() == expected.applied_index() && hash.hash() != expected.hash()) {
            return str_cat(id, " and ", first, " differ at index ", hash.applied_index());
        }
        if (hash.applied_index() != expected.applied_index()) {
            return str_cat(id, " is at ", hash.applied_index(), ", ", first, " at ", expected.applied_index());
        }
    }
    return "";
}

void SimCluster::watch(Dispatcher& dispatcher, const std::string& id) {
    const bool is_node = disks_.contains(id);
    dispatcher.set_observer([this, id, is_node](const Message& message) {
        if (on_deliver) on_deliver(id, message);
        if (is_node) clock_conduct_.on_deliver(id, message, runtime_.now_us(), runtime_.node(id)->wall_us());
        // What is judged here are the files and the first group's log; tables are by what clients see of them.
        const pb::ActorKind to = message->to_actor();
        const bool is_of_tables = to == pb::ACTOR_GROUPS || to == pb::ACTOR_GROUP_LOGS || message->to_instance() != 0;
        if (options_.pages_state && to == pb::ACTOR_STATE_MACHINE) stepped_group_ = message->to_instance();
        if (message->has_state_damaged() && !has_doubtful_disk(id) && !invariants_.is_damaged(id) &&
            !disks_.at(id)->powered_off()) {
            throw InvariantBroken(str_cat("invariant pages_are_not_lost: ", id, ": ", message->state_damaged().why()));
        }
        if (!is_node || is_of_tables) return;
        invariants_.on_deliver(id, message);
        conduct_.on_deliver(id, message, runtime_.now_us());
        disk_conduct_.on_deliver(id, message);
        promises_.on_deliver(id, message, runtime_.now_us());
        snapshot_conduct_.on_deliver(id, message, runtime_.now_us());
        place_conduct_.on_deliver(id, message);
        if (message->to_actor() == pb::ACTOR_RAFT && message->has_snapshot_received() &&
            message->snapshot_received().complete()) {
            // The node may already have this snapshot in another form, from an earlier leader, and then uses that.
            const pb::SnapshotReceived& received = message->snapshot_received();
            const auto own = std::ranges::find(received.kept(), received.meta().index(), &pb::SnapshotMeta::index);
            check_received_snapshot(id, own == received.kept().end() ? received.meta() : *own);
        }
    });
}

void SimCluster::check_step() {
    const std::string* id = runtime_.stepped_node();
    if (id == nullptr || !disks_.contains(*id)) return;
    inspect(*id, [&] { invariants_.after_step(*id, raft(*id), state_machine(*id)); });
    if (stepped_group_ != 0) check_group_state(*id, std::exchange(stepped_group_, 0));
    conduct_.after_step(*id, runtime_.now_us());
    promises_.after_step(*id, runtime_.now_us());
    snapshot_conduct_.after_step(*id);
}

void SimCluster::check_group_state(const std::string& id, uint32_t group) {
    const Actor* actor = is_running(id) ? runtime_.node(id)->actor({pb::ACTOR_STATE_MACHINE, group}) : nullptr;
    if (actor == nullptr) return;
    const ReplicatedState& state = static_cast<const StateMachine*>(actor)->state();
    uint64_t hash = 0;
    const auto compute = [&] { hash = state.hash(); };
    if (state.applied_index() == 0 || !inspect(id, compute, group)) return;
    if (group_hashes_.try_emplace({group, state.applied_index()}, hash).first->second == hash) return;
    throw InvariantBroken(
        str_cat("invariant equal_states: group ", group, " differs on ", id, " at index ", state.applied_index()));
}

void SimCluster::before_snapshot_damage(const std::string& id, const std::string& file) {
    const std::string bytes = disks_.at(id)->contents(file);
    if (bytes.size() >= sizeof(uint32_t)) damaged_snapshots_.emplace(id, bytes.size(), snapshot_checksum(bytes));
}

// Every byte of it, in the file that will be read when it is needed.
void SimCluster::check_received_snapshot(const std::string& id, const pb::SnapshotMeta& meta) {
    if (invariants_.is_damaged(id) || meta.has_checkpoint()) return;
    if (damaged_snapshots_.contains({id, meta.file_bytes(), meta.checksum()})) return;
    for (const std::string& name : disks_.at(id)->files()) {
        const std::string file = disks_.at(id)->contents(name);
        if (file.size() != meta.file_bytes() || file.size() < sizeof(uint32_t)) continue;
        if (snapshot_checksum(file) == meta.checksum()) return;
    }
    throw InvariantBroken(str_cat("invariant received_snapshots_are_whole: ", id, " took the one of ", meta.index()));
}

void SimCluster::node_stopped(const std::string& id, const std::string& reason) {
    stops_[id] = reason;
    kill(id);
    if (reason.find("invariant") != std::string::npos) throw InvariantBroken(str_cat(id, " stopped: ", reason));
    if (on_stop) on_stop(id, reason);
}

}  // namespace sandstore
