#include "apps/minio/anonymous_policy.h"

#include <stdexcept>

#include "runtime/text.h"

namespace sandstore {

std::string anonymous_policy(std::string_view permission, std::string_view bucket) {
    if (permission == "private" || permission == "none") return "";
    const bool reads = permission == "download" || permission == "public";
    const bool writes = permission == "upload" || permission == "public";
    if (!reads && !writes)
        throw std::invalid_argument(str_cat("expected download, upload, public or private, not ", permission));
    constexpr std::string_view kReads = R"(,"s3:ListBucket","s3:GetObject")";
    constexpr std::string_view kWrites = R"(,"s3:PutObject","s3:DeleteObject","s3:AbortMultipartUpload",)"
                                         R"("s3:ListBucketMultipartUploads","s3:ListMultipartUploadParts")";
    return str_cat(R"({"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},)",
                   R"("Action":["s3:GetBucketLocation")", reads ? kReads : "", writes ? kWrites : "",
                   R"(],"Resource":["arn:aws:s3:::)", bucket, R"(","arn:aws:s3:::)", bucket, R"(/*"]}]})");
}

}  // namespace sandstore
