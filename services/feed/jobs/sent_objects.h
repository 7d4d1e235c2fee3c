// Which objects of a rule's source have certainly reached its target. After a switch to the second site, the rule in
// the other direction asks for this, so that `prune` can tell what was deleted there from what never arrived.
//
// The text is COMPLETE_US[,HASH...]: all objects that were last changed before that time, except the keys and the
// directories with these hashes. Those have come by a rename or an undelete, which keep their times, or keep failing.
// An empty text vouches for nothing.
#pragma once

#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// With kPlacesHeader: the response describes the rule from the listed place to the caller's.
inline constexpr const char* kSentHeader = "x-sandstore-sent";

Task<std::string> describe_sent_objects(Site& site, const ReplicationRule& rule, const std::string& name);
uint64_t sent_until_us(std::string_view text, std::string_view key);  // 0: the key may never have been sent.

}  // namespace sandstore::feed
