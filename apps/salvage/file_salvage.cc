#include "apps/salvage/file_salvage.h"

#include "apps/salvage/damaged_maps.h"
#include "runtime/check.h"
#include "runtime/names.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr auto kIgnore = [](const auto&...) {};
// Clients may remember the numbers of inodes that were created after the checkpoint.
constexpr uint64_t kSkippedInodes = uint64_t{1} << 24;

Inode private_directory(uint64_t time_us) {
    Inode inode;
    inode.kind = InodeKind::kDirectory;
    inode.mode = 0700;
    inode.access_time_us = inode.modify_time_us = inode.change_time_us = inode.birth_time_us = time_us;
    return inode;
}

void walk_inode(const auto& by_inode_and_name, uint64_t inode, const auto& visit, const auto& on_gap) {
    DamagedMaps::walk(by_inode_and_name, visit, on_gap, EntryKey{inode, ""}, EntryKey{inode + 1, ""});
}

}  // namespace

FileSalvage::FileSalvage(DamagedPages& pages, FileState* damaged, FileState* rebuilt, OnLoss on_loss,
                         std::function<void()> on_growth)
    : pages_(pages),
      damaged_(*damaged),
      rebuilt_(*rebuilt),
      old_(damaged->namespace_),
      new_(rebuilt->namespace_),
      on_loss_(std::move(on_loss)),
      on_growth_(std::move(on_growth)) {}

void FileSalvage::run() {
    copy_small_tables();
    find_lost_settings();
    std::optional<Inode> root = DamagedMaps::find(old_.inodes_.inodes(), kRootInode);
    if (!root) {
        root = private_directory(1);  // Chunks that are older than the root would count as another cluster's.
        root->mode = 0755;
        root->parent = kRootInode;
        lose("/", "the directory's owner, mode and times are lost");
    }
    add_inode(kRootInode, *root, {});
    copy_tree(kRootInode, "");
    if (has_orphans_) adopt_orphans();
    forget_unused_chunks();
    // Clients and the log name inodes by number, so none may be given twice.
    SANDSTORE_CHECK(new_.inodes_.next_id() > old_.inodes_.next_id(), "next inode=", new_.inodes_.next_id());
}

void FileSalvage::lose(const std::string& name, const std::string& reason) {
    has_losses_ = true;
    on_loss_(name, reason);
}

void FileSalvage::end_step() {
    constexpr uint64_t kStepsPerGrowth = 4096;
    pages_.trim();
    if (++steps_ % kStepsPerGrowth == 0) on_growth_();
}

void FileSalvage::copy_small_tables() {
    if (!DamagedMaps::move(&damaged_.groups_, &rebuilt_.groups_) ||
        !DamagedMaps::move(&damaged_.identities_, &rebuilt_.identities_)) {
        throw ClientStatus(
            pb::STATUS_EIO,
            "the list of tables or the users and policies are damaged; restore a backup into a new cluster");
    }
    if (!DamagedMaps::move(&damaged_.grants_, &rebuilt_.grants_))
        lose(str_cat("/", kObjectData), "the content of the objects written last may be lost");
    DamagedMaps::move(&damaged_.sessions_, &rebuilt_.sessions_);
    DamagedMaps::move(&damaged_.namespace_.jobs_, &new_.jobs_);
    rebuilt_.applied_index_ = new_.index_ = damaged_.applied_index_;
    rebuilt_.clock_us_ = new_.clock_us_ = damaged_.clock_us_;
    new_.chunk_commit_window_us_ = old_.chunk_commit_window_us_;
    new_.next_content_ = old_.next_content_;
    new_.inodes_ = InodeTable();
    new_.inodes_.restore_next_id(old_.inodes_.next_id() + kSkippedInodes);
}

