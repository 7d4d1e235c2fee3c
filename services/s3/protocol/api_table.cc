#include "services/s3/protocol/api_table.h"

#include <algorithm>
#include <utility>

#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

// --- Headers

constexpr std::string_view kCommonHeaders =
    // Signatures and framing, also as fields of a form.
    "content-sha256 date decoded-content-length security-token algorithm credential signature expires "
    // Checked for every operation.
    "expected-bucket-owner request-payer sdk-checksum-algorithm sandstore-import sandstore-arrival "
    // SDKs and proxies describe themselves.
    "user-agent api-version te cf-id client-token "
    // Response headers, which s3cmd and others send back when they copy an object's metadata.
    "request-id id-2 version-id expiration tagging-count mp-parts-count bucket-region";

// Clients send the directives with plain uploads too, where there is nothing to copy.
constexpr std::string_view kNewObjectHeaders =
    "acl meta-* tagging storage-class server-side-encryption object-lock-mode object-lock-retain-until-date "
    "object-lock-legal-hold metadata-directive tagging-directive website-redirect-location";
constexpr std::string_view kCustomerKeyHeaders =
    "server-side-encryption-customer-algorithm server-side-encryption-customer-key "
    "server-side-encryption-customer-key-md5";
constexpr std::string_view kBodyHeaders =
    "checksum-crc32 checksum-crc32c checksum-crc64nvme checksum-sha1 checksum-sha256 checksum-sha512 checksum-md5 "
    "checksum-algorithm trailer";
constexpr std::string_view kCopySourceHeaders =
    "copy-source copy-source-if-* copy-source-server-side-encryption-customer-algorithm "
    "copy-source-server-side-encryption-customer-key copy-source-server-side-encryption-customer-key-md5 "
    "source-expected-bucket-owner";
// Some clients send the headers of CreateMultipartUpload with every request of the upload. They must not contradict it
// (check_repeated_headers).
constexpr std::string_view kRepeatedHeaders = kNewObjectHeaders;
// Clients with fixed extra headers send these with deletions, which satisfy them: nothing is stored.
constexpr std::string_view kDeletionHeaders = "acl meta-* tagging storage-class server-side-encryption*";

constexpr std::string_view kDefaultValues =
    "acl=private acl=bucket-owner-full-control storage-class=STANDARD server-side-encryption-bucket-key-enabled=false "
    "object-lock-event-hold=OFF bypass-governance-retention=false checksum-type=FULL_OBJECT checksum-mode=ENABLED "
    "checksum-mode=FULL_OBJECT checksum-mode=COMPOSITE skip-destination-validation=false";

constexpr std::pair<std::string_view, std::string_view> kHeaderValues[] = {
    {"bucket-namespace", "global"},
    {"bucket-object-lock-enabled", "true false"},
    {"bypass-governance-retention", "true false"},
    {"checksum-mode", "ENABLED DISABLED"},
    {"confirm-remove-self-bucket-access", "true false"},  // Root can always change a policy.
    {"object-annotation-directive", "COPY EXCLUDE"},      // Objects have no annotations.
    {"optional-object-attributes", "RestoreStatus"},      // No object is archived, so none has this attribute.
    {"request-payer", "requester"},                       // The requester belongs to the bucket owner's account.
    {"transition-default-minimum-object-size", "all_storage_classes_128K varies_by_storage_class"},
};

// --- Operations

constexpr std::string_view kReadParameters =
    "versionId partNumber response-cache-control response-content-disposition response-content-encoding "
    "response-content-language response-content-type response-expires";

