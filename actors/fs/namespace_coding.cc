// Files that do not change any more are kept as stripes instead of copies, where their directory says so: what is to be
// coded, and the step in which a stripe takes the place of the chunks before it.
#include <algorithm>
#include <map>

#include "actors/fs/extent_digest.h"
#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/state/state_hasher.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr size_t kSettingsComparedMax = 4096;

// Returns the inode whose setting needs the most nodes, or 0 if one node suffices for all.
uint64_t find_widest_setting(const InodeTable& inodes, pb::QueryResult* result) {
    uint64_t widest = 0;
    size_t compared = 0;
    for (auto at = inodes.wishes().begin(); at.valid() && compared++ < kSettingsComparedMax; at.next()) {
        const FileCoding coding = coding_in(at.value());
        const uint32_t nodes = std::max(copies_in(at.value()), coding.data + coding.parity);
        if (nodes <= std::max(result->widest_setting().nodes(), 1U)) continue;
        widest = at.key();
        result->mutable_widest_setting()->set_nodes(nodes);
        result->mutable_widest_setting()->set_parity(nodes > copies_in(at.value()) ? coding.parity : 0);
    }
    return widest;
}

// Changes with every setting but those of snapshots, which the Coder learns of as copied directories. 0: nothing asks
// for erasure coding. With too many settings to compare, it changes with every file.
uint64_t fingerprint_of_settings(const InodeTable& inodes) {
    if (inodes.wishes().size() > kSettingsComparedMax) return inodes.hash() | 1;
    uint64_t sum = 0;
    bool has_coding = false;
    for (auto at = inodes.wishes().begin(); at.valid(); at.next()) {
        const bool wants_coding = is_coded(coding_in(at.value()));
        has_coding = has_coding || wants_coding;
        if (!wants_coding || !inodes.at(at.key()).is_frozen())
            sum += StateHasher(StateHasher::Kind::kOwnCopies).add(at.key()).add(at.value()).value();
    }
    return has_coding ? sum | 1 : 0;
}

// The Coder looks at it later: a directory, or a file that has changed too recently.
void add_skipped(uint64_t id, const Inode& inode, pb::QueryResult* result) {
    pb::Attributes& skipped = *result->add_entries()->mutable_attributes();
    skipped.set_inode(id);
    skipped.set_type(file_type_of(inode.kind));
    skipped.set_change_time_us(inode.change_time_us);
}

bool is_page_full(const pb::RangesToCode& query, uint32_t looked_at, const pb::QueryResult& result) {
    return looked_at >= kCodingScanMax ||
           static_cast<uint32_t>(result.ranges_size()) >= std::clamp<uint32_t>(query.limit(), 1, kRangesToCodeMax);
}

void continue_at(uint64_t directory, const std::string& name, uint64_t offset, pb::QueryResult* result) {
    result->set_more(true);
    result->mutable_next()->set_directory(directory);
    result->mutable_next()->set_name(name);
    result->mutable_next()->set_offset(offset);
}

}  // namespace

// The nearest word on the way up counts.
FileCoding Namespace::coding_at(uint64_t directory) const {
    while (inodes_.coding_of(directory).data == 0 && directory != kRootInode) directory = inodes_.at(directory).parent;
    return inodes_.coding_of(directory);
}

pb::Coding Namespace::coding_for_new(const pb::At& directory) const {
    pb::Coding found;
    uint64_t id = 0;
    if (!has_own_copies() || !locate_existing(directory, &id).ok() || !inodes_.at(id).is_directory()) return found;
    if (const FileCoding coding = coding_at(id); is_coded(coding)) {
        found.set_data(coding.data);
        found.set_parity(coding.parity);
    }
    return found;
}

