#include "apps/s3/feed_commands.h"

#include <gflags/gflags.h>

#include <cstdio>
#include <thread>

#include "apps/s3/event_rules.h"
#include "apps/s3/s3_commands.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/words.h"

DEFINE_string(webhook_token, "", "sent in the Authorization header, after Bearer if it is one word; empty: no header");
DEFINE_string(target_access_key, "", "access key ID for the target");
DEFINE_string(target_secret_key, "", "secret key for the target; prefer the environment variable to the flag");
DEFINE_string(target_region, "", "region of the target; empty: us-east-1, or the one that the target names");
DEFINE_string(target_ca, "", "PEM file of the CA that the nodes trust for the target; empty: their system's CAs");
DEFINE_string(bandwidth, "", "bytes per second to send at most, such as 10MiB; 0: no limit");
DEFINE_bool(feed_delete, false, "also delete the replicas of objects that are deleted from now on");
DEFINE_string(delete_delay, "", "how long a delete waits after all earlier changes have arrived; a new rule has 10s");
DEFINE_string(delete_limit, "", "deletes per hour that need no confirmation; 0: derived from the size of the source");
DEFINE_bool(overwrite_newer, false,
            "with add or resync: also replace what clients have written at the target, and what is newer there");
DEFINE_string(keep_versions, "",
              "enable versioning on the target, and expire old versions after so many days; a new rule has 30d; 0: "
              "leave the target's settings alone");
DEFINE_bool(two_way, false,
            "with add: pair a versioned bucket with one in another Sandstore cluster, so that both take writes");
DEFINE_string(feed_wait, "",
              "with status: compare the sites, and wait up to this long, such as 10m, until all has arrived");
DEFINE_bool(feed_json, false, "print the list as JSON");
DEFINE_string(event_names, "put,delete", "comma-separated: put, delete, or names such as s3:ObjectCreated:Copy");
DEFINE_string(event_prefix, "", "only for keys that begin with this");
DEFINE_string(event_suffix, "", "only for keys that end with this");
DEFINE_bool(event_delete, false, "remove the rules for WEBHOOK, or all rules without one");

