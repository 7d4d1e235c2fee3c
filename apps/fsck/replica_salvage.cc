#include "apps/fsck/replica_salvage.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "apps/fsck/offline_replica.h"
#include "apps/fsck/page_check.h"
#include "apps/node/state_settings.h"
#include "apps/salvage/file_salvage.h"
#include "apps/salvage/log_replay.h"
#include "apps/salvage/table_salvage.h"
#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/pages/page_stream.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

void throw_if(const std::string& problem) {
    if (!problem.empty()) throw PageFailure{pb::STATUS_EIO, problem};
}

// A new database, which is deleted again unless it is kept. It must outlive the states that it has stored.
class NewDatabase {
 public:
    NewDatabase(const OfflineReplica& replica, const SalvageOptions& options)
        : options_(options), database_(replica.database(number_)) {
        cache_.read_with([this](uint64_t page) { return database_->get(page); });
    }
    NewDatabase(const NewDatabase&) = delete;
    NewDatabase& operator=(const NewDatabase&) = delete;
    ~NewDatabase() {
        if (database_ != nullptr) thrown_by([this] { database_->destroy(); });  // Otherwise the node deletes it.
    }

    // Copies a page and those below it unchanged. Returns nothing if one is lost.
    std::optional<PageRef> copy(OfflineReplica& from, const PageRef& ref) {
        const std::string bytes = from.read(ref.id);
        std::optional<PageView> page = parse_page(ref, bytes);
        if (!page) return std::nullopt;
        for (PageRef& child : page->children) {
            const std::optional<PageRef> copied = copy(from, child);
            if (!copied) return std::nullopt;
            child = *copied;
        }
        const PageRef copied = append_page(++last_copied_, page->children, page->body, &batch_);
        if (batch_.size() >= kBatchBytes) write_batch(copied.id + 1);
        return copied;
    }

    void spill(ReplicatedState& state, uint64_t from_bytes = kMemoryBytes) {
        NodeLister roots;
        state.persist(roots);
        for (bool is_stored = PageCache::measure_dirty(roots.children) < from_bytes; !is_stored;) {
            is_stored = cache_.store(roots.children, kBatchBytes, &batch_);
            write_batch(cache_.next_id());
        }
        cache_.note_durable(cache_.next_id());
        cache_.begin_attempt(0, false);
        while (cache_.evict(kMemoryBytes)) continue;
    }

    PageRef store(ReplicatedState& state) {
        spill(state, 0);
        PageEncoder head;
        state.persist(head);
        return cache_.store(std::move(head), &batch_);
    }

    // Makes the checkpoint at `root` the replica's only snapshot, unless this is a dry run.
    void install(const PageRef& root, pb::SnapshotMeta meta, OfflineReplica* replica) {
        if (!options_.force) return;
        if (!planted("losses-named-after-salvage") && !options_.keep_losses())
            throw_if("cannot write the list of losses to standard output, so the replica was left unchanged");
        *meta.mutable_checkpoint() = checkpoint_of(number_, root);
        if (planted("salvage-replaces-before-copy")) replica->replace_snapshots(meta);
        write_batch(root.id + 1);
        SANDSTORE_CHECK(batch_.empty() && first_unwritten_ == root.id + 1, "page ", root.id, " is not stored");
        // Reads every page back, because the next step deletes the only other copy.
        for (uint64_t offset = 0; offset < root.bytes; offset += kBatchBytes)
            export_pages(*database_, root, offset, kBatchBytes);
        database_->mirror(root);
        database_.reset();
        replica->replace_snapshots(std::move(meta));
    }

 private:
    static constexpr size_t kBatchBytes = size_t{2} << 20;
    static constexpr uint64_t kMemoryBytes = uint64_t{32} << 20;

    void write_batch(uint64_t end_id) {
        if (!batch_.empty()) database_->put(std::exchange(first_unwritten_, end_id), std::exchange(batch_, {}));
    }

    const SalvageOptions& options_;
    const uint64_t number_ = random_seed_of_system() | 1;
    std::unique_ptr<PageDatabase> database_;
    PageCache cache_;
    std::string batch_;
    uint64_t first_unwritten_ = 1;
    uint64_t last_copied_ = 0;
};

