// The facts that an attached index keeps about a document beyond its mapped fields. An index's mapping never changes,
// so they are further values of `sync.stamp`, as the readers' marks are (pending_documents.h). They start with "|", so
// that they sort after the stamp, and so that release 0.6 neither reads them nor copies them to another document.
// One more is the mark of a file's ACL (sources/protection.h).
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"
#include "services/search/indexer/unread_reasons.h"

namespace sandstore::search {

using DocumentFacts = std::vector<std::string>;

// The document lists the reasons why it was not fully read, each as this followed by a colon and the reason.
inline constexpr const char* kReasonsFact = "|why";
// A limit has left something unread. The document, or the mailbox's, then also has limit_fact().
inline constexpr const char* kLimitedFact = "|limited";

inline constexpr const char* kMessageFact = "|message";  // It is a message of a mailbox,
inline constexpr const char* kMailboxFact = "|mailbox";  // or stands for a file whose messages have documents,
inline constexpr const char* kWholeMailboxFact = "|whole-mailbox";  // or has them all, below feature level 16.
inline constexpr const char* kMailboxScansFact = "|mailbox-scans";  // Some of its messages await OCR.
// Of a mailbox, followed by a stamp: when the file had that, it held every message that has a document.
inline constexpr std::string_view kVerifiedFactStart = "|verified:";
inline constexpr std::string_view kCheckpointFactStart = "|checkpoint:";  // See mailbox_indexer.h.

std::string reason_fact(std::string_view reason);
std::string limit_fact();  // Names this node's memory limit.

DocumentFacts facts_in(const Json& stamp_values);
bool has_fact(std::span<const std::string> facts, std::string_view fact);
// What follows `start` in the first fact that has it. Empty if none does.
std::string fact_value(std::span<const std::string> facts, std::string_view start);
UnreadReasons listed_reasons(std::span<const std::string> facts);
bool has_earlier_limit(std::span<const std::string> facts);  // Whether another limit than the present one has applied.
Json fact_query(std::string_view fact);

}  // namespace sandstore::search
