// An operator destroys one node after another, and each time waits only for a health signal before the next. Whichever
// signal is trusted, every replica must really be in place when it turns green, and in the end nothing may be lost.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "actors/raft/raft_node.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/membership_plan.h"
#include "services/status/readiness.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

using Change = pb::ChangeMembership::Change;

constexpr int kTables = 6;
constexpr int kRounds = 3;
constexpr uint64_t kPatienceUs = 120 * kSecond;
constexpr uint64_t kPollUs = 15'000;

enum class Signal : uint8_t {
    kReadiness,  // /readyz of the node with the new disk, and then /health?maintenance of the next one for its chunks.
    kHealth,     // /health, once that node responds.
    kMaintenance,  // /health?maintenance of the next node.
    kReplace,      // The planner's last step of `cluster replace`, for a dead node or one that still runs.
};
constexpr uint64_t kSignals = 4;

void require(bool holds, const std::string& what) {
    if (!holds) throw std::runtime_error(what);
}

class CarefulOperator {
 public:
    explicit CarefulOperator(uint64_t seed)
        : seed_(seed),
          signal_(static_cast<Signal>(seed % kSignals)),
          cluster_(has_hosts() ? 5 : 3, seed, options()),
          content_(40'000, static_cast<char>('a' + seed % 26)) {}

    // Empty: nothing was lost, and no signal came early.
    std::string run() {
        try {
            fill();
            std::vector<std::string> nodes = cluster_.homes();
            std::ranges::rotate(nodes, nodes.begin() + static_cast<ptrdiff_t>(mix64(seed_) % nodes.size()));
            for (size_t round = 0; round < kRounds; ++round) {
                write_rows(str_cat("round ", round));
                // Idle groups sleep, and have to notice the loss all the same.
                if (mix64(seed_ + round) % 2 == 0) cluster_.runtime().run_for(2 * kSecond);
                if (signal_ == Signal::kReplace) {
                    replace(nodes[round], cluster_.ids()[3 + round]);
                } else {
                    give_new_disk(nodes[round], nodes[(round + 1) % nodes.size()]);
                }
            }
            read_everything();
        } catch (const std::exception& failure) {
            return failure.what();
        }
        return "";
    }

 private:
    bool has_hosts() const { return signal_ != Signal::kReplace && seed_ / kSignals % 2 == 1; }

    SimOptions options() const {
        SimOptions options;
        options.spares = signal_ == Signal::kReplace ? kRounds : 0;
        options.voters = has_hosts() ? 3 : 0;
        options.snapshot_log_bytes = mix64(seed_) % 2 == 0 ? 2'000 : 0;
        return options;
    }

    void fill() {
        cluster_.start_all();
        cluster_.add_client("client-1");
        await("a new cluster", [](const pb::ClusterStatus& status) { return cluster_health(status).yes; });
        for (int i = 0; i < kTables; ++i) {
            pb::Mutation make;
            make.mutable_make_table()->set_name(str_cat("table-", i));
            const Message made = cluster_.call("client-1", message_of(std::move(make)));
            require(!made->mutation_result().groups().empty(), made->ShortDebugString());
            groups_.push_back(made->mutation_result().groups(0).id());
        }
        pb::ClientWrite write;
        write.mutable_at()->set_path("/file");
        write.set_create(true);
        const Message written = cluster_.call("client-1", message_of(std::move(write), Payload(std::string(content_))));
        require(written->has_client_write_reply() && written->client_write_reply().status().code() == pb::STATUS_OK,
                written->ShortDebugString());
        // The balancer spreads the tables, so that non-voting nodes get some.
        if (has_hosts()) cluster_.runtime().run_for(10 * kSecond);
    }

    void destroy(const std::string& node) {
        cluster_.kill(node);
        cluster_.disk(node).wipe();
        cluster_.invariants().node_wiped(node);
    }

    void await_may_stop(const std::string& node) {
        await(str_cat(node, " may be stopped"),
              [&](const pb::ClusterStatus& status) { return may_be_stopped(status, node).yes; });
    }

    void give_new_disk(const std::string& node, const std::string& next) {
        if (signal_ != Signal::kHealth || rounds_done_ == 0) await_may_stop(node);
        destroy(node);
        cluster_.runtime().run_for(mix64(seed_ ^ ++rounds_done_) % kSecond);
        cluster_.start(node);
        if (signal_ == Signal::kMaintenance) {
            await_may_stop(next);
            return require_replicas(2, next);
        }
        await(str_cat(node, " is back"), [&](const pb::ClusterStatus& status) {
            const auto line = std::ranges::find(status.nodes(), node, &pb::NodeStatus::id);
            if (line == status.nodes().end() || !line->has_founding()) return false;
            return signal_ == Signal::kHealth ? cluster_health(status).yes : not_ready(*line).empty();
        });
        require_replicas(3, "");
    }

    void replace(const std::string& old_node, const std::string& successor) {
        const bool dies_first = seed_ / kSignals % 2 == 0;
        if (rounds_done_++ == 0) await_may_stop(old_node);
        if (dies_first) destroy(old_node);
        change({{Change::ADD_LEARNER, successor}});
        pursue({.kind = MembershipGoal::Kind::kRemove, .node = old_node, .successor = successor});
        if (!dies_first) destroy(old_node);
    }

    // The product's own procedure. A step that the leader refuses is planned again.
    void pursue(MembershipGoal goal) {
        using Kind = MembershipStep::Kind;
        retry(str_cat(goal.node, " is replaced"), [&] {
            const Message answer = ask_leader(message_of(pb::ClusterStatusRequest()));
            const MembershipStep step = next_step(answer->cluster_status(), goal);
            goal.stage = step.stage;
            last_answer_ = step.why;
            require(!step.is_refusal(), step.why);
            if (step.kind == Kind::kLeave) require_replicas(3, goal.node);
            if (step.is_change()) {
                last_answer_ = ask_leader(message_of(pb::ChangeMembership(step.change)))->ShortDebugString();
            } else if (step.kind == Kind::kHandOver) {
                last_answer_ = ask_leader(message_of(pb::TransferLeadership()))->ShortDebugString();
            }
            return step.kind == Kind::kDone;
        });
    }

    // By the configuration of the group's most advanced replica, which no health check takes part in.
    void require_replicas(int wanted, const std::string& besides) {
        for (const uint32_t group : groups_) {
            const RaftCore* newest = nullptr;
            std::vector<const RaftCore*> cores;
            for (const std::string& node : cluster_.ids()) {
                if (!cluster_.is_running(node)) continue;
                const auto* raft =
                    dynamic_cast<RaftNode*>(cluster_.runtime().node(node)->actor({pb::ACTOR_RAFT, group}));
                if (raft == nullptr || raft->core() == nullptr) continue;
                cores.push_back(raft->core());
                if (newest == nullptr || raft->core()->commit_index() > newest->commit_index()) newest = raft->core();
            }
            const auto voting = std::ranges::count_if(cores, [&](const RaftCore* core) {
                const std::string& node = core->options().node_id;
                const uint64_t bound = newest->configuration().storage_of(node);
                return node != besides && newest->configuration().is_voter(node) &&
                       (bound == 0 || bound == core->options().storage);
            });
            require(voting >= wanted, str_cat("green too early: group ", group, " has ", voting, " voting replicas"));
        }
    }

    void write_rows(const std::string& value) {
        for (const uint32_t group : groups_) {
            pb::Mutation mutation;
            pb::TableRow* row = mutation.mutable_change_rows()->add_changes()->mutable_put();
            row->set_key("row");
            row->set_value(value);
            const Message reply = ask_table(group, message_of(std::move(mutation)));
            require(reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK,
                    str_cat("lost: group ", group, " takes no write: ", reply->ShortDebugString()));
        }
        value_ = value;
    }

    void read_everything() {
        for (const uint32_t group : groups_) {
            pb::Query query;
            *query.mutable_read_rows()->mutable_range() = Table::only("row");
            const Message reply = ask_table(group, message_of(std::move(query)));
            const pb::RowsRead& read = reply->query_result().rows();
            require(read.rows_size() == 1 && read.rows(0).value() == value_, str_cat("lost: the row of group ", group));
        }
        pb::ClientRead read;
        read.mutable_at()->set_path("/file");
        read.set_length(content_.size());
        require(cluster_.call("client-1", message_of(std::move(read))).payload.to_string() == content_,
                "lost: the file");
    }

    Message ask_table(uint32_t group, Message request) {
        std::optional<Message> answer;
        cluster_.ask_group("client-1", group, std::move(request), kPatienceUs,
                           [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 2 * kPatienceUs);
        return answer ? std::move(*answer) : Message();
    }

    Message ask_leader(Message request) {
        Dispatcher* leader = cluster_.runtime().node(cluster_.leader());
        if (leader == nullptr) return {};
        std::optional<Message> answer;
        leader->ask(pb::ACTOR_STATUS, std::move(request), 10 * kSecond,
                    [&answer](Message reply) { answer = std::move(reply); });
        cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 20 * kSecond);
        return answer ? std::move(*answer) : Message();
    }

    void retry(const std::string& what, const std::function<bool()>& attempt) {
        const uint64_t end_us = cluster_.runtime().now_us() + kPatienceUs;
        while (!attempt()) {
            require(cluster_.runtime().now_us() < end_us, str_cat("waited in vain: ", what, ": ", last_answer_));
            cluster_.runtime().run_for(kPollUs);
        }
    }

    void await(const std::string& what, const std::function<bool(const pb::ClusterStatus&)>& is_green) {
        retry(what, [&] {
            const Message answer = ask_leader(message_of(pb::ClusterStatusRequest()));
            last_answer_ = cluster_health(answer->cluster_status()).why;
            return answer->has_cluster_status() && is_green(answer->cluster_status());
        });
    }

    void change(const std::vector<std::pair<Change::Kind, std::string>>& steps) {
        pb::ChangeMembership request;
        for (const auto& [kind, node] : steps) {
            Change* step = request.add_changes();
            step->set_kind(kind);
            step->set_node_id(node);
        }
        retry(request.ShortDebugString(), [&] {
            const Message answer = ask_leader(message_of(pb::ChangeMembership(request)));
            last_answer_ = answer->ShortDebugString();
            return answer->has_membership_changed() && answer->membership_changed().status().code() == pb::STATUS_OK;
        });
    }

    const uint64_t seed_;
    const Signal signal_;
    SimCluster cluster_;
    const std::string content_;
    std::vector<uint32_t> groups_;
    std::string value_;
    std::string last_answer_;
    uint64_t rounds_done_ = 0;
};

uint64_t number_from_environment(const char* name, uint64_t usual) {
    const char* given = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): the test has one thread.
    return given == nullptr ? usual : std::stoull(given);
}

TEST(CarefulOperator, loses_nothing_whichever_signal_is_trusted) {
    const uint64_t first = number_from_environment("SANDSTORE_OPERATOR_FROM", 1);
    for (uint64_t seed = first; seed < first + number_from_environment("SANDSTORE_OPERATOR_SEEDS", 16); ++seed) {
        EXPECT_EQ(CarefulOperator(seed).run(), "") << "seed " << seed;
    }
}

TEST(CarefulOperator, finds_a_signal_that_ignores_tables) {
    for (const char* fault : {"assigned-replica-counted", "dead-node-counted-as-drained"}) {
        planted_fault = fault;
        uint64_t seed = 1;
        while (seed <= 40 && !CarefulOperator(seed).run().starts_with("green too early")) ++seed;
        EXPECT_LE(seed, 40U) << fault;
    }
    planted_fault.clear();
}

}  // namespace
}  // namespace sandstore
