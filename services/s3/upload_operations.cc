// Multipart uploads. Each part is a blob; completing copies no byte, and is one entry.
#include "runtime/text/base64.h"
#include "services/s3/content.h"
#include "services/s3/copy_content.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/long_operation.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/part_checks.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/request_checks.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kPartsListedMax = 1000;
constexpr uint64_t kListedPartMemoryBytes = 1 << 10;
// The ETags of parts save UploadPartCopy a read of the source. More of them than this might not fit the object's row.
constexpr size_t kPartEtagsKeptMax = 4096;

uint64_t upload_of(const Call& call) {
    const std::optional<uint64_t> id = parse_id(call.request.parameter("uploadId"));
    if (!id) demand(pb::REFUSAL_NO_SUCH_UPLOAD);
    return *id;
}

bool is_fact(std::string_view header) {
    return std::ranges::count(kFactsOfNewObjects, header) > 0;
}

// The right to put the object, as the upload was created. It may be gone: that is told to who has the right.
Task<pb::ObjectsRead> open_upload(Call& call) {
    const uint64_t id = parse_id(call.request.parameter("uploadId")).value_or(0);
    pb::ObjectsRead found = co_await call.store.parts(*call.bucket, call.request.key, id, 0, 0);
    Fields sent = call.request.headers;
    std::erase_if(call.request.headers, [](const auto& header) { return is_fact(header.first); });
    for (const pb::NamedValue& header : found.object().headers()) call.request.headers[header.name()] = header.value();
    call.demand_right("s3:PutObject");
    call.request.headers = std::move(sent);
    if (found.has_object()) check_repeated_headers(call.request.headers, found.object(), call.options.encrypts_disks);
    co_return found;
}

pb::ChecksumKind kept_kind(const pb::ObjectVersion& upload) {
    return upload.checksum_kind() == pb::CHECKSUM_NONE ? pb::CHECKSUM_CRC64NVME : upload.checksum_kind();
}

void choose_checksum(Call& call, pb::ObjectVersion* upload) {
    const pb::ChecksumKind kind = checksum_called(call.request.header("x-amz-checksum-algorithm"));
    const std::string_view type = call.request.header("x-amz-checksum-type");
    if (kind == pb::CHECKSUM_NONE) {
        if (!type.empty()) fail(kInvalidRequest, "x-amz-checksum-type requires x-amz-checksum-algorithm.");
        return;
    }
    upload->set_checksum_kind(kind);
    upload->set_composite(kind != pb::CHECKSUM_CRC64NVME && (type != "FULL_OBJECT" || names_of(kind).polynomial == 0));
    if (!type.empty() && type != checksum_type(*upload))
        fail(kInvalidRequest, "This checksum type cannot be used with this algorithm.");
    call.add_header("x-amz-checksum-algorithm", names_of(kind).algorithm);
    call.add_header("x-amz-checksum-type", checksum_type(*upload));
}

Task<std::string> make_part_copy(Call& call, const pb::ObjectVersion& upload, const CopySource& source, CopyRange range,
                                 pb::ChangeObject* step) {
    const pb::ObjectChanged changed = co_await copy_content(call, source, range, kept_kind(upload), step);
    const pb::ObjectPart& part = step->put_part().part();
    XmlWriter xml("CopyPartResult");
    xml.add("LastModified", xml_time(changed.modified_us())).add("ETag", in_quotes(to_hex(part.etag())));
    if (upload.checksum_kind() != pb::CHECKSUM_NONE)
        xml.add(names_of(upload.checksum_kind()).element, base64_encode(part.checksum()));
    co_return xml.finish();
}

Task<> copy_part(Call& call, const pb::ObjectVersion& upload, pb::ChangeObject* step) {
    const CopySource source = co_await open_copy_source(call);
    uint64_t offset = 0;
    uint64_t length = source.object.size();
    if (std::string_view range = call.request.header("x-amz-copy-source-range"); !range.empty()) {
        const bool is_of_bytes = take_until(&range, "=") == "bytes";
        const std::optional<uint64_t> first = whole_number(take_until(&range, "-"));
        const std::optional<uint64_t> last = whole_number(range);
        if (!is_of_bytes || !first || !last || *first > *last || *last >= length) {
            fail(kInvalidArgument,
                 str_cat("x-amz-copy-source-range must be bytes=FIRST-LAST, within ", length, " bytes."));
        }
        offset = *first;
        length = *last - *first + 1;
    }
    const bool is_in_place = co_await is_copy_in_place(call, source);
    if (is_in_place) {
        pb::ObjectPart::OwnRange& own = *step->mutable_put_part()->mutable_part()->mutable_own_range();
        own.set_inode(source.object.file().inode());
        own.set_offset(offset);
        own.set_file_bytes(source.object.size());
    }
    const CopyRange copied{offset, length};
    co_await answer_when_done(call, make_part_copy(call, upload, source, copied, step));
}

struct NamedPart {
    uint64_t number;
    std::string etag;  // As bytes.
    const Element* xml;
};

