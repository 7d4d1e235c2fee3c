#include "apps/backup/namespace_export.h"

#include <optional>

#include "actors/fs/limits.h"
#include "actors/fs/trash.h"
#include "actors/root/file_state_restorer.h"
#include "actors/state/state_hasher.h"
#include "apps/salvage/file_salvage.h"
#include "client/calls.h"
#include "runtime/event_runtime.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kExportAttemptsMax = 10;

uint64_t now_us() {
    return SystemClock().monotonic_us();
}

std::string ordered_bytes(const ChunkKey& key) {
    return big_endian(key.term) + big_endian(key.number);
}

// The state machine's settings stand in the header; a restorer must have the same.
pb::StartStateMachine settings_in(std::string_view first_piece) {
    StateDecoder in(first_piece);
    in.byte();
    for (int i = 0; i < 3; ++i) in.number();  // Version, index, clock.
    pb::StartStateMachine settings;
    settings.set_chunk_commit_window_us(in.number());
    settings.set_session_timeout_us(in.number());
    settings.set_sessions_max(static_cast<uint32_t>(in.number()));
    return settings;
}

ClientStatus export_once(Client& client, ExportedNamespace* exported) {
    std::unique_ptr<FileStateRestorer> restorer;
    pb::Query query;
    query.mutable_export_state();
    while (true) {
        const Message reply = ask_cluster(client, message_of(query));
        if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
        const pb::QueryResult& result = reply->query_result();
        const Payload piece = reply.payload.flat();
        if (piece.empty()) return ClientStatus(pb::STATUS_CORRUPTED, "received an empty batch of metadata");
        if (restorer == nullptr) restorer = std::make_unique<FileStateRestorer>(settings_in(piece.flat_view()));
        restorer->skip_usage();
        const bool good =
            restorer->read(piece.flat_view()) && (result.more() || restorer->finish(result.export_index()));
        if (!good)
            return ClientStatus(pb::STATUS_CORRUPTED, str_cat("cannot read the namespace: ", restorer->problem()));
        exported->spill(restorer->state());
        if (!result.more()) {
            exported->state = std::move(restorer->state());
            exported->index = result.export_index();
            return {};
        }
        query.mutable_export_state()->set_export_id(result.export_id());
        query.mutable_export_state()->set_piece(query.export_state().piece() + 1);
    }
}

}  // namespace

// --- Holds -----------------------------------------------------------------------------------------------------------

HoldKeeper::~HoldKeeper() {
    release();
}

ClientStatus HoldKeeper::take() {
    pb::Mutation mutation;
    mutation.mutable_hold_chunks()->set_lifetime_us(kLifetimeUs);
    shared_->renewed_at_us = now_us();
    const Message reply = ask_cluster(client_, message_of(std::move(mutation)));
    if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
    hold_id_ = reply->mutation_result().hold_id();
    if (hold_id_ == 0) return ClientStatus(pb::STATUS_INTERNAL, "the cluster returned a chunk hold without an ID");
    return {};
}

ClientStatus HoldKeeper::keep() {
    if (hold_id_ == 0 || !shared_->lost.ok() || shared_->under_way) return shared_->lost;
    const uint64_t asked_us = now_us();
    if (asked_us - shared_->renewed_at_us < (is_narrowed() ? kNarrowEveryUs : kRenewEveryUs)) return {};
    pb::Mutation mutation;
    mutation.mutable_hold_chunks()->set_hold_id(hold_id_);
    mutation.mutable_hold_chunks()->set_lifetime_us(kLifetimeUs);
    if (is_narrowed()) {
        fill_chunk_id(*shared_->last_needed, mutation.mutable_hold_chunks()->mutable_needed_up_to());
        mutation.mutable_hold_chunks()->set_from_index(shared_->freed_before_index);
    }
    shared_->under_way = true;
    client_.submit(message_of(std::move(mutation)), [shared = shared_, asked_us](const Message& reply) {
        shared->under_way = false;
        const ClientStatus status(status_of_reply(reply));
        shared->freed_before_index = std::max(shared->freed_before_index, reply->mutation_result().next_from_index());
        if (status.ok() && !reply->mutation_result().more_to_free()) shared->renewed_at_us = asked_us;
        // The cluster's feature level may be too low.
        if (!status.ok() && status.code != pb::STATUS_UNAVAILABLE && status.code != pb::STATUS_DEADLINE_EXCEEDED)
            shared->last_needed.reset();
        // Anything else is tried again: there is time for that.
        if (status.code == pb::STATUS_ENOENT) {
            shared->lost = ClientStatus(
                pb::STATUS_ESTALE, "the hold that protects chunks from deletion has expired; run the backup again");
        }
    });
    return {};
}