pb::Coding Namespace::coding_for_file(const pb::At& at, uint32_t default_copies) const {
    std::vector<uint64_t> searched;
    Located place;
    place.searched = &searched;
    const Outcome found = locate(at, &place, AtEnd::kFollow);
    pb::At directory;
    if (found.ok()) directory.set_inode(place.parent);
    if (found.code == pb::STATUS_ENOENT && !searched.empty()) directory.set_inode(searched.back());
    if (directory.inode() == 0) return {};
    pb::Coding coding = coding_for_new(directory);
    if (coding.data() == 0 || !found.ok() || place.inode == 0 || default_copies == 0) return coding;
    const std::optional<Protection> wanted = protection_of(place.inode, default_copies);  // Of all its hard links.
    return wanted && wanted->parity <= coding.parity() ? coding : pb::Coding();
}

// The query has four forms:
//   no `inodes`                      a page of the walk over all coded directories
//   `inodes` is {0}                  only the settings: `fingerprint` and `widest_setting`
//   `inodes` is {from.directory}     a page of that directory, with its subdirectories in `entries`
//   other `inodes`                   those files, the first from `from.offset` on; `next.directory` is the next of them
// Files that have changed too recently are in `entries`.
void Namespace::ranges_to_code(const pb::RangesToCode& query, uint32_t default_copies, pb::QueryResult* result) const {
    result->set_clock_us(clock_us_);
    if (!has_own_copies()) return;
    if (!query.inodes().empty() && query.inodes(0) == 0) return describe_settings(result);
    if (!query.inodes().empty() && query.from().directory() == 0) return ranges_of_files(query, default_copies, result);
    const EntryView from{query.from().directory(), query.from().name()};
    const bool is_one_directory = !query.inodes().empty();
    const Inode* only = is_one_directory ? inodes_.find(from.directory) : nullptr;
    if (is_one_directory && (only == nullptr || !only->is_directory() || is_removed(from.directory))) return;
    // A snapshot can have coded directories below one that is not.
    const bool seeks_directories = is_one_directory && only->is_frozen();
    uint64_t directory = 0;
    FileCoding coding;
    uint32_t looked_at = 0;
    auto at = inodes_.entries().lower_bound(from);
    while (at.valid() && (!is_one_directory || at.key().directory == from.directory)) {
        const EntryKey& entry = at.key();
        if (is_page_full(query, looked_at, *result)) return continue_at(entry.directory, entry.name, 0, result);
        if (entry.directory != directory) coding = coding_at(directory = entry.directory);
        if (!is_coded(coding) && !seeks_directories) {
            ++looked_at;
            at = inodes_.entries().lower_bound(EntryView{directory + 1, ""});
            continue;
        }
        if (is_one_directory && inodes_.at(at.value()).is_directory())
            add_skipped(at.value(), inodes_.at(at.value()), result);
        uint64_t offset = entry.directory == from.directory && entry.name == from.name ? query.from().offset() : 0;
        if (!is_coded(coding)) {
            ++looked_at;
        } else if (!add_ranges(at.value(), coding, query, default_copies, &offset, &looked_at, result)) {
            return continue_at(directory, entry.name, offset, result);
        }
        at.next();
    }
}

void Namespace::describe_settings(pb::QueryResult* result) const {
    result->set_fingerprint(fingerprint_of_settings(inodes_));
    const uint64_t widest = find_widest_setting(inodes_, result);
    if (widest == kRootInode) {
        result->mutable_widest_setting()->set_path("/");
    } else if (widest != 0 && inodes_.at(widest).is_directory() &&
               inodes_.at(widest).parent == inodes_.find_entry(kRootInode, kObjectData) && !is_removed(widest)) {
        // Finding a name takes a scan of the parent, which is worth it only for a bucket.
        result->mutable_widest_setting()->set_path(path_of(widest));
    }
}

