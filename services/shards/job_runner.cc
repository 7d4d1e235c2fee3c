#include "services/shards/job_runner.h"

#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "search/base/json_memory.h"
#include "search/shard/log_diverged.h"
#include "search/shard/replica_files.h"
#include "search/shard/salvage.h"
#include "search/shard/shard.h"

namespace sandstore::search {
namespace {

constexpr size_t kUncheckedBatchBytes = size_t{2} << 20;

}  // namespace

struct JobRunner::Turn {
    void add_part(std::string bytes) {
        done.add_lengths(bytes.size());
        out.append(Payload(std::move(bytes)));
    }
    void add_files(const std::vector<FileSystem::Entry>& files) {
        for (const FileSystem::Entry& file : files) {
            pb::DiskFile* listed = done.add_files();
            listed->set_name(file.name);
            listed->set_size(file.bytes);
        }
    }

    const pb::ShardJob& job;
    pb::ShardJobDone& done;
    Payload& out;
    JobInputs inputs;
    std::vector<std::string_view> parts;
};

JobRunner::JobRunner(DiskFileSystem::Execute disk, uint64_t cache_bytes, const StoreOptions& options,
                     uint64_t indexing_bytes)
    : files_(std::move(disk)),
      cache_(cache_bytes),
      options_(options),
      indexing_memory_(std::make_unique<IndexingMemory>(indexing_bytes)) {}

JobRunner::~JobRunner() = default;

uint64_t JobRunner::indexing_bytes_used() const {
    return indexing_memory_->used_bytes() + indexing_memory_->recent_bytes();
}

bool JobRunner::is_ordered(const Message& job) {
    switch (job->shard_job().kind()) {
        case pb::ShardJob::MERGE:
        case pb::ShardJob::SERVE:
        case pb::ShardJob::MAINTAIN:
        case pb::ShardJob::LIST_FILES:
        case pb::ShardJob::READ_FILE:
        case pb::ShardJob::EXPIRE:
        case pb::ShardJob::VERIFY:
            return false;
        default:
            return true;
    }
}

Message JobRunner::run(const Message& request, const std::function<bool()>& is_expired,
                       const std::function<int64_t()>& clock_ms) {
    const pb::ShardJob& job = request->shard_job();
    Message reply;
    Turn turn{job,
              *reply->mutable_shard_job_done(),
              reply.payload,
              {static_cast<int64_t>(job.wall_us() / 1000), job.random(), is_expired, clock_ms},
              {}};
    const Payload flat = request.payload.flat();
    std::string_view rest = flat.flat_view();
    for (const uint64_t length : job.lengths()) {
        turn.parts.push_back(rest.substr(0, length));
        rest.remove_prefix(turn.parts.back().size());
    }
    try {
        const bool is_request = job.kind() == pb::ShardJob::DECIDE || job.kind() == pb::ShardJob::SERVE;
        const JsonMemory memory(is_request ? JsonMemory::Work::kRefusable : JsonMemory::Work::kCommitted);
        run_on_directory(&turn);
        if (const std::shared_ptr<Shard> shard = find(job.group())) {
            run_on_shard(shard.get(), &turn);
        } else if (!is_ordered(request) || job.kind() == pb::ShardJob::DECIDE || job.kind() == pb::ShardJob::APPLY ||
                   job.kind() == pb::ShardJob::FLUSH) {
            *turn.done.mutable_status() = make_status(pb::STATUS_EIO, pb::Status::REPLICA_NOT_READY,
                                                      str_cat("the shard ", legacy_words::kShardNotOpen));
        }
    } catch (const LogDiverged& error) {
        *turn.done.mutable_status() = make_status(pb::STATUS_CORRUPTED, pb::Status::LOG_DIVERGED, error.reason);
    } catch (const Error& error) {
        const pb::StatusCode failure = error.status == 429 ? pb::STATUS_ENOSPC : pb::STATUS_EIO;
        *turn.done.mutable_status() =
            make_status(error.type == kCorruptIndex ? pb::STATUS_CORRUPTED : failure, error.reason);
    } catch (const std::exception& error) {
        *turn.done.mutable_status() = make_status(pb::STATUS_INTERNAL, error.what());
    }
    turn.done.set_sync_failed(files_.has_sync_failed());
    return reply;
}

void JobRunner::run_on_directory(Turn* turn) {
    const pb::ShardJob& job = turn->job;
    const auto directory = [&] { return ReplicaFiles(files_, job.group()); };
    switch (job.kind()) {
        case pb::ShardJob::OPEN:
            close(job.group());
            directory().discard_copy();
            return open(job.group());
        case pb::ShardJob::CLOSE:
            return close(job.group());
        case pb::ShardJob::ERASE:
            close(job.group());
            return directory().erase();
        case pb::ShardJob::BEGIN_COPY: {
            directory().discard_copy();
            uint64_t bytes = 0;
            for (const pb::DiskFile& file : job.files()) bytes += file.size();
            files_.reserve(bytes);  // A copy that cannot fit does not begin.
            return;
        }
        case pb::ShardJob::WRITE_FILE:
            return directory().write_copy(job.file(), job.offset(), turn->parts.at(0), job.peer());
        case pb::ShardJob::END_COPY: {
            std::vector<std::string> names;
            for (const pb::DiskFile& file : job.files()) names.push_back(file.name());
            directory().verify_copy(names);
            close(job.group());
            use_copy(turn);
            return open(job.group());
        }
        case pb::ShardJob::LIST_REMAINS:
            close(job.group());  // A merge would change the files.
            turn->done.set_hold(job.hold());
            return turn->add_files(files_.list(directory().path()));
        case pb::ShardJob::READ_REMAINS:
            return turn->add_part(directory().read_remains(job.file(), job.offset()));
        case pb::ShardJob::SALVAGE:
            close(job.group());
            salvage_replica(turn);
            return open(job.group());
        default:
            return;
    }
}

void JobRunner::salvage_replica(Turn* turn) {
    const pb::ShardJob& job = turn->job;
    SalvageRequest request{job.dropped(), job.batches(), job.diverged(), job.forced(), {}, {}};
    if (job.forced()) {
        request.definition = turn->parts.at(0);
        request.tail = std::span(turn->parts).subspan(1);
    }
    ReplicaFiles directory(files_, job.group());
    const SalvageResult result = salvage(files_, cache_, *indexing_memory_, options_, directory, request, turn->inputs);
    turn->done.set_report(result.loss);
    result.has_copy ? use_copy(turn) : directory.discard_copy();
}

void JobRunner::use_copy(Turn* turn) {
    const std::string set_aside = ReplicaFiles(files_, turn->job.group()).use_copy(turn->job.diverged());
    if (set_aside.empty()) return;
    std::string& report = *turn->done.mutable_report();
    str_append(&report, report.empty() ? "" : "; ", "the earlier files are set aside in ", set_aside);
}

void JobRunner::run_on_shard(Shard* shard, Turn* turn) {
    const pb::ShardJob& job = turn->job;
    const int64_t wall_ms = turn->inputs.wall_ms;
    std::optional<uint64_t> held_batches;
    const MergeSpace space{job.disk_low(), job.merged_bytes_max()};
    switch (job.kind()) {
        case pb::ShardJob::DECIDE: {
            Shard::Decision decision = shard->decide(turn->parts, turn->inputs);
            // Small updates can make large batches, of which the log and the tail then hold several copies.
            if (decision.batch.size() > kUncheckedBatchBytes && node_memory().is_short()) {
                *turn->done.mutable_status() = make_status(pb::STATUS_RESOURCE_EXHAUSTED,
                                                           "the node has too little free memory for a large document");
                break;
            }
            for (std::string& response : decision.responses) turn->add_part(std::move(response));
            turn->add_part(std::move(decision.batch));
            turn->done.set_refreshes(decision.refreshes);
            break;
        }
        case pb::ShardJob::APPLY:
            for (const std::string_view batch : turn->parts) shard->apply(batch, wall_ms);
            limit_recent_values(wall_ms);
            break;
        case pb::ShardJob::OPEN:
            limit_recent_values(wall_ms);
            break;
        case pb::ShardJob::FLUSH:
            shard->flush();
            shard->release_replaced_files(wall_ms, space.is_short);
            break;
        case pb::ShardJob::MERGE:
            shard->store().merge(turn->inputs.is_expired, space);
            shard->release_replaced_files(wall_ms, space.is_short);
            break;
        case pb::ShardJob::SERVE:
        case pb::ShardJob::MAINTAIN:
            turn->add_part(shard->serve(turn->parts.at(0), turn->inputs));
            break;
        case pb::ShardJob::LIST_FILES: {
            std::vector<FileSystem::Entry> files;
            turn->done.set_hold(job.random() | 1);
            held_batches = shard->hold_files(turn->done.hold(), wall_ms, &files);
            turn->add_files(files);
            break;
        }
        case pb::ShardJob::READ_FILE:
            turn->add_part(shard->read_held_file(job.hold(), job.file(), job.offset(), wall_ms));
            break;
        case pb::ShardJob::EXPIRE:
            shard->expire(wall_ms);
            if (shard->store().pins_merged_files()) shard->release_replaced_files(wall_ms, space.is_short);
            break;
        case pb::ShardJob::VERIFY:
            shard->store().verify();
            break;
        case pb::ShardJob::REMOVE_UNLISTED:
            shard->store().remove_unlisted();
            break;
        default:
            break;
    }
    const ShardProgress progress = shard->progress();
    turn->done.set_applied(progress.applied);
    turn->done.set_history(progress.history);
    turn->done.set_durable(held_batches.value_or(progress.durable));
    turn->done.set_unflushed_bytes(progress.unflushed_bytes);
    turn->done.set_has_unlisted(shard->store().has_unlisted());
    turn->done.set_has_contexts(shard->has_contexts() || shard->store().pins_merged_files());
    if (job.kind() != pb::ShardJob::SERVE) turn->done.set_wants_merge(shard->store().wants_merge(space));
}

// Forgets the oldest values of all shards, idle ones included. The larger kind gives way, so that a mass deletion does
// not displace the replies that make retries safe.
void JobRunner::limit_recent_values(int64_t wall_ms) {
    const uint64_t bytes_max = indexing_memory_->recent_bytes_max();
    if (indexing_memory_->recent_bytes() <= bytes_max) return;
    MutexLock lock(mutex_);
    const auto shards = shards_;
    lock.unlock();
    Shard::RecentAges ages{RecentValues::kAgeMinMs, RecentValues::kAgeMinMs};
    while (true) {
        Shard::RecentSizes left;
        for (const auto& [group, shard] : shards) shard->forget_older(ages, wall_ms, &left);
        int64_t& age_ms = left.tombstone_bytes > left.reply_bytes ? ages.tombstone_ms : ages.reply_ms;
        if (left.tombstone_bytes + left.reply_bytes <= bytes_max - bytes_max / 8 || age_ms == 0) return;
        age_ms = age_ms * 3 / 4;
    }
}

std::shared_ptr<Shard> JobRunner::find(uint32_t group) {
    const MutexLock lock(mutex_);
    const auto shard = shards_.find(group);
    return shard == shards_.end() ? nullptr : shard->second;
}

void JobRunner::open(uint32_t group) {
    auto shard =
        std::make_shared<Shard>(files_, cache_, ReplicaFiles(files_, group).path(), options_, *indexing_memory_);
    const MutexLock lock(mutex_);
    shards_[group] = std::move(shard);
}

void JobRunner::close(uint32_t group) {
    const std::shared_ptr<Shard> shard = find(group);
    if (shard == nullptr) return;
    shard->store().abandon();
    {
        const MutexLock lock(mutex_);
        shards_.erase(group);
    }
    // The next opening would keep these files, and a batch that keeps failing would fill the disk with them.
    const std::string directory = ReplicaFiles(files_, group).path();
    for (const std::string& name : shard->store().spilled_files()) files_.remove(str_cat(directory, "/", name));
}

}  // namespace sandstore::search
