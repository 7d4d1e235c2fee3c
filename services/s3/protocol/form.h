// A browser's upload: multipart/form-data, whose fields come before its file, and the policy that says which fields it
// may have. All of it throws Error.
#pragma once

#include "net/http_stream/request_parser.h"

namespace sandstore::s3 {

class FormReader {
 public:
    static constexpr size_t kFieldsBytesMax = 20 << 10;

    explicit FormReader(std::string_view content_type);

    // Gives what is of the file. None: the body is over, which it must not be before is_done().
    std::string feed(std::string_view bytes);
    bool has_fields() const { return has_fields_; }  // All of them: the file has begun.
    bool is_done() const { return is_done_; }
    Fields& fields() { return fields_; }  // Names in lower case; ${filename} in the key is replaced.

 private:
    bool read_field();

    std::string boundary_;
    std::string input_ = "\r\n";  // So the first boundary is like the others.
    size_t at_ = 0;               // Before the file: where the fields end that were read.
    bool has_fields_ = false;
    bool is_done_ = false;
    Fields fields_;
};

struct LengthRange {
    uint64_t least = 0;
    uint64_t most = UINT64_MAX;
};
// The fields, with "bucket" among them, against their own "policy". Gives what it says of the file.
LengthRange check_form_policy(const Fields& fields, uint64_t wall_us);

}  // namespace sandstore::s3
