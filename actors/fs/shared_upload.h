// An upload that starts with another file's content (LeaseFile.copy_of). Publishing it copies the file without moving
// data.
#pragma once

#include <cstdint>

#include "messages/fs.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kSharedUploadLevel = feature::kSharedUpload;

// Below that feature level every replica must ignore the field, as earlier releases do.
inline bool is_shared_upload(const pb::LeaseFile& request, uint32_t level) {
    return level >= kSharedUploadLevel && request.lease_id() == 0 && request.upload() && request.has_copy_of();
}

}  // namespace sandstore
