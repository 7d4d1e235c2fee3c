#include "apps/common/key_flags.h"

#include <gflags/gflags.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <stdexcept>

#include "runtime/text.h"

DEFINE_string(access_key, "", "access key ID for authentication; create one with `sandstore key add`");
DEFINE_string(secret_key, "",
              "secret key; prefer the environment variable, because other local users can see command lines");
DEFINE_string(secret_key_file, "", "file that contains the secret key");
DEFINE_string(
    cluster_key_file, "",
    "file with the cluster key that all nodes share; enables authentication, and a client that has it is root");

namespace sandstore {

namespace {

constexpr size_t kKeyBytesMax = 4096;

std::string read_key(FILE* file, int (*close)(FILE*), const std::string& where) {
    if (file == nullptr) throw std::runtime_error(str_cat("cannot read the key from ", where, ": ", strerror(errno)));
    char bytes[kKeyBytesMax];
    const size_t count = std::fread(bytes, 1, sizeof(bytes), file);
    if (close(file) != 0) throw std::runtime_error(str_cat("cannot read the key from ", where));
    std::string key(bytes, count);
    while (key.ends_with('\n') || key.ends_with('\r')) key.pop_back();
    return key;
}

}  // namespace

std::string key_in_file(const std::string& path) {
    return read_key(std::fopen(path.c_str(), "re"), std::fclose, path);
}

std::string key_from_command(const std::string& command) {
    return read_key(::popen(command.c_str(), "re"), ::pclose, command);
}

ClusterKey cluster_key_in(const std::string& path) {
    const std::string bytes = key_in_file(path);
    if (bytes.size() >= ClusterKey::kBytesMin) return ClusterKey(bytes);
    throw std::runtime_error(
        str_cat(path, " is shorter than 32 bytes; create a cluster key with `sandstore key cluster FILE`"));
}

std::optional<ClusterKey> cluster_key_from_flags() {
    if (FLAGS_cluster_key_file.empty()) return std::nullopt;
    return cluster_key_in(FLAGS_cluster_key_file);
}

void use_cluster_key(const std::string& path) {
    FLAGS_cluster_key_file = path;
}

std::optional<AccessKey> access_key_of(const std::string& id, const std::string& secret, const std::string& secret_file,
                                       std::string_view prefix) {
    if (id.empty() && secret.empty() && secret_file.empty()) return std::nullopt;
    AccessKey key{id, secret};
    if (!secret_file.empty()) key.secret = key_in_file(secret_file);
    if (key.id.empty() || key.secret.empty()) {
        throw std::runtime_error(str_cat(prefix, "access-key and ", prefix, "secret-key (or ", prefix,
                                         "secret-key-file) must be set together"));
    }
    if (!is_valid_access_key_id(id)) {
        throw std::runtime_error(
            str_cat(prefix, "access-key must be at most 128 ASCII characters, without spaces or colons"));
    }
    return key;
}

// Asked for when the first connection is near, after the flags are parsed.
std::shared_ptr<const Credentials> program_credentials() {
    static const auto kCredentials = []() -> std::shared_ptr<const Credentials> {
        try {
            const auto own = access_key_of(FLAGS_access_key, FLAGS_secret_key, FLAGS_secret_key_file, "--");
            if (own) return credentials_of(*own);
            const std::optional<ClusterKey> cluster = cluster_key_from_flags();
            return cluster ? credentials_of(cluster->root()) : nullptr;
        } catch (const std::runtime_error& problem) {
            std::fprintf(stderr, "sandstore: %s\n", problem.what());
            std::exit(2);
        }
    }();
    return kCredentials;
}

}  // namespace sandstore
