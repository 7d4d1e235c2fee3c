#include "apps/minio/minio_variables.h"

#include <charconv>
#include <stdexcept>

#include <algorithm>
#include "actors/objects/bucket_name.h"
#include "apps/common/files.h"
#include "apps/gateways/minio_mode.h"
#include "apps/gateways/minio_webhooks.h"
#include "apps/minio/anonymous_policy.h"
#include "apps/minio/openid_variables.h"
#include "apps/operator/http_request.h"
#include "net/tls/access_key.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

constexpr size_t kMinioFileBytesMax = 1 << 20;
constexpr const char* kMinioDefaultCredential = "minioadmin";
constexpr std::string_view kDockerSecrets = "/run/secrets/";

struct UnsupportedVariables {
    std::string_view prefix;
    std::string_view advice;
};

constexpr UnsupportedVariables kUnsupportedVariables[] = {
    {"MINIO_KMS_", "for encryption at rest, set SANDSTORE_ENCRYPTION_KEY_FILE"},
    {"MINIO_IDENTITY_", "docs/operations/single-sign-on.md lists the OpenID settings; there is no LDAP"},
    {"MINIO_POLICY_", "Sandstore has no policy plugins; create policies in the web console"},
    {"MINIO_NOTIFY_", "Sandstore notifies only webhooks, and without client certificates"},
    {"MINIO_AUDIT_", "set SANDSTORE_AUDIT_FILE or SANDSTORE_AUDIT_WEBHOOK"},
};

// Returns the value, and removes the variable so that it is not reported as unused.
std::string take_variable(Environment* environment, const std::string& name) {
    const auto entry = environment->extract(name);
    return entry.empty() ? "" : std::string(trim_blanks(entry.mapped()));
}

// As in MinIO, a relative name is first looked up among Docker's secrets.
std::string path_of_named_file(const std::string& name) {
    const std::string secret = str_cat(kDockerSecrets, name);
    return !name.starts_with('/') && exists(secret) ? secret : name;
}

void add_named_files(const Environment& environment, std::vector<std::string>* files) {
    for (const auto& [name, value] : environment) {
        if (name.starts_with("MINIO_") && name.ends_with("_FILE") && !value.empty())
            files->push_back(path_of_named_file(value));
    }
}

std::string read_named_file(const std::string& variable, const std::string& name) {
    const std::string path = path_of_named_file(name);
    std::string error = "it is too large";
    const std::optional<std::string> text = read_text_file(path, kMinioFileBytesMax, &error);
    if (text && text->size() <= kMinioFileBytesMax) return std::string(trim_blanks(*text));
    throw std::invalid_argument(str_cat("cannot read ", variable, "=", name, ": ", error));
}

// Lines of the form [export ]NAME=VALUE, which take precedence over the environment.
void read_minio_env_file(Environment* environment) {
    const std::string name = take_variable(environment, "MINIO_CONFIG_ENV_FILE");
    if (name.empty()) return;
    const std::string text = read_named_file("MINIO_CONFIG_ENV_FILE", name);
    for (std::string_view line : s3::list_in(text, "\n")) {
        if (line.starts_with('#')) continue;
        if (line.starts_with("export ")) s3::take_until(&line, " ");
        if (line.find('=') == std::string_view::npos)
            throw std::invalid_argument(str_cat("MINIO_CONFIG_ENV_FILE=", name, " has a line that is not NAME=VALUE"));
        const std::string variable(trim_blanks(s3::take_until(&line, "=")));
        const bool is_quoted = line.size() >= 2 && (line[0] == '"' || line[0] == '\'') && line.back() == line[0];
        (*environment)[variable] = is_quoted ? line.substr(1, line.size() - 2) : line;
    }
}

// The content of the file NAME_FILE, or else the variable NAME.
std::string take_secret(Environment* environment, const std::string& name) {
    std::string value = take_variable(environment, name);
    const std::string file = take_variable(environment, name + "_FILE");
    if (file.empty()) return value;
    value = read_named_file(name + "_FILE", file);
    if (value.empty()) throw std::invalid_argument(str_cat(name, "_FILE=", file, " is empty"));
    return value;
}

