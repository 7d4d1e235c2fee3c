// The mode and attributes of a file in the cluster that is created, or overwritten as cp(1) does, keeping its inode.
//
// The cluster leaves the setuid and setgid bits when root or the owner writes, and it always leaves file capabilities.
// Those were granted to the old content, so the write itself clears the bits, and the capabilities are removed first.
// Everything throws PathError.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "apps/common/local_attributes.h"
#include "apps/common/set_id.h"
#include "client/client.h"

namespace sandstore {

class InPlaceWrite {
 public:
    // Call before the content is written. Without `source`, as for a pipe, an existing file keeps its other mode bits.
    // The client must outlive this object.
    InPlaceWrite(Client& client, std::string path, std::optional<Ownership> source = {},
                 ExtendedAttributes attributes = {});

    // For Client::write_file(). A file with an ACL keeps its permissions, which a new mode would alter, and a new file
    // gets what its directory's default ACL leaves.
    std::optional<uint32_t> mode() const { return mode_; }
    // Gives the written file the source's attributes, and the setuid and setgid bits that it may have.
    void finish(const pb::Attributes& written);

 private:
    void restrict_by_default_acl();
    void drop_privileges(const pb::Attributes& old);

    Client& client_;
    const std::string path_;
    const Ownership source_;
    const ExtendedAttributes attributes_;
    std::optional<uint32_t> mode_;
    uint32_t wanted_bits_ = source_.mode & kSetIdBits;
};

}  // namespace sandstore
