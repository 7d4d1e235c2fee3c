#include "apps/node/node.h"

#include <event2/event.h>
#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <future>
#include <memory>
#include <stdexcept>
#include <utility>

#include "actors/chunk/chunk_key.h"
#include "actors/chunk/chunk_service.h"
#include "actors/chunk/repair_budget.h"
#include "actors/chunk/repairer.h"
#include "actors/cluster/bootstrap.h"
#include "actors/cluster/member_record.h"
#include "actors/frontend/file_service.h"
#include "actors/frontend/resource_monitor.h"
#include "actors/groups/balancer.h"
#include "actors/groups/group_host.h"
#include "actors/log/group_logs.h"
#include "actors/log/log_store.h"
#include "actors/log/snapshot_store.h"
#include "actors/peers/peer_monitor.h"
#include "actors/placement/mover.h"
#include "actors/raft/feature_level.h"
#include "actors/raft/raft_options.h"
#include "actors/root/file_state_machine.h"
#include "actors/status/status_service.h"
#include "actors/stripe/coder.h"
#include "actors/stripe/stripe_service.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/files.h"
#include "apps/common/modules.h"
#include "apps/node/debug_faults.h"
#include "apps/node/encrypt_directory.h"
#include "apps/node/graceful_stop.h"
#include "apps/node/memory_limit.h"
#include "apps/node/memory_sampler.h"
#include "apps/node/next_start.h"
#include "apps/node/service_notifier.h"
#include "apps/node/settings_reload.h"
#include "apps/node/state_port.h"
#include "apps/node/state_settings.h"
#include "apps/node/work_metrics.h"
#include "net/channel.h"
#include "net/figures_sampler.h"
#include "net/transport.h"
#include "runtime/descriptors.h"
#include "runtime/disk/copy_on_write.h"
#include "runtime/disk/thread_disk.h"
#include "runtime/event_runtime.h"
#include "runtime/fault_points.h"
#include "runtime/io_pool.h"
#include "runtime/library_log.h"
#include "runtime/loop_scheduler.h"
#include "runtime/message_of.h"
#include "runtime/node_condition.h"
#include "runtime/process_metrics.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "runtime/version.h"
#include "services/status/http_server.h"
#include "services/status/problem_gauges.h"
#include "services/status/removal_finisher.h"

namespace sandstore {

namespace {

constexpr int kLogDiskThreads = 1;  // Its requests take effect in the order sent.

// Once its requests are finished, a graceful shutdown waits at most so long for each step: a second in all.
constexpr uint64_t kHandOverUs = 400'000;    // For other nodes to take over as leaders.
constexpr uint64_t kChunkDrainUs = 150'000;  // For chunks that are being stored, and their index.
constexpr uint64_t kDrainUs = 100'000;       // For queued messages.
constexpr uint64_t kExitUs = 750'000;        // For queued disk requests, counted from the first step.

constexpr size_t kConnectionsKept = 128;  // At most, for operators and peers.
constexpr uint64_t kPeerQueueShareOfMemory = 8;

// A chunk that could still be committed is not garbage, however far the clocks are apart.
constexpr uint64_t kOrphanGraceUs = 3 * kChunkCommitWindowUs;
static_assert(kOrphanGraceUs > kChunkCommitWindowUs + Repairer::kClockStepMaxUs);
constexpr uint64_t kPagedFromBytes = 32 << 20;  // A smaller state is quick to write and to read whole.
constexpr uint32_t kFileRequestsMax = 8'192;
constexpr uint64_t kPartBytes = 1 << 20;
constexpr uint64_t kChunkStatsIntervalMs = 2'000;
constexpr timeval kLookInterval = {2, 0};

std::atomic<bool> has_deferred_reload = false;

struct EventFree {
    void operator()(event* event) const { event_free(event); }
};
using EventPtr = std::unique_ptr<event, EventFree>;

}  // namespace

// In the order of making; destroyed in the opposite one.
struct Node::Parts {
    Parts(const NodeOptions& options, Logger& logger, MetricsRegistry& metrics)
        : library_log(logger),
          scheduler(system_clock, metrics),
          runtime({.node_id = options.node_id,
                   .clock = options.debug_faults ? &clock : nullptr,
                   .spin_us = options.spin_us},
                  logger, metrics) {}

    // The first call may have to encrypt the directory's files.
    std::shared_ptr<DiskCipher> disk_cipher(const std::string& directory, Logger& logger) {
        if (!cipher) cipher = cipher_for_directory(directory, logger);
        return *cipher;
    }

