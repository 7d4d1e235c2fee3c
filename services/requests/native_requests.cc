#include "services/requests/native_requests.h"

#include <algorithm>

#include "actors/root/grant_conflicts.h"
#include "runtime/text.h"
#include "services/access/audit_subject.h"
#include "services/http/traced_caller.h"

namespace sandstore::requests {
namespace {

constexpr size_t kOpenNativeRequestsMax = 65'536;  // Further ones get no record.
constexpr size_t kSpareNativeRequestsMax = 256;
constexpr size_t kNativePathBytesMax = 2048;
constexpr uint64_t kNativeExpiryCheckUs = 1'000'000, kNativeWaitMaxUs = 600'000'000;

std::shared_ptr<const Guest> guest_at(const Inbound& client) {
    const auto guest = std::make_shared<Guest>(client.remote(), client.secure());
    guest->access_key = client.hello().access_key();
    if (client.identity().nodes.empty()) guest->certified = client.identity().name;
    guest->certified_from_s = client.identity().valid_from_s;
    return guest;
}

// Reflection costs a percent of the cheapest requests.
const pb::At& place_in(const pb::Envelope& request, const google::protobuf::FieldDescriptor* operation,
                       const google::protobuf::FieldDescriptor* place) {
    const pb::Query& query = request.query();
    if (query.has_stat()) return query.stat().at();
    if (query.has_list_directory()) return query.list_directory().at();
    if (query.has_read_extents()) return query.read_extents().at();
    if (query.has_get_extended_attribute()) return query.get_extended_attribute().at();
    const google::protobuf::Message* part = &query;
    if (request.has_mutation()) part = &request.mutation();
    for (const auto* field : {operation, place}) part = &part->GetReflection()->GetMessage(*part, field);
    return static_cast<const pb::At&>(*part);
}

// Appends the row keys of a request on a table, as far as they fit. Returns false for any other request.
bool append_rows(const pb::Envelope& request, std::string* path) {
    if (request.query().has_read_rows()) {
        path->append(request.query().read_rows().range().from(), 0, kNativePathBytesMax);
        return true;
    }
    for (const pb::ChangeRows::Change& change : request.mutation().change_rows().changes()) {
        if (path->size() >= kNativePathBytesMax) break;
        if (!path->empty()) path->append(", ");
        path->append(change.has_put() ? change.put().key() : change.remove().from(), 0, kNativePathBytesMax);
    }
    return !request.mutation().change_rows().changes().empty();
}

}  // namespace

NativeRequests::NativeRequests(Transport& transport, Dispatcher& dispatcher, const Gatekeeper* keeper,
                               RequestSink& sink, DelayedCalls::Sleep sleep)
    : transport_(transport), dispatcher_(dispatcher), keeper_(keeper), sink_(sink), sleep_(std::move(sleep)) {
    for (const auto* type : {pb::Query::descriptor(), pb::Mutation::descriptor()}) {
        std::vector<Shape>& shapes = shapes_[type == pb::Mutation::descriptor() ? 1 : 0];
        const auto* operations = type->FindOneofByName("operation");
        for (int i = 0; i < operations->field_count(); ++i) {
            Shape shape{operations->field(i)->name(), operations->field(i)};
            for (int places = 0, j = 0; j < shape.operation->message_type()->field_count(); ++j) {
                const auto* field = shape.operation->message_type()->field(j);
                if (field->message_type() == pb::At::descriptor() && !field->is_repeated())
                    shape.place = ++places == 1 ? field : nullptr;
            }
            shapes.resize(std::max<size_t>(shapes.size(), shape.operation->number() + 1));
            shapes[shape.operation->number()] = shape;
        }
    }
    transport_.set_observer(this);
}

void NativeRequests::on_refused(const Inbound& client, const pb::Status& why) {
    Open open;
    open.client = guest_at(client);
    open.operation = "connect";
    open.started_us = dispatcher_.now_us();
    record(client.number(), open, why, 0, open.started_us);
}

void NativeRequests::on_request(const Inbound& client, const Message& request) {
    if (request->request_id() == 0 || open_.size() >= kOpenNativeRequestsMax) return;
    const Key key(client.number(), request->request_id());
    OpenMap::iterator at;
    if (spare_.empty()) {
        at = open_.try_emplace(key).first;
    } else {
        spare_.back().key() = key;
        at = open_.insert(std::move(spare_.back())).position;
        spare_.pop_back();
    }
    Open& open = at->second;
    std::shared_ptr<const Guest>& guest = clients_[key.first];
    if (!guest) guest = guest_at(client);
    open.client = guest;
    open.started_us = dispatcher_.now_us();
    open.deadline_us = request->deadline_us() != 0 ? request->deadline_us() : open.started_us + kNativeWaitMaxUs;
    open.received_bytes = request.payload.size();
    open.is_node_probe = request->has_cluster_status_request() && !client.identity().nodes.empty();
    describe(request.envelope(), &open);
    if (expiry_ && !expiry_->is_done()) return;
    const WorkClassScope background({});
    expiry_.emplace(expire_overdue());
}

// The frequent requests are only noted here, and put into words if they get a record.
void NativeRequests::describe(const pb::Envelope& request, Open* open) {
    open->lead = {};
    open->path.clear();
    open->is_open_ended = false;
    open->use = TimeUse::kMetadata;
    const bool is_mutation = request.has_mutation();
    const pb::Query& query = request.query();
    const int number = is_mutation ? int{request.mutation().operation_case()} : int{query.operation_case()};
    if (number != 0) {
        const Shape& shape = shapes_[is_mutation ? 1 : 0][number];
        open->operation = shape.name;
        open->is_open_ended = query.has_watch_changes() || query.has_watch_rows() || query.read_keyspace().has_events();
        if (shape.place != nullptr) {
            const pb::At& place = place_in(request, shape.operation, shape.place);
            if (place.inode() != 0) open->lead = "inode ";
            open->number = place.inode();
            open->path.append(place.path(), 0, kNativePathBytesMax);
            return;
        }
        if (append_rows(request, &open->path)) {
            open->lead = "group ";
            open->number = request.to_instance();
            return;
        }
    } else if (request.has_chunk_get() || request.has_chunk_put()) {
        open->use = TimeUse::kChunks;
        open->operation = request.has_chunk_get() ? "chunk_get" : "chunk_put";
        open->lead = "chunk ";
        open->number = (request.has_chunk_get() ? request.chunk_get().id() : request.chunk_put().place().id()).number();
        return;
    } else {
        if (request.has_shard_call()) open->use = TimeUse::kSearch;
        open->operation = request.to_actor() == pb::ACTOR_REQUESTS ? "list_requests" : body_name(request);
    }
    open->path = request.has_access_call() ? str_cat(request.access_call().method(), " ", request.access_call().path())
                                           : audit_subject_of(request);
    open->path.resize(std::min(open->path.size(), kNativePathBytesMax));
}

void NativeRequests::on_reply(uint64_t connection, const Message& reply) {
    OpenMap::node_type ended = open_.extract({connection, reply->reply_to()});
    if (ended.empty()) return;
    const Open& open = ended.mapped();
    const uint64_t now_us = dispatcher_.now_us();
    const pb::Status& outcome = outcome_of_reply(reply.envelope());
    const uint32_t access_code = reply->has_access_reply() ? reply->access_reply().code() : 0;
    if (access_code >= 400) {
        const pb::StatusCode code = access_code == 403   ? pb::STATUS_EACCES
                                    : access_code == 404 ? pb::STATUS_ENOENT
                                    : access_code < 500  ? pb::STATUS_EINVAL
                                                         : pb::STATUS_UNAVAILABLE;
        record(reply->reply_to(), open, make_status(code, reply->access_reply().json()), 0, now_us);
    } else if (sink_.wants_all(now_us) || now_us - open.started_us >= kSlowRequestUs ||
               keeps_outcome(outcome.code(), now_us)) {
        record(reply->reply_to(), open, outcome, reply.payload.size(), now_us);
    } else {
        sink_.skip();
    }
    if (spare_.size() < kSpareNativeRequestsMax) spare_.push_back(std::move(ended));
}

// A search path makes a mount look up missing names by the thousand, and their records would cost more than they do.
bool NativeRequests::keeps_outcome(pb::StatusCode code, uint64_t now_us) {
    constexpr uint64_t kMissesPerSecondMax = 20, kSecondUs = 1'000'000;
    if (code != pb::STATUS_ENOENT)
        return code != pb::STATUS_OK && code != pb::STATUS_NOT_LEADER && code != pb::STATUS_ENODATA;
    if (std::exchange(miss_second_, now_us / kSecondUs) != now_us / kSecondUs) misses_ = 0;
    return ++misses_ <= kMissesPerSecondMax;
}

void NativeRequests::record(uint64_t id, const Open& open, const pb::Status& outcome, uint64_t sent_bytes,
                            uint64_t now_us) {
    RequestRecord record;
    record.api = "native";
    record.id = str_cat(id);
    record.operation = open.operation;
    const char* separator = open.path.empty() ? "" : open.lead == "inode " ? "/" : " ";
    record.path = open.lead.empty() ? open.path : str_cat(open.lead, open.number, separator, open.path);
    describe_caller(keeper_, *open.client, &record);
    const bool has_run_out = open.is_open_ended && outcome.code() == pb::STATUS_DEADLINE_EXCEEDED;
    if (outcome.code() != pb::STATUS_OK && !has_run_out) {
        const std::string& name = pb::StatusCode_Name(outcome.code());
        record.error = std::string_view(name).substr(name.find('_') + 1);
        record.message = outcome.message();
    }
    record.received_bytes = open.received_bytes;
    record.sent_bytes = sent_bytes;
    record.duration_us = record.time_us[static_cast<size_t>(open.use)] = now_us - open.started_us;
    record.is_open_ended = open.is_open_ended;
    // The client library repeats a request that has met another client's delegation, and its user sees nothing.
    record.is_internal =
        outcome.message() == kGrantConflict || (open.is_node_probe && outcome.code() != pb::STATUS_EACCES);
    // Lookups of missing names are too many to be worth a path.
    const bool wants_path = record.is_slow() || (record.has_failed() && outcome.code() != pb::STATUS_ENOENT);
    wants_path && !record.is_internal ? paths_.add(std::move(record)) : sink_.add(std::move(record));
}

// An actor may drop a request whose deadline has passed.
Task<> NativeRequests::expire_overdue() {
    const pb::Status timeout = make_status(pb::STATUS_DEADLINE_EXCEEDED, "no response before the client's deadline");
    while (!open_.empty()) {
        co_await sleep_(kNativeExpiryCheckUs);
        const uint64_t now_us = dispatcher_.now_us();
        std::erase_if(open_, [&](const auto& entry) {
            const Open& open = entry.second;
            if (now_us < open.deadline_us + kNativeExpiryCheckUs) return false;
            record(entry.first.second, open, timeout, 0, std::max(open.started_us, open.deadline_us));
            return true;
        });
    }
}

}  // namespace sandstore::requests
