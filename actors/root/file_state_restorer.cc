#include "actors/root/file_state_restorer.h"

#include "actors/fs/limits.h"
#include "actors/journal/journal_entries.h"
#include "runtime/check.h"
#include "runtime/names.h"
#include "runtime/planted.h"

namespace sandstore {

FileStateRestorer::FileStateRestorer(const pb::StartStateMachine& settings) {
    state_.configure(settings);
    // The root, too, comes from the snapshot.
    state_.namespace_.inodes_ = InodeTable();
}

std::string FileStateRestorer::check_whole(uint64_t index) {
    const Namespace& files = state_.namespace_;
    std::string problem;
    if (!has_trailer_) {
        problem = "It is truncated";
    } else if (state_.applied_index_ != index) {
        problem = str_cat("It holds the state after entry ", state_.applied_index_, ", not after entry ", index);
    } else if (chunks_unused_ > 0 || lists_unused_ > 0) {
        problem = "A chunk or replica list is unreferenced";
    } else if (files.inodes_.entries().size() - further_names_ + 1 + uploads_ + files.open_files_.removed_count() !=
                   files.inodes_.size() ||
               !names_missing_.empty()) {
        problem = "An inode has no name";
    } else if (link_targets_ > 0) {
        problem = "A symbolic link has no target";
    } else if (subdirectories_ != subdirectories_expected_) {
        problem = "A directory's link count does not match its subdirectories";
    } else if (state_.hash() != written_hash_) {
        problem = "State hash mismatch";
    }
    if (planted("sessions-left-out-of-snapshot")) {
        state_.sessions_ = Sessions();
        state_.sessions_.configure(state_.session_timeout_us_, state_.sessions_max_);
    }
    return problem;
}

// --- The order of records --------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::begin_record(StateRecord kind) {
    if (kind < StateRecord::kHeader || kind > StateRecord::kJournalEntry) return "Unknown record type";
    const bool is_later = (kind > StateRecord::kTrailer && version_ == kStateFormatVersion) ||
                          (kind > StateRecord::kUnusedChunk && version_ < kStateFormatVersionWithHolds) ||
                          (kind > StateRecord::kCollectedChunk && version_ < kStateFormatVersionOfLevel3) ||
                          (kind > StateRecord::kStripe && version_ < kStateFormatVersionOfLevel4) ||
                          (kind > StateRecord::kWaitingLock && version_ < kStateFormatVersionOfLevel6) ||
                          (kind > StateRecord::kGroup && version_ < kStateFormatVersionWithIdentities) ||
                          (kind > StateRecord::kIdentity && version_ < kStateFormatVersionWithGrants) ||
                          (kind > StateRecord::kGrant && version_ < kStateFormatVersionWithJournal);
    if (is_later) return "A record belongs to a later format version";
    if (has_header_ == (kind == StateRecord::kHeader)) return "The header is missing or misplaced";
    if (has_trailer_) return "There is data after the trailer";
    if ((extents_left_ > 0) != (kind == StateRecord::kExtent))
        return "The number of extents differs from the declared count";
    if (sessions_.expects_result() != (kind == StateRecord::kResult))
        return "The number of results differs from the declared count";
    if (kind == StateRecord::kExtent || kind == StateRecord::kResult) return {};
    if (order_of(kind) < order_of(last_)) return "Records are out of order";
    last_ = kind;
    return kind == StateRecord::kEntry ? Problem() : end_directory();
}

StateRestorer::Problem FileStateRestorer::read_record(uint8_t kind, StateDecoder& in) {
    const StateRecord record = static_cast<StateRecord>(kind);
    const Problem problem = begin_record(record);
    return problem.empty() ? read_fields(record, in) : problem;
}