    std::optional<std::shared_ptr<DiskCipher>> cipher;
    LibraryLog library_log;
    FaultPoints faults;
    SystemClock system_clock;
    ShiftedClock clock{faults, system_clock};

    std::unique_ptr<Recording> recording;
    LoopScheduler scheduler;
    EventRuntime runtime;
    std::optional<IoPool> io_pool;
    Transport* transport = nullptr;  // Owned by the runtime.
    std::optional<NextStartCheck> next_start;
    std::unique_ptr<HttpServer> http;
    std::shared_ptr<void> s3;
    std::unique_ptr<FiguresSampler> sampler;
    std::unique_ptr<MemoryLimitWatcher> memory_limit;
    std::unique_ptr<MemorySampler> memory_sampler;
    EventPtr on_terminate;
    EventPtr on_interrupt;
    EventPtr on_hang_up;
    EventPtr on_new_key;
    std::future<std::string> key_change;  // While one is under way.
    EventPtr on_look;                     // At the data directory, and at a change of the key.
    std::optional<Task<>> problem_gauges;
    std::optional<Task<>> removal_finisher;
    std::optional<Task<>> readiness;
    std::optional<Task<>> shutdown;
    bool stopping = false;
    uint64_t stopping_since_us = 0;
    size_t hand_over_steps = 0;  // Requests that the shutdown still waits for.
    std::string problem;         // Not empty: why the node stops, though no actor asked for it.
};

namespace {

void add_actors(Dispatcher& dispatcher) {
    const auto add = [&]<typename SomeActor>(pb::ActorKind kind, SomeActor*) {
        dispatcher.add_actor({{kind}, [] { return std::make_unique<SomeActor>(); }});
    };
    add(pb::ACTOR_BOOTSTRAP, static_cast<Bootstrap*>(nullptr));
    add(pb::ACTOR_LOG, static_cast<LogStore*>(nullptr));
    add(pb::ACTOR_SNAPSHOTS, static_cast<SnapshotStore*>(nullptr));
    dispatcher.add_actor({{pb::ACTOR_STATE_MACHINE}, make_file_state_machine});
    add(pb::ACTOR_FILES, static_cast<FileService*>(nullptr));
    add(pb::ACTOR_CHUNKS, static_cast<ChunkService*>(nullptr));
    add(pb::ACTOR_REPAIRER, static_cast<Repairer*>(nullptr));
    add(pb::ACTOR_MOVER, static_cast<Mover*>(nullptr));
    add(pb::ACTOR_STRIPES, static_cast<StripeService*>(nullptr));
    add(pb::ACTOR_CODER, static_cast<Coder*>(nullptr));
    add(pb::ACTOR_STATUS, static_cast<StatusService*>(nullptr));
    add(pb::ACTOR_PEERS, static_cast<PeerMonitor*>(nullptr));
    add(pb::ACTOR_GROUPS, static_cast<GroupHost*>(nullptr));
    add(pb::ACTOR_BALANCER, static_cast<Balancer*>(nullptr));
    add(pb::ACTOR_RESOURCES, static_cast<ResourceMonitor*>(nullptr));
    add(pb::ACTOR_GROUP_LOGS, static_cast<GroupLogs*>(nullptr));
    dispatcher.add_actor({GroupLogs::kOwnLog, [] { return std::make_unique<LogStore>(); }});
}

pb::StartRaft raft_configuration(const NodeOptions& options) {
    pb::StartRaft start;
    start.set_election_timeout_min_ms(options.election_timeout_ms);
    start.set_election_timeout_max_ms(options.election_timeout_max_ms);
    start.set_heartbeat_interval_ms(options.heartbeat_interval_ms);
    const bool leads_first = options.profile.metadata_drive() && options.election_priority != 0;
    start.set_election_priority(options.election_priority + (leads_first ? kMetadataDrivePriority : 0));
    start.set_lease_reads(options.lease_reads);
    start.set_ask_to_rejoin(options.ask_to_rejoin);
    start.set_append_window(options.append_window);
    start.set_append_window_bytes(options.append_window_bytes);
    start.set_append_bytes_max(options.append_bytes_max);
    start.set_uncommitted_bytes_max(options.uncommitted_bytes_max);
    start.set_cache_bytes(options.log_cache_bytes);
    start.set_snapshot_log_bytes(options.snapshot_log_bytes);
    start.set_snapshot_piece_bytes(options.snapshot_piece_bytes);
    start.set_reports_usage(true);
    return start;
}

// Without the memory limit, which MemoryLimitWatcher adds.
pb::ResourceLimits resource_limits(const NodeOptions& options) {
    pb::ResourceLimits limits;
    if (options.s3_inline_memory_bytes) limits.set_inline_limit_bytes(*options.s3_inline_memory_bytes);
    if (options.chunks_on_disk) limits.set_disk_reserve_bytes(options.disk_reserve_bytes);
    if (options.state_cache_bytes) limits.set_cache_limit_bytes(*options.state_cache_bytes);
    limits.set_segment_bytes(options.segment_bytes);
    return limits;
}

pb::NodeProfile profile_of_node(const NodeOptions& options) {
    pb::NodeProfile profile = options.profile;
    profile.set_no_search(!options.has_search);
    return profile;
}

// The start messages with reloadable settings, which their actors accept repeatedly.
void send_reloadable(Dispatcher& dispatcher, const NodeOptions& options) {
    const auto send = [&](auto start) { dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(start))); };
    pb::StartSnapshots snapshots;
    snapshots.set_has_state_port(true);
    snapshots.set_scrub_bytes_per_s(options.scrub_bytes_per_s);
    snapshots.set_scrub_auto(options.scrub_auto);
    send(snapshots);
    pb::StartChunks chunks;
    chunks.set_chunk_bytes_max(kChunkBytesStored);
    chunks.set_stats_interval_ms(kChunkStatsIntervalMs);
    if (options.chunks_on_disk) chunks.set_disk_reserve_bytes(options.disk_reserve_bytes);
    chunks.set_volume_bytes(options.volume_bytes);
    chunks.set_vacuum_percent(options.vacuum_percent);
    chunks.set_vacuum_bytes_per_s(options.vacuum_bytes_per_s);
    chunks.mutable_disks()->Assign(options.chunk_directories.begin(), options.chunk_directories.end());
    if (options.chunks_on_disk) chunks.set_scrub_bytes_per_s(options.scrub_bytes_per_s);
    chunks.set_scrub_auto(options.scrub_auto);
    chunks.set_repair_bytes_per_s(options.repair_bytes_per_s);
    chunks.set_repair_auto(options.repair_auto);
    chunks.set_link_bytes_per_s(options.link_bytes_per_s);
    chunks.set_memory_bytes(node_memory().share(MemoryUse::kChunks));
    chunks.set_index_bytes_max(options.chunk_index_bytes);
    send(chunks);
    pb::StartMover mover;
    mover.set_copies(options.copies);
    mover.set_placement(options.placement);
    mover.set_chunk_bytes_max(options.chunk_bytes_max);
    mover.set_interval_ms(options.repair_interval_us / 1000);
    mover.set_repair_delay_us(options.repair_delay_us);
    mover.set_host_repair_delay_us(options.host_repair_delay_us);
    mover.set_repair_bytes_per_s(options.repair_bytes_per_s);
    mover.set_rebalance_after_us(options.rebalance_after_us);
    send(mover);
    pb::StartCoder coder;
    coder.set_copies(options.copies);
    coder.set_interval_ms(options.repair_interval_us / 1000);
    coder.set_after_us(options.code_after_us);
    coder.set_recode_after_us(options.recode_after_us);
    coder.set_chunk_bytes_max(options.chunk_bytes_max);
    coder.set_bytes_per_s(options.repair_auto
                              ? auto_repair_bytes_per_s(options.repair_bytes_per_s, options.chunk_directories.size(),
                                                        options.link_bytes_per_s)
                              : options.repair_bytes_per_s);
    coder.set_part_bytes_min(kCodedPartBytesMin);
    send(coder);
}

