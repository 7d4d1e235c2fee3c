#include "services/feed/jobs/pair_peer.h"

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <utility>

#include "runtime/features/replication.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/objects/bucket_import.h"
#include "services/s3/protocol/pair_headers.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

Task<std::string> ask_peer(RemoteBucket& peer, std::string action, Fields query) {
    query["versions"] = "";
    const RemoteRequest request{"GET", std::nullopt, std::move(query), {{s3::kPairHeader, action}}};
    ServiceResponse response = co_await peer.call(request);
    if (value_in(response.headers, s3::kPairHeader) != action)
        throw std::runtime_error(
            "two-way replication needs a Sandstore cluster of this release or later at both sites");
    co_return std::move(response.body);
}

Task<> describe_own_rule(Site& site, bool starts_scan, PeerReport* report) {
    const Document definition = co_await site.get(str_cat(kDefinitionRows, kReplication, "/", report->rule));
    const Document lease = co_await site.get(str_cat(kLeaseRows, kReplication, "/", report->rule));
    const auto rule = read_state<ReplicationRule>(definition.json);
    const RuleProgress progress = progress_in(lease, rule);
    const Json::Value status = job_status(kReplication, report->rule, definition, lease);
    report->state = status["state"].asString();
    report->generation = rule.generation;
    report->partner = latest_known_target(rule, progress).cluster;
    report->finished_scan = progress.finished_request.value_or(0);
    str_append(&report->life, "-", progress.pair.restart);
    if (!starts_scan) co_return;
    Document row = co_await site.get(request_row_of(report->rule, rule));
    auto requests = read_state<RuleRequests>(row.json);
    report->requested_scan = requests.scan = std::max(requests.scan, report->finished_scan) + 1;
    write_state(requests, &row.json);
    co_await site.put(request_row_of(report->rule, rule), row);
}

Task<PeerReport> describe_own_site(Site& site, s3::BucketPointer bucket, bool starts_scan) {
    const pb::Bucket& settings = bucket->settings;
    PeerReport report;
    report.cluster = site.cluster();
    report.obstacle = obstacle_to_pairing(settings);
    const bool has_level = co_await site.store.directories().has_level(feature::kPairedBuckets);
    if (!has_level) {
        report.obstacle = str_cat("its cluster is below feature level ", feature::kPairedBuckets,
                                  ". Upgrade all nodes, and run `sandstore cluster raise-features`");
    }
    report.pair = settings.versioning() == pb::VERSIONING_ENABLED ? settings.pairing().id() : 0;
    report.first_site = settings.pairing().first_site();
    report.life = str_cat(settings.pairing().site());
    const ServiceHeaders places = co_await places_of(site, bucket, "", ServiceHeaders(), false);
    report.places = places.at(kPlacesHeader);
    report.rule = co_await two_way_rule_of(site, settings.id());
    if (!report.rule.empty()) co_await describe_own_rule(site, starts_scan, &report);
    co_return report;
}

}  // namespace

Task<PeerReport> describe_peer(RemoteBucket& peer, bool asks_for_scan) {
    const Fields query{{"max-keys", "1"}};
    const std::string body = co_await ask_peer(peer, asks_for_scan ? "scan" : "describe", query);
    std::string error;
    const std::optional<Json::Value> json = parse_json(body, &error);
    try {
        if (json && json->isObject()) co_return read_state<PeerReport>(*json);
    } catch (const Json::Exception& wrong_type) {
        error = wrong_type.what();
    }
    throw std::runtime_error("the other site's description is invalid: " + error);
}

Task<pb::ObjectsRead> list_peer(RemoteBucket& peer, std::string prefix, std::string from_row, uint32_t limit) {
    const Fields query{{"prefix", prefix}, {"key-marker", to_hex(from_row)}, {"max-keys", str_cat(limit)}};
    const std::string body = co_await ask_peer(peer, "list", query);
    pb::ObjectsRead page;
    if (!page.ParseFromString(body) || (!page.next().empty() && (page.entries().empty() || page.next() <= from_row)))
        throw std::runtime_error("the other site's listing is invalid");
    co_return page;
}

Task<std::string> serve_peer(Site& site, s3::BucketPointer bucket, std::string action, Fields query) {
    require(s3::is_among("describe scan list", action), str_cat("unknown value of ", s3::kPairHeader));
    if (action == "list") {
        const std::optional<std::string> from = from_hex(query["key-marker"]);
        require(from.has_value() && !bucket->is_directory(), "this listing needs a row in hex, and no directory");
        const auto limit = static_cast<uint32_t>(s3::number_argument("max-keys", query["max-keys"], 1, kPairListedMax));
        const pb::ObjectsRead page = co_await list_histories(site, bucket, query["prefix"], from.value_or(""), limit);
        co_return page.SerializeAsString();
    }
    const PeerReport report = co_await describe_own_site(site, bucket, action == "scan");
    Json::Value json;
    write_state(report, &json);
    co_return json_line(json);
}

Task<pb::ObjectsRead> list_histories(Site& site, s3::BucketPointer bucket, std::string prefix, std::string from_row,
                                     uint32_t limit) {
    s3::ObjectStore::List listing;
    listing.set_kind(s3::ObjectStore::List::VERSIONS);
    listing.set_prefix(std::move(prefix));
    listing.set_limit(limit);
    listing.set_with_tags(true);
    listing.set_with_history(true);
    return site.store.list(std::move(bucket), std::move(from_row), std::move(listing));
}

Task<std::string> two_way_rule_of(Site& site, std::string bucket_id) {
    const Documents rules = co_await site.list(str_cat(kDefinitionRows, kReplication, "/"));
    for (const auto& [name, definition] : rules) {
        const auto rule = read_state<ReplicationRule>(definition.json);
        if (rule.is_two_way && rule.bucket_id == bucket_id) co_return name;
    }
    co_return "";
}

std::string obstacle_to_pairing(const pb::Bucket& bucket) {
    if (bucket.has_directory()) return "it is a directory, which keeps no versions";
    if (bucket.object_lock()) return "it has object lock, which cannot hold across sites";
    return s3::is_closed(bucket) ? "it is being imported" : "";
}

}  // namespace sandstore::feed
