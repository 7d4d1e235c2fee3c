#include "client/client.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "actors/objects/view_places.h"
#include "client/client_actor.h"
#include "client/security.h"
#include "client/settings.h"
#include "client/voters_observer.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/library_log.h"
#include "runtime/logging.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kCloseTimeoutUs = 300'000;
constexpr uint64_t kAfterworkTimeoutUs = 2'000'000;
constexpr uint64_t kSilenceUs = 2'000'000;
constexpr uint64_t kAdviceTimeoutUs = 1'000'000;
constexpr uint64_t kCommitsPerOperation = 5;  // A session, a placement, a chunk, the change, and one repetition.
constexpr uint32_t kEntriesPerPage = 5'000;

pb::At at_path(std::string_view path) {
    pb::At at;
    at.set_path(std::string(path));
    return at;
}

// Replaces the ClientActor when the options are unusable, so that no request can reach the network.
class FailingActor final : public Actor {
 public:
    explicit FailingActor(ClientStatus status) : status_(std::move(status)) {}

    void receive(Message message, Context& context) override {
        context.reply(reply_to(message), request_failed(status_.code, status_.message));
    }

 private:
    const ClientStatus status_;
};

}  // namespace

struct Client::Inside {
    Logger logger;
    LibraryLog library_log{logger};
    MetricsRegistry metrics;
    EventRuntime runtime{{.node_id = "client", .may_be_stopped = true}, logger, metrics};
    const ClientActor* actor = nullptr;  // The runtime's.
    bool told_silence = false;
    bool has_view = false;
    uint64_t extension_us = 0;  // The part of options_.timeout_us that slow disks have added.
};

Client::Client(ClientOptions options) : options_(std::move(options)), inside_(std::make_unique<Inside>()) {
    EventRuntime& runtime = inside_->runtime;
    TransportOptions transport = TransportOptions::of_client(pb::Hello::CLIENT);
    transport.equal_servers = options_.servers;
    if (const ClientStatus status = configure_security(options_, &transport); !status.ok()) {
        runtime.dispatcher().add_actor(
            {LocalAddress{pb::ACTOR_CLIENT}, [status] { return std::make_unique<FailingActor>(status); }});
        return;
    }
    runtime.dispatcher().add_actor({LocalAddress{pb::ACTOR_CLIENT}, [this] {
                                        auto actor = std::make_unique<ClientActor>();
                                        inside_->actor = actor.get();
                                        return actor;
                                    }});
    runtime.own_port(LocalAddress{pb::PORT_TRANSPORT},
                     std::make_unique<Transport>(runtime.base(), runtime.dispatcher(), std::move(transport)));
    inside_->has_view = options_.add_view != nullptr;
    if (inside_->has_view) options_.add_view(runtime, options_.timeout_us);
    pb::StartClient start;
    for (const std::string& server : options_.servers) start.add_servers(server);
    start.set_uid(geteuid());
    start.set_gid(getegid());
    start.set_chunk_bytes_max(options_.chunk_bytes_max);
    start.set_attempt_timeout_ms(options_.attempt_timeout_ms);
    start.set_retry_min_ms(options_.retry_min_ms);
    start.set_retry_max_ms(options_.retry_max_ms);
    start.set_read_any_node(options_.read_any_node);
    start.set_hedges_reads(true);
    start.set_group(options_.group);
    start.set_detects_level_0(options_.group == 0);
    runtime.dispatcher().send(Address(pb::ACTOR_CLIENT), message_of(std::move(start)));
}

Client::~Client() {
    const bool afterwork = inside_->actor != nullptr && inside_->actor->has_afterwork();
    call(message_of(pb::Drain()), afterwork ? kAfterworkTimeoutUs : kCloseTimeoutUs);
    if (voters_observer() != nullptr && inside_->actor != nullptr && options_.group == 0)
        voters_observer()(options_.servers, inside_->actor->finder().voters());
}

void Client::submit(Message request, std::function<void(Message)> done, uint64_t timeout_us) {
    if (options_.changes_service_storage && request->has_mutation()) {
        request->mutable_mutation()->set_storage_access(pb::STORAGE_ACCESS_FORCED);
    }
    const bool is_for_view = inside_->has_view && place_in_view(request.envelope());
    inside_->runtime.dispatcher().ask({pb::ACTOR_CLIENT, is_for_view ? kViewAddress.instance : 0}, std::move(request),
                                      timeout_us == 0 ? options_.timeout_us : timeout_us, std::move(done));
}