StateRestorer::Problem FileStateRestorer::read_fields(StateRecord kind, StateDecoder& in) {
    switch (kind) {
        case StateRecord::kHeader:
            return read_header(in);
        case StateRecord::kReplicaList:
            return read_replica_list(in);
        case StateRecord::kChunk:
            return read_chunk(in);
        case StateRecord::kInode:
            return read_inode(in);
        case StateRecord::kExtent:
            return read_extent(in);
        case StateRecord::kEntry:
            return read_entry(in);
        case StateRecord::kDetached:
            return read_detached(in);
        case StateRecord::kSession:
            return sessions_.read_session(in, state_.applied_index_, state_.clock_us_, &state_.sessions_);
        case StateRecord::kResult:
            return sessions_.read_result(in, &state_.sessions_);
        case StateRecord::kHold:
            return read_hold(in);
        case StateRecord::kUnusedChunk:
            return read_unused_chunk(in);
        case StateRecord::kLease:
            return read_lease(in);
        case StateRecord::kKept:
            return read_kept(in);
        case StateRecord::kCollectedChunk:
            return read_collected_chunk(in);
        case StateRecord::kStripe:
            return read_stripe(in);
        case StateRecord::kInlineBytes:
            return read_inline_bytes(in);
        case StateRecord::kInodeCopies:
            return read_wish(in);
        case StateRecord::kChunkCopies:
            return read_chunk_copies(in);
        case StateRecord::kJob:
            return read_job(in);
        case StateRecord::kAttribute:
            return read_attribute(in);
        case StateRecord::kOpenFilesClient:
            return read_client(in);
        case StateRecord::kRemovedFile:
            return read_removed_file(in);
        case StateRecord::kFileUse:
            return read_file_use(in);
        case StateRecord::kLock:
            return read_lock(in);
        case StateRecord::kWaitingLock:
            return read_waiting_lock(in);
        case StateRecord::kGroup:
            return read_group(in);
        case StateRecord::kIdentity:
            return read_identity(in);
        case StateRecord::kGrant:
            return read_grant(in);
        case StateRecord::kJournalEntry:
            return journal::read_entry(in, &state_.namespace_.journal_);
        case StateRecord::kTrailer:
            return read_trailer(in);
    }
    return "Unknown record type";
}

StateRestorer::Problem FileStateRestorer::read_header(StateDecoder& in) {
    has_header_ = true;
    version_ = in.number();
    if (version_ != kStateFormatVersion && version_ != kStateFormatVersionOfLevel0 &&
        (version_ < kStateFormatVersionWithHolds || version_ > kStateFormatVersionWithNotes)) {
        return "It was written by a newer version of Sandstore";
    }
    if (version_ != kStateFormatVersion) state_.namespace_.level_0_ = version_ == kStateFormatVersionOfLevel0;
    state_.applied_index_ = in.number();
    state_.clock_us_ = in.number();
    const bool same_settings = in.number() == state_.chunk_commit_window_us_ &&
                               in.number() == state_.session_timeout_us_ && in.number() == state_.sessions_max_;
    if (in.damaged()) return "A record is truncated";
    if (!same_settings) return "It was written with different state machine settings";
    state_.namespace_.inodes_.restore_next_id(in.number());
    state_.namespace_.next_content_ = in.number();
    state_.namespace_.chunks_.restore_next_list(in.number());
    if (version_ >= kStateFormatVersionWithHolds) state_.namespace_.chunks_.restore_commit_floor(in.number());
    if (version_ >= kStateFormatVersionOfLevel4) state_.namespace_.locks_.restore_next_number(in.number());
    if (version_ >= kStateFormatVersionOfLevel6) {
        const uint64_t epoch = in.number();
        const uint64_t next_id = in.number();
        const bool has_none = epoch == 0 && version_ < kStateFormatVersionWithIdentities;
        if (has_none || epoch > state_.applied_index_ || next_id > UINT32_MAX)
            return "The group table is newer than the snapshot";
        state_.groups_.restore(epoch, static_cast<uint32_t>(next_id));
    }
    if (version_ >= kStateFormatVersionWithIdentities) {
        const uint64_t changed = in.number();
        if ((changed == 0 && version_ < kStateFormatVersionWithGrants) || changed > state_.applied_index_)
            return "The identity table is newer than the snapshot";
        state_.identities_.restore_version(changed);
    }
    if (version_ >= kStateFormatVersionWithNotes) state_.leader_notes_ = in.text(kStatePieceBytesMax);
    state_.namespace_.clock_us_ = state_.clock_us_;
    state_.namespace_.chunk_commit_window_us_ = state_.chunk_commit_window_us_;
    return {};
}

