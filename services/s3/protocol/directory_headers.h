// Headers that only directory buckets use.
#pragma once

namespace sandstore::s3 {

// Has the value "directory" in responses to HeadBucket and ListObjects.
inline constexpr const char* kBucketTypeHeader = "x-sandstore-bucket-type";

// A client that sends this header with HeadObject or GetObject gets it back with the file's inode number. Unlike the
// ETag, that changes when `s3 mv` has copied a file onto itself through another bucket.
inline constexpr const char* kInodeHeader = "x-sandstore-inode";

// A client that sends this header with HeadBucket, ListObjects, HeadObject or GetObject gets it back as
// INODE-BIRTH_TIME_US of the bucket's directory. The path is not disclosed: the client looks it up with its own file
// permissions.
inline constexpr const char* kDirectoryHeader = "x-sandstore-directory";

// With DeleteObject: the file was moved elsewhere, and returns if a mount is writing to it (pb::RemoveFile.moved).
// Its directory stays until a request with this header and the directory's key has it pruned. The response has the
// header if the cluster supports it.
inline constexpr const char* kMovedHeader = "x-sandstore-moved";

}  // namespace sandstore::s3
