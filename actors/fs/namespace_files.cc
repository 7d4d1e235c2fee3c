// What concerns the content of files: attributes, size, extents and the chunks behind them.
#include <algorithm>
#include <map>

#include "actors/fs/extent_digest.h"
#include "actors/fs/file_events.h"
#include "actors/fs/file_state_format.h"
#include "actors/fs/limits.h"
#include "actors/fs/moved_files.h"
#include "actors/fs/namespace.h"
#include "actors/fs/prefetch.h"
#include "actors/state/state_hasher.h"
#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore {

// --- Extents and what they refer to ----------------------------------------------------------------------------------

uint64_t Namespace::hash_of(uint64_t inode, const FileExtent& extent) {
    return StateHasher(StateHasher::Kind::kExtent)
        .add(inode)
        .add(extent.offset)
        .add(extent.length)
        .add(extent.chunk.term)
        .add(extent.chunk.number)
        .add(extent.chunk_offset)
        .value();
}

uint64_t Namespace::hash_of_detached(uint64_t id, uint64_t inode) {
    return StateHasher(StateHasher::Kind::kDetached).add(id).add(inode).value();
}

void Namespace::store(const Content& content, InodeTable::Edit& edit, uint64_t kept_bytes) {
    edit.note_content_change(planted("overwrite-keeps-pages") ? kAllBytesKept : kept_bytes);
    edit->content = content.extents == 0 ? 0 : content.id;
    edit->extents = static_cast<uint32_t>(content.extents);
    edit->stored_bytes = content.stored_bytes;
}

void Namespace::release(uint64_t inode, const FileExtent& extent) {
    if (InlineTable::holds(extent.chunk)) {
        inline_.release(extent.chunk);
    } else if (level_0_) {
        chunks_.release_at_level_0(extent.chunk, holds_.empty() ? 0 : index_);
    } else {
        chunks_.release(extent.chunk, index_, clock_us_);
    }
    extents_hash_ -= hash_of(inode, extent);
}

void Namespace::account(uint64_t inode, ExtentTable::Changes changes, Content* content) {
    file_bytes_ -= content->stored_bytes;
    extents_moved_ += changes.added.size() + changes.removed.size();
    for (const FileExtent& extent : changes.added) {
        if (InlineTable::holds(extent.chunk)) {
            inline_.reference(extent.chunk);
        } else {
            chunks_.reference(extent.chunk);
        }
        extents_hash_ += hash_of(inode, extent);
        ++content->extents;
        content->stored_bytes += extent.length;
    }
    for (const FileExtent& extent : changes.removed) {
        release(inode, extent);
        --content->extents;
        content->stored_bytes -= extent.length;
    }
    content->extents -= changes.cut_off.size();
    content->stored_bytes -= changes.cut_off.weight();
    file_bytes_ += content->stored_bytes;
    if (changes.cut_off.empty()) return;
    // At level 0 a content that is removed whole is detached under its own number.
    const uint64_t id = level_0_ && content->extents == 0 && content->size == 0 ? content->id : next_content_++;
    extents_hash_ += hash_of_detached(id, inode);
    detached_.insert(id, {inode, std::move(changes.cut_off)});
}

void Namespace::reclaim(size_t extents_max) {
    forget_removed_files(kFilesForgottenPerCommand);
    // A chunk released before the oldest hold was made is not in what that hold is for.
    if (level_0_) {
        chunks_.drop_unused_at_level_0(holds_.empty() ? index_ : holds_.begin().key(), extents_max);
    } else if (!chunks_.unused().empty()) {
        extents_moved_ +=
            chunks_.collect_unused(holds_.empty() ? index_ : holds_.begin().key(), clock_us_, extents_max, &collected_);
    }
    const uint64_t kept_us = std::min(clock_us_, chunk_commit_window_us_);
    chunks_.forget_collected(clock_us_ - kept_us, kCollectedForgottenPerCommand);
    prefetch_by([&] {
        size_t before = 0;
        for (auto at = detached_.begin(); at.valid() && before < extents_max; at.next()) {
            const ExtentTable::Runs& runs = at.value().runs;
            prefetch_by([&] {
                size_t left = extents_max - before;
                for (auto run = runs.begin(); run.valid() && left > 0; run.next(), --left) {
                    prefetch_chunk(*this, run.value().chunk);
                }
            });
            before += runs.size();
        }
    });
    for (size_t i = 0; i < extents_max && !detached_.empty(); ++i) {
        ++extents_moved_;
        const uint64_t id = detached_.begin().key();
        Detached* detached = detached_.edit(id);
        const uint64_t inode = detached->inode;
        const FileExtent extent = ExtentTable::take_first(&detached->runs);
        const bool last = detached->runs.empty();
        if (!planted("reclaim-forgets-a-chunk") || !last) release(inode, extent);
        if (!last) continue;
        detached_.erase(id);
        extents_hash_ -= hash_of_detached(id, inode);
    }
}