// --- Chunks ----------------------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_replica_list(StateDecoder& in) {
    const uint64_t id = in.number();
    const uint64_t count = in.number();
    if (count > kReplicasMax) return "A replica list is too long";
    std::vector<std::string> nodes;
    for (uint64_t i = 0; i < count; ++i) nodes.emplace_back(in.text(kNodeIdBytesMax));
    if (id <= last_list_ || id >= state_.namespace_.chunks_.next_list()) return "A replica list has an invalid id";
    if (!state_.namespace_.chunks_.restore_list(id, std::move(nodes))) return "A replica list is duplicated";
    last_list_ = id;
    ++lists_unused_;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_chunk(StateDecoder& in) {
    ChunkKey key;
    key.term = in.number();
    key.number = in.number();
    ChunkTable::Chunk chunk;
    chunk.length = in.number();
    chunk.allocated_at_us = in.number();
    chunk.replica_list = in.number();
    if (in.damaged()) return "A record is truncated";
    if (!is_valid(key) || key <= last_chunk_) return "Chunks are out of order";
    ChunkTable& chunks = state_.namespace_.chunks_;
    const ChunkTable::ReplicaList* list = chunks.replica_lists().find(chunk.replica_list);
    if (list == nullptr) return "A chunk has no replica list";
    if (list->chunks == 0) --lists_unused_;
    const bool added = chunks.restore(key, chunk);
    SANDSTORE_CHECK(added, "duplicate chunk or unknown replica list");
    last_chunk_ = key;
    ++chunks_unused_;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_stripe(StateDecoder& in) {
    ChunkKey first;
    first.term = in.number();
    first.number = in.number();
    const uint64_t data = in.number();
    const uint64_t parts = in.number();
    if (in.damaged()) return "A record is truncated";
    if (first <= last_stripe_end_) return "Stripes are out of order";
    if (data < kCodedDataMin || data > kCodedDataMax || parts <= data || parts > data + kCodedParityMax) {
        return "A stripe has an unknown shape";
    }
    ChunkTable& chunks = state_.namespace_.chunks_;
    const ChunkTable::Chunk* one = chunks.find(first);
    for (uint64_t i = 0; i < parts; ++i) {
        const ChunkTable::Chunk* part = chunks.find({first.term, first.number + i});
        if (part == nullptr || part->length != one->length) return "A stripe is missing a fragment";
    }
    chunks.add_stripe(first, {static_cast<uint32_t>(data), static_cast<uint32_t>(parts)});
    last_stripe_end_ = {first.term, first.number + parts - 1};
    return {};
}

StateRestorer::Problem FileStateRestorer::read_inline_bytes(StateDecoder& in) {
    const uint64_t id = in.number();
    const std::string_view bytes = in.text(kInlineExtentBytesMax);
    if (in.damaged()) return "A record is truncated";
    Namespace& files = state_.namespace_;
    if (id <= last_inline_ || id >= files.next_content_) return "Contents are out of order";
    if (bytes.empty() || files.inline_.bytes() + bytes.size() > kInlineBytesMax) return "Inline data exceeds the limit";
    files.inline_.add(id, std::string(bytes));
    last_inline_ = id;
    ++chunks_unused_;
    return {};
}

// --- Inodes and extents ----------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_inode(StateDecoder& in) {
    const uint64_t id = in.number();
    const uint64_t mode = in.number();
    const uint64_t links = in.number();
    const uint64_t uid = in.number();
    const uint64_t gid = in.number();
    Inode inode;
    inode.size = in.number();
    inode.birth_time_us = in.number();
    inode.access_time_us = inode.birth_time_us + in.number();
    inode.modify_time_us = inode.birth_time_us + in.number();
    inode.change_time_us = inode.birth_time_us + in.number();
    const uint64_t place = in.number();
    const uint64_t extents = in.number();
    inode.kind = (mode & 1) != 0 ? InodeKind::kDirectory : InodeKind::kFile;
    if (version_ >= kStateFormatVersionOfLevel4) {
        const uint64_t kind = in.number();
        const uint64_t access_rest_ns = in.number();
        const uint64_t modify_rest_ns = in.number();
        const bool known = kind <= static_cast<uint64_t>(InodeKind::kBlockDevice) &&
                           (static_cast<InodeKind>(kind) == InodeKind::kDirectory) == inode.is_directory();
        if (!known || access_rest_ns > 999 || modify_rest_ns > 999) return "Unknown inode type";
        inode.kind = static_cast<InodeKind>(kind);
        inode.access_time_rest_ns = static_cast<uint16_t>(access_rest_ns);
        inode.modify_time_rest_ns = static_cast<uint16_t>(modify_rest_ns);
        if (!inode.is_directory() && links > 1) names_missing_[id] = links;
        link_targets_ += inode.kind == InodeKind::kSymbolicLink;
    }
    if (in.damaged()) return "A record is truncated";
    if (id <= inode_id_ || id >= state_.namespace_.inodes_.next_id()) return "Inodes are out of order";
    if (inode_id_ == 0 && (id != kRootInode || !inode.is_directory() || place != kRootInode)) return "There is no root";
    const uint64_t bits = version_ < kStateFormatVersionOfLevel5 ? 0 : kFrozenBit | kApartBit;
    if ((mode >> 1 & ~(kModeMask | bits)) != 0 || uid > UINT32_MAX || gid > UINT32_MAX || links > UINT32_MAX) {
        return "An inode's attributes are out of bounds";
    }
    inode.mode = static_cast<uint16_t>(mode >> 1);
    inode.uid = static_cast<uint32_t>(uid);
    inode.gid = static_cast<uint32_t>(gid);
    inode.links = static_cast<uint32_t>(links);
    inode_id_ = id;
    inode_ = inode;
    if (!inode.is_directory()) return begin_extents(place, extents, inode.size);
    if (links < 2 || extents != 0 || inode.size != 0) return "A directory's attributes are out of bounds";
    subdirectories_expected_ += links - 2;
    inode_.parent = place;
    content_ = 0;
    return end_content();
}