// What Bootstrap holds back until it knows the cluster.
void send_configuration(Dispatcher& dispatcher, const NodeOptions& options, const std::string& instance_id) {
    const auto send = [&](auto start) { dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(start))); };
    pb::StartLog log;
    log.set_segment_bytes(options.segment_bytes);
    log.set_segment_bytes_min(options.segment_bytes / 8);
    log.set_disk_reserve_bytes(options.disk_reserve_bytes);
    send(log);
    send(raft_configuration(options));
    pb::StartStateMachine state_machine;
    set_replicated_settings(&state_machine);
    state_machine.set_range_bytes_max(options.range_bytes_max);
    state_machine.set_range_rows_max(options.range_rows_max);
    // Pages are collected and found again only through snapshots.
    const bool keeps_snapshots = options.chunks_on_disk && !options.single_node && options.snapshot_log_bytes != 0;
    if (options.pages_state && keeps_snapshots) state_machine.set_paged_from_bytes(kPagedFromBytes);
    if (options.state_cache_bytes == 0) state_machine.set_cache_bytes(0);  // Also for the smallest states.
    state_machine.set_reads_damaged(options.reads_damaged_state);
    send(state_machine);
    pb::StartFiles files;
    files.set_copies(options.copies);
    files.set_placement(options.placement);
    files.set_chunk_bytes_max(options.chunk_bytes_max);
    files.set_inline_bytes_max(options.inline_bytes_max);
    files.set_default_dialect(options.default_dialect);
    files.set_part_bytes(kPartBytes);
    files.set_requests_max(kFileRequestsMax);
    send(files);
    send_reloadable(dispatcher, options);
    pb::StartRepairer repairer;
    repairer.set_interval_ms(options.repair_interval_us / 1000);
    repairer.set_orphan_grace_us(kOrphanGraceUs);
    repairer.set_chunk_commit_window_us(kChunkCommitWindowUs);
    send(repairer);
    pb::StartStripes stripes;
    stripes.set_memory_bytes(node_memory().share(MemoryUse::kChunks));
    send(stripes);
    pb::StartStatus status;
    status.set_node_id(options.node_id);
    status.set_http_address(options.http_listen);
    const bool needs_tls = options.https && options.https->use() == Security::Use::kRequired;
    const char* scheme = needs_tls ? "https://" : "http://";
    if (!options.etcd_api_address.empty()) status.set_etcd_api_url(str_cat(scheme, options.etcd_api_address));
    if (!options.search_address.empty()) status.set_search_url(str_cat(scheme, options.search_address));
    if (!options.s3_address.empty()) status.set_s3_url(str_cat(scheme, options.s3_address));
    status.set_s3_region(options.s3_region);
    constexpr std::string_view kOnDrive = "/.sandstore/node";  // As apps/minio/server_directory.h lays a drive out.
    if (const std::string& path = options.data_directory; path.ends_with(kOnDrive))
        status.set_drive(escape_invalid_utf8(path.substr(0, path.size() - kOnDrive.size())));
    *status.mutable_node_profile() = profile_of_node(options);
    status.set_version(version_number());
    status.set_commit(version_commit());
    status.set_profile(build_profile());
    status.set_copies(options.copies);
    status.set_voters(options.voters);
    status.set_node_timeout_ms(options.status_timeout_ms);
    status.set_address(options.address);
    status.set_instance_id(instance_id);
    status.mutable_seeds()->Assign(options.masters.begin(), options.masters.end());
    send(status);
}

