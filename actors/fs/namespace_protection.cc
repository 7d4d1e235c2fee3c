// Keeps each chunk as well protected as the most demanding of its owners asks. The rules are in protection.h.
#include <algorithm>
#include <set>
#include <utility>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/fs/prefetch.h"

namespace sandstore {

namespace {

constexpr size_t kRaisedPerStep = 256;       // Names and extents.
constexpr uint32_t kMismatchScanMax = 1000;  // Inodes and extents that one query looks at.

void strengthen(const Protection& other, std::optional<Protection>* strongest) {
    Protection& found = strongest->has_value() ? **strongest : strongest->emplace(other);
    found.copies = stronger_factor(found.copies, other.copies, found.default_copies);
    found.parity = std::max(found.parity, other.parity);
}

}  // namespace

// --- What owners ask for ---------------------------------------------------------------------------------------------

// False if the rules do not apply yet, or if all chunks have the default factor and all files ask for it.
bool Namespace::has_protection_settings(const StorageDefaults& defaults) const {
    return defaults.copies != 0 &&
           (may_have_coding(defaults) || !chunks_.own_copies().empty() || !chunks_.stripes().empty());
}

Protection Namespace::protection_in(uint64_t directory, uint32_t own_copies, const StorageDefaults& defaults) const {
    uint32_t copies = own_copies;
    FileCoding coding;
    // A snapshot has copied the settings of its directory, so later changes to that directory do not apply to it.
    bool is_skipped = false;
    for (uint64_t at = directory;; at = inodes_.at(at).parent) {
        if (!is_skipped && copies == 0) copies = inodes_.copies_of(at);
        if (!is_skipped && coding.data == 0) coding = inodes_.coding_of(at);
        if (at == kRootInode) break;
        is_skipped = inodes_.at(at).is_apart() && inodes_.at(at).is_frozen();
    }
    coding = defaults.resolve(coding, copies != 0).scheme;
    const uint32_t parity = is_coded(coding) ? coding.parity : replicas_for(copies, defaults.copies) - 1;
    return {.copies = copies, .parity = parity, .default_copies = defaults.copies};
}

// Returns nothing for an upload, a removed file, or a part of a removed tree.
std::optional<Protection> Namespace::protection_of(uint64_t id, const StorageDefaults& defaults) const {
    if (inodes_.at(id).is_directory()) {
        return is_removed(id) ? std::nullopt : std::optional(protection_in(id, 0, defaults));
    }
    const uint32_t own_copies = inodes_.copies_of(id);
    std::optional<Protection> strongest;
    const uint64_t first = home_of(id);
    const bool has_several_homes = first != 0 && usage_.first_home(id, first + 1).directory != 0;
    for (uint64_t home = first; home != 0; home = usage_.first_home(id, home + 1).directory) {
        if (is_removed(home)) continue;
        strengthen(protection_in(home, own_copies, defaults), &strongest);
        // The file's own factor was set through one of its names, and must not weaken the others.
        if (has_several_homes && own_copies != 0) strengthen(protection_in(home, 0, defaults), &strongest);
    }
    return strongest;
}

uint32_t Namespace::factor_for(const ChunkKey& key, const Protection& wanted) const {
    const ChunkTable::Stripes::Cursor stripe = chunks_.stripe_of(key);
    if (!stripe.valid()) return wanted.copies;
    const uint32_t parity = stripe.value().parts - stripe.value().data;
    return parity >= wanted.parity ? 1 : std::min(wanted.parity + 1, kOwnCopiesMax);
}

// --- Raising ---------------------------------------------------------------------------------------------------------

// Returns true if the chunk needs more replicas than before.
bool Namespace::raise_chunk(const ChunkKey& key, const Protection& wanted) {
    if (InlineTable::holds(key)) return false;
    const uint32_t before = chunks_.factor_of(key);
    const uint32_t factor = stronger_factor(before, factor_for(key, wanted), wanted.default_copies);
    chunks_.set_factor(key, factor);
    return factor != before;
}

// The extents have just become part of the file. Returns true if a chunk was raised.
bool Namespace::protect_extents(uint64_t id, const RequestedExtents& extents, const Occasion& when) {
    if (!has_protection_settings(defaults_of(when))) return false;
    const std::optional<Protection> wanted = protection_of(id, defaults_of(when));
    if (!wanted) return false;
    bool is_raised = false;
    for (const pb::Extent& extent : extents) {
        if (extent.data().empty() && raise_chunk(key_of(extent.chunk().id()), *wanted)) is_raised = true;
    }
    return is_raised;
}

std::optional<Protection> Namespace::protection_before_move(uint64_t id, const Occasion& when) const {
    if (id == 0 || !has_protection_settings(defaults_of(when))) return std::nullopt;
    return protection_of(id, defaults_of(when));
}

// The inode has been renamed or linked.
void Namespace::protect_moved(uint64_t id, const std::optional<Protection>& before, const Occasion& when,
                              pb::MutationResult* result) {
    if (!before) return;
    const StorageDefaults defaults = defaults_of(when);
    drop_factor_below_links(id, defaults);
    const std::optional<Protection> now = protection_of(id, defaults);
    if (!now || !now->exceeds(*before)) return;
    protect_tree(id, defaults);
    result->set_raises_copies(true);
}

// The clone has the settings of its original, except where its destination asks for more.
void Namespace::protect_clone(uint64_t from, uint64_t clone, uint64_t parent, const Occasion& when,
                              pb::MutationResult* result) {
    if (!has_protection_settings(defaults_of(when))) return;
    const Protection wanted = protection_in(parent, 0, defaults_of(when));
    if (inodes_.copies_of(clone) < replicas_for(wanted.copies, when.default_copies)) inodes_.set_copies(clone, 0);
    const FileCoding coding = defaults_of(when).resolve(inodes_.coding_of(clone), true).scheme;
    if (is_coded(coding) && coding.parity < wanted.parity) inodes_.set_coding(clone, {});
    protect_tree(clone, defaults_of(when));
    const std::optional<Protection> original = protection_of(from, defaults_of(when));
    result->set_raises_copies(!original || wanted.exceeds(*original));
}

// A file's own factor would take effect for its other hard links once the name through which it was set is removed.
void Namespace::drop_factor_below_links(uint64_t id, const StorageDefaults& defaults) {
    const uint32_t own_copies = inodes_.copies_of(id);
    if (defaults.copies == 0 || own_copies == 0) return;
    const std::optional<Protection> wanted = protection_of(id, defaults);
    if (wanted && replicas_for(wanted->copies, defaults.copies) > own_copies) inodes_.set_copies(id, 0);
}

void Namespace::protect_tree(uint64_t id, const StorageDefaults& defaults) {
    if (!has_protection_settings(defaults)) return;
    if (raising_.stack.empty()) raising_.names = 0;
    raising_.defaults = defaults;
    raising_.stack.push_back({.inode = id});
}

void Namespace::raise_some_chunks() {
    for (const ProtectionWalk::Position& at :
         std::span(raising_.stack).last(std::min<size_t>(2, raising_.stack.size()))) {
        prefetch_entries(*this, at.inode, at.after, kRaisedPerStep / 2, kRaisedPerStep);
        if (const Inode& inode = inodes_.at(at.inode); inode.is_file())
            prefetch_content(*this, inode.content, at.offset, kRaisedPerStep);
    }
    size_t work = 0;
    while (work < kRaisedPerStep && !raising_.stack.empty()) {
        ++work;
        ProtectionWalk::Position& at = raising_.stack.back();
        const Inode& inode = inodes_.at(at.inode);
        if (inode.is_directory()) {
            const auto entry = inodes_.entries().upper_bound(EntryView{at.inode, at.after});
            // No other change is applied during the walk. What a larger tree has left is found by fsck.
            if (entry.valid() && entry.key().directory == at.inode && ++raising_.names <= kCopiedNamesMax) {
                at.after = entry.key().name;
                raising_.stack.push_back({.inode = entry.value()});
                if (const Inode& child = inodes_.at(entry.value());
                    (child.is_directory() ? child.entries : child.extents) > kRaisedPerStep / 16)
                    break;  // The next step reads ahead in it.
                continue;
            }
        } else if (inode.is_file() && inode.extents > 0) {
            const std::optional<Protection> wanted = protection_of(at.inode, raising_.defaults);
            bool has_more = false;
            extents_.for_each_in(inode.content, at.offset, wanted ? UINT64_MAX : 0, [&](const FileExtent& extent) {
                if (wanted) raise_chunk(extent.chunk, *wanted);
                at.offset = extent.end();
                has_more = ++work >= kRaisedPerStep;
                return !has_more;
            });
            if (has_more) break;
        }
        raising_.stack.pop_back();
    }
    extents_moved_ += work;
}

// --- Lowering --------------------------------------------------------------------------------------------------------

// Returns the factor that a chunk in use gets when file `id` asks for the one in the request. There is no index from
// chunks to files, so the request names the other owners, and the chunk's reference count shows whether these are all.
uint32_t Namespace::agreed_factor(uint64_t id, const pb::ReplaceExtents& request,
                                  const StorageDefaults& defaults) const {
    const ChunkKey key = key_of(request.extent().chunk().id());
    const uint32_t before = chunks_.factor_of(key);
    uint32_t factor = request.extent().chunk().copies();
    if (chunks_.stripe_of(key).valid()) factor = std::max(factor, 1U);

    std::set<std::pair<uint64_t, uint64_t>> owners = {{id, request.extent().offset()}};
    for (const pb::ReplaceExtents::Owner& owner : request.other_owners()) owners.emplace(owner.inode(), owner.offset());
    uint64_t agreeing = 0;
    for (const auto& [owner, offset] : owners) {
        const Inode* inode = inodes_.find(owner);
        if (inode == nullptr || !inode->is_file() || inode->is_frozen()) continue;
        const ExtentTable::Run* run = extents_.runs().find(ExtentTable::Key{inode->content, offset});
        const std::optional<Protection> wanted = protection_of(owner, defaults);
        if (run == nullptr || run->chunk != key || !wanted) continue;
        factor = stronger_factor(factor, factor_for(key, *wanted), defaults.copies);
        ++agreeing;
    }
    return agreeing == chunks_.extent_references(key) ? factor : stronger_factor(before, factor, defaults.copies);
}

// --- Finding chunks that differ --------------------------------------------------------------------------------------

// Returns false if the page is full before the file ends; `offset` is then where to continue.
bool Namespace::add_mismatches(uint64_t id, const pb::Query& query, uint64_t* offset, uint32_t* looked_at,
                               pb::Mismatches* page) const {
    const Inode& inode = inodes_.at(id);
    if (!inode.is_file() || inode.extents == 0) return true;
    const std::optional<Protection> wanted = protection_of(id, defaults_of(query));
    if (!wanted) return true;
    const bool only_weak = query.chunks_of_node().only_weak() || inode.is_frozen();
    bool is_complete = true;
    extents_.for_each_in(inode.content, *offset, UINT64_MAX, [&](const FileExtent& extent) {
        *offset = extent.offset;
        is_complete = ++*looked_at <= kMismatchScanMax;
        if (!is_complete || InlineTable::holds(extent.chunk)) return is_complete;
        const uint32_t found = chunks_.factor_of(extent.chunk);
        const uint32_t factor = factor_for(extent.chunk, *wanted);
        const bool is_weak = stronger_factor(found, factor, query.default_copies()) != found;
        if (found == factor || (only_weak && !is_weak)) return true;
        pb::Mismatches::Mismatch& mismatch = *page->add_found();
        mismatch.set_inode(id);
        fill_extent(extent, mismatch.mutable_extent());
        mismatch.set_copies(factor);
        mismatch.set_weak(is_weak);
        mismatch.set_references(chunks_.extent_references(extent.chunk));
        mismatch.set_linked(inode.links > 1);
        return true;
    });
    return is_complete;
}

Outcome Namespace::find_mismatches(const pb::Query& query, pb::QueryResult* result) const {
    const bool is_of_one_file = query.has_read_extents();
    uint64_t first = query.chunks_of_node().mismatches_from().inode();
    uint64_t offset = query.chunks_of_node().mismatches_from().offset();
    if (is_of_one_file) {
        if (Outcome outcome = locate_file(query.read_extents().at(), &first); !outcome.ok()) return outcome;
        offset = query.read_extents().offset();
    }
    pb::Mismatches& page = *result->mutable_mismatches();
    page.set_default_copies(query.default_copies());
    if (!has_protection_settings(defaults_of(query))) return {};
    uint32_t looked_at = 0;
    for (auto at = inodes_.inodes().lower_bound(first); at.valid(); at.next()) {
        if (at.key() != first && is_of_one_file) break;
        if (at.key() != first) offset = 0;
        ++looked_at;
        if (looked_at <= kMismatchScanMax && add_mismatches(at.key(), query, &offset, &looked_at, &page)) continue;
        page.mutable_next()->set_inode(at.key());
        page.mutable_next()->set_offset(offset);
        break;
    }
    return {};
}

}  // namespace sandstore
