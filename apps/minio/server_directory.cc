#include "apps/minio/server_directory.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <stdexcept>

#include "actors/cluster/identity.h"
#include "actors/objects/bucket_name.h"
#include "apps/access/access_commands.h"
#include "apps/common/files.h"
#include "apps/common/volatile_storage.h"
#include "apps/node/minio_data.h"
#include "runtime/private_files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kBucketEntriesReadMax = 1000;

// Returns the name of a file below `directory`, or an empty string. Hidden files, such as .gitkeep, do not count.
std::string first_file_below(const std::filesystem::path& directory) {
    std::error_code error;
    std::filesystem::recursive_directory_iterator entry(directory, error);
    for (size_t read = 0; !error && entry != end(entry) && read < kBucketEntriesReadMax;
         entry.increment(error), ++read) {
        std::string name = entry->path().filename().string();
        if (!name.starts_with('.') && !entry->is_directory(error)) return name;
    }
    return "";
}

std::runtime_error cannot_use_directory(const std::string& path, const std::error_code& error) {
    std::string text = str_cat("cannot use ", path, ": ", error.message());
    if (error == std::errc::permission_denied) {
        str_append(&text, ". This process runs as user ", geteuid(), ": give it the directory (chown -R ", geteuid(),
                   " DIRECTORY), or in a container use the image sandstore:minio, which runs as root like MinIO's");
    }
    return std::runtime_error(text);
}

}  // namespace

ServerDirectory::ServerDirectory(const std::string& directory)
    : path(directory),
      own_path(directory + "/.sandstore"),
      node_path(own_path + "/node"),
      cluster_key_path(own_path + "/cluster.key"),
      sealed_keys_path(own_path + "/keys.sealed"),
      members_path(own_path + "/members"),
      settings_path(own_path + "/sandstore.env"),
      label_path(own_path + "/drive.json"),
      credentials_mark_path(own_path + "/own-credentials"),
      adoption_mark_path(own_path + "/adopted") {
    if (const std::string refusal = refusal_of_minio_data(path); !refusal.empty()) throw std::runtime_error(refusal);
    if (exists(str_cat(path, "/", kIdentityFile))) {
        if (exists(label_path)) {  // See apps/setup/first_drive.h.
            node_path = path;
            return;
        }
        throw std::runtime_error(str_cat(path, " is the data directory of a node; start it with `sandstore node`"));
    }
    std::error_code error;
    std::filesystem::directory_iterator entry(path, error);
    if (error == std::errc::no_such_file_or_directory) return;
    for (; !error && entry != end(entry); entry.increment(error)) {
        const std::string name = entry->path().filename().string();
        std::error_code ignored;
        if (name.starts_with('.') || name == "lost+found" || !entry->is_directory(ignored)) continue;
        // The directory may be the parent of MinIO's drives.
        const std::string refusal = refusal_of_minio_data(entry->path().string());
        if (!refusal.empty()) throw std::runtime_error(refusal);
        if (!is_valid_bucket_name(name)) {
            warnings.push_back(str_cat("ignoring ", entry->path().string(), ": that is not a valid bucket name"));
            continue;
        }
        buckets.push_back(name);
        const std::string file = first_file_below(entry->path());
        if (file == "xl.meta" || file == "xl.json" || file == "part.1") {
            throw std::runtime_error(str_cat(entry->path().string(), " holds objects in MinIO's format (", file,
                                             "); nothing was changed. Copy them from a running MinIO with `sandstore ",
                                             "migrate` (see docs/guides/migrating.md)"));
        }
        if (file.empty()) continue;
        warnings.push_back(str_cat("the files in ", entry->path().string(), " are not served; upload them with ",
                                   "`sandstore s3 sync ", entry->path().string(), " s3://", name, "`"));
    }
    if (error) throw cannot_use_directory(path, error);
}

void ServerDirectory::check(bool has_default_credentials) const {
    if (exists(adoption_mark_path)) {
        throw std::runtime_error(str_cat(path,
                                         " belongs to a cluster since `sandstore init --adopt`; start it with "
                                         "`systemctl start sandstore` or `sandstore node --settings-file=FILE`"));
    }
    // A variable that was forgotten must not open the data to everyone.
    if (has_default_credentials && exists(credentials_mark_path)) {
        throw std::runtime_error(str_cat(path, " was last served with its own credentials, but none are set now; set ",
                                         "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD"));
    }
}

void ServerDirectory::prepare(bool has_default_credentials) const {
    check(has_default_credentials);
    const std::string& mark = credentials_mark_path;
    if (const std::error_code error = create_private_directory(own_path)) throw cannot_use_directory(path, error);
    int failure = ::access(own_path.c_str(), R_OK | W_OK | X_OK) == 0 ? sync_directory_of(own_path) : errno;
    if (failure == 0 && !has_default_credentials && !exists(mark)) failure = write_file_durably(mark, "");
    if (failure != 0) throw cannot_use_directory(own_path, {failure, std::generic_category()});
    if (exists(cluster_key_path) || exists(label_path)) return;
    if (const std::string problem = make_cluster_key(cluster_key_path); !problem.empty())
        throw std::runtime_error(problem);
    warn_if_volatile("the cluster key and the data", cluster_key_path);
}

}  // namespace sandstore
