#include "services/feed/jobs/replication_rule.h"

#include "runtime/crc32c.h"
#include "runtime/features/replication.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/file_records.h"
#include "services/feed/jobs/sent_objects.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kPlacesBytesMax = 4000;

Task<std::string> place_of(Site& site, s3::BucketPointer bucket, std::string prefix) {
    std::string top = bucket->settings.id();
    if (bucket->is_directory()) top = co_await site.store.directories().path_of(bucket);
    const std::string path = str_cat(site.cluster(), "/", top, "/", prefix);
    std::string place;
    for (const std::string_view name : s3::list_in(path, "/")) place += str_format("%08x", crc32c(name));
    co_return place;
}

}  // namespace

Task<> bind_source(Site& site, ReplicationRule* rule) {
    const std::string source = rule->source;
    s3::BucketPointer bucket;
    std::string prefix;
    if (source.starts_with(":/")) {
        const pb::BucketDirectory directory = co_await site.store.directories().bind(source.substr(1));
        bucket = bucket_for(directory);
    } else if (std::string_view rest = source; s3::take_until(&rest, "://") == "s3") {
        const std::string name(s3::take_until(&rest, "/"));
        prefix = str_cat(rest, rest.empty() || rest.ends_with('/') ? "" : "/");
        bucket = co_await site.store.buckets().find(name);
    } else {
        cluster::fail(s3::kInvalidArgument, "the source must be s3://BUCKET[/PREFIX] or :/DIRECTORY");
    }
    if (bucket->is_directory() && !prefix.empty())
        cluster::fail(s3::kInvalidArgument, "to replicate a part of a directory bucket, name its directory as :/PATH");
    if (prefix.size() > kObjectKeyBytesMax) cluster::fail(s3::kInvalidArgument, "the prefix is longer than 1024 bytes");
    const std::string place = co_await place_of(site, bucket, prefix);
    rule->place = place;
    if (bucket->is_directory()) {
        const std::string path = co_await site.store.directories().path_of(bucket);
        rule->path = s3::url_encode(path, true);  // It need not be UTF-8.
    }
    rule->prefix = prefix;
    rule->bucket = bucket->settings.name();
    rule->bucket_id = bucket->settings.id();
    rule->inode = bucket->settings.directory().inode();
    rule->birth_time_us = bucket->settings.directory().birth_time_us();
}

s3::BucketPointer source_of(const ReplicationRule& rule) {
    auto bucket = std::make_shared<s3::Bucket>();
    bucket->settings.set_name(rule.bucket);
    bucket->settings.set_id(rule.bucket_id);
    if (rule.inode != 0) {
        bucket->settings.mutable_directory()->set_inode(rule.inode);
        bucket->settings.mutable_directory()->set_birth_time_us(rule.birth_time_us);
    }
    return bucket;
}

Task<bool> source_exists(Site& site, const ReplicationRule& rule) {
    s3::BucketPointer source = source_of(rule);
    if (!source->settings.name().empty())
        source = co_await site.find_bucket(source->settings.name(), source->settings.id());
    if (!source || !source->is_directory()) co_return static_cast<bool>(source);
    Message request;
    // By its path: a directory that was moved aside, as before a restore, is no longer the source.
    request->mutable_query()->mutable_stat()->mutable_at()->set_path(s3::url_decode(rule.path));
    const Message reply = co_await site.router.ask_group(pb::Group::default_instance(), std::move(request));
    const auto& found = reply->query_result().attributes();
    const pb::BucketDirectory& bound = source->settings.directory();
    co_return found.inode() == bound.inode() && found.birth_time_us() == bound.birth_time_us();
}

// This node's own uptime usually decides, so the others are rarely asked.
Task<bool> may_be_rolled_back(Site& site, const RuleProgress& progress) {
    const uint64_t renewed_us = progress.renewed_ms * 1000;
    if (renewed_us == 0) co_return false;
    const auto was_running = [&](const pb::NodeStatus& node) {
        return node.up() && renewed_us + node.uptime_us() > site.router.wall_us();
    };
    const pb::ClusterStatus own = co_await site.router.status(true);
    if (std::ranges::any_of(own.nodes(), was_running)) co_return false;
    const pb::ClusterStatus all = co_await site.router.status(false);
    co_return std::ranges::none_of(all.nodes(), was_running);
}

uint64_t site_id_of(const ReplicationRule& rule) {
    const std::string source = rule.is_directory() ? str_cat(rule.inode, "-", rule.birth_time_us) : rule.bucket_id;
    return from_big_endian(s3::Hash().add(str_cat(rule.cluster, "/", source)).finish().substr(0, sizeof(uint64_t)));
}