// The maps in a map are large themselves.
bool Namespace::discard_detached(size_t* nodes) {
    while (!detached_.empty()) {
        const uint64_t id = detached_.begin().key();
        if (!detached_.edit(id)->runs.discard(nodes)) return false;
        detached_.erase(id);
    }
    return true;
}

uint64_t Namespace::work_due_us() const {
    if (level_0_) return 0;  // It has no housekeeping.
    if (!detached_.empty() || removed_trees_ != 0 || locks_.has_ended() || chunks_.census().is_building()) return 1;
    uint64_t first_us = UINT64_MAX;
    const uint64_t leases_us = leases_.empty() ? 0 : std::max<uint64_t>(1, no_lease_ends_before_us_);
    for (const uint64_t due_us : {chunks_due_us(), leases_us, open_files_.due_us(), trash_.due_us()}) {
        if (due_us != 0) first_us = std::min(first_us, due_us);
    }
    return first_us == UINT64_MAX ? 0 : first_us;
}

// When a chunk will be collected; 0: none is to be.
uint64_t Namespace::chunks_due_us() const {
    if (chunks_.unused().empty()) return 0;
    const ChunkTable::Unused& first = chunks_.unused().begin().key();
    const bool held = !holds_.empty() && holds_.begin().key() < first.since;
    if (!held) return chunks_.find(first.key)->released_at_us + kReleasedKeptUs;
    uint64_t ends_us = UINT64_MAX;
    for (auto at = holds_.begin(); at.valid(); at.next()) ends_us = std::min(ends_us, at.value());
    return ends_us;
}

// Takes away what is beyond `size`.
void Namespace::cut(uint64_t inode, uint64_t size, Content* content) {
    if (content->extents == 0) return;
    if (size == 0 && is_leased(content->id)) return keep(inode, content);
    ExtentTable::Changes changes;
    extents_.cut(content->id, size, &changes);
    content->size = size;
    account(inode, std::move(changes), content);
}

// Where the extent's bytes are from now on: in a chunk, or here.
ChunkKey Namespace::take_content(const pb::Extent& extent) {
    if (!extent.data().empty()) {
        const uint64_t id = next_content_++;
        inline_.add(id, extent.data());
        return InlineTable::key_of(id);
    }
    if (extent.has_new_stripe()) add_new_stripe(extent);
    const ChunkKey key = key_of(extent.chunk().id());
    if (chunks_.find(key) == nullptr) chunks_.insert(key, facts_of(extent));
    return key;
}

void Namespace::add_extent(uint64_t inode, uint64_t base, const pb::Extent& extent, Content* content) {
    const ChunkKey key = take_content(extent);
    if (content->extents == 0) content->id = next_content_++;
    ExtentTable::Changes changes;
    extents_.overwrite(content->id, {base + extent.offset(), extent.length(), key, extent.chunk_offset()}, &changes,
                       level_0_ ? SIZE_MAX : ExtentTable::kRemovedOneByOne);
    account(inode, std::move(changes), content);
}

// Without the right to execute, the group's bit means something else.
static uint32_t set_id_bits(uint32_t mode) {
    return kSetUserBit | ((mode & 010) != 0 ? kSetGroupBit : 0);
}

// --- Changing files --------------------------------------------------------------------------------------------------