constexpr OperationRules kOperationRules[] = {
    {"GetObject", {kCustomerKeyHeaders, "checksum-mode"}, kReadParameters},
    {"HeadObject", {kCustomerKeyHeaders, "checksum-mode"}, kReadParameters},
    {"PutObject", {kBodyHeaders, kNewObjectHeaders, kCustomerKeyHeaders}},
    {"PostObject", {kBodyHeaders, kNewObjectHeaders, kCustomerKeyHeaders}},
    {"PostObjectHeaders"},  // The row above applies to the form's fields, and this one to the request's own headers.
    {"CopyObject",
     {kCopySourceHeaders, kNewObjectHeaders, kCustomerKeyHeaders, "checksum-algorithm object-annotation-directive"}},
    {"DeleteObject", {kDeletionHeaders, "bypass-governance-retention"}, "versionId"},
    {"DeleteObjects", {kBodyHeaders, kDeletionHeaders, "bypass-governance-retention"}},
    {"GetObjectAttributes", {kCustomerKeyHeaders, "object-attributes max-parts part-number-marker"}, "versionId"},
    {"GetObjectAcl", {}, "versionId"},
    {"PutObjectAcl", {kBodyHeaders, "acl"}, "versionId"},
    {"GetObjectTagging", {}, "versionId"},
    {"PutObjectTagging", {kBodyHeaders}, "versionId"},
    {"DeleteObjectTagging", {}, "versionId"},
    {"GetObjectRetention", {}, "versionId"},
    {"PutObjectRetention", {kBodyHeaders, "bypass-governance-retention"}, "versionId"},
    {"GetObjectLegalHold", {}, "versionId"},
    {"PutObjectLegalHold", {kBodyHeaders}, "versionId"},

    {"CreateMultipartUpload", {kNewObjectHeaders, kCustomerKeyHeaders, "checksum-algorithm checksum-type"}},
    {"UploadPart", {kBodyHeaders, kCustomerKeyHeaders, kRepeatedHeaders, "checksum-type"}, "partNumber"},
    {"UploadPartCopy",
     {kCopySourceHeaders, kCustomerKeyHeaders, kRepeatedHeaders, "copy-source-range checksum-algorithm checksum-type"},
     "partNumber"},
    {"ListParts", {kCustomerKeyHeaders}, "max-parts part-number-marker"},
    {"CompleteMultipartUpload", {kBodyHeaders, kCustomerKeyHeaders, kRepeatedHeaders, "checksum-type mp-object-size"}},
    {"AbortMultipartUpload", {kDeletionHeaders}},

    {"ListObjects",
     {"optional-object-attributes"},
     "list-type prefix delimiter encoding-type max-keys marker continuation-token start-after fetch-owner"},
    {"ListObjectVersions",
     {"optional-object-attributes"},
     "prefix delimiter encoding-type max-keys key-marker version-id-marker"},
    {"ListMultipartUploads", {}, "prefix delimiter encoding-type max-uploads key-marker upload-id-marker"},
    {"ListBuckets", {}, "prefix max-buckets continuation-token bucket-region"},
    {"CreateBucket", {kBodyHeaders, "acl object-ownership bucket-object-lock-enabled bucket-namespace"}},
    {"HeadBucket"},
    {"DeleteBucket", {kDeletionHeaders}},
    {"GetBucketLocation"},
    {"GetBucketAcl"},
    {"PutBucketAcl", {kBodyHeaders, "acl"}},
    {"GetBucketPolicyStatus"},
    {"Preflight"},

    {"GetBucketCors"},
    {"PutBucketCors", {kBodyHeaders}},
    {"DeleteBucketCors"},
    {"GetBucketEncryption"},
    {"PutBucketEncryption", {kBodyHeaders}},
    {"DeleteBucketEncryption"},
    {"GetBucketLifecycle"},
    {"PutBucketLifecycle", {kBodyHeaders, "transition-default-minimum-object-size"}},
    {"DeleteBucketLifecycle"},
    {"GetObjectLockConfiguration"},
    // Like AWS today, Sandstore enables object lock with or without a token.
    {"PutObjectLockConfiguration", {kBodyHeaders, "bucket-object-lock-token"}},
    {"GetBucketOwnershipControls"},
    {"PutBucketOwnershipControls", {kBodyHeaders}},
    {"DeleteBucketOwnershipControls"},
    {"GetBucketPolicy"},
    {"PutBucketPolicy", {kBodyHeaders, "confirm-remove-self-bucket-access"}},
    {"DeleteBucketPolicy"},
    {"GetPublicAccessBlock"},
    {"PutPublicAccessBlock", {kBodyHeaders}},
    {"DeletePublicAccessBlock"},
    {"GetBucketTagging"},
    {"PutBucketTagging", {kBodyHeaders}},
    {"DeleteBucketTagging"},
    {"GetBucketWebsite"},
    {"PutBucketWebsite", {kBodyHeaders}},
    {"DeleteBucketWebsite"},
    {"GetBucketNotification"},
    {"PutBucketNotification", {kBodyHeaders}},
    {"GetBucketVersioning"},
    {"PutBucketVersioning", {kBodyHeaders}},

    // The operation itself refuses customer keys, copy sources and version ids.
    {"Batch", {kBodyHeaders, kNewObjectHeaders, kCustomerKeyHeaders, "copy-source"}, "versionId"},
    {"GetBucketConsistency"},
    {"PutBucketConsistency", {kBodyHeaders}},
    {"DeleteBucketConsistency"},
    {"ListenBucketNotification"},
    {"AdministerFeeds", {kBodyHeaders}},
    {"GetAbsentSetting"},
    {"GetDialect"},
    {"PutDialect", {kBodyHeaders}},
    {"GetBucketDialect"},
    {"ListPublicGrants", {}, "continuation-token"},
    {"GetImportSupport"},
    {"GetBucketImport"},
    {"PutBucketImport", {kBodyHeaders}},
    {"DeleteBucketImport"},
    {"GetBucketQuota"},
    {"PutBucketQuota", {kBodyHeaders}},
};