StateRestorer::Problem FileStateRestorer::begin_extents(uint64_t content, uint64_t count, uint64_t end_max) {
    if (count > kFileExtentsMax) return "A file has too many extents";
    if ((count == 0) != (content == 0) || content >= state_.namespace_.next_content_)
        return "A file has an invalid content id";
    if (count > 0 && !state_.namespace_.extents_.empty(content)) return "Two files have the same content";
    content_ = content;
    extents_left_ = extents_read_ = count;
    extent_end_ = stored_bytes_ = 0;
    extent_end_max_ = end_max;
    return count == 0 ? end_content() : Problem();
}

StateRestorer::Problem FileStateRestorer::read_extent(StateDecoder& in) {
    const uint64_t hole = in.number();
    FileExtent extent;
    extent.length = in.number();
    extent.chunk.term = in.number();
    extent.chunk.number = in.number();
    extent.chunk_offset = in.number();
    if (in.damaged()) return "A record is truncated";
    if (hole > extent_end_max_ - extent_end_ || extent.length == 0 ||
        extent.length > extent_end_max_ - extent_end_ - hole) {
        return "An extent is outside of its file";
    }
    extent.offset = extent_end_ + hole;
    Namespace& files = state_.namespace_;
    if (Problem problem = refer(extent); !problem.empty()) return problem;
    uint64_t inode = inode_id_;
    if (last_ == StateRecord::kDetached) {
        Namespace::Detached* detached = files.detached_.edit(content_);
        ExtentTable::restore_cut_off(&detached->runs, extent);
        inode = detached->inode;
    } else {
        files.extents_.restore(content_, extent);
        if (last_ == StateRecord::kKept) inode = files.kept_.find(content_)->inode;
    }
    files.extents_hash_ += Namespace::hash_of(inode, extent);
    extent_end_ = extent.end();
    stored_bytes_ += extent.length;
    return --extents_left_ > 0 || last_ != StateRecord::kInode ? Problem() : end_content();
}

