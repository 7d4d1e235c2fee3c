// Search's background jobs on three simulated nodes that are killed, lose power and are cut off: the indexer of an
// attached directory, tasks, and lifecycle policies. SANDSTORE_JOB_SEEDS sets the number of runs of each. HTTP,
// authentication, attached buckets and the work of real tasks, such as reindexing, are not covered.
#include <gtest/gtest.h>

#include <cstdlib>
#include <list>

#include "runtime/planted.h"
#include "search/index/records.h"
#include "services/objects/object_store.h"
#include "services/search/gateway.h"
#include "services/search/indexer/indexer.h"
#include "services/search/indexer/source_document.h"
#include "services/search/lifecycle/policy.h"
#include "services/search/lifecycle/policy_runner.h"
#include "services/search/sources/source_record.h"
#include "services/search/tasks/task_manager.h"
#include "services/shards/worker_pool.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::search::jobs {
namespace {

constexpr uint64_t kMillisecondUs = 1000;
constexpr uint64_t kSecondUs = 1000 * kMillisecondUs;
constexpr Route kSimRoute = background_route("Simulated", Permission::kAuthenticated);

struct JobNode {
    JobNode(SimGateways& gateways, const std::string& id)
        : port(gateways.add_shard_service(id)),
          store(gateways.world(id), {}),
          gateway(store, std::make_shared<WorkerPool>(nullptr, 1), {.buffered_bytes_max = 1 << 30}),
          indexer(gateway.shared()),
          tasks(gateway.shared()),
          policies(gateway.shared(), 200 * kMillisecondUs) {}

    cluster::Router& router() { return store.router(); }
    Catalog& catalog() { return gateway.shared().catalog; }

    std::unique_ptr<SimSearchPort> port;
    s3::ObjectStore store;
    Gateway gateway;
    Indexer indexer;
    TaskManager tasks;
    PolicyRunner policies;
    std::optional<Task<>> user;
};

// The faults and the users' pace. A subclass says what a user does, and what must hold.
class JobRun {
 public:
    explicit JobRun(uint64_t seed) : dice_(seed, 39), cluster_(3, seed, options()), gateways_(cluster_, seed) {}
    virtual ~JobRun() = default;

    // Returns what went wrong, or nothing.
    std::string run(uint64_t outage_us) {
        try {
            heal();
            cluster_.runtime().run_for(2 * kSecondUs);
            gateways_.finish(prepare(any_node()));
            cluster_.network().set_faults(
                {.duplicate_per_mille = dice_.below(20), .delay_max_us = 20 * kMillisecondUs});
            for (int step = 0; step < 2 && problem_.empty(); ++step) {
                keep_busy(2 * kSecondUs + dice_.below(2 * kSecondUs));
                disturb(gateways_.finish(victim(any_node())));
                keep_busy(outage_us / 2 + dice_.below(outage_us / 2));
                heal();
            }
            is_over_ = true;
            for (auto& [id, node] : nodes_) {
                if (node.user) gateways_.finish(std::move(*node.user));
            }
            std::string pending = "no result";
            for (int second = 0; second < 60 && !pending.empty() && problem_.empty(); ++second) {
                cluster_.runtime().run_for(kSecondUs);
                pending = gateways_.finish(unfinished_work(any_node()));
            }
            expect(pending.empty(), pending);
        } catch (const std::exception& error) {
            expect(false, error.what());
        }
        nodes_.clear();  // They refer to the subclass.
        return problem_;
    }

 protected:
    virtual Task<> prepare(JobNode& node) = 0;
    virtual Task<> act(JobNode& node) = 0;
    virtual Task<std::string> victim(JobNode& /*node*/) { co_return cluster_.ids()[dice_.below(3)]; }
    // After the faults: returns what the job has yet to do, or nothing.
    virtual Task<std::string> unfinished_work(JobNode& node) = 0;

    void expect(bool holds, const std::string& otherwise) {
        if (!holds && problem_.empty()) problem_ = otherwise;
    }

    RandomStream dice_;

