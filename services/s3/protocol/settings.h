// The documents that configure a bucket, one for each sub-resource. They are checked, kept as they came and given back
// so; what requests need of them stands beside them in pb::Bucket.
#pragma once

#include <span>
#include <string>

#include "messages/buckets.pb.h"
#include "services/policy/policy.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {

struct Setting {
    std::string_view subresource;
    std::string_view root;     // Of its XML. Empty: it is JSON, and the text of the element that `read` gets.
    std::string_view missing;  // The error's code while there is none. Empty: then it is an empty document.
    void (*read)(const Element& document, pb::Bucket* bucket);  // Throws Error. Without a name: it was deleted.
};

std::span<const Setting> settings();
const Setting& setting_called(std::string_view subresource);  // There is one; checked.
void put_setting(std::string_view subresource, const std::string& document, pb::Bucket* bucket);
void delete_setting(std::string_view subresource, pb::Bucket* bucket);

pb::Consistency consistency_called(std::string_view word);    // InvalidArgument.
void check_acl(pb::CannedAcl acl, const pb::Bucket& bucket);  // Whether it or one of its objects may get it.
// Returns true if the encryption configuration `document`, which may be empty, blocks SSE-C uploads.
bool blocks_customer_keys(std::string_view document);
bool is_public(const Policy& policy);  // It allows strangers something, on whatever condition.

// The headers that let a page of this origin see the answer. Empty: no rule does.
std::string cors_headers(const pb::Bucket& bucket, std::string_view origin, std::string_view method,
                         std::string_view headers);

}  // namespace sandstore::s3
