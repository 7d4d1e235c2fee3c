#include "services/status/feed_status.h"

#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kRelayedKind = "relayed ";

void add_problems_of_feed(const pb::FeedStatus& feed, std::vector<Problem>* problems) {
    constexpr uint64_t kMinuteUs = 60'000'000, kLagWarningUs = 15 * kMinuteUs;
    const bool is_webhook = feed.kind().ends_with("webhook");
    const auto add = [&](ProblemKind kind, const std::string& what, std::string advice) {
        problems->push_back({kind, false, "",
                             str_cat(is_webhook ? "the webhook " : "the replication rule ", feed.name(), what),
                             std::move(advice)});
    };
    const std::string listing = is_webhook ? "`sandstore s3 webhook ls`" : "`sandstore s3 replicate status`";
    if (feed.state() == "stopped") {
        add("feed_stopped", " has stopped: " + one_line(feed.error()),
            is_webhook
                ? "Run `sandstore s3 webhook set`."
                : "The target is left as it is. Compare the sites with `sandstore s3 replicate diff`, and then run "
                  "`sandstore s3 replicate resync`, which keeps newer objects, or remove the rule.");
    } else if (feed.state() == "failing") {
        add("feed_behind", " is failing: " + one_line(feed.error()),
            "Fix the cause; it retries automatically. See " + listing + ".");
    } else if (feed.lag_us() > kLagWarningUs) {
        add("feed_behind", str_cat(" is ", feed.state(), ", and ", feed.lag_us() / kMinuteUs, " minutes behind"),
            "Check the target and the bandwidth. See " + listing + ".");
    }
    if (feed.held_deletes() != 0) {
        add("feed_deletes_held", str_cat(" holds a mass deletion of ", feed.held_deletes(), " replicas"),
            str_cat("`sandstore s3 replicate diff ", feed.name(), "` lists them. Run `sandstore s3 replicate confirm ",
                    feed.name(), "` to delete them, or `sandstore s3 replicate keep ", feed.name(), "` to keep them."));
    }
    if (feed.gaps() == 0) return;
    add("feed_gap", " has missed changes",
        is_webhook ? "Run `sandstore s3 webhook clear`, and then have the receiver list its buckets again. A "
                     "larger --s3-journal-size outlasts longer outages."
                   : "A scan copies them automatically. It reports missed deletions as extra objects.");
}

}  // namespace

Json::Value feed_json(const pb::FeedStatus& feed) {
    Json::Value json;
    json["kind"] = feed.kind();
    json["name"] = feed.name();
    json["state"] = feed.state();
    json["error"] = feed.error();
    json["lag_ms"] = feed.lag_us() / 1000;
    json["backlog"] = feed.backlog();
    json["set_aside"] = feed.set_aside();
    json["gaps"] = feed.gaps();
    json["pending_deletes"] = feed.pending_deletes();
    json["held_deletes"] = feed.held_deletes();
    json["notice"] = feed.notice();
    if (feed.has_conflicts()) json["conflicts"] = feed.conflicts();
    return json;
}

void add_feeds(const pb::ClusterStatus& status, Json::Value* json) {
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::FeedStatus& feed : node.feeds()) {
            if (!is_relayed_feed(feed)) (*json)["feeds"].append(feed_json(feed))["node"] = node.id();
        }
    }
}

void add_feed_problems(const pb::NodeStatus& node, std::vector<Problem>* problems) {
    for (const pb::FeedStatus& feed : node.feeds()) {
        if (!is_relayed_feed(feed)) add_problems_of_feed(feed, problems);
    }
}

void relay_feed_problems(const Json::Value& stored, pb::JobHealth* report) {
    pb::FeedStatus feed;
    feed.set_kind(str_cat(kRelayedKind, stored["kind"].asString()));
    feed.set_name(stored["name"].asString());
    feed.set_state(stored["state"].asString());
    feed.set_error(stored["error"].asString());
    feed.set_lag_us(stored["lag_ms"].asUInt64() * 1000);
    feed.set_held_deletes(stored["held_deletes"].asUInt64());
    feed.set_gaps(stored["gaps"].asUInt64());
    std::vector<Problem> problems;
    add_problems_of_feed(feed, &problems);
    if (!problems.empty()) *report->add_feeds() = std::move(feed);
}

bool is_relayed_feed(const pb::FeedStatus& feed) {
    return feed.kind().starts_with(kRelayedKind);
}

std::vector<Problem> known_feed_problems(const pb::NodeStatus& node) {
    std::vector<Problem> problems;
    for (const pb::FeedStatus& feed : node.feeds()) add_problems_of_feed(feed, &problems);
    return problems;
}

}  // namespace sandstore