void salvage_files(OfflineDirectory& directory, const OfflineLog& log, const SalvageOptions& options,
                   OfflineReplica* replica) {
    NewDatabase database(*replica, options);
    DamagedPages pages = replica->pages();
    pb::StartStateMachine settings;
    set_replicated_settings(&settings);
    FileState damaged, rebuilt;
    damaged.configure(settings);
    rebuilt.configure(settings);
    if (!pages.open(&damaged)) throw_if(FileSalvage::kAllIsLost);
    pb::SnapshotMeta meta = replica->snapshot();
    *meta.mutable_configuration() = log.configuration;
    Record record;
    const auto read_next = [&](const FileState& state) {
        throw_if(state.problem());
        if (state.applied_index() >= log.last_index) return false;
        throw_if(directory.read_entry(log, state.applied_index() + 1, &record));
        meta.set_index(record.index);
        meta.set_term(record.term);
        if (record.type == RecordType::kConfiguration) meta.set_configuration_index(record.index);
        return true;
    };
    while (read_next(damaged) && LogReplay::apply_exactly(record, &damaged)) pages.trim();
    FileSalvage(pages, &damaged, &rebuilt, options.on_loss, [&] { database.spill(rebuilt); }).run();
    for (LogReplay replay(options.on_loss); read_next(rebuilt);) replay.apply_after_salvage(record, &rebuilt);
    // The snapshot replaces the log up to its index, so it must have every entry.
    SANDSTORE_CHECK(rebuilt.applied_index() == meta.index() && meta.index() >= log.last_index,
                    "applied=", rebuilt.applied_index(), " snapshot=", meta.index(), " log=", log.last_index);
    database.install(database.store(rebuilt), meta, replica);
}

void salvage_table(OfflineDirectory& directory, const SalvageOptions& options, OfflineReplica* replica) {
    NewDatabase database(*replica, options);
    DamagedPages pages = replica->pages();
    TableState rebuilt;
    bool has_loss = false;
    TableSalvage salvage(pages, replica->group(), [&](const auto& what, const auto& why) {
        has_loss = true;
        options.on_loss(what, why);
    });
    salvage.rebuild(replica->snapshot().index(), &rebuilt, [&] { database.spill(rebuilt); });
    if (has_loss) {
        std::vector<Record> log;
        throw_if(directory.read_group_entries(replica->group().id(), replica->snapshot().index(), &log));
        pb::StartStateMachine settings;
        set_replicated_settings(&settings);
        salvage.report_uncertain_writes(log, settings);
    }
    database.install(database.store(rebuilt), replica->snapshot(), replica);
}

bool copy_whole(const SalvageOptions& options, OfflineReplica* replica) {
    NewDatabase database(*replica, options);
    const std::optional<PageRef> root = database.copy(*replica, root_of(replica->snapshot().checkpoint()));
    if (root) database.install(*root, replica->snapshot(), replica);
    return root.has_value();
}

}  // namespace

bool may_lose_data(const pb::RaftConfiguration& root, const pb::Group& group, bool is_alone_in_snapshot) {
    const bool is_only_root_replica = root.voters_size() == 1 && root.learners().empty() && root.old_voters().empty();
    if (group.id() == 0) return is_only_root_replica;
    // A table's snapshot may be older than its last membership change, so it is not asked on a single node.
    if (is_only_root_replica && root.hosts().empty()) return true;
    return is_alone_in_snapshot && group.replicas_size() <= 1;
}

bool salvage_replica(OfflineDirectory& directory, uint32_t group, const SalvageOptions& options) {
    OfflineReplica replica(directory, group);
    const std::string damage = replica.find_damage(false);
    if (replica.has_damaged_snapshot() && replica.snapshot().index() == 0)
        throw_if("its snapshot files are damaged or unreadable, so its pages cannot be checked; check the disk");
    if (damage.empty()) return false;
    options.on_loss(label_of(replica.group()), str_cat("damaged (", damage, ")"));
    // An interrupted run leaves a database behind. But one may also belong to a snapshot that is unreadable for now.
    if (options.force && !replica.has_damaged_snapshot()) replica.remove_unused_databases();
    if (copy_whole(options, &replica)) {
        options.on_loss(label_of(replica.group()), "every page can be recovered, so nothing is lost");
        return true;
    }
    OfflineLog log;
    throw_if(directory.read_log(&log));
    if (!may_lose_data(log.configuration, replica.group(), replica.is_only_replica()))
        throw_if(
            "it has other replicas, from which it must not differ; start the node and run `sandstore fsck --repair`");
    group == 0 ? salvage_files(directory, log, options, &replica) : salvage_table(directory, options, &replica);
    return true;
}

}  // namespace sandstore