// To its chunk, or to its bytes in the state.
StateRestorer::Problem FileStateRestorer::refer(const FileExtent& extent) {
    Namespace& files = state_.namespace_;
    uint64_t length = 0;
    uint64_t references = 0;
    const bool is_inline = InlineTable::holds(extent.chunk);
    if (is_inline) {
        const InlineTable::Content* content = files.inline_.find(extent.chunk);
        if (content == nullptr) return "An extent has no content";
        length = content->bytes->size();
        references = content->references;
    } else {
        const ChunkTable::Chunk* chunk = files.chunks_.find(extent.chunk);
        if (chunk == nullptr) return "An extent has no chunk";
        length = chunk->length;
        references = chunk->references;
    }
    if (extent.chunk_offset > length || extent.length > length - extent.chunk_offset) {
        return "An extent is outside of its chunk";
    }
    if (references == 0) {  // With a part, its whole stripe is in use.
        const ChunkTable::Stripes::Cursor stripe =
            is_inline ? ChunkTable::Stripes::Cursor() : files.chunks_.stripe_of(extent.chunk);
        chunks_unused_ -= stripe.valid() ? stripe.value().parts : 1;
    }
    is_inline ? files.inline_.reference(extent.chunk) : files.chunks_.reference(extent.chunk);
    return {};
}

StateRestorer::Problem FileStateRestorer::end_content() {
    if (!inode_.is_directory()) {
        inode_.content = content_;
        inode_.extents = static_cast<uint32_t>(extents_read_);
        inode_.stored_bytes = stored_bytes_;
        state_.namespace_.file_bytes_ += stored_bytes_;
    }
    state_.namespace_.inodes_.restore(inode_id_, inode_);
    return {};
}

StateRestorer::Problem FileStateRestorer::read_detached(StateDecoder& in) {
    const uint64_t content = in.number();
    const uint64_t inode = in.number();
    const uint64_t extents = in.number();
    if (in.damaged()) return "A record is truncated";
    if (content <= last_detached_) return "Detached contents are out of order";
    if (extents == 0 || inode >= state_.namespace_.inodes_.next_id()) return "A detached content is empty";
    last_detached_ = content;
    state_.namespace_.detached_.insert(content, {inode, {}});
    state_.namespace_.extents_hash_ += Namespace::hash_of_detached(content, inode);
    return begin_extents(content, extents, UINT64_MAX);
}

