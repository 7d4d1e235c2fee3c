// One multipart upload. If the process is killed, the next upload to the same key aborts it (upload_journal.h).
// Everything throws std::runtime_error.
#pragma once

#include <vector>

#include "apps/s3/upload_journal.h"

namespace sandstore::s3 {

class MultipartUpload {
 public:
    MultipartUpload(const Place& object, const Fields& headers);

    const std::string& id() const { return id_; }
    // These return the part's ETag, and may run concurrently. Parts are numbered from 1.
    std::string put_part(size_t number, std::string_view bytes) const;
    std::string copy_part(size_t number, const Fields& source_headers) const;
    std::string complete(const std::vector<std::string>& etags);                         // Returns the object's ETag.
    Reply complete_if(const std::vector<std::string>& etags, const Fields& conditions);  // Such as If-Match.
    bool abort();  // Returns false if parts may remain. Does not throw.

 private:
    const Place object_;
    const std::string id_;
    UploadRecord record_;
};

}  // namespace sandstore::s3
