#include "apps/mount/mounted.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "actors/fs/limits.h"
#include "actors/mount/mount_actor.h"
#include "actors/objects/view_places.h"
#include "apps/common/add_bucket_view.h"
#include "apps/common/known_voters.h"
#include "apps/common/own_node.h"
#include "apps/common/remote_path.h"
#include "apps/mount/handover.h"
#include "apps/mount/mount_guard.h"
#include "apps/mount/mount_point.h"
#include "apps/mount/own_files.h"
#include "client/client_actor.h"
#include "client/result.h"
#include "net/event_handle.h"
#include "net/fuse/kernel_door.h"
#include "net/refusal_counter.h"
#include "net/transport.h"
#include "runtime/disk/disk_files.h"
#include "runtime/event_runtime.h"
#include "runtime/library_log.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/process_metrics.h"
#include "runtime/text.h"
#include "runtime/version.h"
#include "services/objects/bucket_view.h"
#include "services/status/http_server.h"

namespace sandstore {

namespace {

constexpr uint64_t kDrainUs = 120'000'000;
constexpr uint64_t kAskAgainUs = 200'000;
constexpr uint64_t kPortReleaseUs = 5'000'000;  // For the previous process to close its HTTP port.
constexpr uint64_t kHostLookUs = 1'000'000;
constexpr int kHighDescriptor = 255;

class Mounted {
 public:
    explicit Mounted(const MountSettings& settings) : settings_(settings), logger_(settings.log) {}

    std::string run(const std::function<void()>& ready) {
        const bool is_live = has_live_mount(settings_.directory);
        if (is_live && !settings_.takes_over)
            return str_cat(settings_.directory, " is already mounted; unmount it first, or use --takeover");
        std::string error = separate_own_files(settings_, is_live);
        if (error.empty() && settings_.record) recording_ = settings_.record(runtime_.dispatcher(), &error);
        if (!error.empty()) return error;
        add_actors();
        if (std::string problem = is_live ? take_over() : mount(); !problem.empty())
            return is_live ? str_cat("cannot take over the mount on ", settings_.directory, ": ", problem) : problem;
        // After a power cut no code runs, so the guard is in place for as long as the mount is.
        guard_->claim();
        settings_.guards ? guard_->place() : guard_->lift();
        const bool auto_unmounts = std::ranges::count(settings_.options, "auto_unmount") > 0;
        // fusermount3 unmounts only if the connection has ended by the time that it notices the end of its socket.
        // Linux releases a dying process's descriptors from the highest down.
        if (auto_unmounts)
            last_descriptor_ = FileDescriptor(fcntl(door_->descriptor(), F_DUPFD_CLOEXEC, kHighDescriptor));
        const EventPointer on_terminate = watch_signal(SIGTERM);
        const EventPointer on_interrupt = watch_signal(SIGINT);
        const EventPointer on_hang_up = watch_signal(SIGHUP);
        was_admitted_ = true;
        ready();
        look_at_host();
        while (runtime_.run_until([this] { return unmounted_ || handover_.has_caller(); }, UINT64_MAX) && !unmounted_) {
            if (const auto successor = handover_.hand_over({settings_, *door_, *view_, guard_->descriptor()})) {
                http_.reset();
                return "";
            }
        }
        if (const auto reason = runtime_.dispatcher().stop_reason())
            return recording_ == nullptr ? *reason : str_cat(*reason, "; ", recording_->save(runtime_.dispatcher()));
        if (!keeps_guard_) guard_->lift_unless_claimed();
        guard_.reset();
        // The file system is gone; what was written to it is not.
        const pb::Status stored = wait_for(pb::ACTOR_MOUNT, message_of(pb::Drain()), kDrainUs);
        wait_for(pb::ACTOR_CLIENT, message_of(pb::Drain()), kDrainUs);
        if (door_->has_dropped_pages()) return "some changes to memory-mapped files may not have been stored";
        return stored.code() == pb::STATUS_OK ? ""
                                              : str_cat("some written data could not be stored: ", stored.message());
    }

 private:
    std::string mount() {
        if (std::string problem = answer_http(); !problem.empty()) return problem;
        if (std::string problem = find_cluster(); !problem.empty()) return problem;
        const Result<uint64_t> root = find_root();
        if (root.ok()) return attach(*root);
        // Otherwise the cluster would keep removed files for this client until its lease expires.
        wait_for(pb::ACTOR_MOUNT, message_of(pb::Drain()), settings_.timeout_us);
        return str_cat("cannot mount ", settings_.subdirectory, " of the cluster: ", root.text());
    }

