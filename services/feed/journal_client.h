// Requests to the change journal of a bucket or a directory (docs/design/change-feed.md). Tasks throw cluster::Error.
#pragma once

#include "actors/journal/journal_limits.h"
#include "services/objects/buckets.h"

namespace sandstore::feed {

// One subscription, in all groups of its source.
struct Feed {
    Feed(const s3::Bucket& source, std::string name, uint64_t patience_us, uint64_t bytes_max = journal::kDefaultBytes);

    pb::ChangeJournal subscribe_request() const;

    std::string table;  // Empty: a directory, in the root group.
    pb::Subscription terms;
};

struct FeedSummary {
    bool is_intact = true;       // Every group has the subscription, and none was rewound.
    uint64_t backlog = 0;        // Records that are not acknowledged. A split can count some twice.
    uint64_t open_files = 0;     // From summarize(): files whose writes are not recorded yet,
    uint64_t open_since_us = 0;  // the first of these writes,
    uint64_t clock_us = 0;       // and a time that no earlier write exceeds, both by the cluster's clock.
};

// A bucket without a name or a table, through which the ObjectStore reads a directory.
s3::BucketPointer bucket_for(const pb::BucketDirectory& directory);

Message journal_query(const Feed& feed, uint64_t after, uint32_t limit);
Message journal_mutation(const Feed& feed, pb::ChangeJournal change);
pb::JournalPage page_in(Message reply);  // Throws unless its status is OK.
// Sends either one to the group that has `row`.
Task<pb::JournalPage> ask_journal(cluster::Router& router, const Feed& feed, std::string row, Message request);

// All changes that begin after this has ended are recorded.
Task<FeedSummary> subscribe(cluster::Router& router, Feed feed);
Task<> unsubscribe(cluster::Router& router, Feed feed);  // A missing source is no failure.
Task<FeedSummary> summarize(cluster::Router& router, Feed feed);
// Waits until all records from before the call are acknowledged. Returns whether they already were.
Task<bool> await_acknowledged(cluster::Router& router, Feed feed);
// As summarize(), but through the logs, which makes a group notice its forced recovery. With a `row`, only
// for that row's group.
Task<FeedSummary> verify(cluster::Router& router, Feed feed, std::optional<std::string> row = std::nullopt);

}  // namespace sandstore::feed