// Returns nothing if no credentials are set.
std::optional<AccessKey> take_root_credentials(Environment* environment) {
    AccessKey root{take_secret(environment, "MINIO_ROOT_USER"), take_secret(environment, "MINIO_ROOT_PASSWORD")};
    if (root.id.empty() && root.secret.empty()) {
        // MinIO's image reads the Docker secrets of these names without being told to.
        for (const auto& [name, file] :
             {std::pair("MINIO_ACCESS_KEY_FILE", "access_key"), std::pair("MINIO_SECRET_KEY_FILE", "secret_key")}) {
            if (exists(str_cat(kDockerSecrets, file))) environment->emplace(name, file);
        }
        root = {take_secret(environment, "MINIO_ACCESS_KEY"), take_secret(environment, "MINIO_SECRET_KEY")};
    }
    if (root.id.empty() && root.secret.empty()) return std::nullopt;
    if (root.id.empty() || root.secret.empty()) {
        throw std::invalid_argument(
            "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD (or MINIO_ACCESS_KEY and MINIO_SECRET_KEY) must be set together");
    }
    if (!is_valid_access_key_id(root.id) || root.id.find_first_of("/,") != std::string::npos) {
        throw std::invalid_argument(
            "MINIO_ROOT_USER must be at most 128 ASCII characters, without spaces, colons, commas or slashes");
    }
    if (root.secret.size() < kMinioPasswordBytesMin)
        throw std::invalid_argument("MINIO_ROOT_PASSWORD must have at least 8 characters, as with MinIO");
    return root;
}

std::string take_region(Environment* environment) {
    for (const char* name : {"MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"}) {
        std::string region = take_variable(environment, name);
        if (region.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos) {
            throw std::invalid_argument(str_cat(name, "=", region, ": a region may have only lower-case letters, ",
                                                "digits and dashes; remove the variable to accept any region"));
        }
        if (!region.empty()) return region;
    }
    return "";
}

// As in Bitnami's image: NAME[:PERMISSION], separated by commas, semicolons or blanks.
std::map<std::string, std::string> take_default_buckets(Environment* environment) {
    std::string list = take_variable(environment, "MINIO_DEFAULT_BUCKETS");
    std::ranges::replace_if(
        list, [](char c) { return c == ';' || c == ' ' || c == '\n'; }, ',');
    std::map<std::string, std::string> buckets;
    for (std::string_view permission : s3::list_in(list, ",")) {
        const std::string name(s3::take_until(&permission, ":"));
        try {
            if (!is_valid_bucket_name(name)) throw std::invalid_argument("that is not a valid bucket name");
            buckets[name] = permission.empty() ? "" : anonymous_policy(permission, name);
        } catch (const std::invalid_argument& why) {
            throw std::invalid_argument(str_cat("\"", name, "\" in MINIO_DEFAULT_BUCKETS: ", why.what()));
        }
    }
    return buckets;
}

// The names under which browsers reach the two ports.
std::string take_public_hosts(Environment* environment) {
    std::string hosts;
    for (const char* name : {"MINIO_SERVER_URL", "MINIO_BROWSER_REDIRECT_URL"}) {
        const std::string text = take_variable(environment, name);
        if (text.empty()) continue;
        std::string error;
        const std::optional<HttpUrl> url = HttpUrl::parse(text, &error);
        if (!url) throw std::invalid_argument(str_cat("bad URL in ", name, ": ", error));
        str_append(&hosts, hosts.empty() ? "" : ",", url->server.host);
    }
    return hosts;
}