    std::string take_over() {
        const Result<uint64_t> root = find_root();
        if (!root.ok()) return root.text();
        Takeover takeover;
        std::string problem =
            request_takeover(settings_.directory, handover_request(settings_, *root, generation_), &takeover);
        if (!problem.empty()) return problem;
        const bool shares_port = takeover.offer.http_listen() == settings_.http_listen;
        if (!shares_port) problem = answer_http();
        if (problem.empty()) problem = adopt_session(takeover.offer.session());
        if (problem.empty()) problem = restore(*root, takeover);
        if (!problem.empty()) return problem;
        if (!takeover.socket.send_commit()) return "its process has stopped waiting; try again, or raise --timeout";
        runtime_.dispatcher().send(Address(pb::ACTOR_MOUNT), message_of(pb::StartMount()));
        door_->resume();
        if (!shares_port || settings_.http_listen.empty()) return "";
        takeover.socket.wait(kPortReleaseUs);
        if (problem = answer_http(); !problem.empty()) warn("Cannot serve metrics", problem);
        return "";
    }

    // Asks the cluster whether this client may use the session, and whether that still has the mount's locks.
    std::string adopt_session(const pb::handover::Session& session) {
        pb::Mutation adopted;
        adopted.mutable_open_session();
        adopted.set_session_id(session.id());
        adopted.set_ticket(session.ticket());
        adopted.set_sequence(session.next_sequence());
        runtime_.dispatcher().send(Address(pb::ACTOR_CLIENT), message_of(std::move(adopted)));
        pb::Query query;
        query.mutable_watch_changes();
        query.set_session_id(session.id());
        query.set_ticket(session.ticket());
        const Message reply = call(Address(pb::ACTOR_CLIENT), message_of(std::move(query)), settings_.timeout_us);
        const ClientStatus status(status_of_answer(reply));
        if (status.code == pb::STATUS_SESSION_EXPIRED) return "it was mounted with the access key of another user";
        if (!status.ok()) return status.text();
        return reply->query_result().changes().unregistered() ? "it is not registered with this cluster" : "";
    }

    std::string restore(uint64_t root, Takeover& takeover) {
        pb::handover::Offer& offer = takeover.offer;
        const pb::Status restored =
            wait_for(pb::ACTOR_MOUNT, message_of(start_request(), Payload(std::move(*offer.mutable_mount_state()))),
                     settings_.timeout_us);
        if (restored.code() != pb::STATUS_OK) return restored.message();
        for (const pb::handover::ViewName& name : offer.view_names())
            view_->add_name(name.inode(), {name.bucket(), name.key(), name.sequence()});
        guard_ = std::make_unique<MountGuard>(std::move(takeover.bare_directory));
        const auto detach = [this] {
            if (const std::string why = detach_mount(settings_.directory); !why.empty()) warn("Cannot unmount", why);
        };
        return open_door(root, KernelDoor::Inherited{takeover.fuse.number(), offer.connection(), detach});
    }

    std::string open_door(uint64_t root, std::optional<KernelDoor::Inherited> inherited) {
        KernelDoor::Options options{.directory = settings_.directory,
                                    .root_inode = root,
                                    .generation = generation_,
                                    .options = settings_.options,
                                    .write_back_us = kDrainUs,
                                    .uid = settings_.uid,
                                    .gid = settings_.gid,
                                    .on_unmounted = [this] { unmounted_ = true; },
                                    .handover_address = handover_.address()};
        try {
            door_ = &runtime_.own_port(LocalAddress{pb::PORT_KERNEL},
                                       std::make_unique<KernelDoor>(runtime_.base(), runtime_.dispatcher(),
                                                                    std::move(options), std::move(inherited)));
        } catch (const std::runtime_error& error) {
            return error.what();
        }
        return "";
    }

    std::string attach(uint64_t root) {
        // As late as possible: programs that find the directory empty would write to the local disk.
        const MountGuard below_dead_mount(settings_.directory);
        const bool was_dead = is_disconnected(settings_.directory);
        if (was_dead && settings_.guards) below_dead_mount.place();
        if (std::string problem = detach_dead_mounts(settings_.directory); !problem.empty()) return problem;
        guard_ = std::make_unique<MountGuard>(settings_.directory);
        const bool was_guarded = geteuid() != 0 && guard_->lift();  // fusermount3 needs write permission.
        if (std::string problem = open_door(root, std::nullopt); !problem.empty()) {
            if (settings_.guards && (was_dead || was_guarded)) guard_->place();
            return problem;
        }
        return "";
    }