void HoldKeeper::suspend_narrowing() {
    if (!is_narrowed()) return;
    is_suspended_ = true;
    client_.run_until([this] { return !is_renewing(); }, kLifetimeUs);
}

void HoldKeeper::include(const pb::ChunkPlace& chunk) {
    SANDSTORE_CHECK(!is_narrowed(), "a chunk was looked up while the hold could free it");
    ChunkKey last = key_of(chunk.id());
    last.number += static_cast<uint64_t>(chunk.stripe().parts_size());
    if (shared_->last_needed) shared_->last_needed = std::max(*shared_->last_needed, last);
}

void HoldKeeper::release() {
    if (hold_id_ == 0) return;
    pb::Mutation mutation;
    mutation.mutable_release_hold()->set_hold_id(hold_id_);
    hold_id_ = 0;
    // It ends by itself, too.
    const auto ended = std::make_shared<bool>(false);
    constexpr uint64_t kReleaseTimeoutUs = 2'000'000;
    client_.submit(
        message_of(std::move(mutation)), [ended](const Message&) { *ended = true; }, kReleaseTimeoutUs);
    client_.run_until([&ended] { return *ended; }, kReleaseTimeoutUs);
}

// --- The namespace ---------------------------------------------------------------------------------------------------

void salvage_namespace(DamagedPages& pages, ExportedNamespace* exported, const OnLoss& on_loss) {
    FileState damaged, rebuilt;
    if (!pages.open(&damaged)) throw ClientStatus(pb::STATUS_EIO, FileSalvage::kAllIsLost);
    FileSalvage(pages, &damaged, &rebuilt, on_loss, [&] { exported->spill(rebuilt); }).run();
    exported->index = rebuilt.applied_index();
    exported->state = std::move(rebuilt);
}

ClientStatus export_namespace(Client& client, ExportedNamespace* exported, const OnLoss& on_loss) {
    ClientStatus status;
    for (int attempt = 0; attempt < kExportAttemptsMax; ++attempt) {
        status = export_once(client, exported);
        if (status.code == pb::STATUS_EIO && on_loss)
            status =
                with_exported_pages(client, [&](DamagedPages& pages) { salvage_namespace(pages, exported, on_loss); });
        // The node that led has gone, or restarted, with what it had frozen.
        if (status.code != pb::STATUS_ESTALE && status.code != pb::STATUS_UNAVAILABLE) break;
    }
    return status;
}

NamespaceWalk::NamespaceWalk(const Namespace& files, const WalkEdits* edits, std::function<void()> trim)
    : files_(files), edits_(edits), trim_(std::move(trim)) {
    ScratchMap<uint64_t> seen;  // Inodes with several names.
    uint64_t inode = kRootInode;
    uint64_t parent = 0;
    std::string name;
    levels_.push_back({kRootInode, ""});
    do {
        const Inode& found = files.inodes().at(inode);
        ++(found.is_directory() ? directories_ : file_count_);
        if (found.is_directory()) count_apart(inode);
        if (!found.is_file() || (found.links > 1 && seen.contains(inode))) continue;
        if (found.links > 1) seen.put(inode);
        file_bytes_ += found.stored_bytes;
        if (found.content == 0) continue;
        std::vector<ChunkKey> used;
        files.extents().for_each_in(found.content, 0, UINT64_MAX, [&](const FileExtent& extent) {
            used.push_back(extent.chunk);
            return true;
        });
        for (const ChunkKey& key : used) add_chunk(key);
    } while (step(&inode, &parent, &name));
    if (edits_ != nullptr) add_files();
}

