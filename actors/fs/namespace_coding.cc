// Files that do not change any more are kept as stripes instead of copies, where their directory says so: what is to be
// coded, and the step in which a stripe takes the place of the chunks before it.
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "actors/fs/extent_digest.h"
#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/fs/recoding.h"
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
        const FileCoding coding = coding_in(at.value()) == kAutoCoding ? FileCoding() : coding_in(at.value());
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
// What `auto` stands for does not count: the census tells whether a new scheme is worth a walk.
uint64_t fingerprint_of_settings(const InodeTable& inodes, const StorageDefaults& defaults) {
    if (inodes.wishes().size() > kSettingsComparedMax) return inodes.hash() | 1;
    bool has_coding = is_coded(defaults.resolve({}, false).scheme);
    uint64_t sum = (has_coding ? 2 : 0) + (defaults.coding.promised != 0 ? 4 : 0) + (defaults.coding.data != 0 ? 8 : 0);
    for (auto at = inodes.wishes().begin(); at.valid(); at.next()) {
        const bool wants_coding = is_coded(defaults.resolve(coding_in(at.value()), true).scheme);
        has_coding = has_coding || wants_coding;
        if (!wants_coding || !inodes.at(at.key()).is_frozen())
            sum += StateHasher(StateHasher::Kind::kOwnCopies).add(at.key()).add(at.value()).value();
    }
    return has_coding ? sum | 1 : 0;
}