    // Metrics as nodes have them.
    std::string answer_http() {
        if (settings_.http_listen.empty()) return "";
        add_process_metrics(metrics_, {version_number(), version_commit(), build_profile()},
                            [this] { return runtime_.dispatcher().wall_us(); });
        http_ = std::make_unique<HttpServer>(
            runtime_.base(), runtime_.dispatcher(), "mount",
            [](const pb::ClusterStatusRequest&, const StatusDone& done) {
                done(nullptr, "a mount serves only /metrics; query a node or run `sandstore status`");
            },
            HttpServerOptions{.security = nullptr});  // A client's certificate does not prove a server.
        const std::string problem = http_->listen(settings_.http_listen);
        return problem.empty() ? "" : str_cat(problem, " (use --http-listen to choose another address)");
    }

    void add_actors() {
        Dispatcher& dispatcher = runtime_.dispatcher();
        dispatcher.add_actor({LocalAddress{pb::ACTOR_CLIENT}, [this] {
                                  auto actor = std::make_unique<ClientActor>();
                                  client_ = actor.get();
                                  return actor;
                              }});
        dispatcher.add_actor({LocalAddress{pb::ACTOR_MOUNT}, [] { return std::make_unique<MountActor>(); }});
        TransportOptions transport = TransportOptions::of_client(pb::Hello::CLIENT);
        transport.equal_servers = settings_.servers;
        // Once mounted it keeps retrying, so that a renewed certificate loses no buffered write.
        transport.give_up_after_dial = [this, counter = RefusalCounter(settings_.servers)](const std::string& address,
                                                                                           bool refused) mutable {
            return !was_admitted_ && counter(address, refused);
        };
        runtime_.own_port(LocalAddress{pb::PORT_TRANSPORT},
                          std::make_unique<Transport>(runtime_.base(), dispatcher, std::move(transport)));
        view_ = &add_bucket_view(runtime_, settings_.timeout_us);
        pb::StartClient start;
        start.set_hedges_reads(true);
        for (const std::string& server : settings_.servers) start.add_servers(server);
        dispatcher.send(Address(pb::ACTOR_CLIENT), message_of(std::move(start)));
    }

    pb::MountDescription description() const {
        constexpr size_t kShownBytesMax = 512;
        utsname system{};
        uname(&system);
        pb::MountDescription mount;
        mount.set_host(system.nodename);
        mount.set_mount_point(settings_.directory.substr(0, kShownBytesMax));
        mount.set_directory(tidy_path(settings_.subdirectory).substr(0, kShownBytesMax));
        mount.set_process(static_cast<uint32_t>(getpid()));
        mount.set_version(std::string(version_number()));
        mount.set_read_only(settings_.read_only);
        return mount;
    }

    pb::StartMount start_request() const {
        pb::StartMount start;
        *start.mutable_description() = description();
        start.set_timeout_us(settings_.timeout_us);
        start.set_remember_ms(settings_.remember_us / 1000);
        start.set_write_bytes_max(settings_.write_bytes_max);
        start.set_ahead_bytes(settings_.ahead_bytes);
        start.set_read_only(settings_.read_only);
        start.set_trash_us(settings_.trash_us);
        start.set_async_close(settings_.async_close);
        start.set_no_access_times(settings_.no_access_times);
        return start;
    }

    static bool is_unreachable(const pb::Status& status) {
        return status.code() == pb::STATUS_UNAVAILABLE || status.code() == pb::STATUS_DEADLINE_EXCEEDED;
    }

