// sandstore salvage: copies what is readable of each damaged replica into a new page database. The damaged one stays
// in use until the copy is durable and verified, so the command can be interrupted at any time.
#include <gflags/gflags.h>

#include <cstdio>

#include "apps/common/commands.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/variable_aliases.h"
#include "apps/config/config_file.h"
#include "apps/fsck/offline_replica.h"
#include "apps/fsck/page_check.h"
#include "apps/node/node_user.h"
#include "apps/node/state_settings.h"
#include "apps/salvage/file_salvage.h"
#include "apps/salvage/log_replay.h"
#include "apps/salvage/table_salvage.h"
#include "runtime/event_runtime.h"
#include "runtime/one_line.h"
#include "runtime/pages/page_stream.h"
#include "runtime/text.h"

DECLARE_string(data_dir);
DEFINE_bool(force_salvage, false, "give up the damaged parts; without this flag the command is a dry run");

namespace sandstore {
namespace {

const CommandSpec& salvage_spec() {
    static const CommandSpec kSpec = {
        .name = "salvage",
        .summary =
            "Give up the damaged parts of file metadata, tables and buckets that have no other replica, and name what "
            "is lost. The node must be stopped.",
        .usage = "sandstore salvage --data-dir=DIR [--force]",
        .groups = {{"Options", {"config", "data_dir", "force=force_salvage"}}, {"Encryption", encryption_flags()}},
        .notes =
            "It also rebuilds a page database whose CURRENT or MANIFEST file is lost. It needs free space for a copy "
            "of\n"
            "the largest damaged replica, also in a dry run. Files that have lost their names go to /lost+found.\n"
            "Exit status: 0 no damage is left, 1 damage is left or failure, 2 usage error.",
        .read_config = read_config_file,
        .not_in_config = {"force"},
    };
    return kSpec;
}

void throw_if(const std::string& problem) {
    if (!problem.empty()) throw PageFailure{pb::STATUS_EIO, problem};
}

// A new database, which is deleted again unless it is kept. It must outlive the states that it has stored.
class NewDatabase {
 public:
    explicit NewDatabase(const OfflineReplica& replica) : database_(replica.database(number_)) {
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
        if (!FLAGS_force_salvage) return;
        write_batch(root.id + 1);
        for (uint64_t offset = 0; offset < root.bytes; offset += kBatchBytes)
            export_pages(*database_, root, offset, kBatchBytes);
        database_->mirror(root);
        database_.reset();
        *meta.mutable_checkpoint() = checkpoint_of(number_, root);
        replica->replace_snapshots(std::move(meta));
    }

 private:
    static constexpr size_t kBatchBytes = size_t{2} << 20;
    static constexpr uint64_t kMemoryBytes = uint64_t{32} << 20;

    void write_batch(uint64_t end_id) {
        if (!batch_.empty()) database_->put(std::exchange(first_unwritten_, end_id), std::exchange(batch_, {}));
    }

    const uint64_t number_ = random_seed_of_system() | 1;
    std::unique_ptr<PageDatabase> database_;
    PageCache cache_;
    std::string batch_;
    uint64_t first_unwritten_ = 1;
    uint64_t last_copied_ = 0;
};

void salvage_files(OfflineDirectory& directory, const OfflineLog& log, OfflineReplica* replica) {
    NewDatabase database(*replica);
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
    FileSalvage(pages, &damaged, &rebuilt, print_loss, [&] { database.spill(rebuilt); }).run();
    for (LogReplay replay(print_loss); read_next(rebuilt);) replay.apply_after_salvage(record, &rebuilt);
    database.install(database.store(rebuilt), meta, replica);
}

void salvage_table(OfflineDirectory& directory, OfflineReplica* replica) {
    NewDatabase database(*replica);
    DamagedPages pages = replica->pages();
    TableState rebuilt;
    bool has_loss = false;
    TableSalvage salvage(pages, replica->group(), [&has_loss](const auto& what, const auto& why) {
        has_loss = true;
        print_loss(what, why);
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

bool copy_whole(OfflineReplica* replica) {
    NewDatabase database(*replica);
    const std::optional<PageRef> root = database.copy(*replica, root_of(replica->snapshot().checkpoint()));
    if (root) database.install(*root, replica->snapshot(), replica);
    return root.has_value();
}

// Returns whether it was damaged.
bool salvage_replica(OfflineDirectory& directory, uint32_t group) {
    OfflineReplica replica(directory, group);
    const std::string damage = replica.find_damage();
    if (damage.empty()) return false;
    print_loss(label_of(replica.group()), str_cat("damaged (", damage, ")"));
    if (FLAGS_force_salvage) replica.remove_unused_databases();  // Of an interrupted run.
    if (copy_whole(&replica)) {
        print_loss(label_of(replica.group()), "every page can be recovered, so nothing is lost");
        return true;
    }
    OfflineLog log;
    throw_if(directory.read_log(&log));
    // A table's snapshot may be older than its last membership change.
    const bool is_single_node = log.configuration.voters_size() == 1 && log.configuration.learners().empty() &&
                                log.configuration.old_voters().empty();
    if (!is_single_node && (group == 0 || !replica.is_only_replica() || replica.group().replicas_size() > 1))
        throw_if(
            "it has other replicas, from which it must not differ; start the node and run `sandstore fsck --repair`");
    group == 0 ? salvage_files(directory, log, &replica) : salvage_table(directory, &replica);
    return true;
}

}  // namespace

int salvage_command(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, salvage_spec());
    if (parsed.exit_code) return finish(parsed);
    apply_variable_aliases(salvage_spec());
    OfflineDirectory directory;
    const std::string refusal = directory.open(FLAGS_data_dir);
    if (refusal.empty() && FLAGS_force_salvage) act_as_node_user(FLAGS_data_dir);
    if (!refusal.empty()) {
        std::fprintf(stderr, "sandstore salvage: %s\n", refusal.c_str());
        return 1;
    }
    size_t salvaged = 0, failed = 0;
    for (const uint32_t group : paged_groups(FLAGS_data_dir)) {
        const std::string problem = thrown_by([&] { salvaged += salvage_replica(directory, group) ? 1 : 0; });
        std::fflush(stdout);
        if (problem.empty()) continue;
        ++failed;
        std::fprintf(stderr, "sandstore salvage: cannot salvage Raft group %u: %s\n", group, one_line(problem).c_str());
    }
    if (salvaged + failed == 0) std::puts("No metadata pages are damaged.");
    if (salvaged > 0) {
        std::puts(
            FLAGS_force_salvage
                ? "Salvaged. Start the node, run `sandstore fsck`, and restore from a backup what is still missing."
                : "Nothing was changed. Run the command with --force to salvage.");
    }
    return failed > 0 || (salvaged > 0 && !FLAGS_force_salvage) ? 1 : 0;
}

}  // namespace sandstore
