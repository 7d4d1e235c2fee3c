// Where the objects of a bucket stand in its table. All rows of one key are next to each other, and no split parts
// them, so that one entry of one log changes any of them together:
//
//   KEY                        the current version, or a delete marker     pb::ObjectVersion
//   KEY 0 'b' BLOB             a blob that is part of nothing              pb::LooseBlob
//   KEY 0 'h'                  the causal history, in a paired bucket      pb::KeyHistory
//   KEY 0 'i' SEQUENCE ...     the index of a version with many parts      pb::ObjectVersion
//   KEY 0 'n' [NUMBER]         finds a noncurrent null or imported version pb::ObjectVersion, its sequence alone
//   KEY 0 'p' UPLOAD NUMBER    a part                                      pb::ObjectPart
//   KEY 0 'r' BLOB             a blob that awaits its registration         pb::StoredBlob
//   KEY 0 'u' UPLOAD           an upload                                   pb::ObjectVersion
//   KEY 0 'v' ~SEQUENCE        a noncurrent version, the newest first      pb::ObjectVersion
//
// KEY has the bytes 0 and 1 written as 1 1 and 1 2, which keeps the order. Numbers are 8 bytes, the highest first.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/objects.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kObjectsLevel = feature::kObjects;
inline constexpr uint32_t kBucketQuotaLevel =
    feature::kBucketQuota;  // Also version ids named in advance, and puts with several blobs.
// Every gateway enforces a bucket's quota this long after it was set (services/objects/bucket_quota.h).
inline constexpr uint64_t kQuotaKnownEverywhereUs = 220'000;
inline constexpr uint64_t kBucketCacheMaxUs = 3'000'000;  // Of Bucket.cache_us, which adds to that time.
inline constexpr size_t kObjectKeyBytesMax = 1024;
// Content up to this size is inline whatever --s3-inline-memory says, because a blob takes more memory.
inline constexpr uint64_t kAlwaysInlineBytes = 256;
inline constexpr size_t kBlobIdBytes = 16;
inline constexpr uint32_t kPartsMax = 10'000;
inline constexpr int kBatchKeysMax = 100;
inline constexpr uint64_t kCurrentVersion = 0;
inline constexpr uint64_t kNullVersion = 1;

inline constexpr std::string_view kObjectTables = "s3.";    // How their names begin.
inline constexpr const char* kBucketsTable = "s3.buckets";  // Its rows are the buckets. It is never split.
constexpr bool is_object_table(std::string_view name) {
    return name.starts_with(kObjectTables);
}
// Whether it holds the objects of one bucket: "s3.NAME.ID", where ID is 16 hexadecimal digits.
constexpr bool is_bucket_table(std::string_view name) {
    constexpr size_t kIdDigits = 16;
    const size_t dot = name.rfind('.');
    return is_object_table(name) && dot > kObjectTables.size() && name.size() - dot - 1 == kIdDigits;
}

std::string bucket_table(std::string_view name, std::string_view id);
// Blobs are files of the first group.
inline constexpr std::string_view kBlobsDirectory = "/.objects";
std::string blob_directory(std::string_view table);
std::string blob_path(std::string_view table, std::string_view blob);

enum class RowKind : char {
    kCurrent = 0,
    kLoose = 'b',
    kHistory = 'h',
    kIndex = 'i',
    kNull = 'n',
    kPart = 'p',
    kUnregistered = 'r',
    kUpload = 'u',
    kVersion = 'v'
};

std::string row_of(std::string_view key);  // Of the current version: the "home" of the others.
std::string row_of(std::string_view home, RowKind kind, std::string_view rest = "");
std::string row_of(std::string_view home, RowKind kind, uint64_t number);
std::string part_row(std::string_view home, uint64_t upload, uint64_t number);

constexpr std::string_view home_of(std::string_view row) {
    return row.substr(0, row.find('\0'));
}
RowKind kind_of(std::string_view row);
std::string object_key_of(std::string_view row);

std::string behind_home(std::string_view home);  // The first row of any later key.
// The first row of any later key that does not begin so. Empty: there can be none.
std::string behind_prefix(std::string_view prefix);
// The key up to and with the first delimiter behind the prefix. Empty: it has none, or does not begin so.
std::string_view common_prefix(std::string_view key, std::string_view prefix, std::string_view delimiter);

uint64_t version_of(const pb::ObjectVersion& object);  // As a request would name it.
std::string etag_of(const pb::ObjectVersion& object);  // As clients see it, without quotes.

}  // namespace sandstore
