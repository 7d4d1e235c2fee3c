#include "apps/s3/multipart_upload.h"

#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

std::string create_multipart_upload(const Place& object, const Fields& headers) {
    abort_own_leftovers(object);
    std::string id = object.call({"POST", {{"uploads", ""}}, headers}).xml("").needed("UploadId").text;
    if (id.empty()) throw std::runtime_error("the endpoint returned an empty upload id");
    return id;
}

}  // namespace

MultipartUpload::MultipartUpload(const Place& object, const Fields& headers)
    : object_(object), id_(create_multipart_upload(object, headers)), record_(object, id_) {}

std::string MultipartUpload::put_part(size_t number, std::string_view bytes) const {
    return object_.call({"PUT", {{"uploadId", id_}, {"partNumber", str_cat(number)}}, {}, bytes}).headers["etag"];
}

std::string MultipartUpload::copy_part(size_t number, const Fields& source_headers) const {
    const Reply reply = object_.call({"PUT", {{"uploadId", id_}, {"partNumber", str_cat(number)}}, source_headers});
    return reply.xml("CopyPartResult").needed("ETag").text;
}

std::string MultipartUpload::complete(const std::vector<std::string>& etags) {
    return complete_if(etags, {}).xml("CompleteMultipartUploadResult")["ETag"].text;
}

Reply MultipartUpload::complete_if(const std::vector<std::string>& etags, const Fields& conditions) {
    XmlWriter xml("CompleteMultipartUpload");
    for (size_t i = 0; i < etags.size(); ++i) xml.open("Part").add("PartNumber", i + 1).add("ETag", etags[i]).close();
    Reply reply = object_.call({"POST", {{"uploadId", id_}}, conditions, xml.finish()});
    reply.xml("CompleteMultipartUploadResult");  // Any other response leaves the upload recorded.
    record_.forget();
    return reply;
}

bool MultipartUpload::abort() {
    try {
        object_.call({"DELETE", {{"uploadId", id_}}});
    } catch (const std::runtime_error&) {
        return false;
    }
    record_.forget();
    return true;
}

}  // namespace sandstore::s3