    // Saves the voters for the next start, and ends a mount that would keep root's key on a host that has left.
    void look_at_host() {
        if (unmounted_) return;
        host_timer_.start_us(kHostLookUs);
        if (has_left_.valid()) {
            if (has_left_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
            if (has_left_.get()) {
                warn("Unmounting", "this machine has left the cluster, and the mount used its node's key");
                host_timer_.stop();
                return on_signal(SIGTERM);
            }
        }
        const std::vector<std::string>& voters = client_->finder().voters();
        if (settings_.cluster_key_file.empty() && voters == saved_voters_) return;
        // Either file may be on a slow disk, or even in this mount.
        has_left_ = std::async(std::launch::async, [this, voters = saved_voters_ = voters] {
            remember_voters(settings_.servers, voters);
            return !settings_.cluster_key_file.empty() && was_erased_by_leave(settings_.cluster_key_file);
        });
    }

    std::string find_cluster() {
        const uint64_t started_us = runtime_.dispatcher().now_us();
        const uint64_t until_us = started_us + std::max(settings_.timeout_us, settings_.wait_us);
        pb::Status status;
        do {
            status = wait_for(pb::ACTOR_MOUNT, message_of(start_request()), settings_.timeout_us);
            const bool waits = settings_.wait_us > 0 && is_unreachable(status);
            if (status.code() != pb::STATUS_INVALID_ARGUMENT && !waits) break;
            // A cluster that has just begun raises its feature level as soon as all have answered.
            runtime_.run_until([] { return false; }, kAskAgainUs);
        } while (runtime_.dispatcher().now_us() < until_us);
        return status.code() == pb::STATUS_OK ? "" : start_failure(status);
    }

    Result<uint64_t> find_root() {
        pb::Query query;
        query.mutable_stat()->mutable_at()->set_path(settings_.subdirectory);
        query.mutable_stat()->set_handle_root(kRootInode);
        Message request = message_of(std::move(query));
        const uint32_t instance = place_in_view(request.envelope()) ? kViewAddress.instance : 0;
        const Message reply = call({pb::ACTOR_CLIENT, instance}, std::move(request), settings_.timeout_us);
        generation_ = reply->query_result().handle_generation();
        const ClientStatus status(status_of_answer(reply));
        if (settings_.subdirectory.empty() && status.code == pb::STATUS_EACCES) return kRootInode;  // No export yet.
        if (!status.ok()) return status;
        const pb::Attributes& found = reply->query_result().attributes();
        if (found.type() != pb::FILE_TYPE_DIRECTORY) return ClientStatus(pb::STATUS_ENOTDIR);
        return found.inode();
    }

    std::string start_failure(const pb::Status& status) const {
        const std::string what = str_cat("cannot mount ", settings_.directory, ": ", ClientStatus(status).text());
        return is_unreachable(status) ? str_cat(what, "; check --servers and `sandstore status`") : what;
    }

    pb::Status wait_for(pb::ActorKind actor, Message request, uint64_t timeout_us) {
        const Message reply = call(Address(actor), std::move(request), timeout_us);
        return reply->has_request_failed() ? reply->request_failed().status() : reply->status_reply().status();
    }

    Message call(const Address& to, Message request, uint64_t timeout_us) {
        const auto reply = std::make_shared<std::optional<Message>>();
        runtime_.dispatcher().ask(to, std::move(request), timeout_us,
                                  [reply](Message answer) { *reply = std::move(answer); });
        runtime_.run_until([&reply] { return reply->has_value(); }, timeout_us + 1'000'000);
        if (std::optional<Message>& answer = *reply) return std::move(*answer);
        pb::RequestFailed failed;
        *failed.mutable_status() =
            make_status(pb::STATUS_INTERNAL, "the request did not complete within the mount's timeout");
        return message_of(std::move(failed));
    }

    void warn(std::string_view text, const std::string& why) {
        logger_.write(LogLevel::kWarning, runtime_.dispatcher().wall_us(), "mount", text, {{"why", why}});
    }

    // A supervisor restarts a mount with SIGTERM, whereas Ctrl-C ends it on purpose.
    void on_signal(int number) {
        if (number == SIGHUP) return logger_.reopen_file(runtime_.dispatcher().wall_us());
        if (number == SIGTERM && door_->is_visible()) keeps_guard_ = true;
        last_descriptor_ = FileDescriptor();
        door_->unmount();
    }

    EventPointer watch_signal(int number) {
        const auto receive = [](int received, short, void* to) { static_cast<Mounted*>(to)->on_signal(received); };
        EventPointer event(evsignal_new(runtime_.base(), number, receive, this));
        evsignal_add(event.get(), nullptr);
        return event;
    }

    const MountSettings& settings_;
    Logger logger_;
    LibraryLog library_log_{logger_};
    MetricsRegistry metrics_;
    std::unique_ptr<Recording> recording_;
    EventRuntime runtime_{{.node_id = "mount"}, logger_, metrics_};
    std::unique_ptr<HttpServer> http_;
    std::unique_ptr<MountGuard> guard_;
    FileDescriptor last_descriptor_;  // Of the connection, which must end before the mount is unmounted.
    HandoverServer handover_{runtime_};
    KernelDoor* door_ = nullptr;  // This and the next are the runtime's.
    s3::BucketView* view_ = nullptr;
    uint32_t generation_ = 0;
    bool keeps_guard_ = false;  // SIGTERM has ended the mount, so it is expected to return.
    bool was_admitted_ = false;
    bool unmounted_ = false;
    const ClientActor* client_ = nullptr;  // The runtime's.
    std::vector<std::string> saved_voters_;
    std::future<bool> has_left_;
    LoopTimer host_timer_{runtime_.base(), [this] { look_at_host(); }};
};

}  // namespace

std::string run_mount(const MountSettings& settings, const std::function<void()>& ready) {
    signal(SIGPIPE, SIG_IGN);  // A mount holds unwritten data, so it outlives the reader of its log.
    return Mounted(settings).run(ready);
}

}  // namespace sandstore