// With too many settings to compare, some may be missing.
void list_schemes(const InodeTable& inodes, const StorageDefaults& defaults, pb::QueryResult* result) {
    std::set<uint32_t> listed;
    const auto add = [&](const AppliedCoding& coding) {
        if (is_coded(coding.scheme) && listed.insert(packed_wish(coding.narrows ? 1 : 0, coding.scheme)).second)
            *result->add_schemes() = to_message(coding);
    };
    add(defaults.resolve(inodes.coding_of(kRootInode), inodes.copies_of(kRootInode) != 0));
    size_t compared = 0;
    for (auto at = inodes.wishes().begin(); at.valid() && compared++ < kSettingsComparedMax; at.next())
        add(defaults.resolve(coding_in(at.value()), true));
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

// The nearest setting on the way up counts.
AppliedCoding Namespace::coding_at(uint64_t directory, const StorageDefaults& defaults) const {
    bool has_factor = inodes_.copies_of(directory) != 0;
    while (inodes_.coding_of(directory).data == 0 && directory != kRootInode) {
        directory = inodes_.at(directory).parent;
        has_factor = has_factor || inodes_.copies_of(directory) != 0;
    }
    return defaults.resolve(inodes_.coding_of(directory), has_factor);
}

// Another hard link, or a snapshot, may ask for more than the directory in which the file was found.
bool Namespace::accepts_coding(uint64_t id, const AppliedCoding& coding, const StorageDefaults& defaults) const {
    if (defaults.copies == 0) return true;
    if (coding.is_default && inodes_.copies_of(id) != 0) return false;
    const std::optional<Protection> wanted = protection_of(id, defaults);
    return wanted && wanted->parity <= coding.scheme.parity;
}

AppliedCoding Namespace::coding_for_new(const pb::At& directory, const StorageDefaults& defaults) const {
    uint64_t id = 0;
    if (!may_have_coding(defaults) || !locate_existing(directory, &id).ok() || !inodes_.at(id).is_directory())
        return {};
    return coding_at(id, defaults);
}

AppliedCoding Namespace::coding_for_file(const pb::At& at, const StorageDefaults& defaults) const {
    std::vector<uint64_t> searched;
    Located place;
    place.searched = &searched;
    const Outcome found = locate(at, &place, AtEnd::kFollow);
    pb::At directory;
    if (found.ok()) directory.set_inode(place.parent);
    if (found.ok() && place.parent == 0 && place.inode != 0 && inodes_.at(place.inode).is_file())
        directory.set_inode(home_of(place.inode));
    if (found.code == pb::STATUS_ENOENT && !searched.empty()) directory.set_inode(searched.back());
    if (directory.inode() == 0) return {};
    const AppliedCoding coding = coding_for_new(directory, defaults);
    if (!is_coded(coding.scheme) || !found.ok() || place.inode == 0) return coding;
    return accepts_coding(place.inode, coding, defaults) ? coding : AppliedCoding();
}

// The query has four forms:
//   no `inodes`                      a page of the walk over all coded directories
//   `inodes` is {0}                  only the settings: `fingerprint`, `widest_setting`, `schemes` and `jobs`, and the
//                                    root's `coding` and `copies`
//   `inodes` is {from.directory}     a page of that directory, with its subdirectories in `entries`
//   other `inodes`                   those files, the first from `from.offset` on; `next.directory` is the next of them
// Files that have changed too recently are in `entries`.
void Namespace::ranges_to_code(const pb::Query& request, pb::QueryResult* result) const {
    const pb::RangesToCode& query = request.ranges_to_code();
    const StorageDefaults defaults = defaults_of(request);
    result->set_clock_us(clock_us_);
    if (!query.inodes().empty() && query.inodes(0) == 0) return describe_settings(defaults, result);
    if (!may_have_coding(defaults)) return;
    if (!query.inodes().empty() && query.from().directory() == 0) return ranges_of_files(request, result);
    const EntryView from{query.from().directory(), query.from().name()};
    const bool is_one_directory = !query.inodes().empty();
    const Inode* only = is_one_directory ? inodes_.find(from.directory) : nullptr;
    if (is_one_directory && (only == nullptr || !only->is_directory() || is_removed(from.directory))) return;
    // A snapshot can have coded directories below one that is not.
    const bool seeks_directories = is_one_directory && only->is_frozen();
    uint64_t directory = 0;
    AppliedCoding coding;
    uint32_t looked_at = 0;
    auto at = inodes_.entries().lower_bound(from);
    while (at.valid() && (!is_one_directory || at.key().directory == from.directory)) {
        const EntryKey& entry = at.key();
        if (is_page_full(query, looked_at, *result)) return continue_at(entry.directory, entry.name, 0, result);
        if (entry.directory != directory) coding = coding_at(directory = entry.directory, defaults);
        if (!is_coded(coding.scheme) && !seeks_directories) {
            ++looked_at;
            at = inodes_.entries().lower_bound(EntryView{directory + 1, ""});
            continue;
        }
        if (is_one_directory && inodes_.at(at.value()).is_directory())
            add_skipped(at.value(), inodes_.at(at.value()), result);
        uint64_t offset = entry.directory == from.directory && entry.name == from.name ? query.from().offset() : 0;
        if (!is_coded(coding.scheme)) {
            ++looked_at;
        } else if (!add_ranges(at.value(), coding, request, &offset, &looked_at, result)) {
            return continue_at(directory, entry.name, offset, result);
        }
        at.next();
    }
}

void Namespace::describe_settings(const StorageDefaults& defaults, pb::QueryResult* result) const {
    fill_jobs(result);
    if (!may_have_coding(defaults)) return;
    result->set_fingerprint(fingerprint_of_settings(inodes_, defaults));
    list_schemes(inodes_, defaults, result);
    if (const AppliedCoding root = coding_at(kRootInode, defaults); is_coded(root.scheme))
        *result->mutable_coding() = to_message(root);
    result->set_copies(inodes_.copies_of(kRootInode));
    const uint64_t widest = find_widest_setting(inodes_, result);
    if (widest == kRootInode) {
        result->mutable_widest_setting()->set_path("/");
    } else if (widest != 0 && inodes_.at(widest).is_directory() &&
               inodes_.at(widest).parent == inodes_.find_entry(kRootInode, kObjectData) && !is_removed(widest)) {
        // Finding a name takes a scan of the parent, which is worth it only for a bucket.
        result->mutable_widest_setting()->set_path(path_of(widest));
    }
}

void Namespace::ranges_of_files(const pb::Query& request, pb::QueryResult* result) const {
    const pb::RangesToCode& query = request.ranges_to_code();
    uint32_t looked_at = 0;
    for (const uint64_t id : query.inodes()) {
        if (is_page_full(query, looked_at, *result)) return continue_at(id, "", 0, result);
        const Inode* inode = inodes_.find(id);
        if (inode == nullptr || !inode->is_file() || inode->extents == 0) continue;
        AppliedCoding coding;  // Of its hard links, only the one with the most parity can satisfy the others.
        for (uint64_t home = home_of(id); home != 0; home = usage_.first_home(id, home + 1).directory) {
            const AppliedCoding there = coding_at(home, defaults_of(request));
            if (is_coded(there.scheme) && there.scheme.parity > coding.scheme.parity && !is_removed(home))
                coding = there;
        }
        uint64_t offset = id == query.inodes(0) ? query.from().offset() : 0;
        if (is_coded(coding.scheme) && !add_ranges(id, coding, request, &offset, &looked_at, result))
            return continue_at(id, "", offset, result);
    }
}

namespace {

FileCoding scheme_of(const ChunkTable::Stripe& stripe) {
    return {stripe.data, stripe.parts - stripe.data};
}

// Consecutive extents that are coded together: replicated ones, or those of one stripe.
class RangeBuilder {
 public:
    RangeBuilder(const ChunkTable& chunks, uint64_t id, const Inode& inode, const AppliedCoding& coding,
                 const pb::Query& request)
        : chunks_(chunks),
          inode_(id),
          is_in_snapshot_(inode.is_frozen()),
          wanted_(to_message(coding)),
          rules_{request.ranges_to_code().recode(), request.coding_policy(), request.ranges_to_code().part_bytes_min()},
          bytes_max_(request.ranges_to_code().range_bytes_max()) {}

    const std::vector<FileExtent>& extents() const { return extents_; }
    // `stripe` is the first fragment of the extent's stripe, if it has one.
    bool takes(const FileExtent& extent, const std::optional<ChunkKey>& stripe) const {
        if (extents_.empty()) return true;
        return stripe == stripe_ && extent.offset == extents_.back().end() && extents_.size() < kCodedExtentsMax &&
               bytes_ + extent.length <= (stripe ? kStripeBytesMax : bytes_max_);
    }
    void add(const FileExtent& extent, const std::optional<ChunkKey>& stripe) {
        extents_.push_back(extent);
        stripe_ = stripe;
        bytes_ += extent.length;
    }
    // Adds the range to the result if it is to be coded, and begins the next one.
    void finish(const auto& fill_extent, pb::QueryResult* result) {
        const FileCoding scheme = extents_.empty() ? FileCoding() : choose_scheme();
        if (is_coded(scheme)) {
            pb::RangeToCode& range = *result->add_ranges();
            range.set_inode(inode_);
            *range.mutable_coding() = to_message({.scheme = scheme});
            ExtentDigest digest;
            for (const FileExtent& extent : extents_) {
                digest.add(extent);
                fill_extent(extent, range.add_extents());
            }
            range.set_digest(digest.value());
        }
        extents_.clear();
        bytes_ = 0;
    }

 private:
    static constexpr uint64_t kStripeBytesMax = uint64_t{8} << 20;  // As check_stripe_write() allows.

    FileCoding choose_scheme() const {
        if (!stripe_) return first_scheme(wanted_, bytes_, rules_);
        StripeUse use{scheme_of(*chunks_.stripes().find(*stripe_)), bytes_, false, is_in_snapshot_};
        if (!is_coded(next_scheme(wanted_, use, rules_))) return {};  // Spares most stripes the look-ups below.
        uint64_t references = 0;
        for (uint32_t i = 0; i < use.scheme.data; ++i)
            references += chunks_.extent_references({stripe_->term, stripe_->number + i});
        use.is_shared = references > extents_.size();
        return next_scheme(wanted_, use, rules_);
    }

    const ChunkTable& chunks_;
    const uint64_t inode_;
    const bool is_in_snapshot_;
    const pb::Coding wanted_;
    const RecodeRules rules_;
    const uint64_t bytes_max_;
    std::vector<FileExtent> extents_;
    std::optional<ChunkKey> stripe_;
    uint64_t bytes_ = 0;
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
bool Namespace::add_ranges(uint64_t id, const AppliedCoding& coding, const pb::Query& request, uint64_t* offset,
                           uint32_t* looked_at, pb::QueryResult* result) const {
    const pb::RangesToCode& query = request.ranges_to_code();
    ++*looked_at;
    const Inode& inode = inodes_.at(id);
    if (inode.is_directory() || inode.extents == 0 || !accepts_coding(id, coding, defaults_of(request))) return true;
    const bool is_at_rest = inode.change_time_us < query.changed_before_us();
    if (!is_at_rest) add_skipped(id, inode, result);
    if (!is_at_rest && query.recode() != pb::RangesToCode::RECODE_ALL) return true;  // A command does not wait.
    RangeBuilder range(chunks_, id, inode, coding, request);
    const auto fill = [this](const FileExtent& extent, pb::Extent* filled) { fill_extent(extent, filled); };
    const uint32_t limit = std::clamp<uint32_t>(query.limit(), 1, kRangesToCodeMax);
    bool complete = true;
    extents_.for_each_in(inode.content, *offset, UINT64_MAX, [&](const FileExtent& extent) {
        const bool is_inline = InlineTable::holds(extent.chunk);
        const ChunkTable::Stripes::Cursor found =
            is_inline ? ChunkTable::Stripes::Cursor() : chunks_.stripe_of(extent.chunk);
        const std::optional<ChunkKey> stripe = found.valid() ? std::optional(found.key()) : std::nullopt;
        const bool is_taken = stripe ? query.recode() != pb::RangesToCode::RECODE_NONE : !is_inline && is_at_rest;
        if (!is_taken || !range.takes(extent, stripe)) range.finish(fill, result);
        if (++*looked_at > kCodingScanMax || static_cast<uint32_t>(result->ranges_size()) >= limit) {
            *offset = range.extents().empty() ? extent.offset : range.extents().front().offset;
            complete = false;
            return false;
        }
        if (is_taken) range.add(extent, stripe);
        return true;
    });
    if (complete) range.finish(fill, result);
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
    bool lowers_parity = false;
    extents_.for_each_in(content.id, request.offset(), request.length(), [&](const FileExtent& extent) {
        const ChunkTable::Stripes::Cursor stripe = chunks_.stripe_of(extent.chunk);
        lowers_parity = stripe.valid() &&
                        scheme_of(stripe.value()).parity + request.data() > static_cast<uint32_t>(request.parts_size());
        return !lowers_parity;
    });
    if (lowers_parity && !planted("recoding-lowers-parity"))
        return {pb::STATUS_EINVAL, "the new stripe has less parity than the one that it replaces"};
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
    store(content, edit, kAllBytesKept);
    return is_raised;
}

}  // namespace sandstore
