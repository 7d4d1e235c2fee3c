#include "apps/mount/handover.h"

#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "actors/mount/mount_actor.h"
#include "client/client_actor.h"
#include "net/fuse/kernel_door.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/objects/bucket_view.h"

namespace sandstore {
namespace {

constexpr uint64_t kHandoverTickUs = 5'000;
// A blocked loop does not renew the mount's lease of a minute, of which up to half may have passed.
constexpr uint64_t kCommitWaitMaxUs = 20'000'000;

template <typename SomeActor>
const SomeActor& actor_at(EventRuntime& runtime, pb::ActorKind kind) {
    return static_cast<const SomeActor&>(*runtime.dispatcher().actor(LocalAddress{kind}));
}

std::string settings_only_in(const pb::handover::Request& request, const pb::handover::Request& other) {
    std::string text;
    for (const std::string& setting : request.fixed()) {
        if (std::ranges::count(other.fixed(), setting) == 0) str_append(&text, text.empty() ? "" : ",", setting);
    }
    return text.empty() ? "nothing" : text;
}

}  // namespace

pb::handover::Request handover_request(const MountSettings& settings, uint64_t root_inode, uint32_t generation) {
    std::error_code no_proc;
    // The kernel numbers the calling threads as in the PID namespace in which it was mounted.
    std::vector<std::string> fixed = {settings.directory, std::filesystem::read_symlink("/proc/self/ns/pid", no_proc)};
    for (const std::string& option : settings.options) {
        if (!option.starts_with("fsname=") && std::ranges::count(fixed, option) == 0) fixed.push_back(option);
    }
    if (settings.uid) fixed.push_back(str_cat("uid=", *settings.uid));
    if (settings.gid) fixed.push_back(str_cat("gid=", *settings.gid));
    // Such a process would not check the paths that the kernel has cached.
    if (settings.remember_us < 1000) fixed.emplace_back("cache-time=0");
    std::ranges::sort(fixed);
    pb::handover::Request request;
    request.add_versions(kHandoverVersion);
    for (std::string& setting : fixed) request.add_fixed(std::move(setting));
    request.set_root_inode(root_inode);
    request.set_generation(generation);
    request.set_timeout_us(settings.timeout_us);
    return request;
}

// --- The running process ---------------------------------------------------------------------------------------------

HandoverServer::HandoverServer(EventRuntime& runtime) : runtime_(runtime) {
    if (!listener_.is_open()) return;
    const auto called = [](int, short, void* self) { static_cast<HandoverServer*>(self)->has_caller_ = true; };
    readable_.reset(event_new(runtime.base(), listener_.descriptor(), EV_READ, called, this));
    event_add(readable_.get(), nullptr);
}

std::optional<HandoverSocket> HandoverServer::hand_over(const Served& served) {
    Dispatcher& dispatcher = runtime_.dispatcher();
    HandoverSocket caller = listener_.accept();
    const uint64_t until_us = dispatcher.now_us() + served.settings.timeout_us;
    const auto may_go_on = [&] { return !served.door.is_unmounting() && !dispatcher.stop_reason(); };
    do {
        runtime_.run_until([] { return false; }, kHandoverTickUs);
    } while (caller.is_open() && !caller.wait(0) && dispatcher.now_us() < until_us && may_go_on());
    has_caller_ = false;
    event_add(readable_.get(), nullptr);
    pb::handover::Request request;
    if (!may_go_on() || !caller.receive(&request)) return std::nullopt;

    std::string problem = check(request, served);
    const bool pauses = problem.empty();
    if (pauses) problem = come_to_rest(served.door, caller, request.timeout_us());
    if (problem.empty()) {
        std::vector<int> descriptors = {served.door.descriptor()};
        if (served.bare_directory >= 0) descriptors.push_back(served.bare_directory);
        if (caller.send(make_offer(served), descriptors)) caller.wait(std::min(request.timeout_us(), kCommitWaitMaxUs));
        if (caller.take_commit()) {
            served.door.give_up();
            dispatcher.logger().write(LogLevel::kInfo, dispatcher.wall_us(), "mount", "Handed the mount over",
                                      {{"process", caller.peer()}});
            return caller;
        }
        problem = "the new process did not commit";
    }
    dispatcher.logger().write(LogLevel::kWarning, dispatcher.wall_us(), "mount", "A handover failed; continuing",
                              {{"why", problem}});
    pb::handover::Offer refusal;
    refusal.set_refusal(problem);
    caller.send(refusal);
    if (pauses) dispatcher.send(Address(pb::ACTOR_MOUNT), message_of(pb::StartMount()));
    if (pauses && !served.door.is_unmounting()) served.door.resume();
    return std::nullopt;
}

std::string HandoverServer::check(const pb::handover::Request& request, const Served& served) const {
    const pb::handover::Request own =
        handover_request(served.settings, served.door.root_inode(), served.door.generation());
    if (std::ranges::count(request.versions(), kHandoverVersion) == 0)
        return str_cat("the new process cannot read version ", kHandoverVersion, " of a mount's state");
    if (request.generation() == 0 || own.generation() == 0)
        return "cannot tell whether the cluster is the same: a node was of release 0.4, or the key had no export";
    if (request.generation() != own.generation()) return "it is of another cluster, or from before a forced recovery";
    if (request.root_inode() != own.root_inode()) return "it shows another directory of the cluster";
    if (!std::ranges::equal(request.fixed(), own.fixed())) {
        return str_cat("the mount point, PID namespace and kernel options cannot change, but this command adds ",
                       settings_only_in(request, own), " and omits ", settings_only_in(own, request));
    }
    if (std::ranges::count(own.fixed(), "auto_unmount") > 0) return "auto_unmount ties it to its first process";
    if (getpid() == 1) return "its process is the first of a container, which would end with it";
    return "";
}

std::string HandoverServer::come_to_rest(KernelDoor& door, const HandoverSocket& caller, uint64_t timeout_us) {
    Dispatcher& dispatcher = runtime_.dispatcher();
    const MountHandover& mount = actor_at<MountActor>(runtime_, pb::ACTOR_MOUNT).handover();
    const auto& client = actor_at<ClientActor>(runtime_, pb::ACTOR_CLIENT);
    const auto is_at_rest = [&] {
        return !dispatcher.has_work() && door.is_idle() && !client.has_afterwork() && !mount.obstacle();
    };
    door.pause();
    const uint64_t since_us = dispatcher.now_us();
    do {
        dispatcher.send(Address(pb::ACTOR_MOUNT), message_of(pb::Flush()));
        const bool has_settled = runtime_.run_until(is_at_rest, kHandoverTickUs);
        if (door.is_unmounting() || dispatcher.stop_reason()) return "it is being unmounted";
        if (caller.wait(0)) return "the new process has ended";
        if (has_settled) return "";
        if (door.awaits_kernel() || mount.awaits_call()) door.read_calls();
    } while (dispatcher.now_us() - since_us < timeout_us);
    return str_cat("timeout: ", mount.obstacle().value_or("it is busy"), "; try again, or raise --timeout");
}

pb::handover::Offer HandoverServer::make_offer(const Served& served) const {
    pb::handover::Offer offer;
    offer.set_version(kHandoverVersion);
    const Session& session = actor_at<ClientActor>(runtime_, pb::ACTOR_CLIENT).session();
    offer.mutable_session()->set_id(session.id());
    offer.mutable_session()->set_ticket(session.ticket());
    offer.mutable_session()->set_next_sequence(session.next_sequence());
    *offer.mutable_connection() = served.door.save();
    offer.set_mount_state(actor_at<MountActor>(runtime_, pb::ACTOR_MOUNT).handover().save().SerializeAsString());
    for (const auto& [inode, name] : served.view.names()) {
        pb::handover::ViewName& saved = *offer.add_view_names();
        saved.set_inode(inode);
        saved.set_bucket(name.bucket);
        saved.set_key(name.key);
        saved.set_sequence(name.sequence);
    }
    offer.set_http_listen(served.settings.http_listen);
    return offer;
}

// --- The new process -------------------------------------------------------------------------------------------------

std::string request_takeover(const std::string& directory, const pb::handover::Request& request, Takeover* takeover) {
    std::array<char, 128> address{};
    const ssize_t bytes = getxattr(directory.c_str(), kHandoverAttribute, address.data(), address.size());
    if (bytes < 0 && errno != ENODATA && errno != EOPNOTSUPP) return std::strerror(errno);
    if (bytes <= 0) return "its process does not support that; unmount it and mount again";
    takeover->socket = HandoverSocket::connect({address.data(), static_cast<size_t>(bytes)});
    if (!takeover->socket.is_open())
        return "cannot reach its process; run this as the same user, in the same network namespace";
    std::vector<FileDescriptor> descriptors;
    if (!takeover->socket.send(request) || !takeover->socket.wait(request.timeout_us() + kCommitWaitMaxUs) ||
        !takeover->socket.receive(&takeover->offer, &descriptors))
        return "its process did not respond; try again";
    if (!takeover->offer.refusal().empty()) return takeover->offer.refusal();
    if (takeover->offer.version() != kHandoverVersion || takeover->offer.mount_state().empty() || descriptors.empty())
        return str_cat("cannot read its state of version ", takeover->offer.version());
    takeover->fuse = std::move(descriptors.front());
    if (descriptors.size() > 1) takeover->bare_directory = std::move(descriptors.back());
    return "";
}

}  // namespace sandstore
