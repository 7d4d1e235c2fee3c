// A client that sends this header with HeadObject or GetObject gets it back with the time of the object's last change,
// in microseconds. Replication needs it, because Last-Modified has whole seconds, and a file can have any. In a
// listing of a directory bucket, it makes LastModified that time. In a listing of versions, it gives LastModified its
// milliseconds.
#pragma once

namespace sandstore::s3 {

inline constexpr const char* kChangeTimeHeader = "x-sandstore-change-time-us";

}  // namespace sandstore::s3