// Few inodes have these, so a lost page says nothing about most of the inodes that it spans.
void FileSalvage::find_lost_settings() {
    const auto trim = [this](const auto&...) { pages_.trim(); };
    DamagedMaps::walk(old_.attributes_.values(), trim, [&](const auto& gap) {
        for (const auto& [key, value] : gap.guesses) lacking_attributes_.insert(key.directory);
        lose(str_cat("/ (inodes ", gap.from ? gap.from->directory : kRootInode, " to ",
                     gap.to ? gap.to->directory : old_.inodes_.next_id(), ")"),
             str_cat(gap.entries, " extended attributes, ACLs, quotas or link targets are lost"));
    });
    DamagedMaps::walk(old_.inodes_.wishes(), trim, [&](const auto& gap) {
        lose(str_cat("/ (inodes from ", gap.from.value_or(kRootInode), ")"),
             str_cat(gap.entries, " settings for replication or erasure coding are lost"));
    });
}

// --- Names

void FileSalvage::copy_tree(uint64_t top, std::string path) {
    std::vector<std::pair<uint64_t, std::string>> pending = {{top, std::move(path)}};
    while (!pending.empty()) {
        const uint64_t directory = pending.back().first;
        const std::string prefix = pending.back().second + "/";
        pending.pop_back();
        const std::optional<Inode> before = DamagedMaps::find(old_.inodes_.inodes(), directory);
        uint64_t seen = 0;
        const auto copy = [&](const EntryKey& entry, uint64_t id) {
            ++seen;
            if (entry.name.empty()) return;  // It holds the removed trees.
            if (copy_entry(directory, entry.name, id, prefix + entry.name))
                pending.emplace_back(id, prefix + entry.name);
            SANDSTORE_CHECK(has_losses_ || new_.inodes_.find_entry(directory, entry.name) == id, prefix, entry.name,
                            " is left out, but no loss was reported");
            end_step();
        };
        std::vector<MapGap<EntryKey, uint64_t>> gaps;
        walk_inode(old_.inodes_.entries(), directory, copy, [&](const auto& gap) { gaps.push_back(gap); });
        if (before && before->entries == seen) continue;
        for (const auto& gap : gaps) {
            has_orphans_ = true;
            const std::string from = gap.from && gap.from->directory == directory ? gap.from->name : "";
            const std::string to = gap.to && gap.to->directory == directory ? gap.to->name : "";
            lose(prefix + from + "...",
                 str_cat("the directory's entries from ", from.empty() ? "the first" : "\"" + from + "\"",
                         to.empty() ? " to the last" : " to before \"" + to + "\"", " are lost"));
            for (const auto& [entry, id] : gap.guesses) {
                if (!entry.name.empty() && entry.name >= from && (to.empty() || entry.name < to))
                    lose(prefix + entry.name, str_cat("the name of inode ", id, " is lost"));
            }
        }
    }
}

// Returns true if it has added a directory.
bool FileSalvage::copy_entry(uint64_t directory, const std::string& name, uint64_t id, const std::string& path) {
    std::optional<Inode> inode = DamagedMaps::find(old_.inodes_.inodes(), id);
    if (!inode) {
        has_orphans_ = true;
        inode = directory_for(id, directory, name);
        lose(path, inode ? "the directory's owner, mode and times are lost" : "the file or directory is lost");
        if (!inode) return false;
    }
    if (inode->is_directory() && is_kept(id)) return false;
    const std::vector<FileExtent> extents = readable_extents(*inode);
    if (inode->is_file() && extents.size() != inode->extents) {
        has_orphans_ = has_orphans_ || !extents.empty();
        lose(path,
             extents.empty() ? "the file is lost" : str_cat("a part of the file is lost; the rest is inode ", id));
        return false;
    }
    if (inode->kind == InodeKind::kSymbolicLink &&
        !DamagedMaps::find(old_.attributes_.values(), EntryView{id, AttributeTable::kLinkTarget})) {
        lose(path, "the symbolic link is lost");
        return false;
    }
    if (lacking_attributes_.contains(id))
        lose(path + " (attributes)", "extended attributes, an ACL or a quota are lost");
    if (inode->is_directory()) inode->parent = directory;
    if (!is_kept(id)) add_inode(id, *inode, extents);
    // A file that has lost bytes must not look intact under its old name.
    SANDSTORE_CHECK(!inode->is_file() || new_.inodes_.at(id).stored_bytes == inode->stored_bytes, path, " keeps ",
                    new_.inodes_.at(id).stored_bytes, " of ", inode->stored_bytes, " bytes");
    add_name(directory, name, id);
    return inode->is_directory();
}

