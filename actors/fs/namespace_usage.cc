// What trees take, and the bounds that somebody has set for them (tree_usage.h). A change that would take more of a
// tree than it may is refused whole. Each costs as many steps as there are directories above.
#include <algorithm>
#include <charconv>
#include <map>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "runtime/check.h"
#include "runtime/features.h"

namespace sandstore {

namespace {

constexpr std::string_view kExceeded = "directory quota exceeded; see `sandstore quota show`";

// From this feature level on, the quota of a directory in /.objects is that of its bucket. The bucket's ranges enforce
// it (actors/objects/object_quota.h), because the directory lacks inline objects and holds replaced content.
constexpr uint32_t kRangesEnforceQuotaLevel = feature::kBucketQuota;

bool is_bucket_directory(const auto& inodes, uint64_t directory) {
    const uint64_t buckets = inodes.find_entry(kRootInode, ".objects");
    return buckets != 0 && inodes.at(directory).parent == buckets && inodes.at(buckets).uid == 0;
}

bool goes_beyond(unsigned __int128 used, unsigned __int128 more, unsigned __int128 less, unsigned __int128 bound) {
    return bound != 0 && more > less && used + (more - less) > bound;
}

uint64_t number_in(const std::string* text) {
    uint64_t number = 0;
    if (text != nullptr) std::from_chars(text->data(), text->data() + text->size(), number);
    return number;
}

uint64_t size_of(const Inode& inode) {
    return inode.is_file() || inode.kind == InodeKind::kSymbolicLink ? inode.size : 0;
}

}  // namespace

// --- Where bytes count -----------------------------------------------------------------------------------------------

uint64_t Namespace::home_of(uint64_t id) const {
    const uint64_t only = inodes_.at(id).home;
    return only != 0 ? only : usage_.first_home(id).directory;
}

uint64_t Namespace::home_after_move(uint64_t id, uint64_t from, uint64_t to) const {
    if (inodes_.at(id).home != 0) return to;
    TreeUsage::Home first = usage_.first_home(id);
    if (first.directory == from && first.names == 1) first = usage_.first_home(id, from + 1);
    return first.directory == 0 ? to : std::min(first.directory, to);
}

// A file's only name is known to its inode.
void Namespace::add_home(uint64_t id, uint64_t directory) {
    Inode* inode = inodes_.restored(id);
    if (inode->home == 0 && usage_.first_home(id).directory == 0) {
        inode->home = directory;
        return;
    }
    if (inode->home != 0) usage_.add_name(id, std::exchange(inode->home, 0));
    usage_.add_name(id, directory);
}

void Namespace::remove_home(uint64_t id, uint64_t directory) {
    Inode* inode = inodes_.restored(id);
    if (inode->home != 0) {
        SANDSTORE_CHECK(inode->home == directory, "inode ", id, " is not in ", directory);
        inode->home = 0;
        return;
    }
    usage_.remove_name(id, directory);
    const TreeUsage::Home first = usage_.first_home(id);
    if (first.names != 1 || usage_.first_home(id, first.directory + 1).directory != 0) return;
    usage_.remove_name(id, first.directory);
    inode->home = first.directory;
}

// --- Counting --------------------------------------------------------------------------------------------------------

void Namespace::count_above(uint64_t directory, TreeAmount more) {
    while (true) {
        usage_.add(directory, more);
        const Inode& inode = inodes_.at(directory);
        if (inode.is_apart() && is_trash(directory)) count_trashed(inode.parent, more);
        if (directory == kRootInode || inode.is_apart()) return;
        directory = inode.parent;
    }
}

void Namespace::move_bytes(uint64_t bytes, uint64_t from, uint64_t to) {
    if (from == to || bytes == 0) return;
    if (from != 0) count_above(from, {0 - static_cast<unsigned __int128>(bytes), 0});
    if (to != 0) count_above(to, {bytes, 0});
}

// What a name in the directory takes there: with a directory all that is below it.
TreeAmount Namespace::amount_at(uint64_t id, uint64_t directory) const {
    const Inode& inode = inodes_.at(id);
    if (inode.is_apart()) return {0, 0, inode.is_frozen()};
    TreeAmount amount;
    if (inode.is_directory()) {
        amount = usage_.below(id);
    } else if (home_of(id) == directory) {
        amount.bytes = size_of(inode);
    }
    ++amount.names;
    return amount;
}

void Namespace::count_name(uint64_t directory, uint64_t child) {
    const Inode& inode = inodes_.at(child);
    if (inode.is_directory()) {
        count_trashed(directory, trashed_with(child));
        return count_above(directory, amount_at(child, directory));
    }
    const uint64_t size = size_of(inode);
    const uint64_t before = home_of(child);
    add_home(child, directory);
    count_above(directory, {0, 1});
    move_bytes(size, before, home_of(child));
}

void Namespace::uncount_name(uint64_t directory, uint64_t child) {
    const Inode& inode = inodes_.at(child);
    if (inode.is_directory()) {
        const TreeAmount trashed = trashed_with(child);
        count_trashed(directory, {0 - trashed.bytes, 0 - trashed.names});
        const TreeAmount amount = amount_at(child, directory);
        return count_above(directory, {0 - amount.bytes, 0 - amount.names, 0 - amount.snapshotted});
    }
    const uint64_t size = size_of(inode);
    const uint64_t before = home_of(child);
    remove_home(child, directory);
    move_bytes(size, before, home_of(child));
    count_above(directory, {0, 0 - uint64_t{1}});
}

// A file may be at home below the directory that it changes places with: that one moves last, with all that is below.
void Namespace::count_exchange(uint64_t one, uint64_t one_in, uint64_t other, uint64_t other_in) {
    if (one_in == other_in) return;
    for (const bool directories : {false, true}) {
        for (const auto& [id, from, to] : {std::tuple(one, one_in, other_in), std::tuple(other, other_in, one_in)}) {
            if (inodes_.at(id).is_directory() != directories) continue;
            uncount_name(from, id);
            count_name(to, id);
        }
    }
}

void Namespace::count_size(uint64_t id, uint64_t size_before) {
    const uint64_t home = home_of(id);
    const uint64_t size = inodes_.at(id).size;
    if (home == 0 || size == size_before) return;
    count_above(home, {static_cast<unsigned __int128>(size) - size_before, 0});
}

// --- From a snapshot -------------------------------------------------------------------------------------------------

// Directories come in the order in which they were made: the first one that has a name for a file is its home.
void Namespace::restore_name(uint64_t directory, uint64_t child) {
    const Inode& inode = inodes_.at(child);
    if (inode.is_apart()) return usage_.add(directory, {0, 0, inode.is_frozen()});
    if (inode.is_directory()) return usage_.add(directory, {0, 1});
    const bool is_home = home_of(child) == 0;
    add_home(child, directory);
    usage_.add(directory, {is_home ? size_of(inode) : 0, 1});
}

// So far each directory has only what is right in it. From the bottom up, each once; false when some are in a circle.
bool Namespace::sum_usage() {
    std::unordered_map<uint64_t, uint64_t> unsummed;  // Directories in each that are still to be summed.
    std::vector<uint64_t> summed;
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        if (at.value().is_directory() && at.key() != kRootInode) ++unsummed[at.value().parent];
    }
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        if (at.value().is_directory() && !unsummed.contains(at.key())) summed.push_back(at.key());
    }
    while (!summed.empty()) {
        const uint64_t directory = summed.back();
        summed.pop_back();
        if (directory == kRootInode) continue;
        const uint64_t parent = inodes_.at(directory).parent;
        if (const Inode* found = inodes_.find(parent); found == nullptr || !found->is_directory()) return false;
        if (!inodes_.at(directory).is_apart()) usage_.add(parent, usage_.below(directory));
        if (parent != removed_trees_) usage_.add_trashed(parent, trashed_with(directory));
        const auto above = unsummed.find(parent);
        if (above == unsummed.end()) return false;
        if (--above->second > 0) continue;
        unsummed.erase(above);
        summed.push_back(parent);
    }
    return unsummed.empty();
}