void Namespace::ranges_of_files(const pb::RangesToCode& query, uint32_t default_copies, pb::QueryResult* result) const {
    uint32_t looked_at = 0;
    for (const uint64_t id : query.inodes()) {
        if (is_page_full(query, looked_at, *result)) return continue_at(id, "", 0, result);
        const Inode* inode = inodes_.find(id);
        if (inode == nullptr || !inode->is_file() || inode->extents == 0) continue;
        FileCoding coding;  // Of its hard links, only the one with the most parity can satisfy the others.
        for (uint64_t home = home_of(id); home != 0; home = usage_.first_home(id, home + 1).directory) {
            const FileCoding there = coding_at(home);
            if (is_coded(there) && there.parity > coding.parity && !is_removed(home)) coding = there;
        }
        uint64_t offset = id == query.inodes(0) ? query.from().offset() : 0;
        if (is_coded(coding) && !add_ranges(id, coding, query, default_copies, &offset, &looked_at, result))
            return continue_at(id, "", offset, result);
    }
}

namespace {

// Extents that follow on from each other, as many as are coded together.
class RangeBuilder {
 public:
    RangeBuilder(uint64_t inode, const FileCoding& coding, const pb::RangesToCode& query)
        : bytes_max_(query.range_bytes_max()), bytes_min_(std::max<uint64_t>(query.part_bytes_min(), 1) * coding.data) {
        range_.set_inode(inode);
        range_.mutable_coding()->set_data(coding.data);
        range_.mutable_coding()->set_parity(coding.parity);
    }

    bool empty() const { return range_.extents().empty(); }
    uint64_t begin() const { return range_.extents(0).offset(); }
    bool takes(const FileExtent& extent) const {
        if (empty()) return true;
        return extent.offset == end_ && bytes_ + extent.length <= bytes_max_ &&
               range_.extents_size() < kCodedExtentsMax;
    }
    pb::Extent* add(const FileExtent& extent) {
        digest_.add(extent);
        bytes_ += extent.length;
        end_ = extent.end();
        return range_.add_extents();
    }
    // Into the result, when there is enough of it; then anew.
    void finish(pb::QueryResult* result) {
        range_.set_digest(digest_.value());
        if (!empty() && bytes_ >= bytes_min_) *result->add_ranges() = range_;
        range_.clear_extents();
        digest_ = ExtentDigest();
        bytes_ = 0;
    }

 private:
    uint64_t bytes_max_;
    uint64_t bytes_min_;
    pb::RangeToCode range_;
    ExtentDigest digest_;
    uint64_t bytes_ = 0;
    uint64_t end_ = 0;
};

pb::Extent fragment_extent(const pb::ChunkPlace& fragment, uint64_t bytes) {
    pb::Extent extent;
    *extent.mutable_chunk() = fragment;
    extent.mutable_chunk()->clear_copies();
    extent.set_chunk_length(bytes);
    return extent;
}

}  // namespace

// From `offset` of a file on. False: there was too much of it, and it goes on from there.
bool Namespace::add_ranges(uint64_t id, const FileCoding& coding, const pb::RangesToCode& query,
                           uint32_t default_copies, uint64_t* offset, uint32_t* looked_at,
                           pb::QueryResult* result) const {
    ++*looked_at;
    const Inode& inode = inodes_.at(id);
    if (inode.is_directory() || inode.extents == 0) return true;
    if (default_copies != 0) {  // Another hard link, or a snapshot, may ask for more than this directory.
        const std::optional<Protection> wanted = protection_of(id, default_copies);
        if (!wanted || wanted->parity > coding.parity) return true;
    }
    if (inode.change_time_us >= query.changed_before_us()) {
        add_skipped(id, inode, result);
        return true;
    }
    RangeBuilder range(id, coding, query);
    const uint32_t limit = std::clamp<uint32_t>(query.limit(), 1, kRangesToCodeMax);
    bool complete = true;
    extents_.for_each_in(inode.content, *offset, UINT64_MAX, [&](const FileExtent& extent) {
        const bool plain = !InlineTable::holds(extent.chunk) && !chunks_.stripe_of(extent.chunk).valid();
        if (!plain || !range.takes(extent)) range.finish(result);
        if (++*looked_at > kCodingScanMax || static_cast<uint32_t>(result->ranges_size()) >= limit) {
            *offset = range.empty() ? extent.offset : range.begin();
            complete = false;
            return false;
        }
        if (plain) fill_extent(extent, range.add(extent));
        return true;
    });
    if (complete) range.finish(result);
    return complete;
}

