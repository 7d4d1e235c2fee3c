// The subscriptions of one group (docs/design/change-feed.md). Each has a bounded queue of its own, so a reader that
// has stopped affects neither writers nor other readers. Everything here follows from the log.
#pragma once

#include <optional>

#include "actors/journal/journal_entries.h"
#include "actors/journal/journal_limits.h"
#include "actors/state/outcome.h"
#include "messages/journal.pb.h"

namespace sandstore::journal {

inline constexpr std::string_view kSubscriptionKeys = "s";
std::string keys_of_directory(uint64_t inode);  // For keys_after(), which then gives the names of its subscriptions.

std::optional<pb::Subscription> find_subscription(const JournalStore& store, std::string_view name);
void save_subscription(JournalStore* store, const pb::Subscription& subscription);

struct Guard {
    uint64_t directory = 0;
    std::string rule;
};
std::vector<Guard> guards_of(const JournalStore& store, uint64_t directory);  // 0: of all directories.

// Appends the record if the subscription exists and wants it. It never fails: a full queue drops its oldest records.
void append(JournalStore* store, std::string_view name, const pb::JournalRecord& record, uint64_t clock_us);
// Sets the record's size, ETag and headers.
void describe(const pb::ObjectVersion& object, std::string etag, pb::JournalRecord* record);
pb::JournalRecord::Kind kind_of(const pb::ChangeObject::Amend& amendment);

// EINVAL for a bad name, EMLINK at kSubscriptionsMax. A missing subscription is absent from `page`.
Outcome change(JournalStore* store, const pb::ChangeJournal& request, uint64_t clock_us, pb::JournalPage* page);
// The group's data has changed in a way that has no records.
void mark_rewound(JournalStore* store);
void begin_life(JournalStore* store, uint64_t life);  // Before each command.

void read(const JournalStore& store, const pb::ReadJournal& query, pb::JournalPage* page);
bool has_news(const JournalStore& store, const pb::ReadJournal& query);

}  // namespace sandstore::journal