// --- Bounds ----------------------------------------------------------------------------------------------------------

Outcome Namespace::check_bound(const Inode& inode, std::string_view name, std::string_view value) {
    if (name != TreeUsage::kBytesMax && name != TreeUsage::kInodesMax) return pb::STATUS_EOPNOTSUPP;
    if (!inode.is_directory()) return pb::STATUS_ENOTDIR;
    const bool is_number = !value.empty() && value.size() <= TreeUsage::kDigitsMax && value.front() != '0' &&
                           value.find_first_not_of("0123456789") == std::string_view::npos;
    if (is_number) return {};
    return {pb::STATUS_EINVAL, "a quota must be a positive integer"};
}

void Namespace::learn_bounds(uint64_t directory) {
    usage_.set_bounds(directory, {number_in(attributes_.find(directory, TreeUsage::kBytesMax)),
                                  number_in(attributes_.find(directory, TreeUsage::kInodesMax))});
}

uint64_t Namespace::depth_of(uint64_t directory) const {
    uint64_t depth = 0;
    for (; directory != kRootInode; directory = inodes_.at(directory).parent) ++depth;
    return depth;
}

// The lowest one that both are in, or are. 0: what is in the first one counts nowhere above.
uint64_t Namespace::shared_directory(uint64_t one, uint64_t other) const {
    if (is_apart(one)) return 0;
    uint64_t depth_of_one = depth_of(one);
    uint64_t depth_of_other = depth_of(other);
    while (one != other) {
        const bool one_is_lower = depth_of_one >= depth_of_other;
        uint64_t& lower = one_is_lower ? one : other;
        --(one_is_lower ? depth_of_one : depth_of_other);
        lower = inodes_.at(lower).parent;
    }
    return one;
}