std::vector<NamedPart> parts_in(const Element& list) {
    std::vector<NamedPart> parts;
    for (const Element* part : list.all("Part")) {
        const uint64_t number = number_argument("PartNumber", part->needed("PartNumber").text, 1, kPartsMax);
        if (!parts.empty() && number <= parts.back().number)
            fail({400, "InvalidPartOrder"}, "The list of parts was not in ascending order.");
        parts.push_back({number, from_hex(unquoted(part->needed("ETag").text)).value_or(""), part});
    }
    if (parts.empty()) list.needed("Part");
    return parts;
}

std::string etag_of_parts(const std::vector<NamedPart>& parts) {
    Hash md5;
    for (const NamedPart& part : parts) md5.add(part.etag);
    return md5.finish();
}

// What the upload, with all its parts, becomes with those that are named.
pb::ObjectVersion assemble(pb::ObjectVersion object, const std::vector<NamedPart>& named) {
    google::protobuf::RepeatedPtrField<pb::ObjectPart> uploaded;
    uploaded.Swap(object.mutable_parts());
    for (const pb::NamedValue& header : std::exchange(*object.mutable_headers(), {})) {
        if (!is_fact(header.name())) *object.add_headers() = header;
    }
    object.set_checksum_kind(kept_kind(object));
    auto found = uploaded.begin();
    for (const NamedPart& wanted : named) {
        while (found != uploaded.end() && found->number() < wanted.number) ++found;
        if (found == uploaded.end() || found->number() != wanted.number || found->etag() != wanted.etag)
            fail_invalid_part(*wanted.xml);
        check_listed_part(*wanted.xml, object.checksum_kind(), &*found);
        pb::ObjectPart& part = *object.add_parts() = *found;
        if (named.size() > kPartEtagsKeptMax) part.clear_etag();
        part.clear_modified_us();
        object.set_size(object.size() + part.size());
    }
    check_part_sizes(object);
    object.set_upload(object.sequence());
    object.set_parts_count(static_cast<uint32_t>(named.size()));
    object.set_etag(etag_of_parts(named));
    object.set_checksum(checksum_of_parts(object));
    return object;
}

void check_whole(const Fields& claims, const pb::ObjectVersion& object) {
    for (const auto& [name, value] : claims) {
        if (name == "x-amz-mp-object-size" && whole_number(value) != object.size())
            fail(kInvalidRequest, "x-amz-mp-object-size does not match the total size of the parts.");
        if (name == "x-amz-checksum-type" && value != checksum_type(object))
            fail(kBadDigest, "The upload was created with a different checksum type.");
    }
    for (const ChecksumNames& names : checksum_kinds()) {
        const std::string_view said = value_in(claims, names.header);
        if (said.empty() || (names.kind == object.checksum_kind() &&
                             (said == checksum_text(object) || said == base64_encode(object.checksum()))))
            continue;
        fail(kBadDigest, str_cat("The ", names.algorithm, " you specified did not match the calculated checksum."));
    }
}

XmlWriter about_upload(std::string_view root, const Call& call) {
    XmlWriter xml(root);
    xml.add("Bucket", call.request.bucket).add("Key", call.request.key);
    return xml;
}

// `step` is empty if the upload no longer exists.
Task<std::string> finish_upload(Call& call, const std::vector<NamedPart>& named, pb::ChangeObject* step) {
    pb::ObjectVersion object = step->put().object();
    pb::ObjectChanged changed;
    changed.set_refusal(pb::REFUSAL_NO_SUCH_UPLOAD);
    if (step->has_put()) {
        co_await name_new_version(call, step);
        changed = co_await commit_long_operation(call, step);
        if (changed.has_leased()) object = changed.leased();
    }
    if (changed.refusal() == pb::REFUSAL_NO_SUCH_UPLOAD) {  // Who has lost the answer gets it again.
        const pb::ObjectsRead found = co_await call.store.get(*call.bucket, call.request.key, kCurrentVersion, false);
        object = found.object();
        if (object.upload() == upload_of(call) && object.etag() == etag_of_parts(named)) changed.clear_refusal();
        changed.set_version(version_of(object));
        changed.set_imported_id(object.imported().id());
        changed.set_modified_us(object.modified_us());
        // An early 200 must not have named another version than the one that a concurrent request has made.
        const uint64_t announced = call.exchange.is_answered() ? step->put().version() : 0;
        if (changed.refusal() == pb::REFUSAL_NONE && announced != 0) changed.set_refusal(pb::REFUSAL_OVERTAKEN);
    }
    demand(changed.refusal());
    add_headers_of_new(call, &object, changed);
    XmlWriter xml = about_upload("CompleteMultipartUploadResult", call);
    xml.add("Location", location_of(call)).add("ETag", in_quotes(etag_of(object)));
    if (!object.checksum().empty()) add_checksum(object, &xml);
    co_return xml.finish();
}

}  // namespace

Task<> create_upload(Call& call) {
    pb::ChangeObject step;
    *step.mutable_begin_upload() = describe_new(call);
    choose_checksum(call, step.mutable_begin_upload());
    for (const auto& [name, value] : call.request.headers) {
        if (is_fact(name)) *step.mutable_begin_upload()->add_headers() = named_value(name, value);
    }
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, call.request.key, std::move(step));
    demand(changed.refusal());
    add_encryption_headers(call);
    XmlWriter xml = about_upload("InitiateMultipartUploadResult", call);
    xml.add("UploadId", id_text(changed.version()));
    co_await call.answer_document(xml.finish());
}