bool Client::run_until(const std::function<bool()>& done, uint64_t timeout_us) {
    return inside_->runtime.run_until(done, timeout_us);
}

// A deadline cannot move, so a client that begins with a write first asks for the cluster's advice.
uint64_t Client::default_timeout_us(const Message& request) {
    const bool is_write = request->has_mutation() || request->has_client_write();
    if (options_.waits_for_slow_disks && options_.group == 0 && is_write && inside_->actor != nullptr &&
        !inside_->actor->finder().heard_anybody()) {
        pb::Query query;
        query.mutable_stat_file_system();
        call(message_of(std::move(query)), kAdviceTimeoutUs);
    }
    return options_.timeout_us;
}

Message Client::call(Message request, uint64_t timeout_us) {
    if (timeout_us == 0) timeout_us = default_timeout_us(request);
    const auto answer = std::make_shared<std::optional<Message>>();
    submit(
        std::move(request), [answer](Message reply) { *answer = std::move(reply); }, timeout_us);
    const auto answered = [&answer] { return answer->has_value(); };
    const bool patient = options_.on_silence && timeout_us > kSilenceUs;
    if (patient && !run_until(answered, kSilenceUs)) tell_silence(timeout_us);
    // The request ends by itself; the second is only for a loop that hangs.
    run_until(answered, timeout_us + 1'000'000);
    if (options_.waits_for_slow_disks && options_.group == 0 && inside_->actor != nullptr) {
        options_.timeout_us -= inside_->extension_us;
        inside_->extension_us = kCommitsPerOperation * inside_->actor->advised_allowance_us();
        options_.timeout_us += inside_->extension_us;  // The clients of tables inherit it.
    }
    if (answer->has_value()) return std::move(**answer);
    return request_failed(pb::STATUS_INTERNAL, inside_->runtime.dispatcher().stop_reason().value_or(
                                                   "internal client error: the request was not completed"));
}

void Client::tell_silence(uint64_t timeout_us) {
    if (inside_->actor == nullptr) return;
    const LeaderFinder& finder = inside_->actor->finder();
    if (finder.heard_anybody() || std::exchange(inside_->told_silence, true)) return;
    std::string servers;
    for (const std::string& server : options_.servers) str_append(&servers, servers.empty() ? "" : ", ", server);
    const std::string& why = finder.last_failure();
    options_.on_silence(str_cat("no response yet from ", servers, why.empty() ? "" : str_cat(" (", why, ")"),
                                "; retrying for up to ", timeout_us / 1'000'000, " s (--timeout)"));
}

Result<pb::MutationResult> Client::mutate_fully(pb::Mutation mutation, uint64_t timeout_us) {
    Message reply = call(message_of(std::move(mutation)), timeout_us);
    const ClientStatus status(status_of_reply(reply));
    if (!status.ok()) return status;
    return std::move(*reply->mutable_mutation_result());
}

Result<pb::Attributes> Client::mutate(pb::Mutation mutation) {
    const Result<pb::MutationResult> result = mutate_fully(std::move(mutation));
    if (!result.ok()) return result.status();
    return result->attributes();
}

Result<pb::QueryResult> Client::query(pb::Query query, uint64_t timeout_us) {
    Message reply = call(message_of(std::move(query)), timeout_us);
    const ClientStatus status(status_of_reply(reply));
    if (!status.ok()) return status;
    return std::move(*reply->mutable_query_result());
}

Result<pb::Attributes> Client::make_directory(std::string_view path, bool parents, uint32_t mode) {
    pb::Mutation mutation;
    *mutation.mutable_make_directory()->mutable_at() = at_path(path);
    mutation.mutable_make_directory()->set_parents(parents);
    mutation.mutable_make_directory()->set_mode(mode);
    return mutate(std::move(mutation));
}

Result<pb::Attributes> Client::create_file(std::string_view path, bool exclusive, uint32_t mode) {
    pb::Mutation mutation;
    *mutation.mutable_create_file()->mutable_at() = at_path(path);
    mutation.mutable_create_file()->set_exclusive(exclusive);
    mutation.mutable_create_file()->set_mode(mode);
    return mutate(std::move(mutation));
}