// A replacement for a lost inode, if it has entries.
std::optional<Inode> FileSalvage::directory_for(uint64_t id, uint64_t parent, std::string_view name) const {
    bool has_entries = false;
    walk_inode(
        old_.inodes_.entries(), id,
        [&](const auto&...) {
            has_entries = true;
            pages_.trim();
        },
        kIgnore);
    if (!has_entries) return std::nullopt;
    Inode inode = private_directory(old_.clock_us_);
    if (name == kSnapshots || new_.inodes_.at(parent).is_frozen()) inode.mode |= kFrozenBit;
    if (name == kSnapshots || name == kTrash) inode.mode |= kApartBit;
    return inode;
}

void FileSalvage::add_name(uint64_t directory, const std::string& name, uint64_t id) {
    SANDSTORE_CHECK(new_.inodes_.find_entry(directory, name) == 0, name, " exists in directory ", directory);
    {
        auto child = new_.inodes_.edit(id);
        child->is_named = true;
        if (!child->is_directory()) ++child->links;
    }
    const Inode before = new_.inodes_.at(directory);
    new_.add_name(directory, name, id, Occasion());
    auto parent = new_.inodes_.edit(directory);
    parent->modify_time_us = before.modify_time_us;
    parent->modify_time_rest_ns = before.modify_time_rest_ns;
}

// --- Inodes and their content

std::optional<ChunkFacts> FileSalvage::chunk_facts(const ChunkKey& key) const {
    const auto chunk = DamagedMaps::find(old_.chunks_.chunks(), key);
    const auto list = chunk ? DamagedMaps::find(old_.chunks_.replica_lists(), chunk->replica_list) : std::nullopt;
    if (!chunk || !list) return std::nullopt;
    return ChunkFacts{chunk->length, chunk->allocated_at_us, list->nodes,
                      DamagedMaps::find(old_.chunks_.own_copies(), key).value_or(0)};
}

std::vector<FileExtent> FileSalvage::readable_extents(const Inode& file) const {
    std::vector<FileExtent> extents;
    if (!file.is_file() || file.content == 0) return extents;
    const auto add = [&](const ExtentTable::Key& key, const ExtentTable::Run& run) {
        const bool is_readable = InlineTable::holds(run.chunk)
                                     ? DamagedMaps::find(old_.inline_.contents(), run.chunk.number).has_value()
                                     : chunk_facts(run.chunk).has_value();
        if (is_readable) extents.push_back({key.offset, run.length, run.chunk, run.chunk_offset});
    };
    DamagedMaps::walk(old_.extents_.runs(), add, kIgnore, ExtentTable::Key{file.content, 0},
                      ExtentTable::Key{file.content + 1, 0});
    return extents;
}

// A data fragment of an incomplete stripe becomes an ordinary chunk.
void FileSalvage::add_chunk(const ChunkKey& key) {
    ChunkKey first = key;
    ChunkTable::Stripe shape;
    prefetch_by([&] {
        const auto stripe = old_.chunks_.stripe_of(key);
        if (stripe.valid()) std::tie(first, shape) = std::pair(stripe.key(), stripe.value());
    });
    std::vector<ChunkFacts> parts;
    for (ChunkKey part = first; part.number < first.number + shape.parts; ++part.number) {
        if (const auto facts = chunk_facts(part); facts && new_.chunks_.find(part) == nullptr) parts.push_back(*facts);
    }
    if (parts.empty() || parts.size() != shape.parts) return new_.chunks_.insert(key, chunk_facts(key).value());
    for (size_t i = 0; i < parts.size(); ++i) new_.chunks_.insert({first.term, first.number + i}, parts[i]);
    new_.chunks_.add_stripe(first, shape);
}

