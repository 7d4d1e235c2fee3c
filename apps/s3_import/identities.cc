#include "apps/s3_import/identities.h"

#include <json/reader.h>

#include <optional>
#include <stdexcept>
#include <utility>

#include "apps/copy/interruption.h"
#include "apps/gateways/minio_identities.h"
#include "apps/operator/access_call.h"
#include "messages/access.pb.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"
#include "services/objects/errors.h"

namespace sandstore::s3_import {

Json::Value access_call_on_s3_port(s3::Endpoint& endpoint, const std::string& secret, const std::string& method,
                                   const std::string& path, const Json::Value& body) {
    pb::AccessCall asked;
    asked.set_method(method);
    asked.set_path(path);
    if (!body.isNull()) asked.set_json(json_line(body));
    const std::string key = mc_admin_key(secret), sealed = seal(key, "call", asked.SerializeAsString());
    const std::optional<std::string> bytes =
        unseal(key, "reply", endpoint.call("", "", {"PUT", {{kMcAdminParameter, ""}}, {}, sealed}).body);
    pb::AccessReply reply;
    Json::Value result;
    if (!bytes || !reply.ParseFromString(*bytes) || !Json::Reader().parse(reply.json(), result))
        throw std::runtime_error(endpoint.url() + " is not a `sandstore server`");
    if (reply.code() / 100 != 2) throw AccessRefused(reply.code(), result["error"].asString());
    return result;
}

IdentityCopy::IdentityCopy(s3::Endpoint& source, bool is_minio, std::string root_user, AccessCaller cluster)
    : root_user_(std::move(root_user)), cluster_(std::move(cluster)) {
    if (!is_minio) {
        obstacle_ = "only MinIO exports them";
        return;
    }
    try {
        archive_ = source.call("minio", "admin/v3/export-iam", {}).body;
    } catch (const s3::Refused& refused) {
        if (refused.code / 100 != 4 && refused.code != s3::kNotImplemented.http) throw;
        obstacle_ = str_cat("the source refuses their export: ", refused.what());
    }
}

uint64_t IdentityCopy::plan(Losses* losses) {
    MinioImportResult result;
    if (obstacle_.empty() && has_minio_identities(archive_)) {
        try {
            result = import_minio_archive(archive_, cluster_, root_user_, true);
        } catch (const std::runtime_error& why) {
            throw_if_interrupted();
            obstacle_ = why.what();
        }
    }
    losses->add(Loss::kUsers, "", !obstacle_.empty(), "server's users, keys and policies are not copied: " + obstacle_);
    losses->add(Loss::kSkippedUsers, "", result.weakened,
                "users, groups, keys or policies are skipped or lose permissions, as listed above");
    if (result.disabled_users != 0) {
        print_line(str_cat("note: ", result.disabled_users, " users are disabled at the source, and are imported ",
                           "disabled. Enable them with `sandstore user set NAME --no-disabled`"));
    }
    return result.added;
}

void IdentityCopy::apply() const {
    if (obstacle_.empty() && has_minio_identities(archive_))
        import_minio_archive(archive_, cluster_, root_user_, false);
}

}  // namespace sandstore::s3_import