 private:
    static SimOptions options() {
        SimOptions options;
        options.election_min_ms = 500;
        options.election_max_ms = 1000;
        options.heartbeat_ms = 100;
        return options;
    }

    JobNode& any_node() { return nodes_.begin()->second; }

    void heal() {
        cluster_.network().heal();
        for (const std::string& id : cluster_.ids()) {
            if (nodes_.contains(id)) continue;
            cluster_.start(id);
            nodes_.try_emplace(id, gateways_, id);
        }
    }

    void disturb(const std::string& id) {
        if (dice_.below(2) == 0) return cluster_.network().partition({id});
        nodes_.erase(id);
        dice_.below(2) == 0 ? cluster_.kill(id) : cluster_.vanish(id);
    }

    void keep_busy(uint64_t time_us) {
        for (auto& [id, node] : nodes_) {
            if (!node.user) node.user.emplace(keep_acting(node));
        }
        cluster_.runtime().run_for(time_us);
    }

    Task<> keep_acting(JobNode& node) {
        while (!is_over_) {
            try {
                co_await act(node);
            } catch (const std::exception&) {
                const Error error = current_error();
                expect(is_transient(error), error.reason);
            }
            co_await gateways_.sleep(dice_.below(1500 * kMillisecondUs));
        }
    }

    SimCluster cluster_;
    SimGateways gateways_;
    std::map<std::string, JobNode> nodes_;
    std::string problem_;
    bool is_over_ = false;
};

// Users write and remove files. In the end the index has exactly the files, with their last content.
class IndexerRun final : public JobRun {
 public:
    using JobRun::JobRun;
    static constexpr uint64_t kOutageUs = 16 * kSecondUs;

 private:
    static constexpr uint64_t kFiles = 24;
    static std::string path_of(uint64_t file) { return str_cat("/docs/", file, ".txt"); }

    Task<> prepare(JobNode& node) override {
        Message make;
        make->mutable_mutation()->mutable_make_directory()->mutable_at()->set_path("/docs");
        make->mutable_mutation()->mutable_make_directory()->set_mode(0755);
        co_await node.router().ask_root(std::move(make));
        const AnalysisVersion analysis = co_await node.catalog().analysis_version();
        const AttachedSource source{.directory = "/docs"};
        index_ = std::make_shared<IndexDefinition>(
            define_attached_index("docs", node.catalog().new_uuid(), source, Json(), 1, 1, analysis));
        index_ = co_await node.catalog().add_index(index_);
    }

    Task<> act(JobNode& node) override {
        const std::string path = path_of(dice_.below(kFiles));
        Message request;
        if (dice_.below(4) == 0) {
            request->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path(path);
        } else {
            pb::ClientWrite& write = *request->mutable_client_write();
            write.mutable_at()->set_path(path);
            write.set_create(true);
            write.set_truncate(true);
            request.payload = Payload(str_cat("content ", dice_.next(), " end"));
        }
        co_await node.router().ask_root(std::move(request), pb::STATUS_ENOENT);
    }

    Task<std::string> victim(JobNode& node) override {
        const SourceRecord record = co_await read_source_record(node.router(), index_->uuid);
        if (!record.node.empty()) co_return record.node;
        co_return co_await JobRun::victim(node);
    }

    Task<std::string> unfinished_work(JobNode& node) override {
        for (uint64_t file = 0; file < kFiles; ++file) {
            Message request;
            request->mutable_client_read()->mutable_at()->set_path(path_of(file));
            request->mutable_client_read()->set_length(100);
            const Message read = co_await node.router().ask_root(std::move(request), pb::STATUS_ENOENT);
            std::vector<std::string> ids(1, path_of(file));
            const auto documents = co_await node.gateway.shared().shards.get(index_, 0, std::move(ids));
            const std::optional<StoredDocument>& document = documents.at(0);
            const bool exists = cluster::status_of(read).code() == pb::STATUS_OK;
            if (exists != document.has_value() ||
                (exists && document->source.find(read.payload.to_string()) == std::string::npos)) {
                co_return "the index differs from " + path_of(file);
            }
        }
        co_return "";
    }