// Must follow every change of an existing file's bytes, of which those before `offset` are untouched. S3 relies on it
// to tell versions apart, also when the leader's clock stands still or steps back.
void Namespace::note_write(uint64_t id, const Inode& before, uint64_t offset, const Occasion& when) {
    if (when.level < kDirectoryBucketsLevel) return;
    if (before.links == 0) MovedFiles(this).restore(id, when);
    FileEvents(this).note_write(id);
    if (inodes_.at(id).change_time_us == before.change_time_us) ++inodes_.edit(id)->change_time_us;
    // The metadata of an upload describes its content: rclone and s3cmd keep the MD5 and the modification time there.
    if (attributes_.remove(id, AttributeTable::kObjectDigests))
        attributes_.remove_with_prefix(id, AttributeTable::kObjectMetadata);
    // An append can continue a gzip stream, and a new file may get the attribute before its content.
    if (offset == 0 && before.size != 0 && when.level >= feature::kFileIdentity)
        attributes_.remove(id, "user.s3.content-encoding");
    if (offset >= before.size || inodes_.at(id).content != before.content) return;
    std::vector<uint64_t> broken;
    for (auto at = leases_.begin(); at.valid(); at.next()) {
        if (at.value().session == kObjectReader && at.value().content == before.content) broken.push_back(at.key());
    }
    for (const uint64_t lease : broken) end_lease(lease);
}

Outcome Namespace::set_attributes(const pb::SetAttributes& request, const Occasion& when, pb::MutationResult* result) {
    uint64_t inode = 0;
    if (Outcome outcome = locate_existing(request.at(), &inode); !outcome.ok()) return outcome;
    if (request.has_size()) {
        if (Outcome outcome = check_is_file(inodes_.at(inode)); !outcome.ok()) return outcome;
    }
    if (request.has_coding() && !inodes_.at(inode).is_directory()) return pb::STATUS_ENOTDIR;
    if (Outcome outcome = check_changeable(inode); !outcome.ok()) return request.was_read() ? Outcome() : outcome;
    Content content;
    const Inode before = inodes_.at(inode);
    if (request.has_size()) {
        if (Outcome outcome = check_size(inode, request.size(), when); !outcome.ok()) return outcome;
        content = content_of(inodes_.at(inode));
        cut(inode, request.size(), &content);
    }
    {
        auto edit = inodes_.edit(inode);
        if (!request.was_read()) edit->touch(when.time_us);
        if (request.has_size()) {
            store(content, edit, kAllBytesKept);
            edit->size = request.size();
            edit->touch_content(when.time_us);
        }
        if (request.has_mode()) edit->mode = static_cast<uint16_t>(request.mode());
        if (request.drop_set_id()) edit->mode &= static_cast<uint16_t>(~set_id_bits(edit->mode));
        if (request.has_uid()) edit->uid = request.uid();
        if (request.has_gid()) edit->gid = request.gid();
        if (request.has_access_time_us() || request.access_time_now()) {
            edit->access_time_us = request.access_time_now() ? when.time_us : request.access_time_us();
            edit->access_time_rest_ns = static_cast<uint16_t>(request.access_time_rest_ns());
        }
        if (request.has_modify_time_us() || request.modify_time_now()) {
            edit->modify_time_us = request.modify_time_now() ? when.time_us : request.modify_time_us();
            edit->modify_time_rest_ns = static_cast<uint16_t>(request.modify_time_rest_ns());
        }
    }
    if (request.has_size()) count_size(inode, before.size);
    if (request.has_size() && request.size() != before.size) note_write(inode, before, request.size(), when);
    if (request.has_mode()) change_acl_mode(inode, request.mode());
    if (request.has_copies()) {
        inodes_.set_copies(inode, request.copies());
        drop_factor_below_links(inode, defaults_of(when));
    }
    if (request.has_coding()) inodes_.set_coding(inode, coding_of(request.coding()));
    fill_attributes(inode, result->mutable_attributes());
    return {};
}