// In the directory and all above it, up to `end`, where all is counted already. `less` goes at the same time.
Outcome Namespace::check_room(uint64_t directory, TreeAmount more, TreeAmount less, const Occasion& when,
                              uint64_t end) const {
    if (!usage_.has_bounds() || when.level < kQuotaLevel) return {};
    while (directory != end) {
        const TreeAmount bounds = usage_.bounds_of(directory);
        const TreeAmount used = usage_.below(directory);
        if (goes_beyond(used.bytes, more.bytes, less.bytes, bounds.bytes) ||
            goes_beyond(used.names, more.names, less.names, bounds.names)) {
            if (when.level < kRangesEnforceQuotaLevel || !is_bucket_directory(inodes_, directory))
                return {pb::STATUS_EDQUOT, kExceeded};
        }
        if (directory == kRootInode || inodes_.at(directory).is_apart()) break;
        directory = inodes_.at(directory).parent;
    }
    return {};
}

Outcome Namespace::check_size(uint64_t id, uint64_t size, const Occasion& when) const {
    const uint64_t before = inodes_.at(id).size;
    if (size <= before || !usage_.has_bounds()) return {};
    const uint64_t home = home_of(id);
    if (when.level >= kReservedNamesLevel && (home == 0 || is_apart(home))) return check_uncounted_size(id, size);
    return home == 0 ? Outcome() : check_room(home, {size - before, 0}, {}, when);
}

Outcome Namespace::check_room_to_link(uint64_t id, uint64_t directory, const Occasion& when) const {
    if (!usage_.has_bounds()) return {};
    if (Outcome names = check_room(directory, {0, 1}, {}, when); !names.ok()) return names;
    const uint64_t home = home_of(id);
    if (directory >= home) return {};
    return check_room(directory, {size_of(inodes_.at(id)), 0}, {}, when, shared_directory(directory, home));
}

// For a name that goes from one directory to another, in the place of `replaced` (0: of nothing).
Outcome Namespace::check_room_for(uint64_t id, uint64_t from, uint64_t to, uint64_t replaced,
                                  const Occasion& when) const {
    const Inode& inode = inodes_.at(id);
    const TreeAmount less = replaced == 0 ? TreeAmount() : amount_at(replaced, to);
    if (inode.is_directory()) return check_room(to, amount_at(id, from), less, when, shared_directory(from, to));
    const Outcome names = check_room(to, {0, 1}, {0, less.names}, when, shared_directory(from, to));
    if (!names.ok()) return names;
    const uint64_t before = home_of(id);
    const uint64_t after = home_after_move(id, from, to);
    const TreeAmount bytes_less{after == to ? less.bytes : 0, 0};
    return check_room(after, {size_of(inode), 0}, bytes_less, when, shared_directory(before, after));
}

