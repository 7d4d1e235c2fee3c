#include "actors/state/change_log.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "actors/state/change_feed.h"
#include "runtime/check.h"

namespace sandstore {

void add_change(const StateChange& change, google::protobuf::RepeatedPtrField<pb::Changes::Change>* list) {
    if (change.kind == StateChange::Kind::kPermissions) list->rbegin()->set_permissions(true);
    if (change.kind == StateChange::Kind::kContent) {
        pb::Changes::Change& last = *list->rbegin();
        SANDSTORE_CHECK(last.inode() == change.inode && last.name().empty(), "the content of inode ", change.inode,
                        " has changed without the inode");
        last.set_kept_bytes(std::min(last.kept_bytes(), change.kept_bytes));
    }
    if (change.kind != StateChange::Kind::kPlain) return;
    pb::Changes::Change& added = *list->Add();
    added.set_inode(change.inode);
    change.name.empty() ? added.set_kept_bytes(kAllBytesKept) : added.set_name(change.name);
}

void ChangeLog::note(bool wanted, uint64_t applied_index) {
    if (std::exchange(noting_, wanted) != wanted) jump(applied_index);
}

void ChangeLog::jump(uint64_t applied_index) {
    entries_.clear();
    size_ = 0;
    complete_after_ = applied_index;
}

void ChangeLog::add(uint64_t index, uint64_t session, std::vector<StateChange> changes) {
    if (changes.empty()) return;
    size_ += changes.size();
    entries_.push_back({index, session, std::move(changes)});
    while (size_ > kChangesKept) {
        complete_after_ = entries_.front().index;
        size_ -= entries_.front().changes.size();
        entries_.pop_front();
    }
}

void ChangeLog::fill(uint64_t after_index, uint64_t session, pb::Changes* answer) const {
    if (after_index < (noting_ ? complete_after_ : answer->index())) {
        answer->set_lost(true);
        return;
    }
    const auto places = std::views::iota(size_t{0}, entries_.size());
    const auto index_at = [this](size_t place) { return entries_[place].index; };
    std::set<StateChange> changes;
    for (auto at = std::ranges::upper_bound(places, after_index, {}, index_at); at != places.end(); ++at) {
        const Entry& entry = entries_[*at];
        if (session == kCodingFeedSession) {
            for (const StateChange& change : entry.changes) {
                if (change.name.empty())
                    changes.insert({change.inode, change.kind == StateChange::Kind::kMoved ? "." : ""});
            }
        } else if (entry.session != session) {
            changes.insert(entry.changes.begin(), entry.changes.end());
        }
    }
    for (const StateChange& change : changes) add_change(change, answer->mutable_changes());
}

}  // namespace sandstore