uint64_t take_root_drive_threshold(Environment* environment) {
    uint64_t threshold_bytes = 0;
    for (const char* name : {"MINIO_ROOTDISK_THRESHOLD_SIZE", "MINIO_ROOTDRIVE_THRESHOLD_SIZE"}) {  // The newer wins.
        const std::string text = take_variable(environment, name);
        if (text.empty()) continue;
        const std::optional<uint64_t> bytes = parse_size(text);
        if (!bytes) throw std::invalid_argument(str_cat("bad value \"", text, "\" in ", name, ": expected a size"));
        threshold_bytes = *bytes;
    }
    return threshold_bytes;
}

}  // namespace

MinioVariables::MinioVariables(Environment environment) {
    add_named_files(environment, &files);
    read_minio_env_file(&environment);
    add_named_files(environment, &files);  // That file may name more.
    take_minio_webhooks(&environment);
    for (const auto& [name, value] : environment) {
        if (name.starts_with("SANDSTORE_") && !value.empty()) node.emplace(name, value);
    }
    const auto translate = [this](const char* name, const std::string& value) {
        if (!value.empty()) node.emplace(name, value);
    };
    if (!node.contains("SANDSTORE_ROOT_ACCESS_KEY")) {
        const std::optional<AccessKey> root = take_root_credentials(&environment);
        has_default_credentials = !root;
        translate("SANDSTORE_ROOT_ACCESS_KEY", root ? root->id : kMinioDefaultCredential);
        translate("SANDSTORE_ROOT_SECRET_KEY", root ? root->secret : kMinioDefaultCredential);
    }
    former_root_password = take_secret(&environment, "MINIO_ROOT_PASSWORD_OLD");
    is_in_ci = !take_variable(&environment, "MINIO_CI_CD").empty() || !take_variable(&environment, "CI").empty();
    if (const uint64_t bytes = take_root_drive_threshold(&environment); !is_in_ci) system_disk_bytes_max = bytes;
    buckets = take_default_buckets(&environment);
    providers = take_openid_providers(&environment);
    translate("SANDSTORE_S3_REGION", take_region(&environment));
    translate("SANDSTORE_HTTP_HOSTS", take_public_hosts(&environment));
    const std::string domain = take_variable(&environment, "MINIO_DOMAIN");
    if (domain.find(',') != std::string::npos) throw std::invalid_argument("MINIO_DOMAIN may name only one domain");
    translate("SANDSTORE_S3_DOMAIN", domain);
    const bool has_open_metrics = take_variable(&environment, "MINIO_PROMETHEUS_AUTH_TYPE") == "public";
    translate("SANDSTORE_OPEN_METRICS", has_open_metrics ? "true" : "false");
    address = take_variable(&environment, "MINIO_ADDRESS");
    console_address = take_variable(&environment, "MINIO_CONSOLE_ADDRESS");
    has_console = parse_switch(take_variable(&environment, "MINIO_BROWSER")).value_or(true);
    const std::string paths = take_variable(&environment, "MINIO_VOLUMES");
    for (const std::string_view path : s3::list_in(paths, " ")) volumes.emplace_back(path);
    const std::string origins = take_variable(&environment, "MINIO_API_CORS_ALLOW_ORIGIN");
    for (const std::string_view origin : s3::list_in(origins, ",")) cors_origins.emplace_back(origin);
    // It stays among the unused variables unless the server makes use of it.
    if (const auto found = environment.find(kMinioParityVariable);
        found != environment.end() && found->second.starts_with("EC:")) {
        std::from_chars(found->second.data() + 3, found->second.data() + found->second.size(), parity);
    }
    take_variable(&environment, "MINIO_UPDATE");  // Sandstore never checks for updates.

    for (const auto& [name, value] : environment) {
        if (!name.starts_with("MINIO_") || value.empty()) continue;
        for (const auto& [prefix, advice] : kUnsupportedVariables) {
            if (name.starts_with(prefix) && parse_switch(value).value_or(true))
                throw std::invalid_argument(str_cat(name, " is not supported, so remove it: ", advice));
        }
        unused.push_back(name);
    }
}

}  // namespace sandstore
