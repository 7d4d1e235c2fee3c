// Replaces a regular file in the cluster as rsync does: the content is written under a temporary name in the same
// directory, which is then renamed. Other hard links and open descriptors keep the old inode and its content.
//
// The new file takes over the old one's replication factor, ACL and extended attributes, and its owner and group as far
// as the caller may set them.
#pragma once

#include <cstdint>
#include <string>

#include "apps/common/local_attributes.h"
#include "apps/common/set_id.h"
#include "client/client.h"

namespace sandstore {

class Replacement {
 public:
    static constexpr uint32_t kPrivateMode = 0600;  // Of the temporary file, until it has its owner and ACL.

    // `old` are the attributes of `path`. The client must outlive this object.
    Replacement(Client& client, std::string path, pb::Attributes old);
    ~Replacement();  // Removes the temporary file, unless commit() has succeeded.
    Replacement(const Replacement&) = delete;
    Replacement& operator=(const Replacement&) = delete;

    // Call before the content is written to temporary(), with kPrivateMode.
    ClientStatus prepare();
    const std::string& temporary() const { return temporary_; }
    // Gives the written file the mode of `source` and, in addition to the old file's, these attributes, and renames it.
    // After a failure the old file is unchanged, unless the status says that the outcome is unknown.
    // Throws PathError if the owner, the mode or an attribute cannot be set.
    ClientStatus commit(const pb::Attributes& written, const Ownership& source, const ExtendedAttributes& attributes);

 private:
    Client& client_;
    const std::string path_;
    const std::string temporary_;
    const pb::Attributes old_;
    bool is_committed_ = false;
};

// Returns whether the status is EACCES or EPERM from the cluster.
bool is_permission_denied(const ClientStatus& status);

}  // namespace sandstore