Task<> upload_part(Call& call) {
    const pb::ObjectsRead found = co_await open_upload(call);
    pb::ChangeObject step;
    pb::ObjectPart& part = *step.mutable_put_part()->mutable_part();
    part.set_number(
        static_cast<uint32_t>(number_argument("partNumber", call.request.parameter("partNumber"), 1, kPartsMax)));
    step.mutable_put_part()->set_upload(upload_of(call));
    demand(found.refusal());
    const pb::ObjectVersion& upload = found.object();
    customer_key(call).demand_fits(upload);
    add_encryption_headers(call);
    if (call.request.headers.contains("x-amz-copy-source")) {
        co_await copy_part(call, upload, &step);
        co_return;
    }
    Intake intake(call, call.request.headers, kept_kind(upload));
    const pb::ChecksumKind claimed = intake.check().claimed_kind();
    const bool has_kind = upload.checksum_kind() != pb::CHECKSUM_NONE;
    if (has_kind && claimed != pb::CHECKSUM_NONE && claimed != upload.checksum_kind()) {
        fail(kInvalidRequest, str_cat("Checksum Type mismatch occurred, expected checksum Type: ",
                                      names_of(upload.checksum_kind()).algorithm));
    }
    co_await intake.add_body();
    if (!has_kind) {
        const bool can_store = co_await has_api_level(call);
        if (can_store) intake.keep_sent_checksum();
    }
    co_await intake.commit(&step);
    call.add_header("ETag", in_quotes(to_hex(part.etag())));
    if (has_kind) {
        call.add_header(names_of(upload.checksum_kind()).header, base64_encode(part.checksum()));
    } else if (claimed != pb::CHECKSUM_NONE) {
        call.add_header(names_of(claimed).header, base64_encode(intake.check().claimed()));
    }
    co_await call.answer(kOk);
}

Task<> list_parts(Call& call) {
    const uint32_t most = call.request.count("max-parts", kPartsListedMax, kPartsListedMax);
    uint32_t last = call.request.count("part-number-marker", 0, kPartsMax);
    co_await reserve_or_slow_down(&call.memory, most * kListedPartMemoryBytes);
    call.exchange.set_memory(MemoryUse::kS3Requests, call.memory.bytes());
    const pb::ObjectsRead found =
        co_await call.store.parts(*call.bucket, call.request.key, upload_of(call), last, most + 1);
    demand(found.refusal());
    const pb::ObjectVersion& upload = found.object();
    if (const CustomerKey key = customer_key(call)) key.demand_fits(upload);
    const ChecksumNames* checksum =
        upload.checksum_kind() == pb::CHECKSUM_NONE ? nullptr : &names_of(upload.checksum_kind());
    XmlWriter xml = about_upload("ListPartsResult", call);
    add_upload(upload, &xml);
    xml.add("PartNumberMarker", last)
        .add("MaxParts", most)
        .add("IsTruncated", most != 0 && upload.parts_size() > static_cast<int>(most));
    for (int i = 0; i < std::min(upload.parts_size(), static_cast<int>(most)); ++i) {
        const pb::ObjectPart& part = upload.parts(i);
        xml.open("Part").add("PartNumber", last = part.number()).add("LastModified", xml_time(part.modified_us()));
        if (checksum != nullptr) xml.add(checksum->element, base64_encode(part.checksum()));
        xml.add("ETag", in_quotes(to_hex(part.etag()))).add("Size", part.size()).close();
    }
    xml.add("NextPartNumberMarker", last);
    co_await call.answer_document(xml.finish());
}

Task<> complete_upload(Call& call) {
    co_await open_upload(call);
    const std::string& key = call.request.key;
    const uint64_t id = upload_of(call);
    const Fields claims = call.request.headers;  // Their checksum is the object's, not the body's.
    for (const ChecksumNames& names : checksum_kinds()) call.request.headers.erase(std::string(names.header));
    const std::string document = co_await call.read_document(kListBytesMax);
    const Element list = parse_request_document(document, "CompleteMultipartUpload");
    const std::vector<NamedPart> named = parts_in(list);
    pb::ObjectsRead found = co_await call.store.parts(*call.bucket, key, id, 0, kPartsMax);
    pb::ChangeObject step;
    if (found.has_object()) {
        pb::ObjectVersion object = assemble(std::move(*found.mutable_object()), named);
        check_whole(claims, object);
        step = put_step(call, std::move(object));
        keep_file_of_own_parts(step.mutable_put());
    }
    co_await answer_when_done(call, finish_upload(call, named, &step), &step);
}

Task<> abort_upload(Call& call) {
    pb::ChangeObject step;
    step.set_abort_upload(upload_of(call));
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, call.request.key, std::move(step));
    demand(changed.refusal());
    co_await call.answer(kNoContent);
}

}  // namespace sandstore::s3