namespace sandstore::s3 {
namespace {

constexpr auto kFeedPoll = std::chrono::milliseconds(200);
constexpr std::pair<const char*, const char*> kRuleCounts[] = {
    {"open_files", "open files have writes that have not arrived"},
    {"pending_deletes", "deletes wait for earlier changes and the delay: `replicate confirm` shortens that"},
    {"held_deletes",
     "deletes are held as a mass deletion: see `replicate diff`, then run `replicate confirm` or `keep`"},
    {"extra", "extra objects are only at the target: see `replicate diff`"},
    {"different", "keys differ, because one site has deleted a version for good: see `replicate diff`"},
    {"skipped", "links, special files or invalid names are skipped: see `replicate diff`"}};

Json::Value feed_request(const char* kind, const std::string& action, const Arguments& given) {
    Json::Value request;
    request["kind"] = kind;
    request["action"] = action == "rm" ? "remove" : is_among("ls status", action) ? "list" : action;
    if (given.size() > 1) request["name"] = given[1];
    if (FLAGS_target_ca.empty() || !is_among("add set", action)) return request;
    std::string error;
    const std::optional<std::string> text = read_pem_file(FLAGS_target_ca, &error);
    if (!text) throw std::runtime_error(str_cat("cannot read ", FLAGS_target_ca, ": ", error));
    request["ca"] = *text;
    return request;
}

// The secrets in a request must not reach a service that the environment happens to name.
Json::Value call_feeds(Endpoint& endpoint, const Json::Value& request) {
    if (request.isMember("secret")) call_feeds(endpoint, feed_request(request["kind"].asCString(), "ls", {}));
    std::string error;
    const Reply reply = endpoint.call("", "", {"PUT", {{"feeds", ""}}, {}, json_line(request)});
    const std::optional<Json::Value> response = parse_json(reply.body, &error);
    if (!response) throw std::runtime_error(endpoint.url() + " is not a Sandstore cluster");
    return *response;
}

std::string conflict_notes(const Json::Value& rule) {
    const uint64_t count = rule["conflicts"].asUInt64();
    if (count == 0) return "";
    const std::string name = one_line(rule["name"].asString());
    std::string notes = str_cat(name, ": ", count, count == 1 ? " conflict" : " conflicts", "; `replicate confirm ",
                                name, "` clears the list\n");
    for (const Json::Value& conflict : rule["latest_conflicts"]) {
        const std::string winner = conflict["winner"].asString(), loser = conflict["loser"].asString();
        const std::string what =
            conflict["lost"] == "tags"
                ? str_cat("version ", winner, " has lost the tags ", json_line(conflict["lost_tags"]))
                : str_cat("version ", winner, " has won over ",
                          conflict["lost"] == "delete" ? "the delete marker " : "version ", loser);
        str_append(&notes, "  ", one_line(conflict["key"].asString() + ": " + what), "\n");
    }
    if (count > rule["latest_conflicts"].size())
        str_append(&notes, "  and ", count - rule["latest_conflicts"].size(), " earlier ones; `replicate status ", name,
                   "` lists up to 1000\n");
    return notes;
}

void print_feeds(const Json::Value& feeds, bool are_rules) {
    if (FLAGS_feed_json) return static_cast<void>(std::puts(json_line(feeds).c_str()));
    std::vector<std::vector<std::string>> rows = {
        {"NAME", are_rules ? "SOURCE" : "ARN", "TARGET", "STATE", "LAG", "BACKLOG", "SET ASIDE"}};
    if (are_rules) rows[0].insert(rows[0].end(), {"DELETES", "LIMIT"});
    std::string notes;
    for (const Json::Value& feed : feeds) {
        const auto text = [&feed](const char* name) { return one_line(feed[name].asString()); };
        const uint64_t rate = feed["bandwidth"].asUInt64(), lag_us = feed["lag_ms"].asUInt64() * 1000;
        rows.push_back({text("name"), are_rules ? text("source") : str_cat("arn:minio:sqs::", text("name"), ":webhook"),
                        (feed["two_way"].asBool() ? "<-> " : "") + text("target"), text("state"),
                        lag_us == 0 ? "0" : format_duration(lag_us), text("backlog"), text("set_aside")});
        if (are_rules)
            rows.back().insert(rows.back().end(), {feed["delete"].asBool() ? "yes" : "no",
                                                   rate == 0 ? "none" : format_bytes(rate) + "/s"});
        if (!text("error").empty()) str_append(&notes, text("name"), ": ", text("error"), "\n");
        if (!text("notice").empty()) str_append(&notes, text("name"), ": warning: ", text("notice"), "\n");
        if (feed["gaps"].asUInt64() != 0)
            str_append(&notes, text("name"), are_rules ? ": scanning for missed changes\n" : ": events were lost\n");
        for (const auto& [count, meaning] : kRuleCounts) {
            if (feed[count].asUInt64() != 0) str_append(&notes, text("name"), ": ", text(count), " ", meaning, "\n");
        }
        for (auto at = feed["failures"].begin(); feed["failures"].size() > 1 && at != feed["failures"].end(); ++at)
            str_append(&notes, "  ", one_line(at.name()), ": ", one_line(at->asString()), "\n");
        notes += conflict_notes(feed);
    }
    print_table(rows, {"LAG", "BACKLOG", "SET ASIDE"});
    std::fputs(notes.c_str(), stdout);
}

void manage_webhooks(Endpoint& endpoint, const Arguments& given) {
    const std::string& action = given[0];
    if (given.size() != (action == "set" ? 3U : is_among("rm clear", action) ? 2U : action == "ls" ? 1U : 0U))
        throw std::invalid_argument("expected set NAME URL, ls, clear NAME or rm NAME");
    Json::Value request = feed_request("webhook", action, given);
    if (action == "ls") return print_feeds(call_feeds(endpoint, request), false);
    if (action == "set") {
        request["url"] = given[2];
        request["secret"] = FLAGS_webhook_token;
    }
    if (const Json::Value discarded = call_feeds(endpoint, request)["discarded"]; !discarded.isNull()) {
        std::fprintf(
            stderr,
            "sandstore: warning: discarded %s refused events, which is a gap. %s the receiver list its buckets\n",
            discarded.asString().c_str(),
            action == "clear" ? "Run `clear` again to end the warning, and have" : "Have");
    }
    if (action == "set") std::printf("arn:minio:sqs::%s:webhook\n", given[1].c_str());
}

void manage_events(Endpoint& endpoint, const Arguments& given) {
    const Place place = remote_place(given[0], endpoint);
    if (!place.path.empty()) throw std::invalid_argument("expected a bucket without a key; use --prefix");
    const BucketCall bucket = [&place](const Ask& ask) { return place.call(ask); };
    std::string arn = given.size() > 1 ? given[1] : "";
    if (given.size() > 1 && !arn.starts_with("arn:")) arn = str_cat("arn:minio:sqs::", arn, ":webhook");
    const bool has_filter =
        !FLAGS_event_prefix.empty() || !FLAGS_event_suffix.empty() || FLAGS_event_names != "put,delete";
    if (has_filter && (FLAGS_event_delete || arn.empty()))
        throw std::invalid_argument("--events, --prefix and --suffix are only for adding a rule for a WEBHOOK");
    if (FLAGS_event_delete) return remove_event_rules(bucket, arn);
    if (arn.empty()) return print_event_rules(bucket);
    add_event_rule(bucket, {arn, event_names(FLAGS_event_names), FLAGS_event_prefix, FLAGS_event_suffix});
}

// Only a scan finds what others have changed at the target.
void request_scans(Endpoint& endpoint, const Json::Value& rules) {
    for (const Json::Value& rule : rules) {
        const bool can_verify = rule.isMember("verified_at_ms");  // Release 0.5 cannot.
        if (can_verify) call_feeds(endpoint, feed_request("replication", "verify", {"", rule["name"].asString()}));
    }
}

void show_differences(Endpoint& endpoint, Json::Value request) {
    std::map<std::string, uint64_t> counts;
    do {
        const Json::Value page = call_feeds(endpoint, request);
        counts["equal"] += page["equal"].asUInt64();
        for (const Json::Value& entry : page["differences"]) {
            const std::string kind = entry["kind"].asString(), detail = entry["detail"].asString();
            const std::string text = one_line(entry["key"].asString() + (detail.empty() ? "" : "  (" + detail + ")"));
            std::puts((FLAGS_feed_json ? json_line(entry) : str_format("%-11s", kind.c_str()) + text).c_str());
            ++counts[kind];
        }
        request["after"] = page["after"];
    } while (!request["after"].isNull());
    std::string summary;
    for (const auto& [kind, count] : counts) str_append(&summary, summary.empty() ? "" : ", ", count, " ", kind);
    std::fflush(stdout);
    if (counts.size() > 1 + counts.count("skipped")) throw std::runtime_error("the sites differ: " + summary);
    if (!FLAGS_feed_json) std::puts(summary.c_str());
}

void show_replication(Endpoint& endpoint, const Json::Value& request) {
    const std::optional<uint64_t> wait_us = FLAGS_feed_wait.empty() ? 0 : parse_duration_us(FLAGS_feed_wait);
    if (!wait_us) throw std::invalid_argument("--wait needs a duration such as 10m");
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::microseconds(*wait_us);
    if (*wait_us != 0) request_scans(endpoint, call_feeds(endpoint, request));
    for (;; std::this_thread::sleep_for(kFeedPoll)) {
        const Json::Value rules = call_feeds(endpoint, request);
        if (rules.empty() && !FLAGS_feed_wait.empty())
            throw std::runtime_error(endpoint.url() + " has no replication rule, so nothing is replicated");
        const auto behind =
            std::find_if(rules.begin(), rules.end(), [](const Json::Value& rule) { return !rule["in_sync"].asBool(); });
        const bool is_done = behind == rules.end() || FLAGS_feed_wait.empty();
        if (!is_done && !is_among("paused stopped", (*behind)["state"].asString()) &&
            std::chrono::steady_clock::now() < deadline)
            continue;
        print_feeds(rules, true);
        if (is_done) return;
        throw std::runtime_error(str_cat("not all changes of ", (*behind)["name"].asString(), " have arrived"));
    }
}

uint64_t kept_days() {
    constexpr uint64_t kLifecycleDayUs = 86'400 * kSecondUs;
    const std::optional<uint64_t> kept_us = FLAGS_keep_versions == "0" ? 0 : parse_duration_us(FLAGS_keep_versions);
    if (!kept_us || *kept_us % kLifecycleDayUs != 0)
        throw std::invalid_argument("--keep-versions needs whole days such as 90d, or 0");
    return *kept_us / kLifecycleDayUs;
}

// The other site gets this command's own endpoint and key.
void add_way_back(const Endpoint& endpoint, Json::Value* request) {
    const AwsKeys keys = endpoint.current_keys();
    if (!keys.session_token.empty())
        throw std::runtime_error("--two-way gives this command's key to the other site, so it must not be temporary");
    (*request)["two_way"] = true;
    (*request)["own_url"] = endpoint.url();
    (*request)["own_access_key"] = keys.access_key;
    (*request)["own_secret"] = keys.secret;
    if (endpoint.ca_file().empty() || !endpoint.url().starts_with("https:")) return;
    std::string error;
    const std::optional<std::string> text = read_pem_file(endpoint.ca_file(), &error);
    if (!text) throw std::runtime_error(str_cat("cannot read ", endpoint.ca_file(), ": ", error));
    // AWS_CA_BUNDLE often names all public CAs, which fit no request, and which the other site trusts anyway.
    constexpr size_t kPrivateCaBytesMax = 16 << 10;
    if (text->size() <= kPrivateCaBytesMax) (*request)["own_ca"] = *text;
}

void manage_replication(Endpoint& endpoint, const Arguments& given) {
    const std::string& action = given[0];
    const bool lists = is_among("status ls", action), takes_settings = is_among("add set", action);
    if (lists ? given.size() > 2
              : given.size() != (action == "add"                                                          ? 4U
                                 : is_among("set pause resume resync rm diff confirm keep prune", action) ? 2U
                                                                                                          : 0U))
        throw std::invalid_argument(
            "expected add NAME SOURCE URL, status [NAME], or diff, set, pause, resume, resync, confirm, keep, prune or "
            "rm with a NAME");
    const bool sets_delete = flag_source("delete") != "default";
    const bool has_settings = sets_delete || flag_source("bandwidth") == "command line" ||
                              !FLAGS_delete_delay.empty() || !FLAGS_delete_limit.empty() ||
                              !FLAGS_keep_versions.empty();
    if ((!takes_settings && has_settings) || (!lists && !FLAGS_feed_wait.empty()))
        throw std::invalid_argument(
            "--delete, its options, --keep-versions and --bandwidth are for add and set, and --wait is for status");
    if (FLAGS_overwrite_newer && !is_among("add resync", action))
        throw std::invalid_argument("--overwrite-newer is for add and resync");
    if (FLAGS_two_way && action != "add") throw std::invalid_argument("--two-way is for add");
    Json::Value request = feed_request("replication", action, given);
    if (FLAGS_two_way) add_way_back(endpoint, &request);
    if (lists) return show_replication(endpoint, request);
    if (action == "diff") return show_differences(endpoint, request);
    if (FLAGS_overwrite_newer) request["overwrite_newer"] = true;
    if (action == "add") {
        request["source"] = given[2];
        request["url"] = given[3];
    }
    if (sets_delete) request["delete"] = FLAGS_feed_delete;
    for (const auto& [name, value] : {std::pair("access_key", FLAGS_target_access_key),
                                      {"secret", FLAGS_target_secret_key},
                                      {"region", FLAGS_target_region}}) {
        if (takes_settings && !value.empty()) request[name] = value;
    }
    if (takes_settings && !FLAGS_bandwidth.empty()) {
        const std::optional<uint64_t> rate = parse_size(FLAGS_bandwidth);
        if (!rate) throw std::invalid_argument("--bandwidth needs a size such as 10MiB, or 0");
        request["bandwidth"] = *rate;
    }
    if (!FLAGS_delete_delay.empty()) {
        const std::optional<uint64_t> delay_us = parse_duration_us(FLAGS_delete_delay);
        if (!delay_us) throw std::invalid_argument("--delete-delay needs a duration such as 24h");
        request["delete_delay_ms"] = *delay_us / 1000;
    }
    if (!FLAGS_delete_limit.empty()) {
        const std::optional<uint64_t> limit = whole_number(FLAGS_delete_limit);
        if (!limit) throw std::invalid_argument("--delete-limit needs a number of objects, or 0");
        request["delete_limit"] = *limit;
    }
    if (!FLAGS_keep_versions.empty()) request["keep_versions_days"] = kept_days();
    const Json::Value response = call_feeds(endpoint, request);
    for (const Json::Value& note : response["notes"]) std::puts(one_line(note.asString()).c_str());
    if (response.isMember("notice"))
        std::fprintf(stderr, "sandstore: warning: %s\n", one_line(response["notice"].asString()).c_str());
    if (action == "prune") std::puts("extra objects will become pending deletes; `replicate keep` cancels these");
    if (response.isMember("confirmed_conflicts"))
        std::printf("confirmed %s conflicts\n", response["confirmed_conflicts"].asString().c_str());
    if (response.isMember("confirmed")) std::printf("confirmed %s deletes\n", response["confirmed"].asString().c_str());
}

}  // namespace

int webhook_command(int argc, char** argv) {
    const CommandSpec spec{.name = "s3 webhook",
                           .summary =
                               "Define the webhooks that buckets may send events to. `clear` discards refused events, "
                               "or if there are none, the warning of lost ones.",
                           .usage = "sandstore s3 webhook set NAME URL | ls | clear NAME | rm NAME [flags]",
                           .groups = {{"Options", {"webhook_token", "target_ca", "json=feed_json"}}},
                           .positionals_min = 1,
                           .positionals_max = 3,
                           .positionals_name = "set, ls, clear or rm"};
    return run_command(spec, argc, argv, manage_webhooks);
}

int events_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "s3 events",
        .summary = "Show a bucket's notification rules, or add one for a webhook.",
        .usage = "sandstore s3 events s3://BUCKET [WEBHOOK] [flags]",
        .groups = {{"Options",
                    {"events=event_names", "prefix=event_prefix", "suffix=event_suffix", "delete=event_delete"}}},
        .positionals_min = 1,
        .positionals_max = 2,
        .positionals_name = "s3://BUCKET"};
    return run_command(spec, argc, argv, manage_events);
}