// A chunk in use is what it is; a new one must be young, or garbage collection may have removed it already.
Outcome Namespace::check_chunks(const RequestedExtents& extents, const Occasion& when) const {
    constexpr std::string_view kDifferent = "a chunk with this id exists with a different allocation time or length";
    std::map<ChunkKey, ChunkFacts> fresh;
    uint64_t inline_bytes = inline_.bytes();
    for (const pb::Extent& extent : extents) {
        inline_bytes += extent.data().size();
        if (inline_bytes > kInlineBytesMax) {
            return {pb::STATUS_ESTALE, "the cluster's limit on inline data is reached; store the data as a chunk"};
        }
        if (!extent.data().empty()) continue;
        const ChunkKey key = key_of(extent.chunk().id());
        ChunkFacts facts = facts_of(extent);
        if (const ChunkTable::Chunk* chunk = chunks_.find(key); chunk != nullptr) {
            if (level_0_ && chunks_.replicas_of(*chunk) != facts.replicas) return {pb::STATUS_EINVAL, kDifferent};
            if (!ChunkTable::same_facts(*chunk, facts)) return {pb::STATUS_EINVAL, kDifferent};
            if (chunks_.is_parity(key))
                return {pb::STATUS_EINVAL, "the chunk is a parity fragment and holds no file data"};
            continue;
        }
        // A term has one leader, and that leader counts: no id of a later term than this has been given out.
        if (when.term != 0 && key.term > when.term) return {pb::STATUS_EINVAL, "the chunk id was never allocated"};
        const uint64_t allocated_us = facts.allocated_at_us;
        if (chunks_.was_collected(key, allocated_us) && !planted("collected-chunk-committed")) {
            return {pb::STATUS_ESTALE, "the chunk has been garbage-collected; allocate a new chunk and write it again"};
        }
        const uint64_t window_us = when.chunk_commit_window_us;
        if (when.clock_us > allocated_us && when.clock_us - allocated_us > window_us) {
            return {pb::STATUS_ESTALE, "the chunk's allocation has expired; allocate a new chunk and write it again"};
        }
        if (allocated_us > when.clock_us && allocated_us - when.clock_us > window_us) {
            return {pb::STATUS_ESTALE,
                    "the chunk's allocation time is in the future; allocate a new chunk and write it again"};
        }
        const auto [at, added] = fresh.try_emplace(key, facts);
        const bool same = added || (at->second.length == facts.length && at->second.replicas == facts.replicas &&
                                    at->second.allocated_at_us == facts.allocated_at_us);
        if (!same) return {pb::STATUS_EINVAL, kDifferent};
    }
    return std::ranges::any_of(extents, &pb::Extent::has_new_stripe) ? check_new_stripes(extents, when) : Outcome();
}

Outcome Namespace::abandon_chunks(const pb::AbandonChunks& request, const Occasion& when) {
    for (const pb::AbandonChunks::Chunk& chunk : request.chunks()) {
        const ChunkKey key = key_of(chunk.id());
        if (when.term != 0 && key.term > when.term) return {pb::STATUS_EINVAL, "the chunk id was never allocated"};
        chunks_.chunks().prefetch(key);
    }
    for (const pb::AbandonChunks::Chunk& chunk : request.chunks()) {
        const ChunkKey key = key_of(chunk.id());
        if (chunks_.find(key) != nullptr && !planted("abandoned-though-in-use")) continue;
        // What is as old as this, or as far in the future, is not remembered: its time alone keeps it out of use.
        const uint64_t now_us = when.clock_us;
        const uint64_t allocated_us = chunk.allocated_at_us();
        const uint64_t apart_us = std::max(now_us, allocated_us) - std::min(now_us, allocated_us);
        if (apart_us > when.chunk_commit_window_us) continue;
        if (chunks_.abandon(key, allocated_us)) collected_.push_back(key);
    }
    return {};
}