    IndexPointer index_;
};

// Users start tasks, and watch and cancel them through any node. No task works after it was reported as ended, no
// cancelled one succeeds, and each one gets a result.
class TaskRun final : public JobRun {
 public:
    using JobRun::JobRun;
    static constexpr uint64_t kOutageUs = 2 * kTaskLeaseUs + 4 * kSecondUs;

 private:
    static constexpr int kSteps = 32;
    struct Progress {
        int steps = 0;
        bool is_cancelled = false;
        bool is_reported = false;
    };

    Task<> prepare(JobNode& node) override { return start(node); }

    Task<> start(JobNode& node) {
        Call call(node.gateway.shared(), Caller(), kSimRoute, "", Call::Values());
        TaskSpec spec;
        spec.audit = &kSimRoute;
        spec.work = std::bind_front(&TaskRun::work, this);
        co_await node.tasks.start(call, std::move(spec));
    }

    Task<Json> work(RunningTask& task) {
        for (Progress& progress = progress_[task.id()]; progress.steps < kSteps; ++progress.steps) {
            co_await task.begin_step();
            expect(!progress.is_reported, task.id() + " works after it was reported as lost");
            task.demand_not_cancelled();
            co_await task.pause(kSecondUs);
        }
        co_return Json::object();
    }

    Task<> act(JobNode& node) override {
        const std::vector<Json> running = co_await node.tasks.list_running();
        const auto is_own = [&node](const Json& record) {
            return record.get("task").get("node").text() == node.router().world().dispatcher.node_id();
        };
        if (std::ranges::none_of(running, is_own)) co_await start(node);
        for (auto& [id, progress] : progress_) {
            if (progress.is_reported) continue;
            co_await inspect(node, id);
            if (dice_.below(30) != 0) continue;
            const TaskManager::Control cancel{.cancels = true};
            const Json record = co_await node.tasks.control(id, cancel);
            if (!record.is_null() && progress.steps < kSteps / 4) progress.is_cancelled = true;
        }
    }

    Task<> inspect(JobNode& node, std::string id) {
        const Json record = co_await node.tasks.find(id);
        Progress& progress = progress_.at(id);
        expect(!record.is_null(), id + " is unknown");
        if (record.get("completed").text() == "true") progress.is_reported = true;
        if (record.find("response") == nullptr) co_return;
        expect(progress.steps == kSteps, id + " reports a success without its work");
        expect(!progress.is_cancelled, id + " has ignored its cancellation");
    }

    Task<std::string> unfinished_work(JobNode& node) override {
        for (const auto& [id, progress] : progress_) {
            if (!progress.is_reported) co_await inspect(node, id);
            if (!progress.is_reported) co_return id + " has no result";
        }
        co_return "";
    }

    std::map<std::string, Progress> progress_;
};

// Each node's user attaches and removes a policy that changes the index in every round. A removed policy stays removed,
// and in the end another policy has deleted its index.
class LifecycleRun final : public JobRun {
 public:
    using JobRun::JobRun;
    static constexpr uint64_t kOutageUs = 6 * kSecondUs;

 private:
    static Json policy_of(std::string_view states) {
        const Json body = Json::parse(str_cat(R"({"policy":{"default_state":"a","states":[)", states, "]}}"));
        const Json stored = Json::object({{"policy", parse_lifecycle_policy("policy", body, 1)}, {"seq_no", 1}});
        return start_of_policy(stored, caller_to_json(Caller()), 1);
    }

    static Task<MetadataPointer> assign(JobNode& node, const std::string& name, const Json& managed) {
        return node.catalog().change([name, managed](Metadata* draft) {
            const Json record = managed.is_null() ? Json() : Json::object({{"managed", managed}});
            draft->set_record(index_record_key(*draft->get(name)), record);
        });
    }