// A peer is silent only well after Raft has given up on it, so --election-timeout also sets the tolerance for stalls.
pb::StartPeers peer_settings(const NodeOptions& options) {
    constexpr uint64_t kProbeIntervalUs = 250'000, kSilenceMinUs = 2'000'000, kLateShareOfSilence = 50;
    const uint64_t silence_us = std::max<uint64_t>(kSilenceMinUs, options.election_timeout_ms * 2'000);
    pb::StartPeers start;
    start.set_node_id(options.node_id);
    start.set_interval_us(kProbeIntervalUs);
    start.set_silent_rounds(static_cast<uint32_t>(silence_us / kProbeIntervalUs));
    start.set_late_us(silence_us / kLateShareOfSilence);
    start.add_disks(escape_invalid_utf8(options.data_directory));
    for (const std::string& directory : options.chunk_directories) start.add_disks(escape_invalid_utf8(directory));
    return start;
}

void send_start(Dispatcher& dispatcher, const NodeOptions& options) {
    const std::string instance_id = str_format("%016llx", static_cast<unsigned long long>(random_seed_of_system()));
    send_configuration(dispatcher, options, instance_id);
    pb::StartNode start;
    start.set_node_id(options.node_id);
    start.set_cluster_id(options.cluster_id);
    start.set_new_cluster_id(options.new_cluster_id);
    start.set_single_node(options.single_node);
    start.set_join(options.join);
    start.set_ask_members(true);
    start.set_feature_level(kFeatureLevel);
    start.set_voters(options.voters);
    start.set_instance_id(instance_id);
    for (const pb::Member& member : options.peers) {
        if (!options.single_node || member.id() == options.node_id) *start.add_static_members() = member;
    }
    if (options.single_node && start.static_members().empty()) {
        pb::Member* self = start.add_static_members();
        self->set_id(options.node_id);
        self->set_address(options.listen.starts_with(':') ? "127.0.0.1" + options.listen : options.listen);
        self->set_role(std::string(kMemberRole));
    }
    for (const std::string& address : options.masters) start.add_static_members()->set_address(address);
    start.set_address(options.address);
    start.set_rejoins_after_removal(options.rejoins_after_removal);
    start.set_was_member(options.was_member);
    start.set_may_stand_by(options.may_stand_by);
    *start.mutable_profile() = profile_of_node(options);
    dispatcher.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(start)));
}

