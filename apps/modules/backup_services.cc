#include "apps/common/backup_services.h"

#include <stdexcept>

#include "apps/common/key_flags.h"
#include "apps/common/saved_settings.h"
#include "apps/s3/backup_bucket.h"
#include "runtime/text.h"

namespace sandstore {

std::vector<std::string_view> backup_bucket_flags() {
    return {"endpoint_url", "region", "ca_bundle", "retry_for"};
}

std::unique_ptr<BackupStorage> open_backup_bucket(const std::string& address, const BackupOrigin* origin) {
    return s3::open_bucket_storage(address, origin);
}

SecretOpener secret_opener_from_flags() {
    const std::optional<ClusterKey> key = cluster_key_from_flags();
    if (!key) throw std::runtime_error("--identities needs --cluster-key-file, which decrypts the secret keys");
    return [key = *key](const std::string& id, const std::string& user, const std::string& sealed) {
        if (std::optional<std::string> secret = key.open_secret(id, user, sealed)) return std::move(*secret);
        throw std::runtime_error(str_cat("cannot decrypt access key ", id, " of user ", user,
                                         ": it was created under another cluster key; check --cluster-key-file, or "
                                         "remove the access key"));
    };
}

std::optional<bool> can_open_rule_secret(const std::string& url, const std::string& sealed) {
    const auto opens = [&](const ClusterKey& key) { return key.open_secret("change feed", url, sealed).has_value(); };
    try {
        const std::optional<ClusterKey> key = cluster_key_from_flags();
        if (key && opens(*key)) return true;
        const std::optional<AccessKey> root = root_key_in(environment_with_saved_root_key());
        if (root && opens(ClusterKey(root->secret))) return true;
        return key ? std::optional(false) : std::nullopt;
    } catch (const std::runtime_error&) {
        return std::nullopt;  // A key file that the restore itself does not need is unreadable.
    }
}

}  // namespace sandstore