// With `create` the file may be missing: then it can be made in the place found.
Outcome Namespace::locate_to_write(const pb::CommitExtents& request, Located* place) const {
    if (!request.create()) {
        const Outcome found = locate_file(request.at(), &place->inode);
        return found.ok() ? check_changeable(place->inode) : found;
    }
    if (Outcome outcome = locate(request.at(), place, AtEnd::kFollow); !outcome.ok()) return outcome;
    if (place->wants_directory) return pb::STATUS_EISDIR;
    if (Outcome outcome = check_changeable(place->parent); !outcome.ok()) return outcome;
    if (place->inode == 0) return {};
    return check_is_file(inodes_.at(place->inode));
}

Outcome Namespace::commit_extents(const pb::CommitExtents& request, const Occasion& when, pb::MutationResult* result) {
    Located place;
    if (Outcome outcome = locate_to_write(request, &place); !outcome.ok()) return outcome;
    if (place.inode == 0 && inodes_.size() >= inodes_max(when.level)) return pb::STATUS_ENOSPC;
    // Older logs let `create` write into a snapshot, to a file that was named by its inode.
    if (Outcome outcome = check_changeable(place.inode); !outcome.ok() && when.level >= kIdentitiesLevel)
        return outcome;
    if (Outcome outcome = check_takes_names(place.inode == 0 ? place.parent : 0, when); !outcome.ok()) return outcome;
    const Inode inode = place.inode == 0 ? Inode() : inodes_.at(place.inode);
    const uint64_t old_size = request.truncate() ? 0 : inode.size;
    const uint64_t base = request.append() ? old_size : request.offset();
    uint64_t new_size = old_size;
    uint64_t first_written = request.truncate() ? 0 : UINT64_MAX;
    for (const pb::Extent& extent : request.extents()) {
        if (extent.offset() + extent.length() > kFileBytesMax - base) return pb::STATUS_EFBIG;
        new_size = std::max(new_size, base + extent.offset() + extent.length());
        first_written = std::min(first_written, base + extent.offset());
    }
    // An extent put into another one makes two more.
    const size_t old_extents = request.truncate() ? 0 : inode.extents;
    if (old_extents + 2 * static_cast<size_t>(request.extents_size()) > kFileExtentsMax) {
        return {pb::STATUS_EFBIG,
                "file has too many extents (limit 1048576); rewrite it sequentially to defragment it"};
    }
    if (Outcome outcome = check_chunks(request.extents(), when); !outcome.ok()) return outcome;

    uint64_t id = place.inode;
    const Outcome room = id == 0 ? check_room(place.parent, {new_size, 1}, {}, when) : check_size(id, new_size, when);
    if (!room.ok()) return room;
    if (id == 0) id = add_child(place.parent, place.name, InodeKind::kFile, kFileModeDefault, when);
    Content content = content_of(inode);
    if (request.truncate()) cut(id, 0, &content);
    for (const pb::Extent& extent : request.extents()) add_extent(id, base, extent, &content);
    if (place.inode == 0 || request.truncate() || request.extents_size() > 0) {
        auto edit = inodes_.edit(id);
        store(content, edit, first_written);
        edit->size = new_size;
        edit->touch_content(when.time_us);
        if (request.has_mode()) edit->mode = static_cast<uint16_t>(request.mode());
    }
    if (request.has_mode() && when.level >= kPublishInPlaceLevel) change_acl_mode(id, inodes_.at(id).mode);
    count_size(id, inode.size);
    if (place.inode != 0 && first_written != UINT64_MAX) note_write(id, inode, first_written, when);
    result->set_raises_copies(protect_extents(id, request.extents(), when));
    result->set_offset(base);
    fill_attributes(id, result->mutable_attributes());
    if (request.extents_size() > 0 && !level_0_) report_crowding(content, base, request, when, result);
    if (!request.has_then()) return {};
    pb::SetAttributes then = request.then();
    if (when.level >= kIdentitiesLevel) then.clear_at();  // A path would fail it, with the bytes written.
    then.mutable_at()->set_inode(id);
    return set_attributes(then, when, result);
}

// --- Putting extents together ----------------------------------------------------------------------------------------