void NamespaceWalk::add_chunk(const ChunkKey& key) {
    const std::string id = ordered_bytes(key);
    if (chunk_numbers_.contains(id)) return;
    trim_();
    pb::BackupChunk chunk;
    fill_chunk_id(key, chunk.mutable_id());
    if (InlineTable::holds(key)) {
        // Nobody gave out its id: another cluster of this name, or this one after a recovery, uses it for other
        // bytes. They tell them apart, as times do with chunks.
        const std::string_view bytes = files_.inline_contents().bytes_of(key);
        chunk.set_allocated_at_us(StateHasher(StateHasher::Kind::kInline).add(bytes).value());
        chunk.set_length(bytes.size());
    } else {
        const ChunkTable::Chunk* known = files_.chunks().find(key);
        chunk.set_allocated_at_us(known->allocated_at_us);
        chunk.set_length(known->length);
    }
    chunk_bytes_ += chunk.length();
    chunk_numbers_.put(id, chunks_.size());
    chunks_.push_back(chunk);
}

void NamespaceWalk::count_apart(uint64_t directory) {
    const auto entries_in = [&](std::string_view name) -> uint64_t {
        const Inode* inode = files_.inodes().find(files_.inodes().find_entry(directory, name));
        return inode != nullptr && inode->is_apart() ? inode->entries : 0;
    };
    snapshots_ += entries_in(kSnapshots);
    trash_entries_ += entries_in(kTrash);
}

void NamespaceWalk::add_files() {
    for (const auto& [place, file] : edits_->added) {
        const pb::Attributes& attributes = file.attributes;
        if (edits_->omitted.contains(place.first) || edits_->omitted.contains(attributes.inode())) continue;
        pb::BackupEntry& entry = added_entries_.emplace_back();
        entry.set_inode(attributes.inode());
        entry.set_parent(place.first);
        entry.set_name(place.second);
        entry.set_mode(attributes.mode());
        entry.set_uid(attributes.uid());
        entry.set_gid(attributes.gid());
        entry.set_size(attributes.size());
        entry.set_access_time_us(attributes.access_time_us());
        entry.set_modify_time_us(attributes.modify_time_us());
        entry.set_change_time_us(attributes.change_time_us());
        entry.set_birth_time_us(attributes.birth_time_us());
        entry.set_copies(attributes.copies());
        ++file_count_;
        for (const pb::Extent& extent : file.extents) {
            const bool is_inline = !extent.data().empty();
            pb::BackupExtent* added = entry.add_extents();
            added->set_offset(extent.offset());
            added->set_length(extent.length());
            added->set_chunk(chunks_.size());
            added->set_chunk_offset(is_inline ? 0 : extent.chunk_offset());
            added_chunks_[chunks_.size()] = &extent;
            pb::BackupChunk chunk;
            *chunk.mutable_id() = extent.chunk().id();
            chunk.set_allocated_at_us(is_inline ? StateHasher(StateHasher::Kind::kInline).add(extent.data()).value()
                                                : extent.chunk().allocated_at_us());
            chunk.set_length(is_inline ? extent.data().size() : extent.chunk_length());
            chunks_.push_back(chunk);
            file_bytes_ += extent.length();
            chunk_bytes_ += chunk.length();
        }
    }
}

bool NamespaceWalk::is_edited(uint64_t directory, const std::string& name, uint64_t inode) const {
    return edits_ != nullptr && (edits_->omitted.contains(inode) || edits_->added.contains({directory, name}));
}

pb::ChunkPlace NamespaceWalk::place_of(size_t chunk) const {
    if (const auto added = added_chunks_.find(chunk); added != added_chunks_.end()) {
        pb::ChunkPlace place = added->second->chunk();
        place.clear_addresses();
        place.clear_ticket();  // It may expire before the chunk is read, and a backup needs none.
        for (pb::Stripe::Part& part : *place.mutable_stripe()->mutable_parts()) part.clear_addresses();
        return place;
    }
    const ChunkKey key = key_of(chunks_[chunk].id());
    pb::ChunkPlace place;
    files_.chunks().fill_place(key, *files_.chunks().find(key), &place);
    return place;
}

std::optional<Payload> NamespaceWalk::bytes_of(size_t chunk) const {
    trim_();
    if (const auto added = added_chunks_.find(chunk); added != added_chunks_.end()) {
        if (added->second->data().empty()) return std::nullopt;
        return Payload::copy_of(added->second->data());
    }
    const ChunkKey key = key_of(chunks_[chunk].id());
    if (!InlineTable::holds(key)) return std::nullopt;
    return Payload::copy_of(files_.inline_contents().bytes_of(key));
}

