#include "runtime/pages/page_store.h"

#include <algorithm>
#include <charconv>

#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kDatabasePrefix = "pages-";
constexpr uint64_t kReserveShareOfDisk = 32;
constexpr uint64_t kShareOfDiskReserve = 4;

std::string folder_of_group(uint32_t group) {
    return group == 0 ? "snapshots" : str_cat("group-", group, "/snapshots");
}

std::string read_pages(PageDatabase& database, const pb::PageJob& job, pb::PageJobDone* done) {
    std::string payload;
    for (const uint64_t id : job.pages()) {
        try {
            if (job.kind() == pb::PageJob::OPEN) done->set_next_page(database.next_id(id));
            append_frame(database.get(id), &payload);
        } catch (const PageFailure& failure) {
            if (failure.code != pb::STATUS_CORRUPTED) throw;
            *done->mutable_status() = make_status(failure.code, failure.why);
            append_frame(database.salvage(id).value_or(""), &payload);
        }
    }
    return payload;
}

}  // namespace

std::string page_database_folder(uint32_t group, uint64_t database) {
    return str_cat(folder_of_group(group), "/", kDatabasePrefix, database);
}

PageStore::PageStore(ExecuteOnDisk disk, size_t open_databases_max, uint64_t reserve_bytes, PageStoreSizes sizes)
    : disk_([this, disk = std::move(disk)](const pb::DiskRequest& request, const Payload& in, Payload* out) {
          pb::DiskReply reply = disk(request, in, out);
          if (reply.sync_failed()) has_sync_failed_ = true;
          return reply;
      }),
      open_databases_max_(open_databases_max),
      reserve_bytes_(reserve_bytes / kShareOfDiskReserve),
      sizes_(sizes) {}

Message PageStore::run(const Message& request) {
    Message reply;
    pb::PageJobDone* done = reply->mutable_page_job_done();
    try {
        if (has_sync_failed_) throw PageFailure{pb::STATUS_UNAVAILABLE, "an earlier fsync has failed"};
        const Payload payload = request.payload.flat();
        reply.payload = Payload(run(request->page_job(), payload.flat_view(), done));
    } catch (const PageFailure& failure) {
        *done->mutable_status() = make_status(failure.code, failure.why);
    }
    done->set_sync_failed(has_sync_failed_);
    const MutexLock lock(mutex_);
    done->set_open_databases(static_cast<uint32_t>(open_.size()));
    return reply;
}

std::string PageStore::run(const pb::PageJob& job, std::string_view payload, pb::PageJobDone* done) {
    const auto pages = [&] { return database(job.group(), job.database()); };
    switch (job.kind()) {
        case pb::PageJob::OPEN:
        case pb::PageJob::READ:
            return read_pages(*pages(), job, done);
        case pb::PageJob::EXPORT:
        case pb::PageJob::SCRUB: {
            std::string bytes = export_pages(*pages(), root_of(job.checkpoints(0)), job.offset(), job.length());
            if (job.kind() == pb::PageJob::EXPORT) return bytes;
            break;
        }
        case pb::PageJob::WRITE:
            if (job.first_page() != 1) pages()->remove_leftovers();
            // The last pages of an emptied state must be written, or its garbage could never be collected.
            check_space(payload.size(), job.has_state_bytes() ? job.state_bytes() : UINT64_MAX);
            pages()->put(job.first_page(), payload);
            break;
        case pb::PageJob::IMPORT:
            import(job, payload, done);
            break;
        case pb::PageJob::COLLECT:
            done->set_more(collect(job));
            break;
        case pb::PageJob::LIST:
            for (const uint64_t number : list(job.group())) done->add_databases(number);
            break;
        case pb::PageJob::DROP:
            drop(job);
            break;
        case pb::PageJob::CLONE:
            database(job.from_group(), job.checkpoints(0).database())
                ->clone(page_database_folder(job.group(), job.database()));
            *done->mutable_checkpoint() = checkpoint_of(job.database(), root_of(job.checkpoints(0)));
            break;
        case pb::PageJob::MIRROR:
            mirror(job);
            break;
        default:
            throw PageFailure{pb::STATUS_INVALID_ARGUMENT, "unknown page job"};
    }
    return {};
}

// A database is closed only when no job uses it, so that no folder is ever open twice.
std::shared_ptr<PageDatabase> PageStore::database(uint32_t group, uint64_t number) {
    const std::string folder = page_database_folder(group, number);
    const MutexLock lock(mutex_);
    const auto found = std::ranges::find_if(open_, [&](const auto& open) { return open.first == folder; });
    if (found != open_.end()) {
        open_.splice(open_.begin(), open_, found);
        return found->second;
    }
    while (open_.size() >= open_databases_max_ && open_.back().second.use_count() == 1) open_.pop_back();
    const uint64_t tables = group == 0 ? sizes_.root_index_bytes / PageDatabase::kOpenTableBytes : 0;
    return open_.emplace_front(folder, std::make_shared<PageDatabase>(disk_, folder, tables)).second;
}