// Or as many as the content there is worth that stands in the state itself, and is to leave it.
size_t Namespace::extents_in_stripe(const Content& content, uint64_t stripe) const {
    size_t extents = 0;
    uint64_t bytes = 0;
    extents_.for_each_in(content.id, stripe, kStripeBytes, [&](const FileExtent& extent) {
        if (extent.chunk.term == 0) bytes += extent.length;
        return ++extents < kReplacedExtentsMax;
    });
    return std::max<size_t>(extents, bytes / kBytesPerExtentInLog);
}

// Of the stripes that were written to, the one in most pieces. A write adds an extent or two to each: one of them is
// told in so many.
void Namespace::report_crowding(const Content& content, uint64_t base, const pb::CommitExtents& request,
                                const Occasion& when, pb::MutationResult* result) const {
    const auto stripe_of = [](uint64_t offset) { return offset / kStripeBytes * kStripeBytes; };
    if (when.level < kTreesLevel) {
        const pb::Extent& last = *request.extents().rbegin();
        const uint64_t stripe = stripe_of(base + last.offset() + last.length() - 1);
        size_t extents = 0;
        extents_.for_each_in(content.id, stripe, kStripeBytes,
                             [&](const FileExtent&) { return ++extents < kReplacedExtentsMax; });
        if (extents < kCrowdedExtentsBefore || extents % kCrowdedReminderBefore > 1) return;
        result->mutable_crowded()->set_offset(stripe);
        result->mutable_crowded()->set_length(kStripeBytes);
        return;
    }
    uint64_t seen = UINT64_MAX;
    uint64_t fullest = 0;
    size_t most = 0;
    for (const pb::Extent& extent : request.extents()) {
        const uint64_t stripe = stripe_of(base + extent.offset() + extent.length() - 1);
        if (std::exchange(seen, stripe) == stripe) continue;
        const size_t extents = extents_in_stripe(content, stripe);
        if (extents <= most) continue;
        most = extents;
        fullest = stripe;
    }
    const bool is_many = request.extents_size() > 1;  // They may have passed the number that is told.
    if (most < kCrowdedExtents || (!is_many && most % kCrowdedReminder > 1)) return;
    result->mutable_crowded()->set_offset(fullest);
    result->mutable_crowded()->set_length(kStripeBytes);
}

// What stands in the range is what somebody has seen there, whose digest this is.
bool Namespace::are_the_extents(const Content& content, uint64_t offset, uint64_t length, uint64_t digest) const {
    ExtentDigest seen;
    size_t extents = 0;
    extents_.for_each_in(content.id, offset, length, [&](const FileExtent& extent) {
        seen.add(extent);
        return ++extents <= kReplacedExtentsMax;
    });
    const bool within = offset + length <= content.size;
    return within && extents > 0 && extents <= kReplacedExtentsMax && seen.value() == digest;
}

Outcome Namespace::replace_extents(const pb::ReplaceExtents& request, const Occasion& when,
                                   pb::MutationResult* result) {
    uint64_t id = 0;
    if (Outcome outcome = locate_file(request.at(), &id); !outcome.ok()) return outcome;
    Content content = content_of(inodes_.at(id));
    const pb::Extent& extent = request.extent();
    if (!are_the_extents(content, extent.offset(), extent.length(), request.digest())) {
        return {pb::STATUS_ESTALE, "the file's extents have changed; read them again"};
    }
    RequestedExtents replacement;
    *replacement.Add() = extent;
    if (Outcome outcome = check_chunks(replacement, when); !outcome.ok()) return outcome;
    const ChunkKey key = key_of(extent.chunk().id());
    bool is_raised = false;
    if (when.default_copies != 0 && chunks_.find(key) != nullptr) {
        const uint32_t before = chunks_.factor_of(key);
        chunks_.set_factor(key, agreed_factor(id, request, defaults_of(when)));
        is_raised = stronger_factor(before, chunks_.factor_of(key), when.default_copies) != before;
    }
    add_extent(id, 0, extent, &content);
    // Below kProtectionLevel, any one owner decides.
    if (when.default_copies == 0 && !chunks_.stripe_of(key).valid()) chunks_.set_copies(key, extent.chunk().copies());
    is_raised = protect_extents(id, replacement, when) || is_raised;
    if (result != nullptr) result->set_raises_copies(is_raised);
    auto edit = inodes_.edit(id);
    store(content, edit, kAllBytesKept);
    return {};
}

