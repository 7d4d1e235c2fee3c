// Turns the arguments of a command into jobs of the copy engine. An address is a local path, :/PATH in the cluster,
// s3://BUCKET/KEY, or - for a stream. Everything throws as run_job() does.
#pragma once

#include "apps/fs/cluster_tree.h"

namespace sandstore {

struct AddressTrees {
    explicit AddressTrees(Client* client, uint64_t trash_us = 0) : cluster(client, trash_us) {}

    CopyEnd open(const std::string& address);
    // Adds the selection flags to `options`, and runs the job.
    CopyCounts run(const CopyEnd& from, const CopyEnd& to, CopyOptions options, bool is_tree = false);
    // Copies or moves a file, or with -r the contents of a directory.
    void copy(const CopyEnd& from, CopyEnd to, const CopyOptions& options);
    CopyCounts copy_contents(const CopyEnd& from, const CopyEnd& to, const CopyOptions& options);
    // Removes a file, or with -r a directory. A symbolic link is never followed.
    void remove(CopyEnd end, CopyOptions options);

    ClusterTree cluster;
    const std::unique_ptr<FileTree> local = local_tree(&cluster);
    std::unique_ptr<Tree> buckets;  // The caller sets it before it opens an s3:// address.
};

}  // namespace sandstore
