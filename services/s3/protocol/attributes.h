// What an object has beside its bytes, as headers and XML say it: metadata, tags, ACL and retention. What reads them
// throws Error.
#pragma once

#include "actors/objects/object_headers.h"
#include "messages/objects.pb.h"
#include "net/http_stream/request_parser.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

using NamedValues = google::protobuf::RepeatedPtrField<pb::NamedValue>;
pb::NamedValue named_value(std::string_view name, std::string_view value);

// Those that are kept as they were sent, beside x-amz-meta-*.
NamedValues metadata_in(const Fields& headers);
void check_header_value(std::string_view value);  // Of one that did not come as a header.
std::string storage_class_in(const Fields& headers);
std::string_view storage_class_of(const pb::ObjectVersion& object);

inline constexpr int kObjectTagsMax = 10;
inline constexpr int kBucketTagsMax = 50;
pb::NamedValue tag_in(const Element& tag);
NamedValues tags_in(const Element& tagging, int most);  // These two by name.
NamedValues tags_in(std::string_view header);
std::string tags_header(const NamedValues& tags);

// A cluster is one account, which owns all buckets and objects. So there are no grants but those of canned ACLs.
inline constexpr std::string_view kOwnerId = "sandstore";
inline constexpr std::string_view kAclNames[] = {"private", "public-read", "public-read-write", "authenticated-read"};
void add_owner(XmlWriter* xml, std::string_view element = "Owner");
pb::CannedAcl acl_in(const Fields& headers);
pb::CannedAcl acl_in(const Element& policy);
std::string acl_document(pb::CannedAcl acl);

pb::Retention::Mode retention_mode_in(const Element& parent);
pb::Retention retention_of(std::string_view mode, std::string_view until, uint64_t wall_us);

}  // namespace sandstore::s3
