// Webhooks on simulated nodes. Each round draws faults and an operator's commands, writes objects meanwhile, and ends
// when nothing waits. Every acknowledged change that the rules selected must then have arrived, in the order of its
// key, or the status must show a gap. A round that gives no reason for a gap must have none.
//
// Not covered: renamed directories (tests/sim/objects), listeners, restores, and concurrent operators.
// SANDSTORE_WEBHOOK_SEEDS sets the number of runs, and SANDSTORE_WEBHOOK_FIRST_SEED the first one.
#include <gtest/gtest.h>

#include <cstdlib>

#include "runtime/text.h"
#include "services/feed/jobs/notifications.h"
#include "services/feed/jobs/service.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kSimSecondUs = 1'000'000;
constexpr size_t kWrittenKeys = 24;

enum Ingredient : uint8_t {
    kOutage = 1,        // The receiver is down.
    kFlakiness = 2,     // It is slow, loses requests and replies, and refuses some keys.
    kNodeFault = 4,     // A node crashes or is cut off.
    kLargeRecords = 8,  // A few of them fill the journal.
    kRuleChanges = 16,
    kBucketDeletion = 32,
    kTargetChanges = 64,  // The webhook gets another URL.
    kDiscarding = 128,    // It is cleared, or removed and set again.
};

std::string written_key(size_t number) {
    return str_cat(number % 2 == 0 ? "in/" : "out/", number, number % 3 == 0 ? ".jpg" : ".txt");
}

struct Filter {
    const char* prefix;
    const char* suffix;
    size_t every;  // It selects the keys whose number is a multiple of this. 0: the bucket has no rule.

    bool selects(size_t key) const { return every != 0 && key % every == 0; }
};
constexpr Filter kFilters[] = {{"", "", 1}, {"", "", 0}, {"in/", "", 2}, {"", "*.jpg", 3}, {"i?/*", ".jpg", 6}};

class ReceiverModel {
 public:
    ReceiverModel(SimGateways& worlds, uint64_t seed) : worlds_(worlds), dice_(seed, 92) {}

    static bool is_refusable(std::string_view key) { return key.find('2') != std::string_view::npos; }

    Task<ServiceResponse> serve(OutsideCall call) {
        EXPECT_EQ(call.request.headers["authorization"], "Bearer token-for-" + call.request.url);
        const bool is_flaky = (faults & kFlakiness) != 0;
        const uint64_t fate = dice_.below(10), delay_us = dice_.below(is_flaky ? 2 * kSimSecondUs : 20'000);
        co_await worlds_.sleep(delay_us);
        std::string error;
        const Json::Value event = parse_json(call.body, &error).value();
        if ((faults & kOutage) != 0 || (is_flaky && fate == 0)) co_return ServiceResponse{fate < 5 ? 0 : 503};
        if (is_flaky && is_refusable(event["Key"].asString())) co_return ServiceResponse{500};
        arrivals.emplace(std::stoul(event["Records"][0]["userIdentity"]["principalId"].asString()), arrivals.size());
        co_await worlds_.sleep(delay_us);
        co_return ServiceResponse{is_flaky && fate == 1 ? 0 : 200};
    }

    uint64_t faults = 0;
    std::map<uint64_t, size_t> arrivals;  // The rank of each change's first event, by the change's number.

 private:
    SimGateways& worlds_;
    RandomStream dice_;
};

class WebhookRun {
 public:
    explicit WebhookRun(uint64_t seed)
        : dice_(seed, 91),
          cluster_(3, seed, options()),
          worlds_(cluster_, seed),
          receiver_(worlds_, seed),
          of_directory_(seed % 3 == 0) {}

    // Plays one round for each set of ingredients. Returns the first violation, or an empty string.
    std::string run(const std::vector<uint64_t>& rounds) {
        try {
            cluster_.start_all();
            cluster_.runtime().run_for(3 * kSimSecondUs);
            for (const std::string& id : cluster_.ids()) start_gateway(id);
            administer("set");
            create_bucket();
            for (const uint64_t ingredients : rounds) play(ingredients);
        } catch (const std::runtime_error& error) {
            return str_cat(error.what(), " (ingredients ", ingredients_, ")");
        }
        return "";
    }