void FileSalvage::add_inode(uint64_t id, Inode inode, const std::vector<FileExtent>& extents) {
    SANDSTORE_CHECK(!is_kept(id), "inode ", id, " would be overwritten");
    inode.links = inode.is_directory() ? 2 : 0;
    inode.home = inode.stored_bytes = 0;  // Or the number of entries.
    inode.extents = static_cast<uint32_t>(extents.size());
    for (const FileExtent& extent : extents) {
        if (InlineTable::holds(extent.chunk)) {
            if (new_.inline_.find(extent.chunk) == nullptr)
                new_.inline_.add(extent.chunk.number, std::string(old_.inline_.bytes_of(extent.chunk)));
            new_.inline_.reference(extent.chunk);
        } else {
            if (new_.chunks_.find(extent.chunk) == nullptr) add_chunk(extent.chunk);
            new_.chunks_.reference(extent.chunk);
        }
        new_.extents_.restore(inode.content, extent);
        new_.extents_hash_ += Namespace::hash_of(id, extent);
        new_.file_bytes_ += extent.length;
        inode.stored_bytes += extent.length;
    }
    new_.inodes_.restore(id, inode);
    new_.inodes_.set_wish(id, DamagedMaps::find(old_.inodes_.wishes(), id).value_or(0));
    const auto set_attribute = [&](const EntryKey& key, const std::string& value) {
        new_.attributes_.set(id, key.name, value);
        if (inode.is_directory() && key.name.starts_with(kOwnAttributes)) new_.learn_bounds(id);
    };
    walk_inode(old_.attributes_.values(), id, set_attribute, kIgnore);
}

void FileSalvage::forget_unused_chunks() {
    new_.chunks_.restore_commit_floor(old_.chunks_.commit_floor_us());
    const auto forget = [this](const ChunkKey& key, uint64_t allocated_at_us) {
        if (new_.chunks_.find(key) == nullptr) new_.chunks_.abandon(key, allocated_at_us);
        end_step();
    };
    DamagedMaps::walk(
        old_.chunks_.collected(), [&](const auto& chunk, const auto&) { forget(chunk.key, chunk.allocated_at_us); },
        kIgnore);
    DamagedMaps::walk(
        old_.chunks_.chunks(), [&](const ChunkKey& key, const auto& chunk) { forget(key, chunk.allocated_at_us); },
        kIgnore);
}

// --- Inodes without a name

void FileSalvage::adopt(uint64_t id, Inode inode) {
    const std::vector<FileExtent> extents = readable_extents(inode);
    if (!inode.is_directory() && extents.empty()) return;
    if (lost_and_found_ == 0) {
        for (int number = 2; new_.inodes_.find_entry(kRootInode, lost_and_found_name_) != 0; ++number)
            lost_and_found_name_ = str_cat("lost+found.", number);
        Inode directory = private_directory(old_.clock_us_);
        directory.parent = kRootInode;
        lost_and_found_ = new_.inodes_.reserve_ids(1);
        add_inode(lost_and_found_, directory, {});
        add_name(kRootInode, lost_and_found_name_, lost_and_found_);
    }
    if (inode.is_directory()) inode.parent = lost_and_found_;
    add_inode(id, inode, extents);
    const std::string name = str_cat(id, inode.is_file() && extents.size() != inode.extents ? ".partial" : "");
    add_name(lost_and_found_, name, id);
    if (inode.is_directory()) copy_tree(id, str_cat("/", lost_and_found_name_, "/", name));
}

// Directories come first, from the top, so that what is in them keeps its name. Snapshots are not adopted.
void FileSalvage::adopt_orphans() {
    const InodeTable::Inodes& inodes = old_.inodes_.inodes();
    for (const bool takes_files : {false, true}) {
        const auto consider = [&](uint64_t id, const Inode& inode) {
            end_step();
            if (is_kept(id) || !inode.is_named || inode.is_marked() || (!takes_files && !inode.is_directory())) return;
            const uint64_t parent = inode.is_directory() ? inode.parent : inode.home;
            if (parent != 0 && parent == old_.removed_trees_) return;
            if (is_kept(parent) || !DamagedMaps::find(inodes, parent)) adopt(id, inode);
        };
        for (size_t kept = 0; std::exchange(kept, new_.inodes_.size()) != new_.inodes_.size();)
            DamagedMaps::walk(inodes, consider, kIgnore);
    }
}

}  // namespace sandstore