void Namespace::move_chunks(const pb::MoveChunks& request, pb::MutationResult* result) {
    uint32_t moved = 0;
    for (const pb::MoveChunks::Move& move : request.moves()) chunks_.chunks().prefetch(key_of(move.id()));
    for (const pb::MoveChunks::Move& move : request.moves()) {
        const ChunkKey key = key_of(move.id());
        const ChunkTable::Chunk* chunk = chunks_.find(key);
        if (chunk == nullptr || !std::ranges::equal(chunks_.replicas_of(*chunk), move.from())) continue;
        chunks_.move(key, {move.to().begin(), move.to().end()});
        ++moved;
    }
    result->set_moved(moved);
}

// --- The whole -------------------------------------------------------------------------------------------------------

uint64_t Namespace::format_version() const {
    if (inodes_.has_marked_nodes()) return kStateFormatVersionOfLevel5;
    const bool of_level_4 = inodes_.has_posix_nodes() || !attributes_.empty() || !open_files_.empty() ||
                            locks_.next_number() != 1 || !locks_.empty();
    if (of_level_4) return kStateFormatVersionOfLevel4;
    if (!inline_.empty()) return kStateFormatVersionOfLevel3;
    const bool plain = holds_.empty() && chunks_.unused().empty() && chunks_.collected().empty() &&
                       chunks_.commit_floor_us() == 0 && leases_.empty() && kept_.empty();
    const bool of_level_3 =
        !jobs_.empty() || has_own_copies() || !chunks_.own_copies().empty() || !chunks_.stripes().empty();
    if (of_level_3) return kStateFormatVersionOfLevel3;
    if (plain) return kStateFormatVersion;
    return level_0_ ? kStateFormatVersionOfLevel0 : kStateFormatVersionWithHolds;
}

uint64_t Namespace::hash() const {
    return combine(inodes_.hash(), chunks_.hash(), extents_hash_ + inline_.hash(), posix_hash());
}

uint64_t Namespace::walk_hash() const {
    std::map<uint64_t, uint64_t> inode_of;  // By content.
    uint64_t extents_hash = 0;
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        if (!at.value().is_directory() && at.value().content != 0) inode_of[at.value().content] = at.key();
    }
    for (auto at = detached_.begin(); at.valid(); at.next()) {
        const uint64_t inode = at.value().inode;
        extents_hash += hash_of_detached(at.key(), inode);
        for (auto run = at.value().runs.begin(); run.valid(); run.next()) {
            extents_hash += hash_of(inode, ExtentTable::extent_of(run));
        }
    }
    for (auto at = kept_.begin(); at.valid(); at.next()) {
        inode_of[at.key()] = at.value().inode;
        extents_hash += hash_of_kept(at.key(), at.value());
    }
    for (auto at = extents_.runs().begin(); at.valid(); at.next()) {
        extents_hash += hash_of(inode_of[at.key().content], ExtentTable::extent_of(at));
    }
    const uint64_t posix_hash = attributes_.walk_hash() + open_files_.walk_hash() + locks_.walk_hash();
    return combine(inodes_.walk_hash(), chunks_.walk_hash(), extents_hash + inline_.walk_hash(), posix_hash);
}