// --- Directories -----------------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_entry(StateDecoder& in) {
    const uint64_t directory = in.number();
    const std::string_view name = in.text(kNameBytesMax);
    const uint64_t child = in.number();
    if (in.damaged()) return "A record is truncated";
    if (!EntryOrder()(last_entry_, EntryView{directory, name})) return "Entries are out of order";
    const bool is_of_removed = name.empty() && directory == kRootInode && version_ >= kStateFormatVersionOfLevel5;
    if ((name.empty() && !is_of_removed) || name == "." || name == ".." || name.find('/') != std::string_view::npos ||
        name.find('\0') != std::string_view::npos) {
        return "A name is not allowed";
    }
    if (directory != last_entry_.directory) {
        if (Problem problem = end_directory(); !problem.empty()) return problem;
    }
    last_entry_ = {directory, std::string(name)};
    InodeTable& inodes = state_.namespace_.inodes_;
    Inode* inode = inodes.restored(child);
    const auto linked = names_missing_.find(child);
    const bool is_only_name = inode != nullptr && !inode->is_named && (inode->is_directory() || inode->links == 1);
    const bool fits = inode != nullptr && child != kRootInode && (is_only_name || linked != names_missing_.end());
    if (!fits) return "An inode has an invalid number of names";
    further_names_ += inode->is_named;
    inode->is_named = true;
    if (linked != names_missing_.end() && --linked->second == 0) names_missing_.erase(linked);
    if (inode->is_directory() && inode->parent != directory) return "A directory's parent does not match its entry";
    directory_subdirectories_ += inode->links_to_parent();
    if (is_of_removed) state_.namespace_.removed_trees_ = child;
    ++directory_entries_;
    state_.namespace_.restore_name(directory, child);
    const Inode* above = inodes.find(directory);
    if (above != nullptr && above->is_apart()) state_.namespace_.trash_.add(directory, name);
    const bool added = inodes.restore_entry(directory, name, child);
    SANDSTORE_CHECK(added, "duplicate directory entry");
    return {};
}

StateRestorer::Problem FileStateRestorer::end_directory() {
    if (directory_entries_ == 0) return {};
    Inode* inode = state_.namespace_.inodes_.restored(last_entry_.directory);
    if (inode == nullptr || !inode->is_directory()) return "An entry's parent is not a directory";
    if (inode->links != 2 + directory_subdirectories_) return "A directory has an invalid link count";
    inode->entries = directory_entries_;
    subdirectories_ += directory_subdirectories_;
    directory_entries_ = directory_subdirectories_ = 0;
    return {};
}

// --- Holds -----------------------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_hold(StateDecoder& in) {
    const uint64_t id = in.number();
    const uint64_t ends_us = in.number();
    if (in.damaged()) return "A record is truncated";
    // A hold has the number of the entry that made it.
    if (id <= last_hold_ || id > state_.applied_index_) return "Holds are out of order";
    if (state_.namespace_.holds_.size() >= kHoldsMax) return "There are too many holds";
    state_.namespace_.holds_.insert(id, ends_us);
    last_hold_ = id;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_unused_chunk(StateDecoder& in) {
    ChunkTable::Unused unused;
    unused.since = in.number();
    unused.key.term = in.number();
    unused.key.number = in.number();
    const uint64_t released_at_us = version_ == kStateFormatVersionOfLevel0 ? 0 : in.number();
    if (in.damaged()) return "A record is truncated";
    if (unused.since > state_.applied_index_ || unused <= last_unused_) return "Unused chunks are out of order";
    if (released_at_us > state_.clock_us_) return "An unused chunk was released in the future";
    if (!state_.namespace_.chunks_.restore_unused(unused.key, unused.since, released_at_us)) {
        return "An unused chunk is unknown or in use";
    }
    last_unused_ = unused;
    --chunks_unused_;
    return {};
}