// A part of the connections is kept: half of it for operators, half for peers.
TransportOptions transport_options_for(const DescriptorPlan& descriptors) {
    TransportOptions options;
    options.inbound_max = std::min(options.inbound_max, descriptors.connections);
    const size_t kept = std::min(options.inbound_max / 4, kConnectionsKept);
    options.operators_max = options.inbound_max - kept / 2;
    options.clients_max = options.inbound_max - kept;
    // Each peer's third connection must not take the place of a client's.
    options.inbound_max = std::min(options.inbound_max + options.peers_max, descriptors.connections);
    options.accepted_below = descriptors.accepted_below;
    // A silent peer fills its queues. They do not grow on a large node, where longer ones would only add delay.
    const uint64_t queue_bytes = node_memory().limit() / kPeerQueueShareOfMemory;
    options.bulk_queue_bytes_max = std::min(options.bulk_queue_bytes_max, queue_bytes);
    options.control_queue_bytes_max = std::min(options.control_queue_bytes_max, queue_bytes);
    return options;
}

// Each HTTP port takes half of these connections.
DescriptorPlan within_memory(DescriptorPlan descriptors) {
    const uint64_t per_port = node_memory().share(MemoryUse::kConnections) / kHttpConnectionBytes;
    descriptors.connections = std::min<uint64_t>(descriptors.connections, 2 * per_port);
    return descriptors;
}

// A flag that was forgotten must not open what was closed. Empty, or a sentence.
std::string keep_closed(const NodeOptions& options) {
    const std::string mark = options.data_directory + "/identities-required";
    int error = 0;
    if (options.identities == IdentityUse::kRequired) {
        if (!exists(mark)) error = write_file_durably(mark, "");
    } else if (options.identities == IdentityUse::kOff && exists(mark)) {
        if (!options.insecure)
            return "this node last ran with authentication; set --cluster-key-file again, or --insecure to allow "
                   "unauthenticated access";
        if (::unlink(mark.c_str()) != 0) error = errno;
    }
    return error == 0 ? "" : str_cat("cannot change ", mark, ": ", std::strerror(error));
}

// HTTP's way to the StatusService.
AskStatus ask_status(Dispatcher& dispatcher, uint32_t node_timeout_ms) {
    const uint64_t timeout_us = StatusTimeouts::of(node_timeout_ms, false).response_us();
    return [&dispatcher, timeout_us](pb::ClusterStatusRequest request, StatusDone done) {
        dispatcher.ask(pb::ACTOR_STATUS, message_of(std::move(request)), timeout_us,
                       [done = std::move(done)](Message reply) {
                           if (!reply->has_cluster_status()) {
                               done(nullptr, reply->request_failed().status().message());
                           } else if (reply->cluster_status().status().code() != pb::STATUS_OK) {
                               done(nullptr, reply->cluster_status().status().message());
                           } else {
                               done(&reply->cluster_status(), "");
                           }
                       });
    };
}

}  // namespace

void Node::defer_reloads() {
    signal(SIGHUP, [](int) { has_deferred_reload = true; });
}

Node::Node(NodeOptions options, Logger& logger, SettingsReload& settings, const ServiceNotifier& notifier,
           const NodeStart* start)
    : options_(std::move(options)), logger_(logger), settings_(settings), notifier_(notifier), start_(start) {}

// The disks' threads finish all their queued requests, which takes seconds on a stalled disk. Nothing in those queues
// has been acknowledged, so the process may exit without them, as after a crash.
Node::~Node() {
    if (!parts_ || !parts_->stopping || !parts_->problem.empty() || parts_->runtime.dispatcher().stop_reason()) return;
    const uint64_t left_us = time_left_us(kExitUs);
    signal(SIGALRM, [](int) { _exit(0); });
    itimerval timer{.it_interval = {}, .it_value = {0, static_cast<suseconds_t>(left_us)}};
    setitimer(ITIMER_REAL, &timer, nullptr);
    parts_.reset();
    timer = {};
    setitimer(ITIMER_REAL, &timer, nullptr);
}

