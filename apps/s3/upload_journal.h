// A record of a multipart upload that this user has begun on this machine. S3 cannot tell which client an upload
// belongs to, so only these records allow a later run to abort the uploads of a killed one, and no others.
//
// Each record is a file in $XDG_STATE_HOME/sandstore/uploads (default ~/.local/state), locked while its process runs.
// Where that directory cannot be written, nothing is recorded.
#pragma once

#include <filesystem>

#include "apps/s3/place.h"

namespace sandstore::s3 {

class UploadRecord {
 public:
    UploadRecord(const Place& object, const std::string& upload_id);
    UploadRecord(const UploadRecord&) = delete;
    UploadRecord& operator=(const UploadRecord&) = delete;
    // Unlocks the record, and keeps it unless forget() was called.
    ~UploadRecord();

    // Deletes the record, after the upload was completed or aborted.
    void forget();

 private:
    std::filesystem::path path_;
    int descriptor_ = -1;
};

// Aborts the recorded uploads to `object` whose process has ended. An upload that cannot be aborted stays recorded.
void abort_own_leftovers(const Place& object);

}  // namespace sandstore::s3
