// Copies MinIO's users, groups, policies and access keys, as `sandstore user import` does with an export.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <string>

#include "apps/access/minio_import.h"
#include "apps/s3/endpoint.h"
#include "apps/s3_import/losses.h"

namespace sandstore::s3_import {

// One call of the API for identities through the S3 port (apps/gateways/minio_identities.h). `secret` is that of the
// endpoint's key. Throws AccessRefused, s3::Refused if the port does not serve the API, or std::runtime_error.
Json::Value access_call_on_s3_port(s3::Endpoint& endpoint, const std::string& secret, const std::string& method,
                                   const std::string& path, const Json::Value& body);

// Everything throws std::runtime_error.
class IdentityCopy {
 public:
    // Reads the export, which has the secret keys and stays in memory. `root_user` is the key that reads it.
    IdentityCopy(s3::Endpoint& source, bool is_minio, std::string root_user, AccessCaller cluster);

    // Changes nothing, and prints what it would skip. Returns the number of records that the cluster lacks.
    uint64_t plan(Losses* losses);
    void apply() const;  // After plan(). It does nothing if that has found the import impossible.

 private:
    const std::string root_user_;
    const AccessCaller cluster_;
    std::string archive_;
    std::string obstacle_;  // Why nothing can be imported.
};

}  // namespace sandstore::s3_import
