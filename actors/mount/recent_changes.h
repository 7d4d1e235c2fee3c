// Which inodes and names have changed lately. A reply that a change has overtaken must not be cached, because the
// invalidation for that change may have passed already.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <utility>

#include "actors/objects/view_places.h"
#include "runtime/crc32c.h"

namespace sandstore {

using EntryName = std::pair<uint64_t, std::string>;  // A directory's inode and a name in it.

class RecentChanges {
 public:
    // How many changes by this mount and by other clients were known at some time.
    struct Moment {
        uint64_t own = 0;
        uint64_t remote = 0;
    };
    enum class By : uint8_t { kThisMount, kOthers };

    Moment now() const { return now_; }
    void add(uint64_t inode, By by) {
        if (changed_.size() >= kChangesMax) add_everything();
        Moment& moment = changed_[inode];
        if (by == By::kThisMount) {
            moment.own = ++now_.own;
        } else {
            moment.remote = ++now_.remote;
        }
    }
    void add(const EntryName& name, By by) { add(key_of(name), by); }
    void add_everything() {
        changed_.clear();
        everything_ = now_ = {now_.own + 1, now_.remote + 1};
    }

    // Returns false if it may have changed since then. Changes below /.buckets are never reported.
    bool is_unchanged(uint64_t inode, Moment since) const { return (inode & kViewInode) == 0 && holds(inode, since); }
    // An empty name stands for all names in its directory.
    bool is_unchanged(const EntryName& name, Moment since) const {
        return holds(key_of(name), since) && holds(key_of({name.first, ""}), since);
    }

 private:
    static constexpr size_t kChangesMax = 50'000;

    // A collision only makes a reply uncacheable.
    static uint64_t key_of(const EntryName& name) { return (uint64_t{crc32c(name.second) | 1U} << 32) ^ name.first; }
    bool holds(uint64_t key, Moment since) const {
        const auto is_earlier = [since](Moment moment) {
            return moment.own <= since.own && moment.remote <= since.remote;
        };
        const auto found = changed_.find(key);
        return is_earlier(everything_) && (found == changed_.end() || is_earlier(found->second));
    }

    Moment now_;
    Moment everything_;
    std::unordered_map<uint64_t, Moment> changed_;  // Never iterated.
};

}  // namespace sandstore