Feed replication_feed(const Site& site, const ReplicationRule& rule) {
    Feed feed(*source_of(rule), "replication/" + rule.generation, 0, site.options.journal_bytes);
    feed.terms.set_prefix(rule.prefix);
    feed.terms.set_keys_only(true);
    return feed;
}

bool is_replicated(const ReplicationRule& rule, std::string_view key) {
    return !key.empty() && (!rule.is_directory() || !key.ends_with('/'));
}

std::string directory_of_key(const std::string& key) {
    return key.substr(0, key.rfind('/') + 1);
}

std::string request_row_of(const std::string& name, const ReplicationRule& rule) {
    return str_cat(kRequestRows, name, "/", rule.generation);
}

RuleProgress progress_in(const Document& lease, const ReplicationRule& rule) {
    return lease.json["generation"] == rule.generation ? read_state<RuleProgress>(lease.json["progress"])
                                                       : RuleProgress();
}

KnownTarget latest_known_target(const ReplicationRule& rule, const RuleProgress& progress) {
    const bool is_newer = progress.known_target && progress.known_target->learned_us >= rule.known_target.learned_us;
    return is_newer ? *progress.known_target : rule.known_target;
}

Task<KnownTarget> read_known_target(Site& site, std::string name, const ReplicationRule& rule) {
    const Document lease = co_await site.get(str_cat(kLeaseRows, kReplication, "/", name));
    co_return latest_known_target(rule, progress_in(lease, rule));
}

Task<bool> guard_source(Site& site, const ReplicationRule& rule, std::string name) {
    if (!rule.is_directory()) co_return true;
    const bool has_guards = co_await site.store.directories().has_level(feature::kSourceGuard);
    if (!has_guards) co_return false;
    pb::ChangeJournal change;
    change.set_guard(std::move(name));
    const Feed feed = replication_feed(site, rule);
    co_await ask_journal(site.router, feed, "", journal_mutation(feed, change));
    co_return true;
}

Task<> demand_no_deleting_rule(Site& site, s3::BucketPointer bucket) {
    constexpr cluster::ErrorCode kBucketIsReplicated{409, "BucketIsReplicated"};
    const Documents rules = co_await site.list(str_cat(kDefinitionRows, kReplication, "/"));
    for (const auto& [name, definition] : rules) {
        const auto rule = read_state<ReplicationRule>(definition.json);
        if (!rule.deletes || rule.bucket_id != bucket->settings.id()) continue;
        cluster::fail(kBucketIsReplicated,
                      str_cat("cannot remove the bucket ", rule.bucket, ": the replication rule ", name,
                              " would delete its replicas too. Run `sandstore s3 replicate rm ", name,
                              "` first, which leaves them."));
    }
}

Task<ServiceHeaders> places_of(Site& site, s3::BucketPointer bucket, std::string prefix, ServiceHeaders request,
                               bool with_two_way) {
    const std::string own = co_await place_of(site, std::move(bucket), std::move(prefix));
    const Documents rules = co_await site.list(str_cat(kDefinitionRows, kReplication, "/"));
    Documents leases = co_await site.list(str_cat(kLeaseRows, kReplication, "/"));
    ServiceHeaders headers;
    std::set<std::string> others;
    for (const auto& one : rules) {
        const auto rule = read_state<ReplicationRule>(one.second.json);
        const RuleProgress progress = progress_in(leases[one.first], rule);
        const bool leads_to_caller = rule.places.substr(0, rule.places.find(',')) == request[kPlacesHeader];
        if (request.contains(kSentHeader) && rule.place == own && leads_to_caller) {
            const std::string sent = co_await describe_sent_objects(site, rule, one.first);
            headers[kSentHeader] = sent;
        }
        if (rule.is_paused || !closes_loop(rule, own) || (rule.is_two_way && !with_two_way)) continue;
        const std::string further = progress.places.value_or(rule.places);
        for (const std::string_view place : s3::list_in(further, ",")) others.emplace(place);
    }
    std::string& places = headers[kPlacesHeader] = own;
    for (const std::string& place : others) {
        if (places.size() + place.size() < kPlacesBytesMax) str_append(&places, ",", s3::url_encode(place));
    }
    co_return headers;
}

bool closes_loop(const ReplicationRule& rule, std::string_view target_places) {
    const std::string& own = rule.place;
    return std::ranges::any_of(s3::list_in(target_places, ","), [&own](std::string_view place) {
        return own.starts_with(place) || place.starts_with(own);
    });
}

}  // namespace sandstore::feed
