#include "actors/root/file_state_writer.h"
#include "actors/journal/journal_entries.h"

namespace sandstore {

bool FileStateWriter::step() {
    write_record();
    return stage_ != Stage::kDone;
}

void FileStateWriter::write_record() {
    switch (stage_) {
        case Stage::kHeader:
            return write_header();
        case Stage::kReplicaLists:
            return write_replica_list();
        case Stage::kChunks:
            return write_chunk();
        case Stage::kStripes:
            return write_stripe();
        case Stage::kInline:
            return write_inline_bytes();
        case Stage::kInodes:
            return write_inode();
        case Stage::kEntries:
            return write_entry();
        case Stage::kDetached:
            return write_detached();
        case Stage::kSessions:
            return write_session();
        case Stage::kHolds:
            return write_hold();
        case Stage::kUnusedChunks:
            return write_unused_chunk();
        case Stage::kLeases:
            return write_lease();
        case Stage::kKept:
            return write_kept();
        case Stage::kCollectedChunks:
            return write_collected_chunk();
        case Stage::kJobs:
            return write_job();
        case Stage::kInodeCopies:
            return write_wish();
        case Stage::kChunkCopies:
            return write_chunk_copies();
        case Stage::kAttributes:
            return write_attribute();
        case Stage::kClients:
            return write_client();
        case Stage::kRemovedFiles:
            return write_removed_file();
        case Stage::kFileUses:
            return write_file_use();
        case Stage::kLocks:
            return write_lock();
        case Stage::kWaitingLocks:
            return write_waiting_lock();
        case Stage::kGroups:
            return write_group();
        case Stage::kIdentities:
            return write_identity();
        case Stage::kGrants:
            return write_grant();
        case Stage::kTrailer:
            if (!journal_.valid()) return write_trailer();
            out_.kind(StateRecord::kJournalEntry);
            rehashed_ += journal::write_entry(journal_, &out_);
            return journal_.next();
        case Stage::kDone:
            return;
    }
}

void FileStateWriter::write_header() {
    const Namespace& files = state_.namespace_;
    out_.kind(StateRecord::kHeader);
    version_ = state_.format_version();
    out_.number(version_);
    out_.number(state_.applied_index_);
    out_.number(state_.clock_us_);
    out_.number(state_.chunk_commit_window_us_);
    out_.number(state_.session_timeout_us_);
    out_.number(state_.sessions_max_);
    out_.number(files.inodes_.next_id());
    out_.number(files.next_content_);
    out_.number(files.chunks_.next_list());
    if (version_ >= kStateFormatVersionWithHolds) out_.number(files.chunks_.commit_floor_us());
    if (version_ >= kStateFormatVersionOfLevel4) out_.number(files.locks_.next_number());
    if (version_ >= kStateFormatVersionOfLevel6) {
        out_.number(state_.groups_.epoch());
        out_.number(state_.groups_.next_id());
    }
    if (version_ >= kStateFormatVersionWithIdentities) out_.number(state_.identities_.version());
    if (version_ >= kStateFormatVersionWithNotes) out_.text(state_.leader_notes_);
    list_ = files.chunks_.replica_lists().begin();
    chunk_ = files.chunks_.chunks().begin();
    inline_ = files.inline_.contents().begin();
    inode_ = files.inodes_.inodes().begin();
    entry_ = files.inodes_.entries().begin();
    detached_ = files.detached_.begin();
    sessions_.begin(state_.sessions_);
    hold_ = files.holds_.begin();
    unused_ = files.chunks_.unused().begin();
    lease_ = files.leases_.begin();
    kept_ = files.kept_.begin();
    collected_ = files.chunks_.collected().begin();
    wish_ = files.inodes_.wishes().begin();
    chunk_copies_ = files.chunks_.own_copies().begin();
    stripe_ = files.chunks_.stripes().begin();
    job_ = files.jobs_.jobs().begin();
    attribute_ = files.attributes_.values().begin();
    client_ = files.open_files_.clients().begin();
    removed_ = files.open_files_.removed().begin();
    use_ = files.open_files_.uses().begin();
    lock_ = files.locks_.locks().begin();
    waiting_ = files.locks_.waiting().begin();
    group_ = state_.groups_.groups().begin();
    identity_ = state_.identities_.records().begin();
    grant_ = state_.grants_.all(grant_kind_).begin();
    journal_ = state_.namespace_.journal_.entries.begin();
    stage_ = Stage::kReplicaLists;
}

void FileStateWriter::write_replica_list() {
    if (!list_.valid()) {
        stage_ = Stage::kChunks;
        return;
    }
    out_.kind(StateRecord::kReplicaList);
    out_.number(list_.key());
    out_.number(list_.value().nodes.size());
    for (const std::string& node : list_.value().nodes) out_.text(node);
    list_.next();
}

void FileStateWriter::write_chunk() {
    if (!chunk_.valid()) {
        stage_ = Stage::kStripes;
        return;
    }
    out_.kind(StateRecord::kChunk);
    out_.number(chunk_.key().term);
    out_.number(chunk_.key().number);
    out_.number(chunk_.value().length);
    out_.number(chunk_.value().allocated_at_us);
    out_.number(chunk_.value().replica_list);
    rehashed_ += state_.namespace_.chunks_.hash_of(chunk_.key(), chunk_.value());
    chunk_.next();
}

void FileStateWriter::write_stripe() {
    if (!stripe_.valid()) {
        stage_ = Stage::kInline;
        return;
    }
    out_.kind(StateRecord::kStripe);
    out_.number(stripe_.key().term);
    out_.number(stripe_.key().number);
    out_.number(stripe_.value().data);
    out_.number(stripe_.value().parts);
    rehashed_ += ChunkTable::hash_of_stripe(stripe_.key(), stripe_.value());
    stripe_.next();
}

void FileStateWriter::write_inline_bytes() {
    if (!inline_.valid()) {
        stage_ = Stage::kInodes;
        return;
    }
    out_.kind(StateRecord::kInlineBytes);
    out_.number(inline_.key());
    out_.text(*inline_.value().bytes);
    rehashed_ += InlineTable::hash_of(inline_.key(), *inline_.value().bytes);
    inline_.next();
}

// Times that are close to each other take little room.
void FileStateWriter::write_inode() {
    if (write_extent()) return;
    if (!inode_.valid()) {
        stage_ = Stage::kEntries;
        return;
    }
    const Inode& inode = inode_.value();
    out_.kind(StateRecord::kInode);
    out_.number(inode_.key());
    out_.number(uint64_t{inode.mode} << 1 | (inode.is_directory() ? 1 : 0));
    out_.number(inode.links);
    out_.number(inode.uid);
    out_.number(inode.gid);
    out_.number(inode.size);
    out_.number(inode.birth_time_us);
    out_.number(inode.access_time_us - inode.birth_time_us);
    out_.number(inode.modify_time_us - inode.birth_time_us);
    out_.number(inode.change_time_us - inode.birth_time_us);
    out_.number(inode.is_directory() ? inode.parent : inode.content);
    out_.number(inode.extents);
    if (version_ >= kStateFormatVersionOfLevel4) {
        out_.number(static_cast<uint64_t>(inode.kind));
        out_.number(inode.access_time_rest_ns);
        out_.number(inode.modify_time_rest_ns);
    }
    extents_left_ = inode.extents;
    extent_end_ = 0;
    if (inode.extents > 0) extent_ = state_.namespace_.extents_.runs().lower_bound(ExtentTable::Key{inode.content, 0});
    extent_inode_ = inode_.key();
    rehashed_ += InodeTable::hash_of(inode_.key(), inode);
    inode_.next();
}

bool FileStateWriter::write_extent() {
    if (extents_left_ == 0) return false;
    --extents_left_;
    const FileExtent extent = ExtentTable::extent_of(extent_);
    out_.kind(StateRecord::kExtent);
    out_.number(extent.offset - extent_end_);  // The hole before it.
    out_.number(extent.length);
    out_.number(extent.chunk.term);
    out_.number(extent.chunk.number);
    out_.number(extent.chunk_offset);
    extent_end_ = extent.end();
    rehashed_ += Namespace::hash_of(extent_inode_, extent);
    extent_.next();
    return true;
}

void FileStateWriter::write_entry() {
    if (!entry_.valid()) {
        stage_ = Stage::kDetached;
        return;
    }
    out_.kind(StateRecord::kEntry);
    out_.number(entry_.key().directory);
    out_.text(entry_.key().name);
    out_.number(entry_.value());
    rehashed_ += InodeTable::hash_of_entry(entry_.key().directory, entry_.key().name, entry_.value());
    entry_.next();
}

void FileStateWriter::write_detached() {
    if (write_extent()) return;
    if (!detached_.valid()) {
        stage_ = Stage::kSessions;
        return;
    }
    out_.kind(StateRecord::kDetached);
    out_.number(detached_.key());
    out_.number(detached_.value().inode);
    out_.number(detached_.value().runs.size());
    extents_left_ = detached_.value().runs.size();
    extent_end_ = 0;
    extent_ = detached_.value().runs.begin();
    extent_inode_ = detached_.value().inode;
    rehashed_ += Namespace::hash_of_detached(detached_.key(), detached_.value().inode);
    detached_.next();
}

void FileStateWriter::write_session() {
    if (!sessions_.write(StateRecord::kSession, StateRecord::kResult, &out_)) stage_ = Stage::kHolds;
}

void FileStateWriter::write_hold() {
    if (!hold_.valid()) {
        stage_ = Stage::kUnusedChunks;
        return;
    }
    out_.kind(StateRecord::kHold);
    out_.number(hold_.key());
    out_.number(hold_.value());
    hold_.next();
}

void FileStateWriter::write_unused_chunk() {
    if (!unused_.valid()) {
        stage_ = Stage::kLeases;
        return;
    }
    out_.kind(StateRecord::kUnusedChunk);
    out_.number(unused_.key().since);
    out_.number(unused_.key().key.term);
    out_.number(unused_.key().key.number);
    if (version_ != kStateFormatVersionOfLevel0) {
        out_.number(state_.namespace_.chunks_.find(unused_.key().key)->released_at_us);
    }
    unused_.next();
}

void FileStateWriter::write_lease() {
    if (!lease_.valid()) {
        stage_ = Stage::kKept;
        return;
    }
    out_.kind(StateRecord::kLease);
    out_.number(lease_.key());
    out_.number(lease_.value().session);
    out_.number(lease_.value().ends_us);
    out_.number(lease_.value().inode);
    out_.number(lease_.value().content);
    lease_.next();
}

void FileStateWriter::write_kept() {
    if (write_extent()) return;
    if (!kept_.valid()) {
        stage_ = Stage::kCollectedChunks;
        return;
    }
    out_.kind(StateRecord::kKept);
    out_.number(kept_.key());
    out_.number(kept_.value().inode);
    out_.number(kept_.value().size);
    out_.number(kept_.value().extents);
    extents_left_ = kept_.value().extents;
    extent_end_ = 0;
    extent_ = state_.namespace_.extents_.runs().lower_bound(ExtentTable::Key{kept_.key(), 0});
    extent_inode_ = kept_.value().inode;
    rehashed_ += Namespace::hash_of_kept(kept_.key(), kept_.value());
    kept_.next();
}

void FileStateWriter::write_collected_chunk() {
    if (!collected_.valid()) {
        stage_ = Stage::kJobs;
        return;
    }
    out_.kind(StateRecord::kCollectedChunk);
    out_.number(collected_.key().allocated_at_us);
    out_.number(collected_.key().key.term);
    out_.number(collected_.key().key.number);
    rehashed_ += ChunkTable::hash_of(collected_.key());
    collected_.next();
}

void FileStateWriter::write_job() {
    if (!job_.valid()) {
        stage_ = Stage::kInodeCopies;
        return;
    }
    out_.kind(StateRecord::kJob);
    out_.number(job_.key());
    out_.number(static_cast<uint64_t>(job_.value().kind));
    out_.number(job_.value().began_us);
    job_.next();
}

void FileStateWriter::write_wish() {
    if (!wish_.valid()) {
        stage_ = Stage::kChunkCopies;
        return;
    }
    out_.kind(StateRecord::kInodeCopies);
    out_.number(wish_.key());
    out_.number(wish_.value());
    rehashed_ += InodeTable::hash_of_wish(wish_.key(), wish_.value());
    wish_.next();
}

void FileStateWriter::write_chunk_copies() {
    if (!chunk_copies_.valid()) {
        stage_ = Stage::kAttributes;
        return;
    }
    out_.kind(StateRecord::kChunkCopies);
    out_.number(chunk_copies_.key().term);
    out_.number(chunk_copies_.key().number);
    out_.number(chunk_copies_.value());
    rehashed_ += ChunkTable::hash_of_copies(chunk_copies_.key(), chunk_copies_.value());
    chunk_copies_.next();
}

// --- What feature level 4 brought ------------------------------------------------------------------------------------

void FileStateWriter::write_attribute() {
    if (!attribute_.valid()) {
        stage_ = Stage::kClients;
        return;
    }
    out_.kind(StateRecord::kAttribute);
    out_.number(attribute_.key().directory);
    out_.text(attribute_.key().name);
    out_.text(attribute_.value());
    rehashed_ += AttributeTable::hash_of(attribute_.key().directory, attribute_.key().name, attribute_.value());
    attribute_.next();
}

void FileStateWriter::write_client() {
    if (!client_.valid()) {
        stage_ = Stage::kRemovedFiles;
        return;
    }
    out_.kind(StateRecord::kOpenFilesClient);
    out_.number(client_.key());
    out_.number(client_.value().seen_index);
    out_.number(client_.value().ends_us);
    rehashed_ += OpenFiles::hash_of(client_.key(), client_.value());
    client_.next();
}

void FileStateWriter::write_removed_file() {
    if (!removed_.valid()) {
        stage_ = Stage::kFileUses;
        return;
    }
    out_.kind(StateRecord::kRemovedFile);
    out_.number(removed_.key());
    out_.number(removed_.value().index);
    rehashed_ += OpenFiles::hash_of(removed_.key(), removed_.value().index);
    removed_.next();
}

void FileStateWriter::write_file_use() {
    if (!use_.valid()) {
        stage_ = Stage::kLocks;
        return;
    }
    out_.kind(StateRecord::kFileUse);
    out_.number(use_.key().session);
    out_.number(use_.key().inode);
    rehashed_ += OpenFiles::hash_of(use_.key());
    use_.next();
}

void FileStateWriter::write_lock_fields(const LockTable::Lock& lock) {
    out_.number(lock.session);
    out_.number(lock.owner);
    out_.number(lock.begin);
    out_.number(lock.end);
    out_.number(lock.process);
    out_.number((lock.whole_file ? 2 : 0) | (lock.is_write ? 1 : 0));
}

void FileStateWriter::write_lock() {
    if (!lock_.valid()) {
        stage_ = Stage::kWaitingLocks;
        return;
    }
    out_.kind(StateRecord::kLock);
    out_.number(lock_.key().inode);
    out_.number(lock_.key().number);
    write_lock_fields(lock_.value());
    rehashed_ += LockTable::hash_of(lock_.key(), lock_.value());
    lock_.next();
}

void FileStateWriter::write_waiting_lock() {
    if (!waiting_.valid()) {
        stage_ = Stage::kGroups;
        return;
    }
    out_.kind(StateRecord::kWaitingLock);
    out_.number(waiting_.key());
    out_.number(waiting_.value().inode);
    write_lock_fields(waiting_.value().lock);
    rehashed_ += LockTable::hash_of(waiting_.key(), waiting_.value());
    waiting_.next();
}

void FileStateWriter::write_group() {
    if (!group_.valid()) {
        stage_ = Stage::kIdentities;
        return;
    }
    const GroupTable::Group& group = group_.value();
    out_.kind(StateRecord::kGroup);
    out_.number(group_.key());
    out_.number(static_cast<uint64_t>(group.kind));
    out_.text(group.name);
    out_.text(group.from);
    out_.text(group.to);
    out_.number(group.created);
    out_.number(group.epoch);
    out_.number(group.parent);
    const bool is_shard = group.data_replicas != 0;
    out_.number((group.begins ? kGroupBegins : 0) | (group.recovered_at != 0 ? kGroupRecovered : 0) |
                (is_shard ? kGroupShard : 0));
    if (group.recovered_at != 0) out_.number(group.recovered_at);
    out_.number(group.feature_level);
    if (version_ >= kStateFormatVersionWithMerges) {
        out_.number(group.joins);
        out_.number(group.gone_at_us);
    }
    out_.number(group.founders.size());
    for (const GroupTable::Founder& founder : group.founders) {
        out_.text(founder.node);
        out_.number(founder.storage);
    }
    out_.number(group.replicas.size());
    for (const GroupTable::Replica& replica : group.replicas) {
        out_.text(replica.node);
        out_.number(static_cast<uint64_t>(replica.phase));
        out_.number(replica.since);
        if (is_shard) out_.number(replica.witness ? 1 : 0);
    }
    if (is_shard) {
        out_.number(group.data_replicas);
        out_.number(group.tiers.size());
        for (const std::string& tier : group.tiers) out_.text(tier);
    }
    rehashed_ += GroupTable::hash_of(group_.key(), group);
    group_.next();
}

void FileStateWriter::write_identity() {
    if (!identity_.valid()) {
        stage_ = state_.grants_.empty() ? Stage::kTrailer : Stage::kGrants;
        return;
    }
    out_.kind(StateRecord::kIdentity);
    out_.text(identity_.key());
    out_.text(identity_.value());
    rehashed_ += IdentityTable::hash_of(identity_.key(), identity_.value());
    identity_.next();
}

void FileStateWriter::write_grant() {
    if (!grant_.valid()) {
        grant_kind_ = static_cast<GrantTable::Kind>(grant_kind_ + 1);
        if (grant_kind_ == GrantTable::kKinds) {
            stage_ = Stage::kTrailer;
        } else {
            grant_ = state_.grants_.all(grant_kind_).begin();
        }
        return;
    }
    const GrantTable::Grant& grant = grant_.value();
    out_.kind(StateRecord::kGrant);
    out_.number(grant_kind_);
    out_.number(grant_.key());
    out_.number(grant.holder);
    out_.number(grant.ends_us);
    out_.number(grant.value);
    out_.text(grant.table);
    rehashed_ += GrantTable::hash_of(grant_kind_, grant_.key(), grant);
    grant_.next();
}

void FileStateWriter::write_trailer() {
    out_.kind(StateRecord::kTrailer);
    out_.number(state_.hash());
    // Holds, leases and jobs have no running hash to compare with.
    const Namespace& files = state_.namespace_;
    const uint64_t running = files.inodes_.hash() + files.chunks_.hash() + files.extents_hash_ + files.inline_.hash() +
                             files.posix_hash() + state_.groups_.sum_ + state_.identities_.hash_ +
                             state_.grants_.hash() + files.journal_.hash();
    is_corrupt_ = rehashed_ != running || sessions_.rehashed() != state_.sessions_.hash();
    stage_ = Stage::kDone;
}

}  // namespace sandstore
