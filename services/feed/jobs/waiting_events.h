// Events wait in a bucket's journal, and a webhook's job selects them by the rules that the bucket has when it reads
// them. So before a rule or a bucket goes, its waiting events must have left the journal, or be reported as a gap.
#pragma once

#include "services/feed/jobs/notifications.h"

namespace sandstore::feed {

// gap/NAME/BUCKET: a gap that the job of the webhook NAME has yet to count. The values are empty objects.
std::string gap_rows_of(const std::string& target);

Task<> store_gap(Site& site, std::string target, std::string bucket);

// Waits for the events of the changes so far that `before` selects and `after` does not. Returns false if some were
// neither delivered nor set aside within 10 s, and has then stored a gap. Throws cluster::Error if it cannot.
Task<bool> flush_events(Site& site, s3::BucketPointer bucket, NotificationRules before, NotificationRules after);

}  // namespace sandstore::feed