void PageStore::import(const pb::PageJob& job, std::string_view payload, pb::PageJobDone* done) {
    if (job.offset() == 0) imports_[job.database()] = {};
    auto held = imports_.extract(job.database());
    if (held.empty() || held.mapped().offset() != job.offset()) {
        throw PageFailure{pb::STATUS_UNAVAILABLE, "the transfer of the pages was interrupted"};
    }
    const PageRef source = root_of(job.checkpoints(0));
    // A new transfer must fit beside those in progress.
    uint64_t promised_bytes = 0;
    for (const auto& [number, other] : imports_) promised_bytes += job.offset() == 0 ? other.missing_bytes() : 0;
    check_space(promised_bytes + source.bytes - job.offset(), source.bytes);
    if (const auto root = held.mapped().add(*database(job.group(), job.database()), source, payload)) {
        *done->mutable_checkpoint() = checkpoint_of(job.database(), *root);
    } else {
        imports_.insert(std::move(held));
    }
}

bool PageStore::collect(const pb::PageJob& job) {
    if (job.offset() == 0) collectors_.erase(job.database());
    std::vector<PageRef> roots;
    for (const pb::Checkpoint& checkpoint : job.checkpoints()) roots.push_back(root_of(checkpoint));
    auto held = collectors_.extract(
        collectors_.try_emplace(job.database(), roots, job.first_page(), job.garbage_percent()).first);
    PageCollector& collector = held.mapped();
    const Space before = space();
    const uint64_t rewritten_before = collector.rewritten_bytes();
    const std::shared_ptr<PageDatabase> pages = database(job.group(), job.database());
    if (const auto earlier = leftovers_.find(job.database()); earlier != leftovers_.end()) {
        const uint64_t bytes = pages->disk_bytes(0, job.first_page());
        if (before.free_bytes > bytes && collector.would_repeat(earlier->second, bytes)) return false;
        leftovers_.erase(earlier);
    }
    if (!collector.step(*pages, before.free_bytes)) {
        const std::optional<PageCollector::Leftover> left = collector.leftover(*pages);
        if (left && pages->disk_bytes(0, job.first_page()) >= sizes_.large_database_bytes)
            leftovers_.emplace(job.database(), *left);
        return false;
    }
    // Rewriting a table that the other half of a split still shares frees nothing. That half needs space to follow.
    const uint64_t rewritten = collector.rewritten_bytes() - rewritten_before;
    if (rewritten != 0 && before.free_bytes < 2 * before.reserve_bytes &&
        space().free_bytes + rewritten / 2 < before.free_bytes)
        throw PageFailure{pb::STATUS_ENOSPC, "No space left on device to rewrite files that two ranges share"};
    collectors_.insert(std::move(held));
    return true;
}

// The previous mirror stays if there is no space for a new one, because garbage collection must not wait for it.
void PageStore::mirror(const pb::PageJob& job) {
    try {
        check_space(0);
        database(job.group(), job.database())->mirror(root_of(job.checkpoints(0)));
    } catch (const PageFailure& failure) {
        if (failure.code != pb::STATUS_ENOSPC) throw;
    }
}

std::vector<uint64_t> PageStore::list(uint32_t group) {
    DiskCall call;
    call.list_directories(folder_of_group(group));
    const pb::DiskReply reply = execute(call);
    std::vector<uint64_t> numbers;
    for (const pb::DiskFile& file : reply.files()) {
        const std::string_view name = file.name();
        if (!name.starts_with(kDatabasePrefix)) continue;
        uint64_t number = 0;
        const auto parsed = std::from_chars(name.begin() + kDatabasePrefix.size(), name.end(), number);
        if (number != 0 && *parsed.ptr == '/') numbers.push_back(number);
    }
    return numbers;
}

void PageStore::drop(const pb::PageJob& job) {
    for (const uint64_t number : job.database() == 0 ? list(job.group()) : std::vector{job.database()}) {
        imports_.erase(number);
        collectors_.erase(number);
        leftovers_.erase(number);
        const std::shared_ptr<PageDatabase> dropped = database(job.group(), number);
        dropped->destroy();
        const MutexLock lock(mutex_);
        open_.remove_if([&](const auto& open) { return open.second == dropped; });
    }
}

PageStore::Space PageStore::space() {
    DiskCall call;
    call.request.add_operations()->mutable_space();
    const pb::DiskReply reply = execute(call);
    if (reply.total_bytes() == 0) return {};
    return {reply.free_bytes(), std::min(reserve_bytes_, reply.total_bytes() / kReserveShareOfDisk)};
}

void PageStore::check_space(uint64_t bytes, uint64_t reserve_bytes_max) {
    const Space now = space();
    const uint64_t needed = bytes + std::min(now.reserve_bytes, reserve_bytes_max);
    if (now.free_bytes >= needed) return;
    throw PageFailure{pb::STATUS_ENOSPC, str_cat("No space left on device for replicated state: ", needed,
                                                 " bytes are needed, and ", now.free_bytes, " are free")};
}

pb::DiskReply PageStore::execute(const DiskCall& call) {
    Payload unused;
    pb::DiskReply reply = disk_(call.request, call.payload, &unused);
    if (reply.error() != 0) throw PageFailure{pb::STATUS_UNAVAILABLE, describe_failure(call.request, reply)};
    return reply;
}

}  // namespace sandstore