uint64_t Node::time_left_us(uint64_t limit_us) const {
    const uint64_t passed_us = parts_->runtime.dispatcher().now_us() - parts_->stopping_since_us;
    return limit_us - std::min(passed_us, limit_us - 1);
}

std::string Node::start() {
    if (std::optional<std::string> problem = lock_directory(options_.data_directory)) return *problem;
    if (!options_.keeps_copy_on_write) disable_copy_on_write(options_.data_directory);
    if (const std::string problem = keep_closed(options_); !problem.empty()) return problem;
    parts_ = std::make_unique<Parts>(options_, logger_, metrics_);
    add_process_metrics(metrics_, {version_number(), version_commit(), build_profile()},
                        [parts = parts_.get()] { return parts->runtime.dispatcher().own_wall_us(); });
    EventRuntime& runtime = parts_->runtime;
    Dispatcher& dispatcher = runtime.dispatcher();
    std::string error;
    parts_->recording = begin_recording(dispatcher, options_, &error);
    if (!error.empty()) return error;
    try {
        parts_->io_pool.emplace(runtime.base(), options_.io_threads, metrics_);
        if (const std::string problem = listen(); !problem.empty()) return problem;
        add_actors(dispatcher);
        parts_->memory_sampler = std::make_unique<MemorySampler>(runtime.base(), metrics_);
        export_work_metrics(metrics_);
        const LocalAddress log_disk{pb::PORT_LOG_DISK};
        runtime.own_port(log_disk,
                         std::make_unique<ThreadDisk>(runtime.base(), dispatcher, log_disk, options_.data_directory,
                                                      kLogDiskThreads, options_.faults, options_.spin_us,
                                                      parts_->disk_cipher(options_.data_directory, logger_)));
        add_state_port(runtime, options_, parts_->disk_cipher(options_.data_directory, logger_));
        for (const Module* module : modules()) {
            if (module->add_to_node) module->add_to_node(runtime, options_);
        }
    } catch (const std::runtime_error& problem) {
        return problem.what();
    }
    parts_->memory_limit =
        std::make_unique<MemoryLimitWatcher>(runtime.base(), dispatcher, options_, resource_limits(options_));
    send_start(dispatcher, options_);
    dispatcher.send(pb::ACTOR_PEERS, message_of(peer_settings(options_)));
    parts_->problem_gauges.emplace(export_problems(runtime.base(), dispatcher));
    parts_->removal_finisher.emplace(finish_removals(runtime.base(), dispatcher));
    for (const Module* module : modules()) {
        if (module->start) module->start(dispatcher, options_);
    }
    parts_->sampler = std::make_unique<FiguresSampler>(runtime.base(), dispatcher);
    return "";
}

std::string Node::listen() {
    const DescriptorPlan descriptors = plan_descriptors(raise_descriptor_limit());
    EventRuntime& runtime = parts_->runtime;
    Dispatcher& dispatcher = runtime.dispatcher();
    const NodeGates gates =
        options_.identities == IdentityUse::kOff ? NodeGates() : tls_module().gates(runtime, options_);
    TransportOptions transport_options = transport_options_for(descriptors);
    transport_options.software_version = version_number();
    transport_options.memory_budget_bytes = options_.memory_budget_bytes;
    transport_options.has_peer_monitor = true;
    transport_options.takes_request_link = descriptors.connections >= kConnectionsKept;
    transport_options.gate = gates.frames;
    transport_options.prefers_other_servers = [&dispatcher] {
        return stalls_clients(dispatcher.peers().view().condition());
    };
    parts_->transport = &runtime.own_port(
        {pb::PORT_TRANSPORT}, std::make_unique<Transport>(runtime.base(), dispatcher, std::move(transport_options)));
    if (const std::string problem = parts_->transport->listen(options_.listen); !problem.empty()) {
        return str_cat(problem, " (use --listen to choose another address)");
    }
    std::function<Task<>()> check_next_start;
    if (start_ != nullptr)
        check_next_start = [check = &parts_->next_start.emplace(runtime, *start_)] { return check->refresh(); };
    parts_->http = std::make_unique<HttpServer>(runtime.base(), dispatcher, options_.node_id,
                                                ask_status(dispatcher, options_.status_timeout_ms),
                                                HttpServerOptions{.connections_max = descriptors.http_connections,
                                                                  .accepted_below = descriptors.accepted_below,
                                                                  .security = options_.https,
                                                                  .open_metrics = options_.open_metrics,
                                                                  .open_to_all = options_.open_to_all,
                                                                  .hosts = options_.http_hosts,
                                                                  .before_maintenance_check = check_next_start});
    if (options_.debug_faults) {
        options_.faults = &parts_->faults;
        parts_->http->add_handler("/debug/faults", debug_faults_handler(parts_->faults));
        logger_.write(LogLevel::kWarning, dispatcher.wall_us(), "main", kDebugFaultsWarning, {});
    }
    if (const std::string problem = parts_->http->listen(options_.http_listen); !problem.empty()) {
        return str_cat(problem, " (use --http-listen to choose another address)");
    }
    if (!tls_module().open_doors) return "";
    const auto cipher = [this] { return parts_->disk_cipher(options_.data_directory, logger_); };
    parts_->s3 = tls_module().open_doors({runtime, within_memory(descriptors), *parts_->transport, *parts_->http,
                                          gates.keeper, options_, cipher, gates.sessions});
    return "";
}