    size_t rounds_with_gaps = 0;
    size_t delivered = 0;

 private:
    struct Gateway {
        explicit Gateway(cluster::World world)
            : store(std::move(world), {}),
              service(store, {{ClusterKey("key")}, [] { return "founding"; }, "region", 24 << 10}) {}

        s3::ObjectStore store;
        Service service;
    };

    static SimOptions options() {
        SimOptions options;
        options.election_min_ms = 900;
        options.election_max_ms = 1500;
        options.heartbeat_ms = 300;
        options.range_rows_max = 12;
        return options;
    }

    bool has(uint64_t any_of) const { return (ingredients_ & any_of) != 0; }
    bool may_have_gap() const {
        return has(kLargeRecords) || (has(kRuleChanges | kBucketDeletion) && has(kOutage | kFlakiness | kNodeFault));
    }
    Gateway& home() { return gateways_.at(home_); }
    void pause(uint64_t seconds_max) { cluster_.runtime().run_for(dice_.below(seconds_max * kSimSecondUs)); }

    void start_gateway(const std::string& id) {
        cluster::World world = worlds_.world(id);
        world.send = std::bind_front(&ReceiverModel::serve, &receiver_);
        gateways_.try_emplace(id, std::move(world));
    }

    // --- The operator

    Json::Value administer(const std::string& action) {
        Json::Value request;
        request["kind"] = kWebhook;
        request["name"] = "app";
        request["action"] = action;
        if (action == "set") {
            request["url"] = str_cat("http://receiver/", dice_.below(100));
            request["secret"] = "token-for-" + request["url"].asString();
        }
        return worlds_.finish(home().service.administer(request));
    }

    void configure(const Filter& filter) {
        const std::string rule = str_cat(
            "<QueueConfiguration><Queue>arn:minio:sqs::app:webhook</Queue><Event>s3:ObjectCreated:*</Event>"
            "<Event>s3:ObjectRemoved:*</Event><Filter><S3Key><FilterRule><Name>prefix</Name><Value>",
            filter.prefix, "</Value></FilterRule><FilterRule><Name>suffix</Name><Value>", filter.suffix,
            "</Value></FilterRule></S3Key></Filter></QueueConfiguration>");
        filters_.push_back(filter);
        worlds_.finish(put_notifications(
            home().service.site(), bucket_,
            str_cat("<NotificationConfiguration>", filter.every == 0 ? "" : rule, "</NotificationConfiguration>")));
        filter_in_force_ = filters_.size() - 1;
    }

    void create_bucket() {
        pb::Bucket settings;
        settings.set_name("main");
        if (of_directory_) {
            Message request;
            request->mutable_mutation()->mutable_make_directory()->mutable_at()->set_path("/top");
            worlds_.finish(home().store.router().ask_root(std::move(request), pb::STATUS_EEXIST));
            *settings.mutable_directory() = worlds_.finish(home().store.directories().bind("/top"));
        }
        worlds_.finish(home().store.buckets().create(settings));
        bucket_ = worlds_.finish(home().store.buckets().find("main"));
        configure(kFilters[0]);
    }

    // As `rb --force` and `mb`.
    void recreate_bucket() {
        worlds_.finish(when_all(std::exchange(writers_, {})));
        for (const size_t key : std::set(existing_)) writers_.push_back(change(key, true));
        worlds_.finish(when_all(std::exchange(writers_, {})));
        worlds_.finish(delete_notifying_bucket(home().store, bucket_));
        create_bucket();
    }

