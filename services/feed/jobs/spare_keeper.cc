#include "services/feed/jobs/spare_keeper.h"

#include <optional>
#include <utility>

#include "actors/objects/object_keys.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "services/feed/jobs/spare_keys.h"

namespace sandstore::feed {

SpareKeeper::SpareKeeper(const RunningRule& running, SiteComparer& comparer, PendingDeletes& deletes,
                         UnsentData::Intake intake)
    : running_(running),
      comparer_(comparer),
      deletes_(deletes),
      unsent_(running, comparer, std::move(intake)),
      overwritten_(running, deletes) {
    SANDSTORE_CHECK(!running.keeps_versions, "the target of ", running.job.name, " needs no spares");
}

Task<bool> SpareKeeper::is_needed(const Replica& replica, const SourceObject& successor) {
    if (planted("replicas-change-in-any-order") || planted("no-spares")) co_return false;
    const bool may_be_unsent = co_await unsent_.may_include(replica, successor.version.file().inode());
    if (may_be_unsent) co_return true;
    // A rotated log lives on under another name with later writes, so no size or MD5 shows that it has this data.
    const std::optional<pb::Attributes> file = co_await comparer_.find_moved_file(replica, successor);
    if (!file) co_return false;
    co_return file->size() != replica.data.size || file->modify_time_us() != replica.data.file_time_us;
}

Task<> SpareKeeper::make(const Replica& replica, std::string attempt_id, bool is_loss, ReplicaWriter& writer) {
    const size_t key_bytes_max = kObjectKeyBytesMax - running_.rule.target_prefix.size();
    Replica spare = replica;
    spare.key = spare_key_for(replica.key, attempt_id + replica.etag, key_bytes_max);
    const PendingDelete reason{.moved_to = replica.key, .is_loss = is_loss};
    // The first row covers a crash during the copy. The second one makes the delete wait for all changes until now.
    co_await deletes_.add(spare, reason);
    const std::optional<Replica> earlier = co_await running_.target.head(spare.key);
    if (!earlier) co_await writer.copy_to_spare(replica, spare.key);
    co_await deletes_.add(spare, reason);
}

}  // namespace sandstore::feed