// The parts are new, and belong to this file alone.
Outcome Namespace::code_range(const pb::CodeRange& request, const Occasion& when) {
    const Inode* inode = inodes_.find(request.inode());
    if (inode == nullptr || inode->is_directory()) return pb::STATUS_ENOENT;
    const Content content = content_of(*inode);
    const bool same = are_the_extents(content, request.offset(), request.length(), request.digest());
    if (!same && !planted("stale-range-coded")) {
        return {pb::STATUS_ESTALE, "the file has changed since it was read"};
    }
    if (content.extents + request.data() > kFileExtentsMax) return pb::STATUS_EFBIG;
    RequestedExtents parts;
    for (const pb::ChunkPlace& place : request.parts()) {
        if (chunks_.find(key_of(place.id())) != nullptr)
            return {pb::STATUS_EINVAL, "a fragment's chunk id is already in use"};
        const uint64_t before = static_cast<uint64_t>(parts.size()) * request.part_bytes();
        pb::Extent& part = *parts.Add();
        *part.mutable_chunk() = place;
        part.mutable_chunk()->clear_copies();
        part.set_chunk_length(request.part_bytes());
        part.set_offset(request.offset() + before);
        part.set_length(std::min(request.part_bytes(), request.length() - std::min(before, request.length())));
    }
    if (Outcome outcome = check_chunks(parts, when); !outcome.ok()) return outcome;
    add_new_chunks(request.inode(), std::move(parts), request.data(), when);
    return {};
}

// Every fragment must be a new chunk when its stripe is added, and agree with the extents that use it afterwards.
Outcome Namespace::check_new_stripes(const RequestedExtents& extents, const Occasion& when) const {
    std::map<ChunkKey, bool> is_parity;
    RequestedExtents all;
    for (const pb::Extent& extent : extents) {
        uint32_t number = 0;
        for (const pb::ChunkPlace& fragment : extent.new_stripe().fragments()) {
            const ChunkKey key = key_of(fragment.id());
            if (chunks_.find(key) != nullptr || !is_parity.emplace(key, number++ >= extent.new_stripe().data()).second)
                return {pb::STATUS_EINVAL, "a fragment's chunk id is already in use"};
            *all.Add() = fragment_extent(fragment, extent.chunk_length());
        }
        if (!extent.data().empty()) continue;
        if (is_parity[key_of(extent.chunk().id())])
            return {pb::STATUS_EINVAL, "the chunk is a parity fragment and holds no file data"};
        *all.Add() = fragment_extent(extent.chunk(), extent.chunk_length());
    }
    return check_chunks(all, when);
}

void Namespace::add_new_stripe(const pb::Extent& extent) {
    const auto& fragments = extent.new_stripe().fragments();
    for (const pb::ChunkPlace& fragment : fragments)
        chunks_.insert(key_of(fragment.id()), facts_of(fragment_extent(fragment, extent.chunk_length())));
    chunks_.add_stripe(key_of(fragments[0].id()),
                       {extent.new_stripe().data(), static_cast<uint32_t>(fragments.size())});
}

bool Namespace::add_new_chunks(uint64_t id, RequestedExtents extents, uint32_t data_fragments, const Occasion& when) {
    Content content = content_of(inodes_.at(id));
    for (const pb::Extent& extent : extents) chunks_.insert(key_of(extent.chunk().id()), facts_of(extent));
    if (const int data = static_cast<int>(data_fragments); data != 0) {
        chunks_.add_stripe(key_of(extents[0].chunk().id()), {data_fragments, static_cast<uint32_t>(extents.size())});
        extents.DeleteSubrange(data, extents.size() - data);
    }
    for (const pb::Extent& extent : extents) {
        if (extent.length() > 0) add_extent(id, 0, extent, &content);
    }
    // The file may have been linked or moved since the chunks were placed.
    const bool is_raised = protect_extents(id, extents, when);
    auto edit = inodes_.edit(id);
    store(content, edit);
    return is_raised;
}

}  // namespace sandstore