    // The operator gives up events: with `clear` those in a gap, and with `remove` all.
    void discard() {
        const bool removes = dice_.below(3) == 0;
        if (removes) configure(kFilters[1]);
        administer(removes ? "remove" : "clear");
        // One `clear` reports the refused events as a gap, and only the next one gives them up.
        const bool ends_warning = std::exchange(has_discarded_, has(kFlakiness));
        std::erase_if(owed_, [&](const auto& change) {
            return removes || may_have_gap() ||
                   (ends_warning && ReceiverModel::is_refusable(written_key(change.second)));
        });
        if (!removes) return;
        administer("set");
        configure(kFilters[0]);
    }

    // --- Clients and faults

    Task<> change(size_t key, bool removes) {
        const uint64_t number = ++changes_;
        const size_t first_filter = filter_in_force_;
        Message request;
        pb::Mutation& mutation = *request->mutable_mutation();
        if (of_directory_) *mutation.mutable_change_file_object()->mutable_directory() = bucket_->settings.directory();
        pb::ChangeObject& step = of_directory_ ? *mutation.mutable_change_file_object()->mutable_change()
                                               : *mutation.mutable_change_object();
        step.set_key(written_key(key));
        step.mutable_origin()->set_principal(str_cat(number, std::string(has(kLargeRecords) ? 4000 : 0, ' ')));
        removes ? static_cast<void>(step.mutable_remove()) : static_cast<void>(step.mutable_put());
        cluster::Router& router = home().store.router();
        const Task<Message> asking =
            of_directory_ ? router.ask_root(std::move(request))
                          : router.ask_table(bucket_->table(), row_of(written_key(key)), std::move(request));
        co_await asking;
        removes ? static_cast<void>(existing_.erase(key)) : static_cast<void>(existing_.insert(key));
        // A change that is concurrent with a new configuration may follow either.
        if (std::all_of(filters_.begin() + static_cast<ptrdiff_t>(first_filter), filters_.end(),
                        [key](const Filter& filter) { return filter.selects(key); }))
            owed_[number] = key;
    }

    Task<> write(size_t key) {
        for (uint64_t left = dice_.below(3); left > 0; --left) {
            co_await worlds_.sleep(dice_.below(kSimSecondUs));
            const bool removes = existing_.contains(key) && dice_.below(3) == 0;
            co_await change(key, removes);
        }
    }

    void fail_node() {
        if (dice_.below(3) == 0) return cluster_.network().partition({victim_});
        gateways_.erase(victim_);
        cluster_.power_cut(victim_);
    }

    void end_faults() {
        receiver_.faults = 0;
        cluster_.network().heal();
        if (gateways_.contains(victim_)) return;
        cluster_.start(victim_);
        start_gateway(victim_);
    }

    // The clients' node stays up, so every change is acknowledged. The victim is mostly the job's node.
    void play(uint64_t ingredients) {
        victim_ = await_status()["node"].asString();
        if (dice_.below(4) == 0) victim_ = cluster_.ids()[dice_.below(3)];
        while (home_ == victim_) home_ = cluster_.ids()[dice_.below(3)];
        receiver_.faults = ingredients_ = ingredients;
        std::vector<uint64_t> steps{0};
        for (const Ingredient step :
             {kNodeFault, kRuleChanges, kRuleChanges, kBucketDeletion, kTargetChanges, kDiscarding}) {
            if (has(step)) steps.insert(steps.begin() + static_cast<ptrdiff_t>(dice_.below(steps.size() + 1)), step);
        }
        for (const uint64_t step : steps) {
            for (size_t key = 0; key < kWrittenKeys; ++key) writers_.push_back(write(key));
            pause(2);
            if (step == kNodeFault) fail_node();
            if (step == kRuleChanges) configure(kFilters[dice_.below(std::size(kFilters))]);
            if (step == kBucketDeletion) recreate_bucket();
            if (step == kTargetChanges) administer("set");
            if (step == kDiscarding) discard();
            worlds_.finish(when_all(std::exchange(writers_, {})));
            if (has(kFlakiness)) pause(8);  // Keys are set aside.
        }
        end_faults();
        check_round();
    }

    // --- Checks

