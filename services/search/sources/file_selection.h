// Decides by its path whether a file is indexed, and whether its content may leave the cluster.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

// Names of version-control folders, and of files and folders that usually hold secrets. They are in lower case.
inline constexpr std::string_view kSecretNames =
    ".git .hg .svn .bzr .jj .ssh .gnupg .aws .azure .kube .docker *.env .env* .netrc .npmrc .pypirc .pgpass "
    ".my.cnf .s3cfg .htpasswd .git-credentials .vault-token .*_history id_rsa* id_dsa* id_ecdsa* id_ed25519* *.pem "
    "*.key *.ppk *.tfstate* *.tfvars credentials credentials.json secrets.* kubeconfig rclone.conf "
    "passwords.* client_secret*.json service-account*.json wp-config.php";

// Whether a component of `path` matches one of kSecretNames, in any case, or is a backup of one, as in `a.key~`.
bool may_hold_secrets(std::string_view path);

// Throws 400 unless the patterns are usable and within the limits.
void check_exclusions(const std::vector<std::string>& patterns);

// Whether a glob matches `path`, a path or key relative to the source, or a directory above it. A glob with a slash
// before its end is matched from the top of the source, and any other against each name.
bool is_excluded(const std::vector<std::string>& patterns, std::string_view path);

}  // namespace sandstore::search
