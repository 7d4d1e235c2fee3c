// Bucket events in MinIO's format, and the rules that select them.
#pragma once

#include <json/value.h>

#include <span>

#include "messages/buckets.pb.h"
#include "messages/journal.pb.h"
#include "services/policy/text_pattern.h"

namespace sandstore::feed {

// Throws InvalidArgument for an unknown name. Some known events, such as reads, are never sent.
void check_event_name(std::string_view name);

// As in MinIO, a `*` in the prefix or the suffix stands for any text, and a `?` for one character.
class EventFilter {
 public:
    EventFilter(std::vector<std::string> events, std::string_view prefix, std::string_view suffix);

    bool selects(const pb::JournalRecord& record, size_t* steps) const;  // `*steps` grows with the work.
    bool operator==(const EventFilter& other) const { return events_ == other.events_ && texts_ == other.texts_; }

 private:
    std::vector<std::string> events_;
    std::pair<std::string, std::string> texts_;  // Of the next two.
    TextPattern prefix_;
    TextPattern suffix_;
};

// Applies filters on the event loop, where many long patterns must not make a long turn.
class EventMatcher {
 public:
    bool selects(std::span<const EventFilter> any_of, const pb::JournalRecord& record);
    bool ends_turn();  // True: the caller must yield now.

 private:
    size_t steps_ = 0;
};

// One element of `Records`.
Json::Value event_json(const pb::JournalRecord& record, const pb::Bucket& bucket, const std::string& region);

}  // namespace sandstore::feed
