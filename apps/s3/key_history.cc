#include "apps/s3/key_history.h"

#include <algorithm>

#include "services/s3/protocol/words.h"

namespace sandstore::s3 {

void KeyHistory::add(const ListedVersion& version) {
    if (latest_.id.empty() || (version.is_latest && !latest_.is_latest)) latest_ = version;
    // Of a time in whole seconds, only the end of that second is certain to be past the write.
    const uint64_t written_by_us = version.time_us + (version.has_whole_seconds ? kSecondUs - 1 : 0);
    if (written_by_us > to_us_) {
        if (wanted_ && wanted_->is_marker == version.is_marker) return;  // It is older than its time says.
        oldest_later_us_ = std::min(oldest_later_us_, version.time_us);
        has_later_null_ |= version.id == kNullVersionId;
        has_later_in_same_second_ |= whole_seconds(version.time_us) == whole_seconds(to_us_) &&
                                     (version.has_whole_seconds || to_us_ % kSecondUs == 0);
        return;
    }
    // The listing's order decides, also between equal times. Only where markers may be listed apart from the versions
    // does a later time count for more.
    const bool outranks = wanted_ && !wanted_->is_latest && wanted_->is_marker != version.is_marker &&
                          (version.is_latest || (!version.is_in_order && version.time_us > wanted_->time_us));
    if (!wanted_ || outranks || has_beaten_wanted(version)) wanted_ = version;
    join(version.paired.ancestry().seen(), &replaced_);
}

// Of two concurrent writes to a paired bucket, the one that was current can be listed second. An object from before the
// pairing may have been replaced although no ancestry says so. It counts only if wanted() is known to have lost.
bool KeyHistory::has_beaten_wanted(const ListedVersion& version) const {
    if (!wanted_ || wanted_->is_latest || version.is_marker || !version.paired.has_ancestry()) return false;
    const pb::SiteWrite& write = version.paired.ancestry().write();
    if (covers(replaced_, write) || (!write.etag().empty() && !wanted_->paired.has_lost())) return false;
    return wanted_->is_marker || version.time_us > wanted_->time_us;
}

RewindStep rewind_step_for(const KeyHistory& history, uint64_t expired_until_us) {
    const std::optional<ListedVersion>& wanted = history.wanted();
    if (wanted && !wanted->is_marker)
        return wanted->id == history.latest().id ? RewindStep::kNone : RewindStep::kRestore;
    if (!wanted && history.oldest_later_us() <= expired_until_us) return RewindStep::kMayHaveExpired;
    if (!wanted && history.has_later_null()) return RewindStep::kWasNotVersioned;
    return history.latest().is_marker ? RewindStep::kNone : RewindStep::kDelete;
}

}  // namespace sandstore::s3
