#include "services/search/indexer/indexer.h"

#include <algorithm>

#include "runtime/async/job_runner.h"
#include "services/search/catalog/catalog.h"
#include "services/search/indexer/source_job.h"
#include "services/search/sources/source_permissions.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kSupervisorTickUs = 200'000;
constexpr uint64_t kLeaseCheckMinUs = 1'000'000;
constexpr uint64_t kLeaseCheckPerNodeUs = 50'000;    // It bounds the load that a large cluster puts on the masters.
constexpr uint64_t kTakeoverDelayPerJobUs = 20'000;  // So nodes with fewer jobs come first.

}  // namespace

Indexer::Indexer(Shared& shared, Extractors extractors)
    : shared_(shared),
      extractors_(extractors),
      permissions_(std::make_unique<SourcePermissions>(shared.objects, shared.keeper)) {
    shared.sources = permissions_.get();
    supervisor_.emplace(keep_supervising());
}

Indexer::~Indexer() = default;

// Requests and the catalog's own periodic read keep last_known() up to date.
Task<> Indexer::keep_supervising() {
    cluster::Router& router = shared_.router;
    bool is_due = true;
    uint64_t next_us = 0;
    const auto pause = [&]() -> Task<> {
        do {
            co_await router.sleep(kSupervisorTickUs);
        } while (!learn_indices(shared_.catalog.last_known()) &&
                 (router.now_us() < next_us || (!is_due && attached_.empty())));
    };
    const auto round = [&]() -> Task<std::string> {
        std::string failure;
        try {
            co_await supervise();
            is_due = false;
        } catch (const std::exception& error) {
            is_due = true;  // The masters have no majority, or the cluster is still starting.
            if (!attached_.empty()) failure = error.what();
        }
        for (const auto& job : jobs_) {
            if (failure.empty()) failure = job.second->failure();
        }
        next_us = router.now_us() + std::max(kLeaseCheckMinUs, kLeaseCheckPerNodeUs * router.world().nodes.size());
        co_return failure;
    };
    const Task<> running = run_job(router.world().dispatcher, {"search_indexer", pause, round});
    co_await running;
}

bool Indexer::learn_indices(const MetadataPointer& metadata) {
    if (std::exchange(metadata_, metadata) == metadata) return false;
    const std::map<std::string, IndexPointer> before = std::exchange(attached_, {});
    bool has_new = false;
    for (const auto& [name, index] : metadata->indices()) {
        if (!source_of(*index)) continue;
        attached_.emplace(index->uuid, index);
        has_new = has_new || !before.contains(index->uuid);
    }
    std::erase_if(jobs_, [this](const auto& job) { return !attached_.contains(job.first); });
    for (const auto& [uuid, job] : jobs_) job->set_definition(attached_.at(uuid));
    return has_new || before.size() != attached_.size();
}

Task<> Indexer::supervise() {
    cluster::Router& router = shared_.router;
    const uint64_t asked_us = router.now_us();
    // In this order, a record without an index is that of a deleted one.
    std::map<std::string, pb::TableRow> versions = co_await read_source_record_versions(router);
    const MetadataPointer metadata = co_await shared_.catalog.read_latest();
    learn_indices(metadata);
    std::erase_if(jobs_, [](const auto& job) { return job.second->has_ended(); });
    std::erase_if(leases_, [this](const auto& lease) { return !attached_.contains(lease.first); });
    for (const auto& record : versions) {
        if (!attached_.contains(record.first)) co_await remove_source_record(router, record.first);
    }
    for (const auto& attached : attached_) {
        const std::string& uuid = attached.first;
        const uint64_t version = versions[uuid].version();
        cluster::LeaseWatch& seen = leases_[uuid];
        seen.note(version, versions[uuid].heartbeat(), router.now_us());
        if (!seen.has_expired(asked_us, SourceLease::kExpiryUs) || jobs_.contains(uuid)) continue;
        co_await router.world().sleep(kTakeoverDelayPerJobUs * jobs_.size());
        SourceRecord record = co_await read_source_record(router, uuid);
        if (record.version == version)
            jobs_.emplace(uuid, std::make_unique<SourceJob>(shared_, attached.second, std::move(record), extractors_));
    }
}

}  // namespace sandstore::search
