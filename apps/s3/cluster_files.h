// The files of the cluster at --servers, as one end of a transfer to or from a bucket. Threads take turns with its one
// client. Everything throws std::runtime_error.
#pragma once

#include <functional>
#include <mutex>

#include "apps/s3/place.h"
#include "client/client.h"

namespace sandstore::s3 {

class ClusterFiles {
 public:
    ClusterFiles();

    // As the functions of Place.
    Entries walk(const std::string& directory);
    Entry look(const std::string& path);
    bool is_directory(const std::string& path);
    void remove(const std::string& path);

    std::string read(const std::string& path, uint64_t offset, uint64_t length);  // Short only at the end of the file.

    using NextParts = std::function<std::vector<std::string>()>;  // Returns none at the end. Runs on any thread.
    // Creates the parent directories, and then the whole file in one step. `replaces`: see apps/fs/replacement.h.
    void write(const std::string& path, const NextParts& next, uint64_t modified_us, bool replaces);

 private:
    Result<pb::Attributes> write_parts(const std::string& path, std::vector<std::string> parts, const NextParts& next,
                                       std::optional<uint32_t> mode);

    std::mutex mutex_;
    Client client_;
};

}  // namespace sandstore::s3
