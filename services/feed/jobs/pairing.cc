#include "services/feed/jobs/pairing.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "runtime/features/replication.h"
#include "runtime/hex.h"
#include "runtime/node_addresses.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/conflict_log.h"
#include "services/feed/jobs/known_target.h"
#include "services/feed/jobs/pair_peer.h"
#include "services/feed/jobs/remote_bucket.h"
#include "services/s3/protocol/settings.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::feed {
namespace {

uint64_t draw_pair_number(Site& site) {
    return std::max<uint64_t>(1, from_big_endian(site.router.world().random(sizeof(uint64_t))));
}

void draw_site(Site& site, pb::Bucket* settings) {
    settings->mutable_pairing()->set_site(draw_pair_number(site));
    settings->mutable_pairing()->set_cluster(site.cluster());
}

std::string_view host_in(std::string_view origin) {
    return origin.substr(origin.find("//") + 2);
}

}  // namespace

Pairing::Pairing(Site& site, const Json::Value& request, ReplicationRule* rule, Json::Value* response)
    : site_(site), request_(request), name_(request["name"].asString()), rule_(*rule), response_(*response) {}

void Pairing::note(const std::string& sentence) {
    response_["notes"].append(escape_invalid_utf8(sentence));
}

void Pairing::check_request() const {
    for (const char* name : {"delete", "delete_delay_ms", "delete_limit", "keep_versions_days", "overwrite_newer"}) {
        require(!request_.isMember(name) || (request_[name] == true && name == std::string_view("delete")),
                "a two-way rule always replicates delete markers and destroys no version, so it takes no options for "
                "deletes, --keep-versions or --overwrite-newer");
    }
    require(!s3::is_among("keep prune", request_["action"].asString()),
            "a two-way rule has no pending deletes or extra objects");
}

Task<> Pairing::check_source(const Documents& all) const {
    require(!rule_.is_directory(), "a directory cannot be replicated both ways, because it keeps no versions");
    require(rule_.prefix.empty() && rule_.target_prefix.empty(), "--two-way pairs whole buckets, without prefixes");
    const bool has_level = co_await site_.store.directories().has_level(feature::kPairedBuckets);
    if (!has_level) {
        cluster::fail(s3::kNotImplemented, str_cat("--two-way requires feature level ", feature::kPairedBuckets,
                                                   ". Upgrade all nodes, and run `sandstore cluster raise-features`."));
    }
    const s3::BucketPointer bucket = co_await site_.store.buckets().find(rule_.bucket);
    const std::string obstacle = obstacle_to_pairing(bucket->settings);
    require(obstacle.empty(), str_cat("cannot pair the bucket ", rule_.bucket, ": ", obstacle));
    require(is_from_peer() || bucket->settings.versioning() == pb::VERSIONING_ENABLED,
            str_cat("cannot pair the bucket ", rule_.bucket, ": enable its versioning first"));
    for (const auto& [name, definition] : all) {
        const auto other = read_state<ReplicationRule>(definition.json);
        if (name == name_ || !other.is_two_way || other.bucket != rule_.bucket) continue;
        cluster::fail(kFeedConflict, str_cat("the rule ", name, " already pairs ", other.source, " with ", other.target,
                                             ". A third site can only be the target of a one-way rule"));
    }
}

void Pairing::check_peer(const PeerReport& peer) const {
    require(peer.obstacle.empty(), str_cat("cannot pair ", rule_.target, ": ", peer.obstacle));
    require(peer.cluster != site_.cluster(), "--two-way needs a bucket in another cluster");
    require(!is_from_peer() || request_["partner"] == peer.cluster,
            str_cat(rule_.url, " leads to another cluster from there"));
    if (peer.rule.empty() || peer.rule == name_) return;
    cluster::fail(kFeedConflict, str_cat(rule_.target, " is already paired, by its rule ", peer.rule,
                                         ". A third site can only be the target of a one-way rule"));
}

