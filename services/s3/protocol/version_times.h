// What ListObjectVersions adds for a client that sends kChangeTimeHeader. `sandstore s3 rewind` needs both.
#pragma once

namespace sandstore::s3 {

// In each version and delete marker: its time in microseconds, because LastModified has whole seconds.
inline constexpr const char* kChangeTimeElement = "ChangeTimeUs";
// In the result: the length of a day in lifecycle rules (--s3-day), in microseconds.
inline constexpr const char* kLifecycleDayElement = "LifecycleDayUs";

}  // namespace sandstore::s3
