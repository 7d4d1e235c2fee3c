#include "services/s3/operations.h"

#include "services/http/known_operations.h"
#include "services/s3/import_operations.h"
#include "services/s3/protocol/dialect_names.h"
#include "services/s3/protocol/imports.h"

namespace sandstore::s3 {
namespace {

using enum Operation::Target;
using enum Operation::Check;

constexpr Operation kPreflight{"Preflight", "OPTIONS", kBucket, "", "", preflight, kItself};
constexpr Operation kAbsent{"GetAbsentSetting", "GET", kBucket, "logging", "s3:GetBucketPolicy", get_absent_setting};

// COPY: a PUT with x-amz-copy-source.
constexpr Operation kOperations[] = {
    {"GetObject", "GET", kObject, "", "s3:GetObject", get_object, kOnVersion},
    {"HeadObject", "HEAD", kObject, "", "s3:GetObject", get_object, kOnVersion},
    {"PutObject", "PUT", kObject, "", "s3:PutObject", put_object},
    {"CopyObject", "COPY", kObject, "", "s3:PutObject", copy_object},
    {"DeleteObject", "DELETE", kObject, "", "s3:DeleteObject", delete_object, kItself},
    {"DeleteObjects", "POST", kBucket, "delete", "s3:DeleteObject", delete_objects, kItself},
    {"PostObject", "POST", kBucket, "", "s3:PutObject", post_object, kItself},
    {"GetObjectAttributes", "GET", kObject, "attributes", "s3:GetObject", get_attributes, kOnVersion},
    {"GetObjectAcl", "GET", kObject, "acl", "s3:GetObjectAcl", get_acl, kOnVersion},
    {"PutObjectAcl", "PUT", kObject, "acl", "s3:PutObjectAcl", put_acl, kItself},
    {"GetObjectTagging", "GET", kObject, "tagging", "s3:GetObjectTagging", get_tagging, kOnVersion},
    {"PutObjectTagging", "PUT", kObject, "tagging", "s3:PutObjectTagging", change_tagging, kItself},
    {"GetObjectRetention", "GET", kObject, "retention", "s3:GetObjectRetention", get_retention, kOnVersion},
    {"PutObjectRetention", "PUT", kObject, "retention", "s3:PutObjectRetention", put_retention, kItself},
    {"GetObjectLegalHold", "GET", kObject, "legal-hold", "s3:GetObjectLegalHold", get_legal_hold, kOnVersion},
    {"PutObjectLegalHold", "PUT", kObject, "legal-hold", "s3:PutObjectLegalHold", put_legal_hold, kItself},
    {"DeleteObjectTagging", "DELETE", kObject, "tagging", "s3:DeleteObjectTagging", change_tagging, kItself},

    {"CreateMultipartUpload", "POST", kObject, "uploads", "s3:PutObject", create_upload},
    {"UploadPart", "PUT", kObject, "uploadId", "s3:PutObject", upload_part, kItself},
    {"UploadPartCopy", "COPY", kObject, "uploadId", "s3:PutObject", upload_part, kItself},
    {"ListParts", "GET", kObject, "uploadId", "s3:ListMultipartUploadParts", list_parts},
    {"CompleteMultipartUpload", "POST", kObject, "uploadId", "s3:PutObject", complete_upload, kItself},
    {"AbortMultipartUpload", "DELETE", kObject, "uploadId", "s3:AbortMultipartUpload", abort_upload},

    {"ListObjects", "GET", kBucket, "", "s3:ListBucket", list_objects},
    {"ListObjectVersions", "GET", kBucket, "versions", "s3:ListBucketVersions", list_versions},
    {"ListMultipartUploads", "GET", kBucket, "uploads", "s3:ListBucketMultipartUploads", list_uploads},
    {"ListBuckets", "GET", kService, "", "s3:ListAllMyBuckets", list_buckets},
    {"CreateBucket", "PUT", kBucket, "", "s3:CreateBucket", create_bucket},
    {"HeadBucket", "HEAD", kBucket, "", "s3:ListBucket", head_bucket},
    {"DeleteBucket", "DELETE", kBucket, "", "s3:DeleteBucket", delete_bucket},
    {"GetBucketLocation", "GET", kBucket, "location", "s3:GetBucketLocation", get_location},
    {"GetBucketAcl", "GET", kBucket, "acl", "s3:GetBucketAcl", get_acl},
    {"PutBucketAcl", "PUT", kBucket, "acl", "s3:PutBucketAcl", put_acl, kItself},
    {"GetBucketPolicyStatus", "GET", kBucket, "policyStatus", "s3:GetBucketPolicyStatus", get_policy_status},

    {"GetBucketCors", "GET", kBucket, "cors", "s3:GetBucketCORS", get_bucket_setting},
    {"PutBucketCors", "PUT", kBucket, "cors", "s3:PutBucketCORS", put_bucket_setting},
    {"DeleteBucketCors", "DELETE", kBucket, "cors", "s3:PutBucketCORS", delete_bucket_setting},
    {"GetBucketEncryption", "GET", kBucket, "encryption", "s3:GetEncryptionConfiguration", get_bucket_setting},
    {"PutBucketEncryption", "PUT", kBucket, "encryption", "s3:PutEncryptionConfiguration", put_bucket_setting},
    {"DeleteBucketEncryption", "DELETE", kBucket, "encryption", "s3:PutEncryptionConfiguration", delete_bucket_setting},
    {"GetBucketLifecycle", "GET", kBucket, "lifecycle", "s3:GetLifecycleConfiguration", get_bucket_setting},
    {"PutBucketLifecycle", "PUT", kBucket, "lifecycle", "s3:PutLifecycleConfiguration", put_bucket_setting},
    {"DeleteBucketLifecycle", "DELETE", kBucket, "lifecycle", "s3:PutLifecycleConfiguration", delete_bucket_setting},
    {"GetObjectLockConfiguration", "GET", kBucket, "object-lock", "s3:GetBucketObjectLockConfiguration",
     get_bucket_setting},
    {"PutObjectLockConfiguration", "PUT", kBucket, "object-lock", "s3:PutBucketObjectLockConfiguration",
     put_bucket_setting},
    {"GetBucketOwnershipControls", "GET", kBucket, "ownershipControls", "s3:GetBucketOwnershipControls",
     get_bucket_setting},
    {"PutBucketOwnershipControls", "PUT", kBucket, "ownershipControls", "s3:PutBucketOwnershipControls",
     put_bucket_setting},
    {"DeleteBucketOwnershipControls", "DELETE", kBucket, "ownershipControls", "s3:PutBucketOwnershipControls",
     delete_bucket_setting},
    {"GetBucketPolicy", "GET", kBucket, "policy", "s3:GetBucketPolicy", get_bucket_setting},
    {"PutBucketPolicy", "PUT", kBucket, "policy", "s3:PutBucketPolicy", put_bucket_setting},
    {"DeleteBucketPolicy", "DELETE", kBucket, "policy", "s3:DeleteBucketPolicy", delete_bucket_setting},
    {"GetPublicAccessBlock", "GET", kBucket, "publicAccessBlock", "s3:GetBucketPublicAccessBlock", get_bucket_setting},
    {"PutPublicAccessBlock", "PUT", kBucket, "publicAccessBlock", "s3:PutBucketPublicAccessBlock", put_bucket_setting},
    {"DeletePublicAccessBlock", "DELETE", kBucket, "publicAccessBlock", "s3:PutBucketPublicAccessBlock",
     delete_bucket_setting},
    {"GetBucketTagging", "GET", kBucket, "tagging", "s3:GetBucketTagging", get_bucket_setting},
    {"PutBucketTagging", "PUT", kBucket, "tagging", "s3:PutBucketTagging", put_bucket_setting},
    {"DeleteBucketTagging", "DELETE", kBucket, "tagging", "s3:PutBucketTagging", delete_bucket_setting},
    {"GetBucketVersioning", "GET", kBucket, "versioning", "s3:GetBucketVersioning", get_bucket_setting},
    {"PutBucketVersioning", "PUT", kBucket, "versioning", "s3:PutBucketVersioning", put_bucket_setting},
    {"GetBucketWebsite", "GET", kBucket, "website", "s3:GetBucketWebsite", get_bucket_setting},
    {"PutBucketWebsite", "PUT", kBucket, "website", "s3:PutBucketWebsite", put_bucket_setting},
    {"DeleteBucketWebsite", "DELETE", kBucket, "website", "s3:DeleteBucketWebsite", delete_bucket_setting},
    {"GetBucketNotification", "GET", kBucket, "notification", "s3:GetBucketNotification", get_bucket_notification},
    {"PutBucketNotification", "PUT", kBucket, "notification", "s3:PutBucketNotification", put_bucket_notification},

    // Sandstore's own.
    {"ListenBucketNotification", "GET", kBucket, "events", "s3:ListenBucketNotification", listen_for_events},
    {"AdministerFeeds", "PUT", kService, "feeds", "cluster:Internal", administer_feeds},
    {"GetDialect", "GET", kService, "sandstore-dialect", "s3:ListAllMyBuckets", get_dialect},
    {"PutDialect", "PUT", kService, "sandstore-dialect", "cluster:Internal", put_dialect},
    {"GetBucketDialect", "GET", kBucket, "sandstore-dialect", "s3:ListBucket", get_dialect},
    {"ListPublicGrants", "GET", kBucket, "sandstore-public", "s3:GetBucketPolicy", list_public_grants},
    {"GetImportSupport", "GET", kService, "sandstore-import", "cluster:Internal", get_import_support, kItself},
    {"GetBucketImport", "GET", kBucket, "sandstore-import", "cluster:Internal", get_import, kItself},
    {"PutBucketImport", "PUT", kBucket, "sandstore-import", "cluster:Internal", advance_import, kItself},
    {"DeleteBucketImport", "DELETE", kBucket, "sandstore-import", "cluster:Internal", delete_import, kItself},
    {"Batch", "POST", kBucket, "batch", "s3:PutObject", batch, kItself},
    {"GetBucketQuota", "GET", kBucket, "quota", "s3:ListBucket", get_bucket_quota, kItself},
    {"PutBucketQuota", "PUT", kBucket, "quota", "cluster:SetQuota", put_bucket_quota, kItself},
    {"GetBucketConsistency", "GET", kBucket, "consistency", "s3:GetBucketConsistency", get_bucket_setting},
    {"PutBucketConsistency", "PUT", kBucket, "consistency", "s3:PutBucketConsistency", put_bucket_setting},
    {"DeleteBucketConsistency", "DELETE", kBucket, "consistency", "s3:PutBucketConsistency", delete_bucket_setting},
};

}  // namespace

void announce_operations() {
    for (const Operation& operation : kOperations) known_operations().emplace(operation.name);
    known_operations().emplace(kAbsent.name);
    known_operations().emplace(kPreflight.name);
    known_operations().insert({"AssumeRole", "AssumeRoleWithWebIdentity", "GetCallerIdentity"});
}

const Operation& operation_of(const Request& request) {
    const Operation::Target target = request.bucket.empty() ? kService : request.key.empty() ? kBucket : kObject;
    if (request.method == kPreflight.method && target != kService) return kPreflight;
    std::string_view subresource = request.subresource();
    if (target != kObject && request.method == "GET" && request.query.contains("events")) {
        if (target == kService) fail(kNotImplemented, "Watching all buckets is not supported. Name one bucket.");
        subresource = "events";
    }
    if (target != kObject && request.method == "GET") {
        if (target == kBucket && is_among("accelerate logging replication requestPayment", subresource)) return kAbsent;
        for (const char* name : {kDialectParameter, kPublicParameter, kImportParameter}) {
            if (request.query.contains(name)) subresource = name;
        }
    }
    std::string_view method = request.method;
    if (method == "COPY") method = "";
    if (method == "PUT" && request.headers.contains("x-amz-copy-source")) method = "COPY";
    bool is_known = false;
    for (const Operation& operation : kOperations) {
        if (operation.subresource != subresource) continue;
        if (operation.target == target && operation.method == method) return operation;
        is_known = true;
    }
    if (target == kObject && subresource == "encryption") is_known = false;  // UpdateObjectEncryption
    if (!is_known) fail(kNotImplemented, str_cat("?", url_encode(subresource), " is not implemented."));
    fail(kMethodNotAllowed, "The specified method is not allowed against this resource.");
}

}  // namespace sandstore::s3