    Json::Value await_status() {
        Json::Value status;
        for (int seconds = 0; seconds < 120; ++seconds) {
            status = administer("list")[0];
            const Feed feed = webhook_feed(home().service.site(), *bucket_, "app");
            if (status["state"] == "following" && status["set_aside"].asUInt64() == 0 &&
                worlds_.finish(summarize(home().store.router(), feed)).backlog == 0)
                return status;
            cluster_.runtime().run_for(kSimSecondUs);
        }
        throw std::runtime_error("the webhook does not catch up: " + json_line(status));
    }

    std::string first_loss() const {
        std::map<size_t, size_t> last_rank;
        for (const auto& [number, key] : owed_) {
            const auto arrival = receiver_.arrivals.find(number);
            if (arrival == receiver_.arrivals.end()) return str_cat("change ", number, " of key ", key, " is lost");
            if (std::exchange(last_rank[key], arrival->second) > arrival->second)
                return str_cat("change ", number, " of key ", key, " has overtaken another");
        }
        return "";
    }

    void check_round() {
        // A status is up to two seconds old, or as old as the lease of a failed node.
        cluster_.runtime().run_for((has(kNodeFault) ? 10 : 2) * kSimSecondUs);
        if (await_status()["gaps"].asUInt64() != 0) {
            if (!may_have_gap() && !has_discarded_) throw std::runtime_error("a gap is reported without a reason");
            ++rounds_with_gaps;
            administer("clear");
        } else if (const std::string loss = first_loss(); !loss.empty()) {
            throw std::runtime_error(loss + " without a gap");
        } else {
            delivered += owed_.size();
        }
        owed_.clear();
        has_discarded_ = false;
    }

    RandomStream dice_;
    SimCluster cluster_;
    SimGateways worlds_;
    ReceiverModel receiver_;
    const bool of_directory_;
    bool has_discarded_ = false;  // In this round, while events may have been set aside.
    std::map<std::string, Gateway> gateways_;
    std::string home_ = "node-1";
    std::string victim_;
    uint64_t ingredients_ = 0;
    s3::BucketPointer bucket_;
    std::vector<Filter> filters_;  // All that were ever requested.
    size_t filter_in_force_ = 0;
    uint64_t changes_ = 0;
    std::set<size_t> existing_;
    std::map<uint64_t, size_t> owed_;  // The keys of the changes that must arrive, by the changes' numbers.
    std::vector<Task<>> writers_;
};

uint64_t number_in_environment(const char* name, uint64_t otherwise) {
    const char* text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): there is one thread.
    return text == nullptr ? otherwise : std::stoul(text);
}

TEST(SimWebhooks, each_change_arrives_or_a_gap_is_reported) {
    const uint64_t first = number_in_environment("SANDSTORE_WEBHOOK_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + number_in_environment("SANDSTORE_WEBHOOK_SEEDS", 6); ++seed) {
        RandomStream dice(seed, 93);
        std::vector<uint64_t> rounds(3);
        for (uint64_t& ingredients : rounds) {
            for (uint64_t bit = 1; bit <= kDiscarding; bit *= 2) ingredients |= dice.below(3) == 0 ? bit : 0;
        }
        EXPECT_EQ(WebhookRun(seed).run(rounds), "") << "seed " << seed;
    }
}

TEST(SimWebhooks, a_working_receiver_gets_the_last_events_of_a_rule_or_a_bucket) {
    for (const uint64_t seed : {2, 3}) {
        WebhookRun run(seed);
        EXPECT_EQ(run.run({kBucketDeletion, kRuleChanges, kRuleChanges}), "");
        EXPECT_GT(run.delivered, kWrittenKeys);
    }
}

TEST(SimWebhooks, events_that_cannot_wait_any_longer_are_a_gap) {
    for (const uint64_t cause : {kBucketDeletion, kRuleChanges, kLargeRecords}) {
        WebhookRun run(1);
        EXPECT_EQ(run.run({cause | kOutage | kNodeFault}), "");
        EXPECT_EQ(run.rounds_with_gaps, 1U) << "cause " << cause;
    }
}

}  // namespace
}  // namespace sandstore::feed