int replicate_command(int argc, char** argv) {
    CommandSpec spec{
        .name = "s3 replicate",
        .summary =
            "Replicate s3://BUCKET[/PREFIX] or :/DIRECTORY continuously to "
            "http[s]://HOST/BUCKET[/PREFIX], or a bucket both ways. `diff` compares the sites, `confirm` carries out "
            "pending "
            "deletes or clears conflicts, `keep` cancels pending deletes, and `prune` deletes extra objects.",
        .usage =
            "sandstore s3 replicate add NAME SOURCE URL | status [NAME] | "
            "diff|set|pause|resume|resync|confirm|keep|prune|rm NAME [flags]",
        .groups = {{"Options",
                    {"two_way", "delete=feed_delete", "delete_delay", "delete_limit", "keep_versions",
                     "overwrite_newer", "bandwidth", "wait=feed_wait", "json=feed_json"}},
                   {"Target", {"target_access_key", "target_secret_key", "target_region", "target_ca"}}},
        .positionals_min = 1,
        .positionals_max = 4,
        .positionals_name = "add, status, diff, set, pause, resume, resync, confirm, keep, prune or rm"};
    spec.command_line_only = {"delete_delay", "delete_limit", "keep_versions", "overwrite_newer", "two_way"};
    return run_command(spec, argc, argv, manage_replication);
}

}  // namespace sandstore::s3