// It returns when every gateway gives new writes their ancestry.
Task<> Pairing::mark_bucket(bool draws_site) {
    const s3::BucketPointer bucket = co_await site_.store.buckets().find(rule_.bucket);
    const auto edit = [&](pb::Bucket* settings) {
        require(obstacle_to_pairing(*settings).empty(), "the bucket's settings have changed; try again");
        if (settings->versioning() != pb::VERSIONING_ENABLED) {
            const std::string enabled = s3::XmlWriter("VersioningConfiguration").add("Status", "Enabled").finish();
            s3::put_setting("versioning", enabled, settings);
        }
        if (draws_site || settings->pairing().cluster() != site_.cluster()) draw_site(site_, settings);
        pb::BucketPairing& pairing = *settings->mutable_pairing();
        if (pairing.first_site() == 0) pairing.set_first_site(draw_pair_number(site_));
        pairing.set_id(rule_.pair);
        rule_.first_site = pairing.first_site();
    };
    co_await site_.store.buckets().change(bucket, edit);
    if (bucket->settings.versioning() != pb::VERSIONING_ENABLED) note("enabled versioning on the other site's bucket");
}

// A new ID locks out a former partner that comes back, once another cluster has taken its place.
Task<> Pairing::pair(PeerReport peer) {
    check_peer(peer);
    const bool is_repeated = !peer.rule.empty() && peer.pair != 0;
    rule_.pair = is_from_peer() ? request_["pair"].asUInt64() : is_repeated ? peer.pair : draw_pair_number(site_);
    require(rule_.pair != 0, "the pair has no ID");
    co_await mark_bucket(false);
    if (!is_from_peer()) {
        co_await add_at_peer();
        RemoteBucket target(site_, rule_, rule_.known_target);
        try {
            peer = co_await describe_peer(target);
        } catch (const std::runtime_error& error) {
            cluster::fail(s3::kInvalidRequest, str_cat(error.what(), ". Repeat the command"));
        }
    }
    rule_.peer_first_site = peer.first_site;
    rule_.notice.clear();
    if (is_from_peer()) co_return;
    note(
        "objects, tags and delete markers travel both ways, asynchronously. Of two concurrent writes the later one "
        "becomes current, the other stays as a version, and `replicate status` lists the conflict");
    note(
        "conditional writes (If-Match, If-None-Match) decide only at the site that gets them, so they are no lock "
        "across sites");
    note("deleting a version for good stays local, as do ACLs, bucket settings and SSE-C objects");
}

Task<> Pairing::resync(PeerReport peer) {
    check_peer(peer);
    if (peer.pair != rule_.pair || peer.first_site != rule_.peer_first_site) {
        cluster::fail(kFeedConflict,
                      str_cat(rule_.target, " is no longer paired with this bucket. Repeat `sandstore s3 ",
                              "replicate add ", name_, " ", rule_.source, " ", rule_.target, " --two-way`"));
    }
    const uint64_t first_site = rule_.first_site;
    const s3::BucketPointer bucket = co_await site_.store.buckets().find(rule_.bucket);
    if (bucket->settings.pairing().first_site() != first_site) {
        cluster::fail(kFeedConflict, str_cat("the bucket ", rule_.bucket, " is new, or older than the pair. Repeat ",
                                             "`sandstore s3 replicate add ", name_, " ", rule_.source, " ",
                                             rule_.target, " --two-way`"));
    }
    co_await mark_bucket(true);
}

// A command that runs on a node reaches it by loopback, which is useless to the other site.
Task<std::string> Pairing::own_origin() const {
    const std::string origin = origin_in(request_["own_url"].asString());
    if (!is_machine_local(host_in(origin)) || is_machine_local(host_in(rule_.url))) co_return origin;
    const pb::ClusterStatus status = co_await site_.router.status(false);
    const std::string endpoints = endpoints_in(status);
    for (const std::string_view endpoint : s3::list_in(endpoints, ",")) {
        if (!is_machine_local(endpoint)) co_return str_cat(origin.substr(0, origin.find("//") + 2), endpoint);
    }
    co_return origin;
}

