// The part of `cluster recover-tables` for shards that have a majority, but no data replica with all documents.
#include <algorithm>
#include <set>

#include "actors/table/search_tables.h"
#include "apps/search_tools/search_connection.h"
#include "apps/search_tools/tools.h"
#include "runtime/message_of.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kShardRecoveryTimeoutUs = 86'400'000'000;  // It indexes all documents again.
constexpr uint64_t kShardRecoveryPauseUs = 200'000;
constexpr uint64_t kShardDryRunWaitUs = 10'000'000;

const pb::Status& status_of_shard_call(const Message& reply) {
    return reply->has_shard_reply() ? reply->shard_reply().status() : reply->request_failed().status();
}

// What the data replicas of one shard say about themselves.
struct ReplicaCensus {
    std::vector<std::string> complete;
    std::string newest;  // Among those that need a rebuild. Empty: none does.
    uint64_t newest_batches = 0;
    std::string lacks;     // A clause for each replica that needs a rebuild or is down.
    std::string starting;  // Why the state of a replica that is up is not known.
};

class ShardRecoverer {
 public:
    ShardRecoverer(const ClientOptions& options, bool is_forced)
        : connection_(options),
          is_forced_(is_forced),
          patience_us_(is_forced ? options.timeout_us : std::min(options.timeout_us, kShardDryRunWaitUs)) {
        const Message reply = connection_.wait(connection_.router().ask_root(message_of(pb::ClusterStatusRequest())));
        for (const pb::NodeStatus& node : reply->cluster_status().nodes()) {
            if (node.up() || node.slow()) up_.insert(node.id());
        }
    }

    // No value: the shard needs no recovery.
    std::optional<ShardRecovery> run(pb::Group shard) {
        ShardRecovery result{shard.id(), shard.name(), "", "", ""};
        uint64_t until_us = connection_.router().now_us() + patience_us_;
        while (!attempt(shard, &result, &until_us)) {
            if (connection_.router().now_us() >= until_us) {
                patience_us_ = 0;  // An outage usually affects many shards, and has been waited for once.
                return result;
            }
            connection_.pause(kShardRecoveryPauseUs);
            const std::vector<pb::Group> latest = connection_.wait(connection_.router().groups(shard.name()));
            if (latest.empty()) return std::nullopt;
            shard = latest.front();
        }
        return result.survivor.empty() && result.problem.empty() ? std::nullopt : std::optional(result);
    }

 private:
    Message ask(const pb::Group& shard, const std::string& node, pb::ShardCall::Kind kind, std::string payload = "") {
        pb::ShardCall call;
        call.set_group(shard.id());
        call.set_kind(kind);
        const uint64_t timeout_us =
            kind == pb::ShardCall::INSPECT ? connection_.router().world().timeout_us : kShardRecoveryTimeoutUs;
        return connection_.ask_node(node, message_of(std::move(call), Payload(std::move(payload))), timeout_us);
    }

    ReplicaCensus inspect(const pb::Group& shard) {
        ReplicaCensus census;
        for (const pb::GroupReplica& replica : shard.replicas()) {
            const std::string& node = replica.node();
            if (replica.witness()) continue;
            if (!up_.contains(node)) {
                str_append(&census.lacks, census.lacks.empty() ? "" : ", ", node, " is not responding");
                continue;
            }
            const Message reply = ask(shard, node, pb::ShardCall::INSPECT);
            const pb::Status& status = status_of_shard_call(reply);
            const pb::ShardReply& state = reply->shard_reply();
            if (status.code() == pb::STATUS_OK && state.rebuilding()) {
                str_append(&census.lacks, census.lacks.empty() ? "" : ", ", node, " ", state.report());
                if (census.newest.empty() || state.batches() > census.newest_batches) census.newest = node;
                census.newest_batches = std::max(census.newest_batches, state.batches());
            } else if (status.code() == pb::STATUS_OK || status.code() == pb::STATUS_INVALID_ARGUMENT) {
                census.complete.push_back(node);  // An earlier release cannot say, and so is not overruled.
            } else if (status.code() != pb::STATUS_ENOENT || replica.phase() != pb::GroupReplica::COMES) {
                census.starting = str_cat(node, ": ", status.message());
            }
        }
        return census;
    }

    // Returns whether `result` is final.
    bool attempt(const pb::Group& shard, ShardRecovery* result, uint64_t* until_us) {
        result->problem.clear();
        ReplicaCensus census = inspect(shard);
        if (!census.newest.empty() && result->survivor.empty() && !census.complete.empty()) {
            // A replica finds its damage only when it reads it.
            for (const std::string& node : census.complete) ask(shard, node, pb::ShardCall::VERIFY);
            census = inspect(shard);
        }
        if (!census.complete.empty()) return true;
        if (!census.starting.empty() || census.newest.empty()) {
            result->problem = census.starting.empty() ? census.lacks : census.starting;
            return false;
        }
        if (!is_forced_) {
            result->survivor = census.newest;
            result->loss = census.lacks;
            return true;
        }
        const Message reply = ask(shard, census.newest, pb::ShardCall::RECOVER, definition_of(shard));
        const pb::Status& status = status_of_shard_call(reply);
        if (status.code() == pb::STATUS_OK) {
            result->survivor = census.newest;
            const std::string& loss = reply->shard_reply().report();
            str_append(&result->loss, result->loss.empty() || loss.empty() ? "" : "; ", loss);
            *until_us = connection_.router().now_us() + connection_.router().world().timeout_us;
            return false;  // Until it serves.
        }
        result->problem = status.message();
        if (status.code() == pb::STATUS_CORRUPTED) {
            str_append(&result->problem, " (", census.lacks,
                       "). Bring back a node that had them, or delete the index and restore it with `backup restore "
                       "--index`");
        }
        return status.code() != pb::STATUS_UNAVAILABLE && status.code() != pb::STATUS_EEXIST;
    }

    // Empty if the catalog lacks the index. The replicas' own definition may be older.
    std::string definition_of(const pb::Group& shard) {
        const CatalogPointer catalog = connection_.read_catalog(true);
        for (const auto& entry : catalog->metadata.indices()) {
            if (entry.second->uuid == index_uuid_of(shard.name())) return entry.second->encode();
        }
        return "";
    }

    SearchConnection connection_;
    const bool is_forced_;
    uint64_t patience_us_;
    std::set<std::string> up_;
};

}  // namespace

ClientStatus recover_shards(const ClientOptions& options, const std::vector<pb::Group>& shards, bool is_forced,
                            std::vector<ShardRecovery>* found) {
    return catch_search_errors([&] {
        ShardRecoverer recoverer(options, is_forced);
        for (const pb::Group& shard : shards) {
            if (std::optional<ShardRecovery> result = recoverer.run(shard)) found->push_back(std::move(*result));
        }
        return ClientStatus();
    });
}

}  // namespace sandstore::search
