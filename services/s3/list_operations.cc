// Listings. Markers and tokens are places in the order of keys, and name no row and no range: they stay good whatever
// is deleted, split or merged meanwhile.
#include "runtime/crc32c.h"
#include "runtime/loop_scheduler.h"
#include "services/s3/content.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/import_operations.h"
#include "services/s3/listed_metadata.h"
#include "services/s3/operations.h"
#include "services/s3/pair_operations.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/cluster_header.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/pair_headers.h"
#include "services/s3/protocol/version_times.h"

namespace sandstore::s3 {
namespace {

using List = ObjectStore::List;

constexpr uint64_t kListedEntryBytes = 3 << 10;  // With a long key: its row, its entry and its XML.
constexpr uint32_t kListedMax = 1000;
constexpr uint32_t kListedWithMetadataMax = 200;
constexpr uint64_t kEntryWithMetadataBytes = 24 << 10;
constexpr int kRenderedPerStep = 100;
constexpr size_t kTokenCheckBytes = 4;

std::string token_of(std::string_view key) {
    return to_hex(str_cat(big_endian(crc32c(key), kTokenCheckBytes), key));
}

std::string key_in_token(std::string_view token) {
    const std::string key = from_hex(token).value_or("").erase(0, kTokenCheckBytes);
    if (token_of(key) != token)
        fail(kInvalidArgument, "The continuation token provided is incorrect",
             argument_fields("continuation-token", token));
    return key;
}

// One page, and what the answers of all kinds have in common.
class Page {
 public:
    Page(Call& call, List::Kind kind, std::string_view root)
        : xml(root), call_(call), is_encoded_(call.request.query.contains("encoding-type")) {
        const Request& request = call.request;
        const bool of_uploads = kind == List::UPLOADS;
        if (is_encoded_ && request.parameter("encoding-type") != "url")
            fail(kInvalidArgument, "Invalid Encoding Method specified in Request",
                 argument_fields("encoding-type", request.parameter("encoding-type")));
        most_ = request.count(of_uploads ? "max-uploads" : "max-keys", kListedMax, kListedMax);
        has_metadata_ = !of_uploads && follows_minio(*call.bucket) && request.parameter("metadata") == "true";
        if (has_metadata_) most_ = std::min(most_, kListedWithMetadataMax);
        list.set_kind(kind);
        list.set_prefix(std::string(request.parameter("prefix")));
        list.set_delimiter(std::string(request.parameter("delimiter")));
        list.set_limit(most_ + 1);  // To know whether there is more.
        xml.add(of_uploads ? "Bucket" : "Name", request.bucket).add(of_uploads ? "MaxUploads" : "MaxKeys", most_);
        add_key("Prefix", list.prefix());
        if (!list.delimiter().empty()) add_key("Delimiter", list.delimiter());
        if (is_encoded_) xml.add("EncodingType", "url");
    }

    // What follows the marker. `within`: the row of that very key to go on at, if it is not done with.
    Task<> read(std::string marker, std::string within) {
        const uint64_t entry_bytes = has_metadata_ ? kEntryWithMetadataBytes : kListedEntryBytes;
        co_await reserve_or_slow_down(&call_.memory, most_ * entry_bytes);
        call_.exchange.set_memory(MemoryUse::kS3Requests, call_.memory.bytes());
        const std::string_view common = common_prefix(marker, list.prefix(), list.delimiter());
        if (!common.empty()) {
            within = behind_prefix(common);
            list.clear_behind();
            list.clear_behind_null();
        } else if (!marker.empty() && within.empty()) {
            within = behind_home(row_of(marker));
        }
        if (most_ != 0) found_ = co_await call_.store.list(call_.bucket, within, list, &call_.reading);
        is_truncated_ = found_.entries_size() > static_cast<int>(most_);
        if (is_truncated_) found_.mutable_entries()->RemoveLast();
        if (has_metadata_) co_await read_listed_metadata(call_, &found_);
        xml.add("IsTruncated", is_truncated_);
    }

    int size() const { return found_.entries_size(); }
    const pb::ObjectEntry* last() const {
        return is_truncated_ ? &found_.entries(size() - 1) : nullptr;
    }  // If more follow.

    void add_key(std::string_view element, std::string_view key) {
        is_encoded_ ? xml.add(element, url_encode(key, true)) : xml.add(element, key);
    }

    void add_next_markers(std::string_view of_id) {
        if (last() != nullptr) add_key("NextKeyMarker", last()->key());
        // Of the null version too: by its number the place is found though it is deleted.
        if (last() != nullptr && !last()->is_prefix()) xml.add(of_id, id_text(last()->object().sequence()));
    }

    Task<> answer(bool with_owner) {
        int rendered = 0;
        for (const pb::ObjectEntry& entry : found_.entries()) {
            if (++rendered % kRenderedPerStep == 0) {
                current_work_class.is_bulk = true;
                co_await yield_if_slice_is_over();
            }
            if (!entry.is_prefix()) add_entry(entry, with_owner);
        }
        for (const pb::ObjectEntry& entry : found_.entries()) {
            if (!entry.is_prefix()) continue;
            xml.open("CommonPrefixes");
            add_key("Prefix", entry.key());
            xml.close();
        }
        co_await call_.answer_document(xml.finish());
    }

    XmlWriter xml;
    List list;