std::string Node::run() {
    const auto on_signal = [](evutil_socket_t, short, void* node) { static_cast<Node*>(node)->stop(); };
    const auto on_hang_up = [](evutil_socket_t, short, void* node) { static_cast<Node*>(node)->reload(); };
    event_base* base = parts_->runtime.base();
    signal(SIGPIPE, SIG_IGN);
    parts_->on_terminate.reset(evsignal_new(base, SIGTERM, on_signal, this));
    parts_->on_interrupt.reset(evsignal_new(base, SIGINT, on_signal, this));
    evsignal_add(parts_->on_terminate.get(), nullptr);
    evsignal_add(parts_->on_interrupt.get(), nullptr);
    parts_->on_hang_up.reset(evsignal_new(base, SIGHUP, on_hang_up, this));
    evsignal_add(parts_->on_hang_up.get(), nullptr);
    const auto on_new_key = [](evutil_socket_t, short, void* node) { static_cast<Node*>(node)->change_disk_key(); };
    parts_->on_new_key.reset(evsignal_new(base, SIGUSR1, on_new_key, this));
    evsignal_add(parts_->on_new_key.get(), nullptr);
    const auto on_look = [](evutil_socket_t, short, void* node) {
        static_cast<Node*>(node)->look_at_directory();
        static_cast<Node*>(node)->look_at_disk_key();
    };
    parts_->on_look.reset(event_new(base, -1, EV_PERSIST, on_look, this));
    evtimer_add(parts_->on_look.get(), &kLookInterval);
    if (has_deferred_reload) reload();
    parts_->readiness.emplace(notifier_.report_readiness(parts_->runtime));
    parts_->runtime.run();
    const Dispatcher& dispatcher = parts_->runtime.dispatcher();
    if (!dispatcher.stop_reason()) return parts_->problem;
    // Where what led to the end can be looked at.
    const std::string saved = parts_->recording == nullptr ? "" : parts_->recording->save(dispatcher);
    return str_cat(*dispatcher.stop_reason(), saved.empty() ? "" : "; ", saved);
}

void Node::stop() {
    // The second signal does not wait.
    if (std::exchange(parts_->stopping, true)) return parts_->runtime.stop();
    logger_.write(LogLevel::kInfo, parts_->runtime.dispatcher().wall_us(), "main", "Stopping", {});
    parts_->stopping_since_us = parts_->runtime.dispatcher().now_us();
    parts_->shutdown.emplace(shut_down());
}

Task<> Node::shut_down() {
    co_await finish_serving(parts_->runtime, *parts_->http, options_.shutdown_delay_us);
    parts_->stopping_since_us = parts_->runtime.dispatcher().now_us();
    if (options_.single_node) co_return drain();
    Dispatcher& dispatcher = parts_->runtime.dispatcher();
    pb::ClusterStatusRequest request;
    request.set_local(true);
    parts_->hand_over_steps = 1;
    hand_over(0);
    dispatcher.ask(pb::ACTOR_STATUS, message_of(request), kHandOverUs, [this](const Message& reply) {
        for (const pb::NodeStatus& self : reply->cluster_status().nodes()) {
            for (const uint32_t group : self.groups().led()) hand_over(group);
        }
        end_hand_over_step();
    });
}