    Task<> prepare(JobNode& node) override {
        for (const auto& [id, address] : node.router().world().nodes) co_await node.catalog().create_index(id, Json());
        co_await node.catalog().create_index("expiring", Json());
        const Json policy = policy_of(R"({"name":"a","transitions":[{"state_name":"b","conditions":
            {"min_index_age":"6s"}}]},{"name":"b","actions":[{"read_only":{}},{"delete":{}}]})");
        co_await assign(node, "expiring", policy);
    }

    Task<> act(JobNode& node) override {
        const std::string name = node.router().world().dispatcher.node_id();
        const Json cycle = policy_of(R"({"name":"a","transitions":[{"state_name":"b"}]},
                                        {"name":"b","transitions":[{"state_name":"a"}]})");
        co_await assign(node, name, cycle);
        co_await node.router().sleep(dice_.below(600 * kMillisecondUs));
        co_await assign(node, name, Json());
        co_await node.router().sleep(500 * kMillisecondUs);
        const MetadataPointer metadata = co_await node.catalog().read_latest();
        expect(metadata->record(index_record_key(*metadata->get(name))).is_null(), "a removed policy has returned");
    }

    Task<std::string> unfinished_work(JobNode& node) override {
        const MetadataPointer metadata = co_await node.catalog().read_latest();
        co_return metadata->find("expiring") ? "the policy has not deleted its index" : "";
    }
};

// Runs without a bug, then with `bug`, which must be found by the check that reports `symptom`.
template <typename Run>
void check_job(const char* bug, std::string_view symptom) {
    const char* wanted = std::getenv("SANDSTORE_JOB_SEEDS");
    for (uint64_t seed = 1; seed <= (wanted == nullptr ? 2 : std::strtoull(wanted, nullptr, 10)); ++seed) {
        EXPECT_EQ(Run(seed).run(Run::kOutageUs), "") << "seed " << seed;
    }
    planted_fault = bug;
    std::string problem;
    for (uint64_t seed = 1; seed <= 10 && problem.empty(); ++seed) problem = Run(seed).run(Run::kOutageUs);
    planted_fault.clear();
    EXPECT_NE(problem.find(symptom), std::string::npos) << bug << ": " << problem;
}

TEST(SimJobs, an_attached_index_catches_up_after_its_indexer_is_lost) {
    check_job<IndexerRun>("indexer-skips-scan-after-takeover", "the index differs");
}

TEST(SimJobs, a_task_stops_before_it_is_reported_as_lost) {
    check_job<TaskRun>("task-outlives-its-lease", "works after it was reported as lost");
}

TEST(SimJobs, a_policy_step_never_undoes_a_concurrent_change) {
    check_job<LifecycleRun>("policy-step-without-comparison", "a removed policy has returned");
}

// Returns the row's value after a renewal by the first holder has been delayed until after a takeover.
std::string row_after_late_renewal() {
    SimCluster nodes(3, 1);
    SimGateways gateways(nodes, 1);
    nodes.start_all();
    nodes.runtime().run_for(2 * kSecondUs);
    cluster::Router first(gateways.world("node-1")), second(gateways.world("node-2"));
    const auto terms = [](const std::string& name) {
        return cluster::JobLease::Terms{"job", kSecondUs, false, [name](pb::ChangeRows*) { return name; }, nullptr};
    };
    cluster::JobLease earlier({first, "jobs"}, terms("earlier"), 0);
    EXPECT_TRUE(gateways.finish(earlier.renew()) && earlier.is_held());
    nodes.runtime().run_for(kSecondUs);
    EXPECT_FALSE(earlier.is_held());
    const cluster::Rows rows(second, "jobs");
    cluster::JobLease later(rows, terms("later"), gateways.finish(rows.get("job")).version());
    EXPECT_TRUE(gateways.finish(later.renew()));
    EXPECT_GT(later.token(), earlier.token());
    const bool is_renewed = gateways.finish(earlier.renew());
    EXPECT_NE(is_renewed, earlier.is_lost());
    return gateways.finish(rows.get("job")).value();
}

TEST(SimJobs, the_fencing_token_stops_an_earlier_holder) {
    EXPECT_EQ(row_after_late_renewal(), "later");
    planted_fault = "job-lease-without-fencing";
    EXPECT_EQ(row_after_late_renewal(), "earlier");
    planted_fault.clear();
}

}  // namespace
}  // namespace sandstore::search::jobs
