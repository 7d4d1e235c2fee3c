// Imports the zip of `mc admin cluster iam export`. A user keeps its name, which is also the ID of its first key,
// and a service account becomes a further key of its parent. A record that cannot be imported takes all that depend on
// it along, because it may have restricted them.
#pragma once

#include <json/value.h>

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

namespace sandstore {

// One call of services/access/access_api.h. It throws std::runtime_error with the cluster's message.
using AccessCaller =
    std::function<Json::Value(const std::string& method, const std::string& path, const Json::Value& body)>;

// Root has no stored keys, so the service accounts of MinIO's root belong to this user, who has the policy readwrite.
inline constexpr const char* kMinioRootUser = "minio-root";

// Prints what it skipped, and a summary. `root_user` is MinIO's, or empty. It changes no existing record, so it can be
// repeated. Throws std::runtime_error for an unreadable file, before any change, and for a failed call.
void import_minio_identities(const std::string& path, const AccessCaller& call, const std::string& root_user,
                             bool is_dry_run);

struct MinioImportResult {
    size_t added = 0;
    size_t weakened = 0;  // Skipped, or with other permissions. MinIO's built-in policies do not count.
    size_t disabled_users = 0;
};

// The same for the bytes of an export.
MinioImportResult import_minio_archive(std::string_view archive, const AccessCaller& call, const std::string& root_user,
                                       bool is_dry_run);
// Whether the export has more than MinIO's built-in policies. Throws std::runtime_error if it is unreadable.
bool has_minio_identities(std::string_view archive);

}  // namespace sandstore