Task<> Pairing::add_at_peer() {
    require(!request_["own_url"].asString().empty() && !request_["own_secret"].asString().empty(),
            "a two-way rule needs own_url, own_access_key and own_secret, with which the other site reaches this one");
    const std::string origin = co_await own_origin();
    Json::Value back;
    back["action"] = "add";
    back["two_way"] = true;
    back["converts"] = !rule_.generation.empty() && rule_.peer_first_site == 0;  // The stored rule is one-way.
    back["partner"] = site_.cluster();
    back["source"] = "s3://" + rule_.target_bucket;
    back["url"] = str_cat(origin, "/", rule_.bucket);
    back["access_key"] = request_["own_access_key"].asString();
    back["secret"] = request_["own_secret"].asString();
    back["region"] = site_.options.region;
    if (request_.isMember("own_ca")) back["ca"] = request_["own_ca"];
    if (request_.isMember("bandwidth")) back["bandwidth"] = request_["bandwidth"];
    try {
        co_await command_peer(back);
    } catch (const std::runtime_error& error) {
        cluster::fail(s3::kInvalidRequest,
                      str_cat("cannot add the rule ", name_, " at ", rule_.url, ": ", error.what(),
                              ". This needs an administrator's key for that site, which must reach this one at ",
                              origin, " (--endpoint-url)"));
    }
    note(str_cat("the other site has the rule ", name_, " too. It writes to ", back["url"].asString(), " with the key ",
                 back["access_key"].asString(), ", which `replicate set` changes there"));
}

Task<> Pairing::command_peer(Json::Value request) const {
    request["kind"] = kReplication;
    request["name"] = name_;
    request["pair"] = rule_.pair;
    ReplicationRule service = rule_;
    service.target_bucket.clear();
    RemoteBucket peer(site_, service, rule_.known_target);
    const RemoteRequest call{"PUT", std::nullopt, {{"feeds", ""}}, {}, json_line(request)};
    const ServiceResponse response = co_await peer.call(call);
    std::string error;
    const Json::Value result = parse_json(response.body, &error).value_or(Json::Value());
    if (!result.isObject()) throw std::runtime_error("its response is invalid");
    for (const Json::Value& sentence : result["notes"]) {
        if (sentence.isString()) response_["notes"].append(sentence);
    }
}

Task<> Pairing::part() {
    co_await remove_conflicts(site_, name_);
    const s3::BucketPointer bucket = co_await site_.find_bucket(rule_.bucket, rule_.bucket_id);
    const auto edit = [](pb::Bucket* settings) { settings->mutable_pairing()->clear_id(); };
    if (bucket && bucket->settings.has_pairing()) co_await site_.store.buckets().change(bucket, edit);
    if (is_from_peer()) co_return;
    try {
        RemoteBucket target(site_, rule_, rule_.known_target);
        const PeerReport peer = co_await describe_peer(target);
        // A cluster that was restored from this site's backup, as for a drill, must not end the real pair.
        if (peer.rule != name_ || peer.pair != rule_.pair || peer.partner != site_.cluster()) co_return;
        Json::Value removal;
        removal["action"] = "remove";
        co_await command_peer(removal);
        note(str_cat("removed the rule ", name_, " at ", rule_.url, " too"));
    } catch (const std::runtime_error& error) {
        note(str_cat("the other site can no longer write here, but still has its rule: ", error.what(),
                     ". Run `sandstore s3 replicate rm ", name_, "` there"));
    }
}

Task<> draw_site_if_recovered(Site& site, const ReplicationRule& rule) {
    const s3::BucketPointer bucket = co_await site.find_bucket(rule.bucket, rule.bucket_id);
    if (!bucket || !bucket->settings.has_pairing() || bucket->settings.pairing().cluster() == site.cluster()) co_return;
    const auto edit = [&site](pb::Bucket* settings) { draw_site(site, settings); };
    co_await site.store.buckets().change(bucket, edit);
}

}  // namespace sandstore::feed