// Otherwise the group would be without a leader for an election timeout. A replica that does not lead refuses at once.
void Node::hand_over(uint32_t group) {
    Dispatcher& dispatcher = parts_->runtime.dispatcher();
    parts_->hand_over_steps += 2;
    write_last_checkpoint(dispatcher, group, [this] { end_hand_over_step(); });
    dispatcher.ask(Address(pb::ACTOR_RAFT, group), message_of(pb::TransferLeadership()), time_left_us(kHandOverUs),
                   [this](const Message&) { end_hand_over_step(); });
}

void Node::end_hand_over_step() {
    if (--parts_->hand_over_steps == 0) drain();
}

void Node::look_at_directory() {
    if (is_locked_directory(options_.data_directory)) return;
    parts_->problem = str_cat("the data directory ", options_.data_directory,
                              " was removed or hidden by another mount; stopping, because new writes would be lost");
    parts_->runtime.stop();
}

void Node::change_disk_key() {
    look_at_disk_key();
    const bool is_busy = parts_->key_change.valid();
    logger_.write(is_busy ? LogLevel::kWarning : LogLevel::kInfo, parts_->runtime.dispatcher().wall_us(), "main",
                  is_busy ? "Disk key rotation is still in progress; send the signal again when it has finished"
                          : "Reloading the disk encryption key",
                  {});
    if (is_busy) return;
    parts_->key_change = std::async(std::launch::async, take_new_disk_key);
    report_disk_key("is in progress");
}

// The report lasts until the next one. An empty `state` ends it.
void Node::report_disk_key(const std::string& state) {
    if (!parts_->cipher || *parts_->cipher == nullptr) return;  // The node has no key to keep.
    pb::ReportedProblem report;
    report.set_kind(pb::ReportedProblem::DISK_KEY_ROTATION);
    report.set_detail(escape_invalid_utf8(state));
    report.set_lifetime_us(state.empty() ? 0 : UINT64_MAX / 2);
    parts_->runtime.dispatcher().send(pb::ACTOR_STATUS, message_of(std::move(report)));
}

void Node::look_at_disk_key() {
    std::future<std::string>& change = parts_->key_change;
    if (!change.valid() || change.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
    const uint64_t wall_us = parts_->runtime.dispatcher().wall_us();
    const std::string problem = change.get();
    report_disk_key(problem.empty() ? "" : "has failed: " + problem);
    if (problem.empty())
        return logger_.write(LogLevel::kInfo, wall_us, "main", "Key rotation finished on all active disks", {});
    logger_.write(LogLevel::kError, wall_us, "main", "Key rotation failed on some disks; keep the previous key",
                  {{"error", problem}});
}

void Node::reload() {
    Dispatcher& dispatcher = parts_->runtime.dispatcher();
    const auto log = [&](LogLevel level, std::string_view text, std::initializer_list<LogField> fields) {
        logger_.write(level, dispatcher.wall_us(), "main", text, fields);
    };
    logger_.reopen_file(dispatcher.wall_us());
    const SettingsReload::Outcome outcome = settings_.reload();
    if (!outcome.error.empty()) return log(LogLevel::kError, "Settings not reloaded", {{"error", outcome.error}});
    // The outcome is logged at the more verbose of the old and the new level.
    const LogOptions logging = settings_.log_options();
    const bool is_quieter = logger_.enabled(logging.level);
    if (!is_quieter) logger_.reconfigure(logging);
    if (!outcome.changed.empty()) {
        settings_.fill_reloadable(&options_);
        send_reloadable(dispatcher, options_);
        pb::ScrubRate scrub;
        scrub.set_bytes_per_s(options_.scrub_bytes_per_s);
        scrub.set_automatic(options_.scrub_auto);
        if (options_.has_search) dispatcher.send(pb::PORT_SEARCH, message_of(std::move(scrub)));
        parts_->memory_limit->set_state_memory(options_.state_memory_bytes);
    }
    for (const std::string& warning : outcome.warnings) log(LogLevel::kWarning, warning, {});
    if (!outcome.needs_restart.empty())
        log(LogLevel::kWarning, "Settings need a restart", {{"settings", outcome.needs_restart}});
    log(LogLevel::kInfo, "Settings reloaded", {{"changed", outcome.changed.empty() ? "none" : outcome.changed}});
    if (is_quieter) logger_.reconfigure(logging);
}

void Node::drain() {
    parts_->runtime.dispatcher().ask(pb::ACTOR_CHUNKS, message_of(pb::Drain()), kChunkDrainUs, [this](Message) {
        parts_->transport->drain(kDrainUs, [this] { parts_->runtime.stop(); });
    });
}

}  // namespace sandstore