ClientStatus Client::remove_file(std::string_view path, uint64_t keep_us) {
    pb::Mutation mutation;
    mutation.mutable_remove_file()->set_keep_us(keep_us);
    *mutation.mutable_remove_file()->mutable_at() = at_path(path);
    return mutate(std::move(mutation)).status();
}

ClientStatus Client::remove_directory(std::string_view path) {
    pb::Mutation mutation;
    *mutation.mutable_remove_directory()->mutable_at() = at_path(path);
    return mutate(std::move(mutation)).status();
}

ClientStatus Client::rename(std::string_view from, std::string_view to, bool no_replace) {
    pb::Mutation mutation;
    *mutation.mutable_rename()->mutable_from() = at_path(from);
    *mutation.mutable_rename()->mutable_to() = at_path(to);
    mutation.mutable_rename()->set_no_replace(no_replace);
    return mutate(std::move(mutation)).status();
}

Result<pb::Attributes> Client::set_attributes(pb::SetAttributes attributes) {
    pb::Mutation mutation;
    *mutation.mutable_set_attributes() = std::move(attributes);
    return mutate(std::move(mutation));
}

Result<pb::Attributes> Client::truncate(std::string_view path, uint64_t size) {
    pb::SetAttributes attributes;
    *attributes.mutable_at() = at_path(path);
    attributes.set_size(size);
    return set_attributes(std::move(attributes));
}

Result<pb::Attributes> Client::stat(std::string_view path, bool follow) {
    pb::Query request;
    *request.mutable_stat()->mutable_at() = at_path(path);
    request.mutable_stat()->mutable_at()->set_no_follow(!follow);
    Result<pb::QueryResult> result = query(std::move(request));
    if (!result.ok()) return result.status();
    return result->attributes();
}

Result<std::vector<pb::DirectoryEntry>> Client::list(std::string_view path) {
    std::vector<pb::DirectoryEntry> entries;
    while (true) {
        pb::Query request;
        *request.mutable_list_directory()->mutable_at() = at_path(path);
        request.mutable_list_directory()->set_limit(kEntriesPerPage);
        if (!entries.empty()) request.mutable_list_directory()->set_after(entries.back().name());
        Result<pb::QueryResult> result = query(std::move(request));
        if (!result.ok()) return result.status();
        for (const pb::DirectoryEntry& entry : result->entries()) entries.push_back(entry);
        if (!result->more() || result->entries_size() == 0) break;
    }
    std::ranges::sort(entries, {}, &pb::DirectoryEntry::name);  // Those of a bucket come in the order of keys.
    return entries;
}

ClientStatus Client::link_file(std::string_view from, std::string_view to) {
    pb::Mutation mutation;
    *mutation.mutable_link_file()->mutable_from() = at_path(from);
    *mutation.mutable_link_file()->mutable_to() = at_path(to);
    return mutate(std::move(mutation)).status();
}

ClientStatus Client::make_symbolic_link(std::string_view target, std::string_view path) {
    pb::Mutation mutation;
    *mutation.mutable_make_node()->mutable_at() = at_path(path);
    mutation.mutable_make_node()->set_type(pb::FILE_TYPE_SYMBOLIC_LINK);
    mutation.mutable_make_node()->set_mode(0777);
    mutation.mutable_make_node()->set_target(std::string(target));
    return mutate(std::move(mutation)).status();
}

ClientStatus Client::remove_tree(std::string_view path, uint64_t keep_us) {
    pb::Mutation mutation;
    *mutation.mutable_remove_tree()->mutable_at() = at_path(path);
    mutation.mutable_remove_tree()->set_keep_us(keep_us);
    return mutate(std::move(mutation)).status();
}

ClientStatus Client::copy_tree(std::string_view from, std::string_view to) {
    pb::Mutation mutation;
    *mutation.mutable_copy_tree()->mutable_from() = at_path(from);
    *mutation.mutable_copy_tree()->mutable_to() = at_path(to);
    return mutate(std::move(mutation)).status();
}

ClientStatus Client::snapshot_directory(std::string_view path, std::string_view name) {
    pb::Mutation mutation;
    *mutation.mutable_snapshot_directory()->mutable_at() = at_path(path);
    mutation.mutable_snapshot_directory()->set_name(std::string(name));
    return mutate(std::move(mutation)).status();
}