Outcome Namespace::check_room_to_move(const Located& from, const Located& to, bool exchange,
                                      const Occasion& when) const {
    if (!usage_.has_bounds()) return {};
    if (Outcome room = check_room_for(from.inode, from.parent, to.parent, to.inode, when); !room.ok()) return room;
    return exchange ? check_room_for(to.inode, to.parent, from.parent, from.inode, when) : Outcome();
}

// --- Looking ---------------------------------------------------------------------------------------------------------

Outcome Namespace::fill_quotas(const pb::At& at, pb::QueryResult* result) const {
    uint64_t directory = 0;
    if (Outcome outcome = locate_existing(at, &directory); !outcome.ok()) return outcome;
    if (!inodes_.at(directory).is_directory()) {
        const uint64_t home = home_of(directory);
        directory = home == 0 ? kRootInode : home;  // Without a name it is nowhere.
    }
    while (true) {
        const TreeAmount bounds = usage_.bounds_of(directory);
        if (result->quotas().empty() || bounds.bytes != 0 || bounds.names != 0) {
            pb::Quota& quota = *result->add_quotas();
            const TreeAmount used = usage_.below(directory);
            quota.set_inode(directory);
            quota.set_bytes(static_cast<uint64_t>(std::min<unsigned __int128>(used.bytes, UINT64_MAX)));
            quota.set_inodes(used.names);
            quota.set_bytes_max(static_cast<uint64_t>(bounds.bytes));
            quota.set_inodes_max(bounds.names);
        }
        if (directory == kRootInode) return {};
        directory = inodes_.at(directory).parent;
    }
}

void Namespace::check_usage() const {
    std::map<uint64_t, TreeAmount> below;
    std::map<uint64_t, TreeAmount> trashed;
    std::map<uint64_t, uint64_t> homes;
    for (auto at = inodes_.entries().begin(); at.valid(); at.next()) {
        const Inode& inode = inodes_.at(at.value());
        uint64_t directory = at.key().directory;
        const bool is_home = homes.emplace(at.value(), directory).second;
        while (true) {
            below[directory].bytes += is_home ? size_of(inode) : 0;
            (inode.is_apart() ? below[directory].snapshotted : below[directory].names) +=
                !inode.is_apart() || inode.is_frozen();
            if (directory == kRootInode || inodes_.at(directory).is_apart()) break;
            directory = inodes_.at(directory).parent;
        }
        if (!is_trash(directory)) continue;
        while (directory != kRootInode && (directory = inodes_.at(directory).parent) != removed_trees_) {
            trashed[directory].bytes += is_home ? size_of(inode) : 0;
            trashed[directory].names += !inode.is_apart();
        }
    }
    for (auto at = inodes_.inodes().begin(); at.valid(); at.next()) {
        const uint64_t id = at.key();
        if (!at.value().is_directory()) {
            const auto home = homes.find(id);
            SANDSTORE_CHECK(home_of(id) == (home == homes.end() ? 0 : home->second), "inode ", id,
                            " is accounted to directory ", home_of(id));
            continue;
        }
        const TreeAmount counted = usage_.below(id);
        const bool same = counted.bytes == below[id].bytes && counted.names == below[id].names &&
                          counted.snapshotted == below[id].snapshotted;
        SANDSTORE_CHECK(same, "below ", id, " names=", counted.names, " walked=", below[id].names);
        const TreeAmount in_trash = usage_.trashed_below(id);
        SANDSTORE_CHECK(in_trash.bytes == trashed[id].bytes && in_trash.names == trashed[id].names, "trash below ", id,
                        " names=", in_trash.names, " walked=", trashed[id].names);
    }
}

}  // namespace sandstore
