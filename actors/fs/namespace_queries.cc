// The questions to the namespace. Nothing here changes it, and each answer is bounded.
#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"

namespace sandstore {

// A directory's size is the number of its entries.
void Namespace::fill_attributes(uint64_t id, pb::Attributes* attributes) const {
    const Inode& inode = inodes_.at(id);
    attributes->set_inode(id);
    attributes->set_type(file_type_of(inode.kind));
    attributes->set_mode(inode.mode & kModeMask);
    attributes->set_read_only(inode.is_frozen());
    attributes->set_uid(inode.uid);
    attributes->set_gid(inode.gid);
    attributes->set_links(inode.links);
    const bool has_size = inode.is_file() || inode.kind == InodeKind::kSymbolicLink;
    attributes->set_size(inode.is_directory() ? inode.entries : has_size ? inode.size : 0);
    attributes->set_stored_bytes(inode.is_directory() ? 0 : inode.stored_bytes);
    if (inode.is_device()) attributes->set_device(inode.device);
    attributes->set_access_time_rest_ns(inode.access_time_rest_ns);
    attributes->set_modify_time_rest_ns(inode.modify_time_rest_ns);
    attributes->set_extended(attributes_.has_any(id));
    attributes->set_access_time_us(inode.access_time_us);
    attributes->set_modify_time_us(inode.modify_time_us);
    attributes->set_change_time_us(inode.change_time_us);
    attributes->set_birth_time_us(inode.birth_time_us);
    attributes->set_copies(inodes_.copies_of(id));
    if (const FileCoding coding = inodes_.coding_of(id); coding.data != 0) {
        attributes->mutable_coding()->set_data(coding.data);
        attributes->mutable_coding()->set_parity(coding.parity);
    }
}

// For clients that remember it, and would have to ask after each name that they make or remove.
void Namespace::tell_directory(uint64_t id, const Occasion& when, pb::MutationResult* result) const {
    if (when.level >= kTreesLevel) fill_attributes(id, result->mutable_directory());
}

Outcome Namespace::stat(const pb::Stat& query, pb::QueryResult* result) const {
    constexpr size_t kEntriesScannedForNameMax = 20'000;
    uint64_t inode = 0;
    if (Outcome outcome = locate_existing(query.at(), &inode); !outcome.ok()) return outcome;
    fill_attributes(inode, result->mutable_attributes());
    if (query.with_any_path() && !inodes_.at(inode).is_directory()) {
        // Like a directory, a file does not know its name.
        const uint64_t home = inodes_.at(inode).home;
        if (home == 0 || is_removed(home)) return {};
        std::string path = path_of(home);
        if (path.empty() && home != kRootInode) return {};
        path += '/';
        size_t scanned = 0;
        inodes_.for_each_entry(home, "", [&](const std::string& name, uint64_t child) {
            if (child == inode) path += name;
            return child != inode && ++scanned < kEntriesScannedForNameMax;
        });
        result->set_value(std::move(path));
        return {};
    }
    if (!(query.with_path() || query.with_any_path()) || !inodes_.at(inode).is_directory()) return {};
    if (is_removed(inode)) return pb::STATUS_ENOENT;
    result->set_value(path_of(inode));
    return {};
}

// A directory knows its parent but not its name, so each parent's entries are searched.
std::string Namespace::path_of(uint64_t directory) const {
    std::string path;
    size_t scanned = 0;
    for (uint64_t at = directory; at != kRootInode; at = inodes_.at(at).parent) {
        const size_t before = path.size();
        inodes_.for_each_entry(inodes_.at(at).parent, "", [&](const std::string& name, uint64_t child) {
            if (child == at) path.insert(0, "/" + name);
            return child != at && ++scanned < kEntriesScannedForPathMax;
        });
        if (path.size() == before || path.size() > kPathBytesMax) return {};
    }
    return path;
}

Outcome Namespace::list_directory(const pb::ListDirectory& query, pb::QueryResult* result) const {
    uint64_t inode = 0;
    if (Outcome outcome = locate_existing(query.at(), &inode); !outcome.ok()) return outcome;
    if (!inodes_.at(inode).is_directory()) return pb::STATUS_ENOTDIR;
    fill_attributes(inode, result->mutable_attributes());
    if (is_removed(inode)) return {};
    const size_t wanted = query.limit() == 0 ? kDirectoryEntriesDefault : query.limit();
    const size_t limit = std::min(wanted, kDirectoryEntriesPerAnswerMax);
    inodes_.prefetch_children(inode, query.after(), limit + 1);
    if (!attributes_.empty()) {
        size_t left = limit;
        inodes_.for_each_entry(inode, query.after(), [&](const std::string&, uint64_t child) {
            attributes_.values().prefetch(EntryView{child, ""});
            return --left > 0;
        });
    }
    inodes_.for_each_entry(inode, query.after(), [&](const std::string& name, uint64_t child) {
        if (inodes_.at(child).is_apart()) return true;
        if (static_cast<size_t>(result->entries_size()) >= limit) {
            result->set_more(true);
            return false;
        }
        pb::DirectoryEntry* added = result->add_entries();
        added->set_name(name);
        fill_attributes(child, added->mutable_attributes());
        return true;
    });
    return {};
}

// Which content is asked for, and the attributes of its file: of what is kept, no more is known than its size.
Outcome Namespace::read_content(const pb::ReadExtents& query, pb::QueryResult* result, uint64_t* content) const {
    uint64_t id = query.at().inode();
    const Inode* inode = inodes_.find(id);
    if (query.content() == 0) {
        if (Outcome outcome = locate_file(query.at(), &id); !outcome.ok()) return outcome;
        inode = inodes_.find(id);
    }
    const bool wanted =
        inode != nullptr && inode->is_file() && (query.content() == 0 || inode->content == query.content());
    if (wanted) {
        fill_attributes(id, result->mutable_attributes());
        *content = inode->content;
        return {};
    }
    const Kept* kept = kept_.find(query.content());
    if (kept == nullptr || kept->inode != id) {
        return {pb::STATUS_ESTALE, "the file was replaced or removed during the read; read it again"};
    }
    result->mutable_attributes()->set_inode(id);
    result->mutable_attributes()->set_type(pb::FILE_TYPE_REGULAR);
    result->mutable_attributes()->set_size(kept->size);
    *content = query.content();
    return {};
}

Outcome Namespace::read_extents(const pb::ReadExtents& query, pb::QueryResult* result) const {
    if (query.inline_id() != 0) {
        const InlineTable::Content* found = inline_.find(InlineTable::key_of(query.inline_id()));
        if (found == nullptr) return {pb::STATUS_ENOENT, "the inline content was replaced or removed"};
        const std::string& bytes = *found->bytes;
        result->set_value(bytes.substr(std::min<uint64_t>(query.offset(), bytes.size()), query.length()));
        result->mutable_attributes()->set_size(bytes.size());
        return {};
    }
    uint64_t content = 0;
    if (Outcome outcome = read_content(query, result, &content); !outcome.ok()) return outcome;
    result->set_content(content);
    size_t inline_bytes = 0;
    extents_.for_each_in(content, query.offset(), query.length(), [&](const FileExtent& extent) {
        if (static_cast<size_t>(result->extents_size()) >= kExtentsPerAnswerMax ||
            inline_bytes >= kInlineBytesPerAnswerMax) {
            result->set_more(true);  // Complete up to the end of the last extent.
            return false;
        }
        fill_extent(extent, result->add_extents());
        inline_bytes += result->extents().rbegin()->data().size();
        return true;
    });
    return {};
}

// The nearest number on the way up counts. A file without a name goes on as it began, and so does, without
// `defaults`, one that is addressed by its inode alone.
uint32_t Namespace::copies_at(const pb::At& at, const StorageDefaults& defaults) const {
    Located place;
    if (!has_own_copies() || !locate(at, &place).ok()) return 0;
    if (defaults.copies != 0 && place.inode != 0) {
        if (const std::optional<Protection> wanted = protection_of(place.inode, defaults)) return wanted->copies;
    }
    uint64_t id = place.inode == 0 ? place.parent : place.inode;
    const Inode& inode = inodes_.at(id);
    if (!inode.is_directory() && inodes_.copies_of(id) == 0) {
        if (place.parent == 0) return copies_of_first_chunk(inode);
        id = place.parent;
    }
    while (inodes_.copies_of(id) == 0 && id != kRootInode && inodes_.at(id).is_directory()) id = inodes_.at(id).parent;
    return inodes_.copies_of(id);
}

uint32_t Namespace::copies_for_new(const pb::At& at, const StorageDefaults& defaults) const {
    std::vector<uint64_t> searched;
    Located place;
    place.searched = &searched;
    if (locate(at, &place).code != pb::STATUS_ENOENT || searched.empty()) return copies_at(at, defaults);
    pb::At nearest;
    nearest.set_inode(searched.back());
    return copies_at(nearest, defaults);
}

uint32_t Namespace::copies_of_first_chunk(const Inode& file) const {
    uint32_t copies = 0;
    size_t looked_at = 0;
    extents_.for_each_in(file.content, 0, UINT64_MAX, [&](const FileExtent& first) {
        if (InlineTable::holds(first.chunk)) return ++looked_at < kExtentsPerAnswerMax;
        const uint32_t* own = chunks_.own_copies().find(first.chunk);
        copies = own == nullptr ? 0 : *own;
        return false;
    });
    return copies;
}

void Namespace::fill_extent(const FileExtent& extent, pb::Extent* added) const {
    added->set_offset(extent.offset);
    added->set_length(extent.length);
    added->set_chunk_offset(extent.chunk_offset);
    if (InlineTable::holds(extent.chunk)) {
        const std::string_view bytes = inline_.bytes_of(extent.chunk);
        fill_chunk_id(extent.chunk, added->mutable_chunk()->mutable_id());  // By which it is recognized.
        added->set_chunk_length(bytes.size());
        added->set_data(std::string(bytes.substr(extent.chunk_offset, extent.length)));
        return;
    }
    const ChunkTable::Chunk* chunk = chunks_.find(extent.chunk);
    added->set_chunk_length(chunk->length);
    chunks_.fill_place(extent.chunk, *chunk, added->mutable_chunk());
}

Outcome Namespace::stat_file_system(const pb::StatFileSystem& query, pb::QueryResult* result) const {
    result->set_inode_count(inodes_.size());
    if (!level_0_) result->set_inodes_max(kInodesMax);  // Clients recognize level 0 by its absence.
    result->set_file_bytes(file_bytes_);
    result->set_chunk_count(chunk_count());
    result->set_coded_bytes(chunks_.coded_bytes());
    result->set_parity_bytes(chunks_.parity_bytes());
    return query.has_at() ? fill_quotas(query.at(), result) : Outcome();
}

pb::ChunkVerdict Namespace::verdict_of(const pb::ChunkStatus& candidate, std::string_view node_id) const {
    const ChunkKey key = key_of(candidate.id());
    if (const ChunkTable::Chunk* chunk = chunks_.find(key); chunk != nullptr) {
        const std::vector<std::string>& nodes = chunks_.replicas_of(*chunk);
        return std::ranges::count(nodes, node_id) > 0 ? pb::CHUNK_WANTED : pb::CHUNK_ELSEWHERE;
    }
    const bool collected = chunks_.collected().find(ChunkTable::Collected{candidate.allocated_at_us(), key}) != nullptr;
    return collected ? pb::CHUNK_COLLECTED : pb::CHUNK_UNKNOWN;
}

void Namespace::fill_jobs(pb::QueryResult* result) const {
    for (auto at = jobs_.jobs().begin(); at.valid(); at.next()) {
        pb::Job& job = *result->add_jobs();
        job.set_id(at.key());
        job.set_kind(at.value().kind);
        job.set_began_us(at.value().began_us);
    }
}

static void fill_chunk_digests(const ChunkTable& chunks, const pb::ChunksOfNode& query, const ChunkKey& after,
                               pb::QueryResult* result) {
    if (query.digests() && !query.every_node()) {
        chunks.fill_digests(query.node_id(), after, result->mutable_chunk_digests());
    }
    if (!chunks.census().is_complete()) return;
    if (query.digests() && query.every_node()) {
        chunks.census().fill_digests("", DigestLevel::kFine, after, result->mutable_chunk_digests());
    }
    if (query.coarse_digests()) {
        chunks.census().fill_digests(query.node_id(), DigestLevel::kCoarse, after,
                                     result->mutable_coarse_chunk_digests());
    }
}

void Namespace::chunks_of_node(const pb::ChunksOfNode& query, pb::QueryResult* result) const {
    result->set_clock_us(clock_us_);
    result->set_began_us(began_us());
    if (query.every_node()) {
        fill_jobs(result);
        result->set_fingerprint(chunks_.hash());
    }
    if (!query.candidates().empty()) {
        for (const pb::ChunkStatus& candidate : query.candidates()) {
            result->add_verdicts(verdict_of(candidate, query.node_id()));
        }
        return;
    }
    if (query.only_digests()) return fill_chunk_digests(chunks_, query, key_of(query.after()), result);
    if (query.has_census_after()) {
        chunks_.fill_census(query.census_after(), result->mutable_census());
        if (result->census().complete()) return;
    }
    const uint32_t limit = query.limit() == 0 ? kAuditChunksDefault : query.limit();
    uint32_t scanned = 0;
    ChunkKey stripe_end;
    auto at = chunks_.chunks().upper_bound(key_of(query.after()));
    if (query.has_until() && at.valid() && at.key() <= key_of(query.until())) {
        if (const auto stripe = chunks_.stripe_of(at.key()); stripe.valid())
            at = chunks_.chunks().lower_bound(stripe.key());
    }
    for (; at.valid(); at.next()) {
        if (query.has_until() && at.key() > std::max(key_of(query.until()), stripe_end)) {
            result->set_more(true);
            return fill_chunk_id(std::max(key_of(query.until()), stripe_end), result->mutable_last_chunk());
        }
        // The parts of a stripe stay together.
        const bool full = scanned >= kAuditScanMax || static_cast<uint32_t>(result->chunks_size()) >= limit;
        if (full && at.key() > stripe_end) {
            result->set_more(true);
            return fill_chunk_digests(chunks_, query, key_of(result->last_chunk()), result);
        }
        ++scanned;
        if (const auto stripe = chunks_.stripe_of(at.key()); stripe.valid() && at.key() == stripe.key()) {
            stripe_end = {at.key().term, at.key().number + stripe.value().parts - 1};
        }
        fill_chunk_id(at.key(), result->mutable_last_chunk());
        if (query.every_node()) {
            chunks_.fill_place(at.key(), at.value(), result->add_chunks());
            continue;
        }
        for (const std::string& node : chunks_.replicas_of(at.value())) {
            if (node == query.node_id()) chunks_.fill_place(at.key(), at.value(), result->add_chunks());
        }
    }
}

uint64_t Namespace::memory_bytes() const {
    constexpr uint64_t kInlineOverheadBytes = 56;  // The shared string around the content.
    return inodes_.inodes().memory_bytes() + inodes_.entries().memory_bytes() + inodes_.wishes().memory_bytes() +
           extents_.runs().memory_bytes() + chunks_.chunks().memory_bytes() + chunks_.unused().memory_bytes() +
           chunks_.collected().memory_bytes() + chunks_.own_copies().memory_bytes() + chunks_.stripes().memory_bytes() +
           inline_.contents().memory_bytes() + inline_.size() * kInlineOverheadBytes +
           attributes_.values().memory_bytes() + usage_.memory_bytes() + trash_.memory_bytes() +
           open_files_.removed().memory_bytes() + open_files_.uses().memory_bytes() + locks_.locks().memory_bytes() +
           journal_.entries.memory_bytes();
}

uint64_t Namespace::snapshot_bytes() const {
    constexpr uint64_t kInodeRecordBytes = 48;
    constexpr uint64_t kOtherRecordBytes = 16;
    const uint64_t other_records = inodes_.entries().size() + extents_.size() + 2 * chunks_.size() +
                                   chunks_.collected().size() + inline_.size() + attributes_.values().size();
    return inodes_.size() * kInodeRecordBytes + other_records * kOtherRecordBytes + inodes_.entries().payload_bytes() +
           inline_.bytes() + attributes_.bytes() + journal_.entries.payload_bytes();
}

}  // namespace sandstore