// What feature level 4 brought.
void NamespaceWalk::fill_posix(uint64_t id, pb::BackupEntry* entry) const {
    const Inode& inode = files_.inodes().at(id);
    entry->set_access_time_rest_ns(inode.access_time_rest_ns);
    entry->set_modify_time_rest_ns(inode.modify_time_rest_ns);
    if (!inode.is_file() && !inode.is_directory()) entry->set_type(file_type_of(inode.kind));
    if (inode.is_device()) {
        entry->set_size(0);
        entry->set_device(inode.device);
    }
    files_.attributes().for_each(id, [entry](const std::string& attribute, const std::string& value) {
        if (attribute == AttributeTable::kLinkTarget) {
            entry->set_target(value);
        } else if (attribute != AttributeTable::kLastBackup) {
            pb::BackupAttribute& added = *entry->add_attributes();
            added.set_name(attribute);
            added.set_value(value);
        }
        return true;
    });
}

void NamespaceWalk::fill(uint64_t id, uint64_t parent, const std::string& name, pb::BackupEntry* entry) {
    const Inode& inode = files_.inodes().at(id);
    entry->Clear();
    entry->set_inode(id);
    entry->set_parent(parent);
    entry->set_name(name);
    const bool has_names = !inode.is_directory() && inode.links > 1;
    if (has_names && linked_.contains(id)) return entry->set_other_name(true);
    if (has_names) linked_.put(id);
    entry->set_has_other_names(has_names);
    entry->set_directory(inode.is_directory());
    entry->set_mode(inode.mode);
    entry->set_uid(inode.uid);
    entry->set_gid(inode.gid);
    entry->set_size(inode.size);
    entry->set_access_time_us(inode.access_time_us);
    entry->set_modify_time_us(inode.modify_time_us);
    entry->set_change_time_us(inode.change_time_us);
    entry->set_birth_time_us(inode.birth_time_us);
    entry->set_copies(files_.inodes().copies_of(id));
    if (const FileCoding coding = files_.inodes().coding_of(id); coding.data != 0) {
        entry->mutable_coding()->set_data(coding.data);
        entry->mutable_coding()->set_parity(coding.parity);
    }
    fill_posix(id, entry);
    if (!inode.is_file() || inode.content == 0) return;
    files_.extents().for_each_in(inode.content, 0, UINT64_MAX, [&](const FileExtent& extent) {
        pb::BackupExtent* added = entry->add_extents();
        added->set_offset(extent.offset);
        added->set_length(extent.length);
        added->set_chunk(chunk_numbers_.at(ordered_bytes(extent.chunk)));
        added->set_chunk_offset(extent.chunk_offset);
        return true;
    });
}

bool NamespaceWalk::step(uint64_t* inode, uint64_t* parent, std::string* name) {
    while (!levels_.empty()) {
        trim_();
        Level& level = levels_.back();
        uint64_t child = 0;
        files_.inodes().for_each_entry(level.directory, level.after, [&](const std::string& found, uint64_t id) {
            level.after = found;
            child = id;
            return false;
        });
        if (child == 0) {
            levels_.pop_back();
            continue;
        }
        if (files_.inodes().at(child).is_apart() || is_edited(level.directory, level.after, child)) continue;
        *inode = child;
        *parent = level.directory;
        *name = level.after;
        if (files_.inodes().at(child).is_directory()) levels_.push_back({child, ""});
        return true;
    }
    return false;
}

bool NamespaceWalk::next(pb::BackupEntry* entry) {
    uint64_t inode = kRootInode;
    uint64_t parent = 0;
    std::string name;
    if (!std::exchange(begun_, true)) {
        levels_.push_back({kRootInode, ""});
    } else if (!step(&inode, &parent, &name)) {
        if (added_given_ == added_entries_.size()) return false;
        *entry = added_entries_[added_given_++];
        return true;
    }
    fill(inode, parent, name, entry);
    return true;
}

void NamespaceWalk::restart() {
    levels_.clear();
    linked_ = {};
    added_given_ = 0;
    begun_ = false;
}

std::map<std::string, std::string> node_addresses(const pb::ClusterStatus& status) {
    std::map<std::string, std::string> addresses;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.address().empty()) addresses[node.id()] = node.address();
    }
    return addresses;
}

}  // namespace sandstore