Result<std::string> Client::read_link(std::string_view path) {
    pb::Query request;
    *request.mutable_read_link()->mutable_at() = at_path(path);
    Result<pb::QueryResult> result = query(std::move(request));
    if (!result.ok()) return result.status();
    return result->value();
}

Result<std::vector<std::string>> Client::extended_attributes(std::string_view path) {
    pb::Query request;
    *request.mutable_list_extended_attributes()->mutable_at() = at_path(path);
    Result<pb::QueryResult> result = query(std::move(request));
    if (!result.ok()) return result.status();
    return std::vector<std::string>(result->names().begin(), result->names().end());
}

Result<std::string> Client::extended_attribute(std::string_view path, std::string_view name) {
    pb::Query request;
    *request.mutable_get_extended_attribute()->mutable_at() = at_path(path);
    request.mutable_get_extended_attribute()->set_name(std::string(name));
    Result<pb::QueryResult> result = query(std::move(request));
    if (!result.ok()) return result.status();
    return result->value();
}

ClientStatus Client::set_extended_attribute(std::string_view path, std::string_view name,
                                            std::optional<std::string> value) {
    pb::Mutation mutation;
    pb::SetExtendedAttribute& set = *mutation.mutable_set_extended_attribute();
    *set.mutable_at() = at_path(path);
    set.set_name(std::string(name));
    if (value) set.set_value(std::move(*value));
    return mutate(std::move(mutation)).status();
}

Result<pb::QueryResult> Client::stat_file_system() {
    pb::Query request;
    request.mutable_stat_file_system();
    return query(std::move(request));
}

Result<std::vector<pb::Quota>> Client::quotas(std::string_view path) {
    pb::Query request;
    *request.mutable_stat_file_system()->mutable_at() = at_path(path);
    const Result<pb::QueryResult> result = query(std::move(request));
    if (!result.ok()) return result.status();
    return std::vector<pb::Quota>(result->quotas().begin(), result->quotas().end());
}

Result<uint32_t> Client::copies_at(std::string_view path) {
    pb::Query request;
    *request.mutable_copies_at()->mutable_at() = at_path(path);
    const Result<pb::QueryResult> result = query(std::move(request));
    if (!result.ok()) return result.status();
    return result->copies();
}

Result<Payload> Client::read(std::string_view path, uint64_t offset, uint64_t length) {
    pb::ClientRead read;
    *read.mutable_at() = at_path(path);
    read.set_offset(offset);
    read.set_length(length);
    Message reply = call(message_of(std::move(read)));
    const ClientStatus status(status_of_reply(reply));
    if (!status.ok()) return status;
    return std::move(reply.payload);
}

Result<pb::ClientWriteReply> Client::write_bytes(pb::ClientWrite write, Payload bytes) {
    Message reply = call(message_of(std::move(write), std::move(bytes)));
    const ClientStatus status(status_of_reply(reply));
    if (!status.ok()) return status;
    return std::move(*reply->mutable_client_write_reply());
}

Result<pb::ClientWriteReply> Client::write(std::string_view path, uint64_t offset, Payload bytes,
                                           pb::Acknowledge acknowledge) {
    pb::ClientWrite write;
    *write.mutable_at() = at_path(path);
    write.set_offset(offset);
    write.set_acknowledge(acknowledge);
    return write_bytes(std::move(write), std::move(bytes));
}

Result<pb::ClientWriteReply> Client::append(std::string_view path, Payload bytes, pb::Acknowledge acknowledge) {
    pb::ClientWrite write;
    *write.mutable_at() = at_path(path);
    write.set_append(true);
    write.set_acknowledge(acknowledge);
    return write_bytes(std::move(write), std::move(bytes));
}

Result<pb::ClusterStatus> Client::cluster_status(uint64_t timeout_us) {
    Message reply = call(message_of(pb::ClusterStatusRequest()), timeout_us);
    const ClientStatus status(status_of_reply(reply));
    if (!status.ok()) return status;
    return std::move(*reply->mutable_cluster_status());
}

std::vector<std::string> split_servers(std::string_view text) {
    std::vector<std::string> servers;
    while (!text.empty()) {
        const size_t comma = text.find(',');
        const std::string_view part = text.substr(0, comma);
        if (!part.empty()) servers.emplace_back(part);
        text.remove_prefix(comma == std::string_view::npos ? text.size() : comma + 1);
    }
    return servers;
}

}  // namespace sandstore