// --- Leases ----------------------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_lease(StateDecoder& in) {
    Namespace& files = state_.namespace_;
    const uint64_t id = in.number();
    Namespace::Lease lease;
    lease.session = in.number();
    lease.ends_us = in.number();
    lease.inode = in.number();
    lease.content = in.number();
    if (in.damaged()) return "A record is truncated";
    // A lease has the number of the entry that made it.
    if (id <= last_lease_ || id > state_.applied_index_) return "Leases are out of order";
    if (files.leases_.size() >= kLeasesMax) return "There are too many leases";
    if (lease.inode >= files.inodes_.next_id() || lease.content >= files.next_content_)
        return "A lease refers to an invalid inode or content";
    if (lease.content == 0) {
        const Inode* upload = files.inodes_.find(lease.inode);
        if (upload == nullptr || upload->is_directory() || upload->is_named) return "An upload is not an unnamed file";
        ++uploads_;
    }
    files.leases_.insert(id, lease);
    last_lease_ = id;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_kept(StateDecoder& in) {
    Namespace& files = state_.namespace_;
    const uint64_t content = in.number();
    Namespace::Kept kept;
    kept.inode = in.number();
    kept.size = in.number();
    kept.extents = in.number();
    if (in.damaged()) return "A record is truncated";
    if (content <= last_kept_) return "Kept contents are out of order";
    if (kept.extents == 0 || kept.inode >= files.inodes_.next_id()) return "A kept content is empty";
    if (!files.is_leased(content)) return "A retained content has no lease";
    last_kept_ = content;
    files.kept_.insert(content, kept);
    files.extents_hash_ += Namespace::hash_of_kept(content, kept);
    return begin_extents(content, kept.extents, kept.size);
}

StateRestorer::Problem FileStateRestorer::read_collected_chunk(StateDecoder& in) {
    ChunkTable::Collected collected;
    collected.allocated_at_us = in.number();
    collected.key.term = in.number();
    collected.key.number = in.number();
    if (in.damaged()) return "A record is truncated";
    if (!is_valid(collected.key) || collected <= last_collected_) return "Collected chunks are out of order";
    ChunkTable& chunks = state_.namespace_.chunks_;
    if (chunks.collected().size() >= kCollectedMax) return "There are too many collected chunks";
    chunks.restore_collected(collected.key, collected.allocated_at_us);
    last_collected_ = collected;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_job(StateDecoder& in) {
    const uint64_t id = in.number();
    const uint64_t kind = in.number();
    const uint64_t began_us = in.number();
    if (in.damaged()) return "A record is truncated";
    // A job has the number of the entry that began it.
    if (id <= last_job_ || id > state_.applied_index_) return "Jobs are out of order";
    if (kind > static_cast<uint64_t>(pb::JobKind_MAX) || began_us > state_.clock_us_) return "Unknown job type";
    if (!state_.namespace_.jobs_.restore(id, {static_cast<pb::JobKind>(kind), began_us})) return "A job is duplicated";
    last_job_ = id;
    return {};
}

// --- Numbers of copies -----------------------------------------------------------------------------------------------

StateRestorer::Problem FileStateRestorer::read_wish(StateDecoder& in) {
    InodeTable& inodes = state_.namespace_.inodes_;
    const uint64_t id = in.number();
    const uint64_t number = in.number();
    if (in.damaged()) return "A record is truncated";
    if (id <= last_wish_ || inodes.find(id) == nullptr) return "Replication factors are out of order";
    const auto wish = static_cast<uint32_t>(number);
    const bool known = number == wish && wish != 0 && copies_in(wish) <= kOwnCopiesMax && is_coding(coding_in(wish));
    if (!known) return "A replication factor is out of range";
    inodes.set_wish(id, wish);
    last_wish_ = id;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_chunk_copies(StateDecoder& in) {
    ChunkTable& chunks = state_.namespace_.chunks_;
    ChunkKey key;
    key.term = in.number();
    key.number = in.number();
    const uint64_t copies = in.number();
    if (in.damaged()) return "A record is truncated";
    if (key <= last_chunk_copies_ || chunks.find(key) == nullptr) return "Replication factors are out of order";
    if (copies == 0 || copies > kOwnCopiesMax) return "A replication factor is out of range";
    chunks.set_copies(key, static_cast<uint32_t>(copies));
    last_chunk_copies_ = key;
    return {};
}

StateRestorer::Problem FileStateRestorer::read_trailer(StateDecoder& in) {
    if (version_ != state_.format_version()) return "The format version does not match the contents";
    if (sums_usage_ && !state_.namespace_.sum_usage()) return "The directory tree has a cycle or an orphan";
    written_hash_ = in.number();
    has_trailer_ = true;
    return {};
}

}  // namespace sandstore
