#include "apps/etcd_import/target.h"

#include <random>

#include "actors/keyspace/keyspace_table.h"
#include "client/table.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"

namespace sandstore::etcd_import {
namespace {

constexpr size_t kImportStepBytes = 1 << 20;
constexpr size_t kImportItemBytes = 2 << 10;  // Added to each key and lease, which bounds their number.
static_assert(kImportStepBytes / kImportItemBytes <= keyspace::kTxnOperationsMax);

void demand_ok(const ClientStatus& status) {
    if (!status.ok()) throw std::runtime_error(str_cat("cannot import into ", keyspace::kTable, ": ", status.text()));
}

void demand_accepted(const pb::KeyspaceResult& result) {
    using Refusals = pb::KeyspaceResult;
    switch (result.refusal()) {
        case Refusals::NONE:
            return;
        case Refusals::IN_USE:
            throw KeyspaceInUse(result);
        case Refusals::OTHER_IMPORT:
            throw std::runtime_error(
                str_cat("the keyspace holds an unfinished import of another etcd cluster. To discard that copy, run "
                        "`sandstore kv drop --force ",
                        keyspace::kTable, "`"));
        default:
            throw std::runtime_error(
                str_cat("the keyspace refused the import: ", Refusals::Refusal_Name(result.refusal())));
    }
}

uint64_t random_run() {
    std::random_device entropy;
    return std::uniform_int_distribution<uint64_t>(1)(entropy);
}

}  // namespace

// A switch compacts the keyspace at its first revision.
KeyspaceInUse::KeyspaceInUse(const pb::KeyspaceResult& refusal)
    : std::runtime_error(str_cat(
          "the keyspace is in use, at revision ", refusal.revision(),
          refusal.revision() > kRevisionGap ? ": a switch or a restore has completed" : ": clients have written to it",
          ". Nothing was changed; see docs/guides/migrating.md")),
      copied_revision_max(refusal.compact_revision() - kRevisionGap) {}

std::string printable_key(std::string_view key) {
    constexpr size_t kBytesShown = 200;
    return percent_encode(key.substr(0, kBytesShown), "/:._-") + (key.size() > kBytesShown ? "..." : "");
}

Target::Target(ClientOptions options, uint64_t source_cluster_id)
    : cluster_(std::move(options)), run_(random_run()), source_(source_cluster_id) {
    // A caller who may not see the status is not held up by this check.
    const Result<pb::ClusterStatus> status = cluster_.cluster_status();
    if (status.code() != pb::STATUS_EACCES) demand_ok(status.status());
    if (status.ok() &&
        std::ranges::all_of(status->nodes(), [](const auto& node) { return node.etcd_api_url().empty(); }))
        throw std::runtime_error("no node serves the etcd API; start the nodes with --etcd-api-listen");
    ClientStatus found = keyspace_.find();
    if (found.code == pb::STATUS_ENOENT) found = Table(cluster_, keyspace::kTable).make();
    if (found.code != pb::STATUS_EEXIST) demand_ok(found);
    step_.set_begins(true);
    flush();
}

void Target::make_room(size_t bytes) {
    if (step_bytes_ + kImportItemBytes + bytes > kImportStepBytes) flush();
    step_bytes_ += kImportItemBytes + bytes;
}

void Target::set_key(const Etcd::KeyValue& pair) {
    if (pair.key().size() > keyspace::kKeyBytesMax || pair.value().size() > keyspace::kValueBytesMax) {
        throw std::runtime_error(str_cat("cannot import ", printable_key(pair.key()), ": the key has ",
                                         pair.key().size(), " bytes (limit ", keyspace::kKeyBytesMax,
                                         ") and its value ", pair.value().size(), " (limit ", keyspace::kValueBytesMax,
                                         "). Delete or shorten it, and run the command again"));
    }
    make_room(pair.ByteSizeLong());
    *step_.add_keys() = pair;
}

void Target::remove_key(const std::string& key) {
    make_room(key.size());
    step_.add_keys()->set_key(key);
}

void Target::set_lease(int64_t id, int64_t ttl_s) {
    if (!step_.ended_leases().empty()) flush();  // A step ends its leases last.
    make_room(0);
    Etcd::LeaseRequest& lease = *step_.add_leases();
    lease.set_id(id);
    lease.set_ttl(ttl_s);
}

void Target::end_lease(int64_t id) {
    make_room(0);
    step_.add_ended_leases(id);
}

void Target::flush() {
    const bool begins = step_.begins();
    step_.set_run(run_);
    step_.set_source(source_);
    pb::Mutation mutation;
    *mutation.mutable_change_keyspace()->mutable_import_step() = std::exchange(step_, {});
    step_bytes_ = 0;
    const Result<pb::MutationResult> result = keyspace_.mutate(std::move(mutation));
    demand_ok(result.status());
    if (result->keyspace().refusal() == pb::KeyspaceResult::OTHER_IMPORT && !begins) throw Superseded();
    demand_accepted(result->keyspace());
    revision_ = result->keyspace().revision();
}

bool Target::is_superseded() {
    try {
        flush();
        return false;
    } catch (const Superseded&) {
        return true;
    } catch (const std::runtime_error&) {
        return false;
    }
}

int64_t Target::finish(int64_t revision) {
    step_.set_final_revision(revision);
    flush();
    return revision_;
}

pb::KeyspaceResult Target::read(pb::ReadKeyspace query) {
    if (step_bytes_ != 0) flush();
    query.set_sees_import(true);
    pb::Query request;
    *request.mutable_read_keyspace() = std::move(query);
    const Result<pb::QueryResult> result = keyspace_.query(std::move(request));
    demand_ok(result.status());
    if (result->keyspace().refusal() != pb::KeyspaceResult::LEASE_NOT_FOUND) demand_accepted(result->keyspace());
    return result->keyspace();
}

Etcd::RangeResponse Target::page(const std::string& from) {
    pb::ReadKeyspace query;
    *query.mutable_page() = keys_from(from);
    query.set_skips_count(true);
    pb::KeyspaceResult result = read(std::move(query));
    result.mutable_page()->set_more(!result.next_key().empty());
    return std::move(*result.mutable_page());
}

std::set<int64_t> Target::leases() {
    std::set<int64_t> ids;
    pb::ReadKeyspace query;
    for (Etcd::LeaseRequest& from = *query.mutable_leases_from();;) {
        const pb::KeyspaceResult result = read(query);
        ids.insert(result.leases().begin(), result.leases().end());
        if (!result.more()) return ids;
        from.set_id(*result.leases().rbegin());
    }
}

int64_t Target::granted_ttl_s(int64_t lease) {
    pb::ReadKeyspace query;
    query.mutable_time_to_live()->set_id(lease);
    return read(std::move(query)).lease().grantedttl();
}

}  // namespace sandstore::etcd_import
