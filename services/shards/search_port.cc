#include "services/shards/search_port.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <utility>

#include "actors/shard/shard_service.h"
#include "runtime/event_runtime.h"
#include "runtime/metrics.h"
#include "runtime/node_memory.h"
#include "services/shards/job_runner.h"
#include "services/shards/segment_scrubber.h"

namespace sandstore::search {
namespace {

using Lane = WorkerPool::Lane;

// An unflushed byte takes about four in memory. A node with a smaller cache than this is short of memory, so each byte
// counts several times towards the ShardLimits, and replicas flush sooner. The port applies the weight because the
// ShardService has to behave the same when a trace is replayed.
constexpr uint64_t kAmpleCacheBytes = uint64_t{128} << 20;
constexpr uint64_t kUnflushedWeightMax = 4;

Lane lane_of_job(pb::ShardJob::Kind kind) {
    switch (kind) {
        case pb::ShardJob::SERVE:
        case pb::ShardJob::EXPIRE:
        case pb::ShardJob::LIST_FILES:
        case pb::ShardJob::READ_FILE:
        case pb::ShardJob::READ_REMAINS:
            return Lane::kRequests;
        case pb::ShardJob::MERGE:
        case pb::ShardJob::MAINTAIN:
        case pb::ShardJob::VERIFY:
        case pb::ShardJob::SALVAGE:
            return Lane::kBackground;
        default:
            return Lane::kWrites;
    }
}

class SearchPort final : public Port {
 public:
    SearchPort(EventRuntime& runtime, std::shared_ptr<WorkerPool> pool, const ShardServiceOptions& options)
        : host_(runtime.dispatcher()),
          pool_(std::move(pool)),
          unflushed_weight_(std::min((kAmpleCacheBytes - 1) / options.cache_bytes + 1, kUnflushedWeightMax)),
          disk_(options.data_directory, options.faults, options.cipher),
          runner_(std::bind_front(&DiskFiles::execute, &disk_), options.cache_bytes,
                  {.hash_seed = random_seed_of_system()}, options.indexing_bytes),
          scrubber_(runtime.base(), runtime.dispatcher(), disk_, {options.scrub_bytes_per_s, options.scrub_auto}),
          jobs_(
              host_.metrics().gauge("sandstore_search_jobs", "Jobs that wait for or run on search's worker threads.")),
          cache_bytes_(
              host_.metrics().gauge("sandstore_search_cache_bytes", "Memory in use by search's block cache.")) {
        host_.metrics().before_render([this] { cache_bytes_.set(static_cast<double>(runner_.cache_stats().bytes)); });
    }
    ~SearchPort() override {
        is_stopping_ = true;
        pool_->stop();
    }

    void handle(Message message) override {
        if (message->has_scrub_rate())
            return scrubber_.set_rate({message->scrub_rate().bytes_per_s(), message->scrub_rate().automatic()});
        if (const uint64_t id = message->shard_job().cancelled_search_id(); id != 0) {
            for (auto [at, end] = searches_.equal_range(id); at != end; ++at) at->second->is_cancelled = true;
            return;
        }
        const auto job = std::make_shared<Job>();
        job->request = std::move(message);
        if (const uint64_t id = job->request->shard_job().search_id(); id != 0)
            job->entry = searches_.emplace(id, job.get());
        jobs_.set(static_cast<double>(++job_count_));
        if (!JobRunner::is_ordered(job->request)) return start(job);
        std::deque<std::shared_ptr<Job>>& queue = ordered_[job->request->shard_job().group()];
        queue.push_back(job);
        if (queue.size() == 1) start(job);
    }

 private:
    using Clock = std::chrono::steady_clock;
    struct Job {
        Message request;
        std::optional<Message> reply;
        Clock::time_point arrived = Clock::now();
        std::atomic<bool> is_cancelled = false;
        std::optional<std::multimap<uint64_t, Job*>::iterator> entry;  // In `searches_`.
    };

    void start(const std::shared_ptr<Job>& job) {
        const auto work = [this, job] {
            const std::chrono::microseconds timeout(job->request->shard_job().timeout_us());
            const auto is_expired = [&] {
                return is_stopping_ || job->is_cancelled ||
                       (timeout.count() != 0 && Clock::now() - job->arrived > timeout);
            };
            const auto clock_ms = [] { return Clock::now().time_since_epoch() / std::chrono::milliseconds(1); };
            job->reply = runner_.run(job->request, is_expired, clock_ms);
            pb::ShardJobDone& done = *(*job->reply)->mutable_shard_job_done();
            done.set_unflushed_bytes(done.unflushed_bytes() * unflushed_weight_);
        };
        pool_->post(lane_of_job(job->request->shard_job().kind()), work, [this, job] { finish(job.get()); });
    }

    void finish(Job* job) {
        if (job->entry) searches_.erase(*job->entry);
        jobs_.set(static_cast<double>(--job_count_));
        host_.reply(reply_to(job->request), {pb::PORT_SEARCH}, std::move(*job->reply));
        if (!JobRunner::is_ordered(job->request)) return;
        const pb::ShardJob& done = job->request->shard_job();
        const bool has_new_files = done.kind() == pb::ShardJob::END_COPY || done.kind() == pb::ShardJob::SALVAGE;
        if (done.kind() == pb::ShardJob::OPEN || has_new_files) scrubber_.add(done.group());
        if (done.kind() == pb::ShardJob::CLOSE) scrubber_.remove(done.group());
        const auto queue = ordered_.find(done.group());
        queue->second.pop_front();
        if (queue->second.empty()) {
            ordered_.erase(queue);
        } else {
            start(queue->second.front());
        }
    }

    PortHost& host_;
    const std::shared_ptr<WorkerPool> pool_;
    const uint64_t unflushed_weight_;
    DiskFiles disk_;
    JobRunner runner_;
    SegmentScrubber scrubber_;
    Gauge& jobs_;
    Gauge& cache_bytes_;
    const MemoryProbe cache_probe_{MemoryUse::kSearchCache, std::bind_front(&JobRunner::limit_cache, &runner_)};
    const MemoryProbe indexing_probe_{MemoryUse::kIndexing, [this](uint64_t) { return runner_.indexing_bytes_used(); }};
    size_t job_count_ = 0;
    std::atomic<bool> is_stopping_ = false;
    std::multimap<uint64_t, Job*> searches_;  // The jobs that can be cancelled, by their search_id.
    std::map<uint32_t, std::deque<std::shared_ptr<Job>>> ordered_;  // By group. The first job of each is running.
};

}  // namespace

void add_shard_service(EventRuntime& runtime, std::shared_ptr<WorkerPool> pool, const ShardServiceOptions& options) {
    runtime.own_port({pb::PORT_SEARCH}, std::make_unique<SearchPort>(runtime, std::move(pool), options));
    runtime.dispatcher().add_actor({{pb::ACTOR_SHARDS}, [] { return std::make_unique<ShardService>(); }});
}

}  // namespace sandstore::search
