// What ListObjectVersions adds for a client that sends kChangeTimeHeader. `sandstore s3 rewind` needs all of it.
#pragma once

namespace sandstore::s3 {

// In each version and delete marker: its time in microseconds, because LastModified has whole seconds.
inline constexpr const char* kChangeTimeElement = "ChangeTimeUs";
// In each version and delete marker of a bucket that is or was paired: a pb::PairedVersion in base64url, with its
// ancestry and `has_lost`. There the listing's order does not show which of two concurrent writes was current.
inline constexpr const char* kPairedElement = "Paired";
// In the result: the length of a day in lifecycle rules (--s3-day), in microseconds.
inline constexpr const char* kLifecycleDayElement = "LifecycleDayUs";

}  // namespace sandstore::s3