// --- Request documents

constexpr std::pair<std::string_view, std::string_view> kSchemas[] = {
    {"AccessControlPolicy",
     "Owner(ID DisplayName) AccessControlList(Grant(Grantee(ID DisplayName URI type Type !EmailAddress) Permission))"},
    // A client that resumes an upload sends the parts of ListParts back. Their Size and LastModified ask for nothing.
    {"CompleteMultipartUpload",
     "Part(PartNumber ETag Size LastModified ChecksumCRC32 ChecksumCRC32C ChecksumCRC64NVME ChecksumSHA1 "
     "ChecksumSHA256 ChecksumSHA512 "
     "ChecksumMD5 !ChecksumXXHASH64 !ChecksumXXHASH3 !ChecksumXXHASH128)"},
    {"ConsistencyConfiguration", "Reads Writes"},
    {"CORSConfiguration", "CORSRule(ID AllowedOrigin AllowedMethod AllowedHeader ExposeHeader MaxAgeSeconds)"},
    {"CreateBucketConfiguration", "LocationConstraint Tags(Tag(Key Value)) Directory !Location !Bucket"},
    {"Delete", "Object(Key VersionId ETag !LastModifiedTime !Size) Quiet"},
    {"LegalHold", "Status"},
    {"LifecycleConfiguration",
     "Rule(ID Status Prefix Filter(Prefix Tag(Key Value) ObjectSizeGreaterThan ObjectSizeLessThan "
     "And(Prefix Tag(Key Value) ObjectSizeGreaterThan ObjectSizeLessThan)) "
     "Expiration(Days Date ExpiredObjectDeleteMarker ExpiredObjectAllVersions) "
     "NoncurrentVersionExpiration(NoncurrentDays "
     "NewerNoncurrentVersions) AbortIncompleteMultipartUpload(DaysAfterInitiation) !Transition "
     "!NoncurrentVersionTransition)"},
    {"NotificationConfiguration",
     "QueueConfiguration(Id Queue Event Filter(S3Key(FilterRule(Name Value)))) !TopicConfiguration "
     "!CloudFunctionConfiguration !EventBridgeConfiguration"},
    {"ObjectLockConfiguration", "ObjectLockEnabled Rule(DefaultRetention(Mode Days Years !DefaultEventHold))"},
    {"OwnershipControls", "Rule(ObjectOwnership)"},
    {"PublicAccessBlockConfiguration", "BlockPublicAcls IgnorePublicAcls BlockPublicPolicy RestrictPublicBuckets"},
    {"Retention", "Mode RetainUntilDate !EventHold=OFF !EventHoldDuration"},
    {"ServerSideEncryptionConfiguration",
     "Rule(ApplyServerSideEncryptionByDefault(SSEAlgorithm !KMSMasterKeyID) BucketKeyEnabled "
     "BlockedEncryptionTypes(EncryptionType))"},
    {"Tagging", "TagSet(Tag(Key Value))"},
    {"VersioningConfiguration", "Status !MfaDelete=Disabled !MFADelete=Disabled"},
    {"WebsiteConfiguration", "IndexDocument(Suffix) ErrorDocument(Key) !RedirectAllRequestsTo !RoutingRules"},
};

bool lists_header(std::string_view list, std::string_view name) {
    while (!list.empty()) {
        const std::string_view word = take_until(&list, " ");
        if (word.ends_with('*') ? name.starts_with(word.substr(0, word.size() - 1)) : name == word) return true;
    }
    return false;
}

}  // namespace

const OperationRules& rules_of(std::string_view operation) {
    static constexpr OperationRules kNoRules{""};
    const OperationRules* found = std::ranges::find(kOperationRules, operation, &OperationRules::operation);
    return found == std::end(kOperationRules) ? kNoRules : *found;
}

bool is_common_header(std::string_view name) {
    return lists_header(kCommonHeaders, name);
}

bool honours_header(const OperationRules& rules, std::string_view name) {
    return std::ranges::any_of(rules.headers, [name](std::string_view list) { return lists_header(list, name); });
}

bool is_default_value(std::string_view name, std::string_view value) {
    return value.empty() || is_among(kDefaultValues, str_cat(name, "=", value));
}

std::string_view values_of_header(std::string_view name) {
    for (const auto& [header, values] : kHeaderValues) {
        if (header == name) return values;
    }
    return {};
}

std::string_view schema_of(std::string_view root) {
    const auto* found = std::ranges::find_if(kSchemas, [root](const auto& row) { return row.first == root; });
    return found == std::end(kSchemas) ? std::string_view() : found->second;
}

}  // namespace sandstore::s3
