// GetObject, HeadObject, GetObjectAttributes. The gateway has read the version; all that is sent is of that one.
#include "actors/objects/lineage.h"
#include "net/http/http_words.h"
#include "runtime/io_pool.h"
#include "runtime/text/base64.h"
#include "services/s3/content.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/byte_range.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/lineage_header.h"

namespace sandstore::s3 {
namespace {

constexpr int kPartialContent = 206, kNotModified = 304;
constexpr uint64_t kAttributePartsMax = 1000;
constexpr int kFileReadAttemptsMax = 4;

void demand_part_list(const pb::ObjectVersion& object) {
    if (object.has_file() && object.parts_count() > static_cast<uint32_t>(object.parts_size()))
        fail(kNotImplemented, "A directory bucket does not record the sizes of so many parts. Use a Range header.");
}

std::optional<ByteRange> range_of(Call& call) {
    const Request& request = call.request;
    const pb::ObjectVersion& object = call.object;
    if (!request.query.contains("partNumber")) {
        const std::string_view known = request.header("if-range");
        const bool is_same =
            !request.headers.contains("if-range") || unquoted(known) == etag_of(object) ||
            (known == http_date(object.modified_us()) && is_current_at(object, whole_seconds(object.modified_us())));
        return is_same ? byte_range_in(request.header("range"), object.size()) : std::nullopt;
    }
    if (request.headers.contains("range"))
        fail(kInvalidRequest, "Cannot specify both Range header and partNumber query parameter");
    const auto number = static_cast<int>(number_argument("partNumber", request.parameter("partNumber"), 1, kPartsMax));
    demand_part_list(object);
    const int index = number - 1 - static_cast<int>(object.parts_before());
    if (index < 0 || index >= (object.parts_count() == 0 ? 1 : object.parts_size()))
        fail({416, "InvalidPartNumber"}, "The requested partnumber is not satisfiable");
    if (object.parts_count() == 0) return ByteRange{0, object.size()};
    call.add_header("x-amz-mp-parts-count", object.parts_count());
    ByteRange range{object.bytes_before(), object.parts(index).size()};
    for (int i = 0; i < index; ++i) range.offset += object.parts(i).size();
    return range;
}

// After range_of(). An object that was put in one piece is its own first part.
void add_part_checksum(Call& call) {
    const pb::ObjectVersion& object = call.object;
    const uint64_t number = number_argument("partNumber", call.request.parameter("partNumber"), 1, kPartsMax);
    const auto index = static_cast<int>(number - 1 - object.parts_before());
    const std::string& checksum = object.parts_count() == 0 ? object.checksum() : object.parts(index).checksum();
    if (object.checksum_kind() == pb::CHECKSUM_NONE || checksum.empty()) return;
    call.add_header(names_of(object.checksum_kind()).header, base64_encode(checksum));
    call.add_header("x-amz-checksum-type", checksum_type(object));
}

void add_metadata(Call& call) {
    add_type_by_name(call.request.key, &call.object);
    Fields headers = {{"content-type", "binary/octet-stream"}};
    for (const pb::NamedValue& header : call.object.headers()) headers[header.name()] = header.value();
    for (const auto& [parameter, value] : call.request.query) {
        std::string_view name = parameter;
        if (take_until(&name, "-") != "response" || std::ranges::count(kContentHeaders, name) == 0) continue;
        if (call.user().empty() && !follows_minio(*call.bucket))
            fail(kInvalidRequest, "Request specific response headers cannot be used for anonymous GET requests.");
        check_header_value(value);
        headers[std::string(name)] = value;
    }
    for (const auto& [name, value] : headers) call.add_header(name, value);
}

void add_attributes(Call& call) {
    const pb::ObjectVersion& object = call.object;
    const auto may = [&call](std::string_view action) { return call.may_show(action); };
    if (!object.storage_class().empty()) call.add_header("x-amz-storage-class", object.storage_class());
    if (!object.tags().empty() && may("s3:GetObjectTagging"))
        call.add_header("x-amz-tagging-count", object.tags_size());
    if (object.legal_hold() && may("s3:GetObjectLegalHold")) call.add_header("x-amz-object-lock-legal-hold", "ON");
    if (object.retention().until_us() != 0 && may("s3:GetObjectRetention")) {
        call.add_header("x-amz-object-lock-mode", pb::Retention::Mode_Name(object.retention().mode()));
        call.add_header("x-amz-object-lock-retain-until-date", xml_time(object.retention().until_us()));
    }
    if (object.has_file() && call.request.headers.contains(kInodeHeader))
        call.add_header(kInodeHeader, object.file().inode());
    if (call.request.headers.contains(kChangeTimeHeader))
        call.add_header(kChangeTimeHeader, object.has_file() ? object.file().change_time_us() : object.modified_us());
    if (call.request.headers.contains(kLineageHeader) && call.may_show(kReplicateAction))
        call.add_header(kLineageHeader, LineageHeader{write_sequence_of(object), object.lineage()}.text());
    identify_directory(call);
    add_encryption_headers(call);
    add_expiry_header(call, object);
}

Task<> decrypt_piece(BlobReader::Piece* piece, const CustomerKey& key) {
    std::string bytes;
    const std::function<void()> decrypt = [&] {
        bytes = piece->bytes.to_string();
        key.apply(piece->blob, piece->offset, bytes);
    };
    co_await run_byte_work(piece->bytes.size(), decrypt);
    piece->bytes = Payload(std::move(bytes));
}

void add_parts(const Call& call, XmlWriter* xml) {
    demand_part_list(call.object);
    const auto number = [&call](std::string_view header, uint64_t otherwise) {
        return call.request.headers.contains(header)
                   ? number_argument(header, call.request.header(header), 0, INT32_MAX)
                   : otherwise;
    };
    const uint64_t most = std::min(number("x-amz-max-parts", kAttributePartsMax), kAttributePartsMax);
    uint64_t last = number("x-amz-part-number-marker", 0);
    xml->open("ObjectParts")
        .add("PartsCount", call.object.parts_count())
        .add("PartNumberMarker", last)
        .add("MaxParts", most);
    uint64_t found = 0;
    for (const pb::ObjectPart& part : call.object.parts()) {
        if (part.number() <= last || ++found > most) continue;
        xml->open("Part").add("PartNumber", last = part.number()).add("Size", part.size());
        if (call.object.checksum_kind() != pb::CHECKSUM_NONE)
            xml->add(names_of(call.object.checksum_kind()).element, base64_encode(part.checksum()));
        xml->close();
    }
    xml->add("NextPartNumberMarker", last).add("IsTruncated", found > most).close();
}

// A response of several pieces must outlast the replacement of its file.
Task<> lease_same_file(Call& call) {
    const pb::ObjectVersion leased = co_await lease_object(call, call.bucket, call.request.key, call.version());
    if (leased.sequence() != call.object.sequence())
        fail(kObjectChanged, "The object's file keeps changing. Try again.");
    call.object.mutable_file()->set_lease_id(leased.file().lease_id());
}

bool can_lease(const Call& call) {
    return call.object.has_file() && call.reading.level != pb::CONSISTENCY_ONE;
}

bool lacks_parts(const pb::ObjectVersion& object, ByteRange range) {
    if (object.has_file() || object.parts_count() <= static_cast<uint32_t>(object.parts_size())) return false;
    uint64_t end = object.bytes_before();
    for (const pb::ObjectPart& part : object.parts()) end += part.size();
    return range.offset < object.bytes_before() || range.offset + range.length > end;
}

Task<> send_object(Call& call, bool has_all_parts = false) {
    const pb::ObjectVersion& object = call.object;
    const CustomerKey key = customer_key(call);
    key.demand_fits(object);
    call.add_header("ETag", in_quotes(etag_of(object)));
    call.add_header("Last-Modified", http_date(object.modified_us()));
    call.add_version(version_of(object), object.imported().id());
    add_metadata(call);
    if (!is_wanted(call.request, "if-", object)) {
        co_await call.answer(kNotModified);
        co_return;
    }
    add_attributes(call);
    call.add_header("Accept-Ranges", "bytes");
    const std::optional<ByteRange> asked = range_of(call);
    const ByteRange range = asked.value_or(ByteRange{0, object.size()});
    // parts_to_read() expects the client's copy to be current. The second read may find a newer version.
    if (!has_all_parts && call.request.method == "GET" && lacks_parts(object, range)) {
        call.clear_headers();
        call.object = co_await call.open(call.bucket, call.request.key, call.version(), "s3:GetObject", true);
        co_return co_await send_object(call, true);
    }
    const int code = asked && range.length != 0 ? kPartialContent : kOk;
    if (code == kPartialContent) {
        call.add_header("Content-Range",
                        str_cat("bytes ", range.offset, "-", range.offset + range.length - 1, "/", object.size()));
    } else if (!asked && object.checksum_kind() != pb::CHECKSUM_NONE &&
               call.request.header("x-amz-checksum-mode") == "ENABLED") {
        call.add_header(names_of(object.checksum_kind()).header, checksum_text(object));
        call.add_header("x-amz-checksum-type", checksum_type(object));
    }
    if (call.request.query.contains("partNumber") && call.request.header("x-amz-checksum-mode") == "ENABLED")
        add_part_checksum(call);
    // The first piece comes before the head: what cannot be read at all is an error, and no short body.
    BlobReader reader(call.store, call.bucket, object, range.offset, call.request.method == "HEAD" ? 0 : range.length,
                      call.reading.level);
    BlobReader::Piece piece = co_await reader.next();
    if (key) co_await decrypt_piece(&piece, key);
    if (!reader.is_done() && !call.file_lease && can_lease(call)) co_await lease_same_file(call);
    call.exchange.set_memory(MemoryUse::kTransfers, reader.reserved_bytes());
    co_await call.answer(code, range.length, std::exchange(piece.bytes, {}));
    while (!reader.is_done()) {
        piece = co_await reader.next();
        if (key) co_await decrypt_piece(&piece, key);
        call.exchange.set_memory(MemoryUse::kTransfers, reader.reserved_bytes());
        co_await call.exchange.send(std::exchange(piece.bytes, {}));
    }
}

}  // namespace

std::optional<pb::PartSelection> parts_to_read(const Request& request) {
    const auto number = [](std::string_view text, uint64_t otherwise) {
        return static_cast<uint32_t>(std::min<uint64_t>(whole_number(trimmed(text)).value_or(otherwise), kPartsMax));
    };
    pb::PartSelection wanted;
    if (request.query.contains("attributes")) {
        if (request.header("x-amz-object-attributes").find("ObjectParts") == std::string_view::npos) return wanted;
        wanted.set_after_number(number(request.header("x-amz-part-number-marker"), 0));
        wanted.set_count(number(request.header("x-amz-max-parts"), kAttributePartsMax) + 1);
    } else if (request.query.contains("partNumber")) {
        wanted.set_index(std::max(number(request.parameter("partNumber"), 1), 1U) - 1);
        wanted.set_count(1);
    } else if (request.method == "GET" && request.headers.contains("range")) {
        return parts_of_range(request.header("range"));
    } else if (!request.headers.contains("if-none-match") && !request.headers.contains("if-modified-since")) {
        return std::nullopt;
    }
    return wanted;
}

// Until the response has begun, a file that has changed is simply read again.
Task<> get_object(Call& call) {
    for (int attempt = 1;; ++attempt) {
        try {
            co_return co_await send_object(call);
        } catch (const Error& error) {
            if (error.code != kObjectChanged || call.exchange.is_answered() || attempt == kFileReadAttemptsMax) throw;
        }
        call.clear_headers();
        call.object = co_await lease_object(call, call.bucket, call.request.key, call.version());
    }
}

Task<> get_attributes(Call& call) {
    const pb::ObjectVersion& object = call.object;
    customer_key(call).demand_fits(object);
    std::vector<std::string_view> wanted = list_in(call.request.header("x-amz-object-attributes"), ",");
    if (wanted.empty()) fail(kInvalidRequest, "The x-amz-object-attributes header is missing or empty.");
    XmlWriter xml("GetObjectAttributesResponse");
    if (std::erase(wanted, "ETag") > 0) xml.add("ETag", etag_of(object));
    if (std::erase(wanted, "Checksum") > 0 && object.checksum_kind() != pb::CHECKSUM_NONE) {
        xml.open("Checksum").add(names_of(object.checksum_kind()).element, base64_encode(object.checksum()));
        xml.add("ChecksumType", checksum_type(object)).close();
    }
    if (std::erase(wanted, "ObjectParts") > 0 && object.parts_count() != 0) add_parts(call, &xml);
    if (std::erase(wanted, "StorageClass") > 0) xml.add("StorageClass", storage_class_of(object));
    if (std::erase(wanted, "ObjectSize") > 0) xml.add("ObjectSize", object.size());
    if (!wanted.empty()) fail(kInvalidArgument, "Invalid attribute name specified.");
    call.add_header("Last-Modified", http_date(object.modified_us()));
    call.add_version(version_of(object), object.imported().id());
    return call.answer_document(xml.finish());
}

}  // namespace sandstore::s3
