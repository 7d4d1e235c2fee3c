#include "apps/minio/anonymous_policy.h"

#include <stdexcept>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// Each of `actions` starts with a comma, and so does the result.
std::string anonymous_statement(std::string_view actions, std::string_view resources, std::string_view more = "") {
    return str_cat(R"(,{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":[)", actions.substr(1), R"(],"Resource":[)",
                   resources, "]", more, "}");
}

std::string anonymous_statements(std::string_view permission, std::string_view bucket, const std::string& prefix) {
    if (permission == "private" || permission == "none") return "";
    const bool reads = permission == "download" || permission == "public";
    const bool writes = permission == "upload" || permission == "public";
    if (!reads && !writes)
        throw std::invalid_argument(str_cat("expected download, upload, public or private, not ", permission));
    const std::string location = R"(,"s3:GetBucketLocation")";
    const std::string list = reads ? R"(,"s3:ListBucket")" : "";
    const std::string uploads = writes ? R"(,"s3:ListBucketMultipartUploads")" : "";
    const std::string parts = writes ? R"(,"s3:ListMultipartUploadParts")" : "";
    const std::string objects = str_cat(reads ? R"(,"s3:GetObject")" : "",
                                        writes ? R"(,"s3:PutObject","s3:DeleteObject","s3:AbortMultipartUpload")" : "");
    const std::string itself = json_line(str_cat("arn:aws:s3:::", bucket));
    const std::string keys = json_line(str_cat("arn:aws:s3:::", bucket, "/", prefix, "*"));
    if (prefix.empty()) return anonymous_statement(location + list + objects + uploads + parts, itself + "," + keys);
    const std::string condition = str_cat(R"(,"Condition":{"StringEquals":{"s3:prefix":[)", json_line(prefix), "]}}");
    return anonymous_statement(location + uploads, itself) +
           (reads ? anonymous_statement(list, itself, condition) : "") + anonymous_statement(objects + parts, keys);
}

}  // namespace

std::string anonymous_policy(std::string_view permission, std::string_view bucket) {
    return anonymous_policy(AnonymousPermissions{{"", std::string(permission)}}, bucket);
}

std::string anonymous_policy(const AnonymousPermissions& permissions, std::string_view bucket) {
    std::string statements;
    for (const auto& [prefix, permission] : permissions) statements += anonymous_statements(permission, bucket, prefix);
    return statements.empty() ? "" : str_cat(R"({"Version":"2012-10-17","Statement":[)", statements.substr(1), "]}");
}

std::optional<AnonymousPermissions> anonymous_permissions_in(const std::string& policy, std::string_view bucket) {
    std::string ignored;
    const Json::Value document = parse_json(policy, &ignored).value_or(Json::Value());
    AnonymousPermissions permissions;
    for (const Json::Value& statement : document["Statement"]) {
        if (!statement.isObject()) return std::nullopt;
        for (const Json::Value& resource : statement["Resource"]) {
            const std::string text = resource.asString();
            const size_t start = text.find('/') + 1;
            if (start == 0) continue;
            const std::string prefix = text.substr(start, text.size() - start - 1);
            for (const char* permission : {"download", "upload", "public"}) {
                if (policy.find(anonymous_statements(permission, bucket, prefix).substr(1)) != std::string::npos)
                    permissions[prefix] = permission;
            }
        }
    }
    return anonymous_policy(permissions, bucket) == policy ? std::optional(permissions) : std::nullopt;
}

}  // namespace sandstore
