#include "services/feed/jobs/replication_state.h"

#include <utility>

namespace sandstore::feed {
namespace {

void visit_members(KnownTarget& state, const auto& visit) {
    visit("cluster", state.cluster);
    visit("origins", state.origins);
    visit("detour", state.detour);
    visit("learned_us", state.learned_us);
}

void visit_members(ReplicationRule& state, const auto& visit) {
    visit("source", state.source);
    visit("bucket", state.bucket);
    visit("bucket_id", state.bucket_id);
    visit("prefix", state.prefix);
    visit("path", state.path);
    visit("inode", state.inode);
    visit("birth_time_us", state.birth_time_us);
    visit("cluster", state.cluster);
    visit("place", state.place);
    visit("target", state.target);
    visit("url", state.url);
    visit("target_bucket", state.target_bucket);
    visit("target_prefix", state.target_prefix);
    visit("places", state.places);
    visit("target_sent", state.target_sent);
    visit("known_target", state.known_target);
    visit("notice", state.notice);
    visit("kept_days", state.kept_days);
    visit("access_key", state.access_key);
    visit("secret", state.secret);
    visit("region", state.region);
    visit("ca", state.ca);
    visit("generation", state.generation);
    visit("since_us", state.since_us);
    visit("overwrites_until_us", state.overwrites_until_us);
    visit("complete_us", state.complete_us);
    visit("paused", state.is_paused);
    visit("bandwidth", state.bandwidth);
    visit("delete", state.deletes);
    visit("deletes_since_us", state.deletes_since_us);
    visit("delete_delay_us", state.delete_delay_us);
    visit("delete_limit", state.delete_limit);
    visit("two_way", state.is_two_way);
    visit("pair", state.pair);
    visit("first_site", state.first_site);
    visit("peer_first_site", state.peer_first_site);
}

void visit_members(RuleRequests& state, const auto& visit) {
    visit("scan", state.scan);
    visit("prune", state.prune);
    visit("confirmed_us", state.confirmed_us);
    visit("both_ways", state.both_ways);
}

void visit_members(ScanFindings& state, const auto& visit) {
    visit("extra", state.extra);
    visit("skipped", state.skipped);
    visit("omitted", state.omitted);
    visit("different", state.different);
    visit("extra_directories", state.extra_directories);
}

void visit_members(RuleScan& state, const auto& visit) {
    visit("since_us", state.since_us);
    visit("has_gap", state.has_gap);
    visit("is_quick", state.is_quick);
    visit("prunes", state.prunes);
    visit("request", state.request);
    visit("started_us", state.started_us);
    visit("after", state.after);
    visit("found", state.found);
}

void visit_members(DeleteProgress& state, const auto& visit) {
    visit("clock_us", state.clock_us);
    visit("pending", state.pending);
    visit("is_held", state.is_held);
    visit("confirmed_us", state.confirmed_us);
    visit("recent", state.recent);
    visit("recent_since_us", state.recent_since_us);
}

void visit_members(PairProgress& state, const auto& visit) {
    visit("restart", state.restart);
    visit("peer_life", state.peer_life);
    visit("verified_request", state.verified_request);
    visit("is_peer_following", state.is_peer_following);
    visit("conflicts", state.conflicts);
}

void visit_members(PeerReport& state, const auto& visit) {
    visit("cluster", state.cluster);
    visit("obstacle", state.obstacle);
    visit("places", state.places);
    visit("pair", state.pair);
    visit("first_site", state.first_site);
    visit("life", state.life);
    visit("rule", state.rule);
    visit("state", state.state);
    visit("generation", state.generation);
    visit("partner", state.partner);
    visit("finished_scan", state.finished_scan);
    visit("requested_scan", state.requested_scan);
}

void visit_members(RuleProgress& state, const auto& visit) {
    visit("scan", state.scan);
    visit("next_scan", state.next_scan);
    visit("scanned_us", state.scanned_us);
    visit("verified_us", state.verified_us);
    visit("finished_request", state.finished_request);
    visit("found", state.found);
    visit("proven_us", state.proven_us);
    visit("has_recorded_equality", state.has_recorded_equality);
    visit("synced_us", state.synced_us);
    visit("complete_us", state.complete_us);
    visit("has_set_aside", state.has_set_aside);
    visit("has_changes_aside", state.has_changes_aside);
    visit("failures", state.failures);
    visit("places", state.places);
    visit("known_target", state.known_target);
    visit("renewed_ms", state.renewed_ms);
    visit("pauses", state.pauses);
    visit("deletes_since_us", state.deletes_since_us);
    visit("deletes", state.deletes);
    visit("pair", state.pair);
}

void visit_members(PendingDelete& state, const auto& visit) {
    visit("etag", state.etag);
    visit("stamp", state.stamp);
    visit("moved_to", state.moved_to);
    visit("needs_confirmation", state.needs_confirmation);
    visit("is_loss", state.is_loss);
    visit("size", state.size);
    visit("file_time_us", state.file_time_us);
    visit("inode", state.inode);
    visit("noted_us", state.noted_us);
    visit("ordered_us", state.ordered_us);
}

void visit_members(VerifiedPair& state, const auto& visit) {
    visit("source_etag", state.source_etag);
    visit("target_etag", state.target_etag);
    visit("stamp", state.stamp);
    visit("proves_stamp", state.proves_stamp);
    visit("generation", state.generation);
}

template <typename Value>
void read_member(const Json::Value& json, Value* value) {
    if (json.isNull()) return;
    if constexpr (std::is_integral_v<Value> || std::is_same_v<Value, std::string>) {
        *value = json.as<Value>();
    } else if constexpr (requires { value->has_value(); }) {
        read_member(json, &value->emplace());
    } else if constexpr (requires { typename Value::mapped_type; }) {
        for (auto at = json.begin(); at != json.end(); ++at) read_member(*at, &(*value)[at.name()]);
    } else if constexpr (requires { value->emplace_back(); }) {
        value->clear();
        for (const Json::Value& element : json) read_member(element, &value->emplace_back());
    } else {
        visit_members(*value, [&json](const char* name, auto& member) { read_member(json[name], &member); });
    }
}

template <typename Value>
void write_member(Value& value, Json::Value* json) {
    if constexpr (std::is_integral_v<Value> || std::is_same_v<Value, std::string>) {
        *json = value;
    } else if constexpr (requires { value.has_value(); }) {
        if (value) return write_member(*value, json);
        *json = Json::Value();
    } else if constexpr (requires { typename Value::mapped_type; }) {
        *json = Json::objectValue;
        for (auto& [name, member] : value) write_member(member, &(*json)[name]);
    } else if constexpr (requires { value.emplace_back(); }) {
        *json = Json::arrayValue;
        for (auto& element : value) write_member(element, &json->append(Json::Value()));
    } else {
        visit_members(value, [json](const char* name, auto& member) {
            write_member(member, &(*json)[name]);
            if ((*json)[name].isNull()) json->removeMember(name);
        });
    }
}

}  // namespace

template <typename State>
State read_state(const Json::Value& json) {
    State state;
    read_member(json, &state);
    return state;
}

template <typename State>
void write_state(State state, Json::Value* json) {
    write_member(state, json);
}

template ReplicationRule read_state(const Json::Value&);
template void write_state(ReplicationRule, Json::Value*);
template RuleRequests read_state(const Json::Value&);
template void write_state(RuleRequests, Json::Value*);
template RuleProgress read_state(const Json::Value&);
template void write_state(RuleProgress, Json::Value*);
template PeerReport read_state(const Json::Value&);
template void write_state(PeerReport, Json::Value*);
template PendingDelete read_state(const Json::Value&);
template void write_state(PendingDelete, Json::Value*);
template VerifiedPair read_state(const Json::Value&);
template void write_state(VerifiedPair, Json::Value*);

}  // namespace sandstore::feed