 private:
    // AWS lists whole seconds. A tool that has compared an imported object's time must find the same one here.
    bool lists_milliseconds(const pb::ObjectVersion& object) const {
        if (object.has_imported()) return true;
        return list.kind() == List::VERSIONS && !object.has_file() &&
               (follows_minio(*call_.bucket) || call_.request.headers.contains(kChangeTimeHeader));
    }

    void add_entry(const pb::ObjectEntry& entry, bool with_owner) {
        constexpr std::string_view kElements[] = {"Contents", "Version", "Upload"};
        const pb::ObjectVersion& object = entry.object();
        xml.open(object.marker() ? "DeleteMarker" : kElements[list.kind()]);
        add_key("Key", entry.key());
        if (list.kind() == List::UPLOADS) {
            add_upload(object, &xml.add("Initiated", xml_time(object.modified_us())));
        } else {
            if (list.kind() == List::VERSIONS)
                xml.add("VersionId", version_id_of(object)).add("IsLatest", entry.latest());
            const bool lists_changes = object.has_file() && call_.request.headers.contains(kChangeTimeHeader);
            const uint64_t time_us = lists_changes ? object.file().change_time_us() : object.modified_us();
            xml.add("LastModified", xml_time(lists_milliseconds(object) ? time_us : whole_seconds(time_us)));
            if (list.kind() == List::VERSIONS && call_.request.headers.contains(kChangeTimeHeader)) {
                xml.add(kChangeTimeElement, time_us);
                const pb::Bucket& settings = call_.bucket->settings;
                if (settings.has_pairing()) xml.add(kPairedElement, listed_ancestry(object, settings.pairing()));
            }
            if (!object.marker())
                xml.add("ETag", in_quotes(etag_of(object)))
                    .add("Size", object.size())
                    .add("StorageClass", storage_class_of(object));
        }
        if (has_metadata_) add_listed_metadata(call_, entry, &xml);
        add_listed_import(call_, object, &xml);
        if (with_owner) add_owner(&xml);
        xml.close();
    }

    Call& call_;
    const bool is_encoded_;
    bool has_metadata_ = false;
    uint32_t most_ = 0;
    pb::ObjectsRead found_;
    bool is_truncated_ = false;
};

}  // namespace

Task<> list_objects(Call& call) {
    const Request& request = call.request;
    co_await name_replication_places(call);
    if (request.headers.contains(kClusterHeader) && call.options.incarnation)
        call.add_header(kClusterHeader, cluster_header_value(call.options.incarnation()));
    if (call.bucket->is_directory()) call.add_header(kBucketTypeHeader, "directory");
    identify_directory(call);
    if (const std::string_view type = request.parameter("list-type"); !type.empty())
        number_argument("list-type", type, 1, 2);
    const bool is_first_version = request.parameter("list-type") != "2";
    Page page(call, List::CURRENT, "ListBucketResult");
    std::string marker(request.parameter(is_first_version ? "marker" : "start-after"));
    if (is_first_version || !marker.empty()) page.add_key(is_first_version ? "Marker" : "StartAfter", marker);
    if (!is_first_version && request.query.contains("continuation-token")) {
        marker = key_in_token(request.parameter("continuation-token"));
        page.xml.add("ContinuationToken", token_of(marker));
    }
    co_await page.read(marker, "");
    if (!is_first_version) {
        page.xml.add("KeyCount", page.size());
        if (page.last() != nullptr) page.xml.add("NextContinuationToken", token_of(page.last()->key()));
    } else if (page.last() != nullptr && !page.list.delimiter().empty()) {
        page.add_key("NextMarker", page.last()->key());
    }
    const bool with_owner = is_first_version || lower_case(request.parameter("fetch-owner")) == "true";
    co_await page.answer(with_owner);
}

Task<> list_versions(Call& call) {
    if (call.request.headers.contains(kPairHeader)) co_return co_await serve_peer(call);
    Page page(call, List::VERSIONS, "ListVersionsResult");
    const std::string marker(call.request.parameter("key-marker"));
    const std::string_view version = call.request.parameter("version-id-marker");
    std::string within;
    if (!version.empty()) {
        if (marker.empty()) fail(kInvalidArgument, "A version-id marker cannot be specified without a key marker.");
        const uint64_t behind = version_argument_in(call.bucket->settings, version);
        behind == kNullVersion ? page.list.set_behind_null(true) : page.list.set_behind(behind);
        within = row_of(marker);
    }
    page.list.set_with_tags(is_import(call));
    page.add_key("KeyMarker", marker);
    page.xml.add("VersionIdMarker", version);
    if (call.request.headers.contains(kChangeTimeHeader))
        page.xml.add(kLifecycleDayElement, call.store.options().day_us);
    co_await page.read(marker, within);
    page.add_next_markers("NextVersionIdMarker");
    co_await page.answer(true);
}

Task<> list_uploads(Call& call) {
    Page page(call, List::UPLOADS, "ListMultipartUploadsResult");
    const std::string marker(call.request.parameter("key-marker"));
    const std::string_view upload = marker.empty() ? "" : call.request.parameter("upload-id-marker");
    std::string within;
    if (!upload.empty()) {
        if (!parse_id(upload)) fail(kInvalidArgument, "Invalid uploadId marker");
        within = row_of(row_of(marker), RowKind::kUpload, *parse_id(upload)) + '\0';
    }
    page.add_key("KeyMarker", marker);
    page.xml.add("UploadIdMarker", upload);
    co_await page.read(marker, within);
    page.add_next_markers("NextUploadIdMarker");
    co_await page.answer(false);
}

}  // namespace sandstore::s3