void Namespace::check_invariants() const {
    std::map<ChunkKey, uint64_t> references;
    std::map<ChunkKey, uint64_t> inline_references;
    std::map<uint64_t, uint64_t> names;
    uint64_t file_bytes = 0;
    uint64_t extents = 0;
    const auto count = [&](const FileExtent& extent) {
        ++(InlineTable::holds(extent.chunk) ? inline_references : references)[extent.chunk];
        ++extents;
        file_bytes += extent.length;
        return true;
    };
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        const Inode& inode = at.value();
        const uint64_t id = at.key();
        if (!inode.is_directory()) {
            if (!inode.is_file()) continue;
            if (inode.content == 0) continue;
            const uint64_t extents_before = extents;
            const uint64_t bytes_before = file_bytes;
            extents_.for_each_in(inode.content, 0, UINT64_MAX, count);
            SANDSTORE_CHECK(
                inode.content < next_content_ && inode.extents > 0 && extents - extents_before == inode.extents &&
                    file_bytes - bytes_before == inode.stored_bytes && extents_.end(inode.content) <= inode.size,
                "inode ", id);
            continue;
        }
        uint64_t subdirectories = 0;
        uint64_t entries = 0;
        const auto count_entry = [&](const std::string&, uint64_t child) {
            const Inode& child_inode = inodes_.at(child);
            ++names[child];
            ++entries;
            if (!child_inode.is_directory()) return true;
            subdirectories += child_inode.links_to_parent();
            SANDSTORE_CHECK(child_inode.parent == id, "inode ", child, " has another parent than ", id);
            return true;
        };
        inodes_.for_each_entry(id, "", count_entry);
        if (id == kRootInode && removed_trees_ != 0) count_entry("", removed_trees_);
        SANDSTORE_CHECK(inode.links == 2 + subdirectories && inode.entries == entries, "inode ", id,
                        " links=", inode.links);
    }
    for (auto at = kept_.begin(); at.valid(); at.next()) {
        const uint64_t extents_before = extents;
        const uint64_t bytes_before = file_bytes;
        extents_.for_each_in(at.key(), 0, UINT64_MAX, count);
        file_bytes = bytes_before;  // In no file.
        SANDSTORE_CHECK(at.key() < next_content_ && extents - extents_before == at.value().extents, "kept ", at.key());
    }
    SANDSTORE_CHECK(extents == extents_.size(), "extents=", extents_.size(), " in use=", extents);
    SANDSTORE_CHECK(file_bytes == file_bytes_, "file_bytes=", file_bytes_, " walked=", file_bytes);
    for (auto at = detached_.begin(); at.valid(); at.next()) {
        SANDSTORE_CHECK(at.key() < next_content_ && !at.value().runs.empty(), "detached ", at.key());
        for (auto run = at.value().runs.begin(); run.valid(); run.next()) count(ExtentTable::extent_of(run));
    }
    size_t unnamed = 0;
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        const uint64_t id = at.key();
        const Inode& inode = at.value();
        const uint64_t expected = !inode.is_directory() ? inode.links : id == kRootInode ? 0 : 1;
        unnamed += !inode.is_directory() && inode.links == 0;
        SANDSTORE_CHECK(names[id] == expected && inode.is_named == (expected > 0), "inode ", id, " has ", names[id],
                        " names");
    }
    for (auto at = chunks_.stripes().begin(); at.valid(); at.next()) {  // They use their parts, too.
        const auto part = [&](uint32_t i) { return ChunkKey{at.key().term, at.key().number + i}; };
        bool used = false;
        for (uint32_t i = 0; i < at.value().data; ++i) used = used || references.contains(part(i));
        for (uint32_t i = 0; used && i < at.value().parts; ++i) ++references[part(i)];
    }
    const size_t known = references.size() + chunks_.unused().size();
    SANDSTORE_CHECK(known == chunks_.size(), "chunks=", chunks_.size(), " used or held=", known);
    check_holds();
    const size_t uploads = check_leases();
    SANDSTORE_CHECK(uploads + open_files_.removed_count() == unnamed, "uploads=", uploads,
                    " removed and open=", open_files_.removed_count(), " files without a name=", unnamed);
    check_posix();
    check_usage();
    for (auto at = chunks_.chunks().begin(); at.valid(); at.next()) {
        SANDSTORE_CHECK(references[at.key()] == at.value().references, "chunk ", at.key().term, "-", at.key().number);
    }
    SANDSTORE_CHECK(inline_references.size() == inline_.size(), "contents=", inline_.size());
    for (const auto& [key, count] : inline_references) {
        SANDSTORE_CHECK(inline_.find(key)->references == count, "content ", key.number);
    }
    SANDSTORE_CHECK(hash() == walk_hash(), "the running hash is wrong");
    SANDSTORE_CHECK(chunks_.is_census_right(), "the census of the chunks is wrong");
}

}  // namespace sandstore
