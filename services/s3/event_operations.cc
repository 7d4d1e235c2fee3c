// Bucket notifications, MinIO's listening for them, and the administration of webhooks and replication.
#include "services/feed/jobs/events.h"
#include "services/feed/jobs/known_target.h"
#include "services/feed/jobs/notifications.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/service.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/cluster_header.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/setting_condition.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kPingDefaultS = 10, kPingMaxS = 60;
constexpr size_t kListableDirectoriesMax = 1024;

feed::Service& feeds_of(const Call& call) {
    if (!call.options.feed) fail(kNotImplemented, "Notifications and replication need a node with --s3-listen.");
    return *call.options.feed;
}

feed::EventFilter listening_filter(const Request& request) {
    std::vector<std::string> events{std::string(request.parameter("events"))};
    for (const auto& [name, value] : request.repeated_parameters) {
        if (name == "events") events.push_back(value);
    }
    std::ranges::for_each(events, feed::check_event_name);
    return {std::move(events), request.parameter("prefix"), request.parameter("suffix")};
}

// Whether a listing would show the file to the caller. A directory that is gone counts only if it was `listable`. The
// record loses its ETag and metadata unless the caller may read that very content.
Task<bool> conceal_file(Call& call, std::set<std::string>* listable, pb::JournalRecord* record) {
    const FileCaller caller = call.file_caller(false);
    if (!caller || caller->unchecked()) co_return true;
    const std::string& key = record->key();
    const std::string directory = key.substr(0, key.rfind('/', key.size() - 2) + 1);
    ObjectStore::List listing;
    listing.set_prefix(directory);
    listing.set_delimiter("/");
    listing.set_limit(1);
    bool is_listed = false, is_readable = false;
    try {
        const pb::ObjectsRead listed = co_await call.store.list(call.bucket, "", listing);
        is_listed = directory.empty() || !listed.entries().empty() || listable->contains(directory);
        const pb::ObjectsRead found =
            co_await call.store.get(*call.bucket, key, kCurrentVersion, false, nullptr, caller);
        is_readable = found.has_object() && etag_of(found.object()) == record->etag();
    } catch (const Error& error) {
        if (error.code != kAccessDenied) throw;
    }
    if (listable->size() == kListableDirectoriesMax) listable->erase(listable->begin());
    is_listed ? static_cast<void>(listable->insert(directory)) : static_cast<void>(listable->erase(directory));
    if (!is_readable) record->clear_etag();
    co_return is_listed;
}

}  // namespace

Task<> get_bucket_notification(Call& call) {
    std::string xml = co_await feed::get_notifications(feeds_of(call).site(), call.bucket);
    call.add_header("ETag", setting_etag(xml));
    co_await call.answer_document(std::move(xml));
}

Task<> put_bucket_notification(Call& call) {
    std::string xml = co_await call.read_document();
    const auto check = [&call](std::string_view before) { check_setting_condition(call.request, before); };
    co_await feed::put_notifications(feeds_of(call).site(), call.bucket, std::move(xml), check);
    co_await call.answer(kOk);
}

Task<> listen_for_events(Call& call) {
    Router& router = call.store.router();
    const uint64_t ping_us = std::max(1U, call.request.count("ping", kPingDefaultS, kPingMaxS)) * kSecondUs;
    if (call.bucket->is_directory()) call.file_caller(false);  // It throws without an export.
    co_await feeds_of(call).site().demand_level();
    feed::Listener listener(feeds_of(call).watches(), call.bucket, listening_filter(call.request));
    co_await listener.start();
    co_await call.begin_event_stream();
    std::set<std::string> listable;
    for (Deadline ping(router, ping_us);;) {
        std::vector<pb::JournalRecord> records =
            co_await listener.next(Deadline(router, std::min(ping.left_us(), kSecondUs)));
        call.exchange.demand_client();
        std::string lines;
        for (pb::JournalRecord& record : records) {
            bool is_visible = true;
            if (call.bucket->is_directory()) is_visible = co_await conceal_file(call, &listable, &record);
            Json::Value line;
            line["Records"].append(feed::event_json(record, call.bucket->settings, call.options.region));
            line["Records"][0]["s3"]["object"]["key"] = record.key();  // MinIO encodes it only for webhooks.
            if (is_visible) lines += json_line(line) + "\n";
        }
        if (lines.empty() && !ping.has_passed()) continue;
        if (lines.empty()) lines = "{\"Records\":null}\n";
        co_await call.store.buckets().renew(call.bucket);
        co_await call.confirm_rights();
        co_await call.exchange.send_streamed(lines, false);
        ping = Deadline(router, ping_us);
    }
}

Task<> administer_feeds(Call& call) {
    const std::string document = co_await call.read_document();
    std::string error;
    std::optional<Json::Value> request = parse_json(document, &error);
    if (!request) fail(kInvalidArgument, "The body is not JSON: " + error);
    co_await call.confirm_rights();
    const Json::Value response = co_await feeds_of(call).administer(std::move(*request));
    co_await call.answer_document(json_line(response) + "\n", "application/json");
}

Task<> name_replication_places(Call& call) {
    if (!call.options.feed || !call.request.headers.contains(feed::kPlacesHeader)) co_return;
    const std::string prefix(call.request.parameter("prefix"));
    const ServiceHeaders headers =
        co_await feed::places_of(call.options.feed->site(), call.bucket, prefix, call.request.headers);
    for (const auto& [name, value] : headers) call.add_header(name, value);
    pb::ObjectEntry any_replica;
    any_replica.set_key(prefix + "*");
    if (!call.may_show(kReplicateAction, any_replica)) call.add_header(kLineageHeader, kLineageDenied);
    if (call.user().empty() || !call.request.headers.contains(kEndpointsHeader)) co_return;
    const pb::ClusterStatus status = co_await call.store.router().status(false);
    call.add_header(kEndpointsHeader, feed::endpoints_in(status));
}

Task<> demand_removable(Call& call) {
    feed::Site site(call.store, {});  // The console also deletes buckets on nodes that run no jobs.
    co_await feed::demand_no_deleting_rule(site, call.bucket);
}

}  // namespace sandstore::s3
