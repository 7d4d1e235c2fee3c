// The directory that `sandstore server` is given. Everything of Sandstore's is in its subdirectory .sandstore, so the
// other names remain free for the directories with which MinIO's users create buckets.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

struct ServerDirectory {
    // Changes nothing. Throws std::runtime_error if the directory holds the data of MinIO or of `sandstore node`.
    explicit ServerDirectory(const std::string& directory);

    // Creates .sandstore, and in a directory without a label the cluster key. Throws std::runtime_error if that fails,
    // or if default credentials would replace the user's own.
    void prepare(bool has_default_credentials) const;
    void check(bool has_default_credentials) const;  // The part of prepare() that changes nothing.

    std::string path;
    std::string own_path;
    std::string node_path;
    std::string cluster_key_path;
    std::string sealed_keys_path;       // Replaces that file on a host among several.
    std::string members_path;           // The --members-file of a drive's node.
    std::string settings_path;          // With which commands reach that node.
    std::string label_path;             // Exists on each of several drives.
    std::string credentials_mark_path;  // Exists once it was served with other than the default credentials.
    std::string adoption_mark_path;     // Exists once `sandstore init --adopt` has made it a cluster's node.
    std::vector<std::string> buckets;
    std::vector<std::string> warnings;
};

}  // namespace sandstore
