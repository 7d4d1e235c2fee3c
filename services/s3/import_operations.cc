#include "services/s3/import_operations.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "runtime/features/imports.h"
#include "runtime/text/utf8.h"
#include "services/objects/bucket_import.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/imports.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kImportSourceBytesMax = 1024;
constexpr size_t kFingerprintBytesMax = 64;
constexpr uint64_t kImportedTimeMaxUs = 253'402'300'799 * kSecondUs;  // The end of the year 9999.
constexpr std::string_view kImportingOperations =
    "CreateBucket ListObjectVersions PutObject DeleteObject CreateMultipartUpload CompleteMultipartUpload "
    "PutObjectTagging PutObjectRetention PutObjectLegalHold PutBucketVersioning PutObjectLockConfiguration";

// No bucket policy can grant this.
bool is_import_administrator(Call& call) {
    return !call.user().empty() && call.has_right("cluster:Internal", nullptr, "");
}

void demand_import_administrator(Call& call) {
    if (!is_import_administrator(call)) call.deny();
    if (!call.is_signed_in_header()) fail(kAccessDenied, "An import must be signed in the Authorization header.");
}

Task<> demand_import_level(Call& call) {
    const bool is_supported = co_await call.store.directories().has_level(feature::kImportedVersions);
    if (is_supported) co_return;
    fail(kNotImplemented, str_cat("An import requires feature level ", feature::kImportedVersions,
                                  ". Upgrade all nodes, then run `sandstore cluster raise-features`."));
}

Fields import_fields_of(const Call& call) {
    return import_fields_in(call.request.header(kImportHeader));
}

}  // namespace

Task<> get_import_support(Call& call) {
    demand_import_administrator(call);
    co_await demand_import_level(call);
    Message question;
    question->mutable_query()->mutable_stat_file_system();
    const Message reply = co_await call.store.router().ask_root(std::move(question));
    XmlWriter xml("ImportSupport");
    xml.add("EncryptsDisks", call.options.encrypts_disks).add("FreeBytes", reply->query_result().usable_free_bytes());
    co_await call.answer_document(xml.finish());
}

Task<> get_import(Call& call) {
    demand_import_administrator(call);
    const BucketPointer bucket = co_await call.store.buckets().reread(call.bucket);
    const pb::Bucket& settings = bucket->settings;
    XmlWriter xml("Import");
    xml.add("State", !settings.has_import() ? "none" : is_closed(settings) ? "closed" : "open");
    co_await call.answer_document(xml.add("Source", settings.import().source()).finish());
}

Task<> advance_import(Call& call) {
    demand_import_administrator(call);
    const std::string document = co_await call.read_document();
    const Element asked = Element::parse(document, "Import");
    asked.allow_only({"Action", "Source", "Run"});
    // The name may have been given to another bucket since the client looked.
    if (asked.needed("Source").text != call.bucket->settings.import().source())
        fail(kImportRefused, str_cat("The bucket ", call.request.bucket, " was not created for this source."));
    XmlWriter xml("Import");
    if (asked.needed("Action").choice({"begin", "open"}) == 0) {
        const std::string run = co_await begin_import_run(call.store, call.bucket);
        xml.add("Run", run);
    } else {
        co_await open_imported_bucket(call.store, call.bucket, asked.needed("Run").text);
    }
    co_await call.answer_document(xml.finish());
}

Task<> delete_import(Call& call) {
    demand_import_administrator(call);
    co_await demand_removable(call);
    co_await abandon_import(call.store, call.bucket);
    co_await call.answer(kNoContent);
}

void demand_admitted(Call& call, const Bucket& bucket) {
    if (is_closed(bucket.settings) && !is_import_administrator(call))
        fail(kUnavailable, "The bucket is being imported from another server, and is not open yet.");
}

bool is_import(const Call& call) {
    return call.request.headers.contains(kImportHeader);
}

void check_import_header(Call& call) {
    if (!is_import(call)) return;
    demand_import_administrator(call);
    if (!is_among(kImportingOperations, call.operation) || call.request.headers.contains("x-minio-force-delete"))
        fail(kInvalidRequest, str_cat(call.operation, " does not accept the header ", kImportHeader, "."));
    // The store checks the state again. A bucket can never gain `import`, so this check needs no fresh settings.
    if (call.bucket && !call.bucket->settings.has_import())
        fail(kImportRefused, str_cat("The bucket ", call.request.bucket, " was not created for an import."));
}

void check_imported_setting(const Call& call, const pb::Bucket& bucket) {
    const std::string_view name = call.request.subresource();
    if (!is_among("versioning object-lock", name)) return;
    if (is_import(call)) {
        pb::ChangeObject step;
        step.mutable_import()->set_run(import_fields_of(call)["run"]);
        if (!admits_step(bucket, step)) refuse_step(bucket, step);
    } else if (is_closed(bucket)) {
        fail(kImportRefused, str_cat("The bucket ", bucket.name(), " is being imported, and gets its ", name,
                                     " setting from the source until `sandstore migrate --switch` opens it."));
    }
}

Task<> describe_import(Call& call, pb::Bucket* created) {
    if (!is_import(call)) co_return;
    co_await demand_import_level(call);
    Fields fields = import_fields_of(call);
    const std::string& source = fields["source"];
    if (source.empty() || source.size() > kImportSourceBytesMax || !is_utf8(source) || created->has_directory())
        fail(kInvalidArgument, "An import needs a source of 1 to 1024 bytes, and cannot go to a directory bucket.");
    created->mutable_import()->set_source(source);
    // The source's rules stay: an ACL that MinIO ignored must not make an object public, nor AWS's keys /a and a merge.
    for (const pb::Dialect dialect : {pb::DIALECT_AWS, pb::DIALECT_MINIO}) {
        if (fields["dialect"] == kDialectNames[dialect]) created->set_dialect(dialect);
    }
}

void add_import(const Call& call, pb::ChangeObject* step) {
    if (!is_import(call)) return;
    // A form's fields replace the headers after check_import_header().
    if (!is_among(kImportingOperations, call.operation))
        fail(kInvalidRequest, str_cat(call.operation, " does not accept the header ", kImportHeader, "."));
    Fields fields = import_fields_of(call);
    pb::ChangeObject::Import& imported = *step->mutable_import();
    imported.set_run(fields["run"]);
    if (!step->has_put() && !(step->has_remove() && step->remove().version() == kCurrentVersion)) return;
    if (const uint64_t number = imported_version_number(fields["id"]); number != kNullVersion) {
        imported.mutable_version()->set_id(fields["id"]);
        imported.mutable_version()->set_number(number);
    }
    const std::string& fingerprint = fields["fingerprint"];
    if (fingerprint.empty() || fingerprint.size() > kFingerprintBytesMax)
        fail(kInvalidArgument, "An imported version needs a fingerprint of 1 to 64 bytes.");
    imported.mutable_version()->set_fingerprint(fingerprint);
    imported.set_modified_us(number_argument("time-us", fields["time-us"], 0, kImportedTimeMaxUs));
    if (!fields["after"].empty()) imported.set_after(imported_version_number(fields["after"]));
}

void add_listed_import(const Call& call, const pb::ObjectVersion& object, XmlWriter* xml) {
    if (!is_import(call)) return;
    xml->add("Fingerprint", url_encode(object.imported().fingerprint()));
    if (!object.tags().empty()) xml->add("UserTags", tags_header(object.tags()));
    if (object.legal_hold()) xml->add("LegalHold", true);
    if (object.retention().until_us() == 0) return;
    xml->add("Mode", pb::Retention::Mode_Name(object.retention().mode()));
    xml->add("RetainUntilDate", xml_time(object.retention().until_us()));
}

uint64_t retention_start_us(const Call& call) {
    return is_import(call) ? 0 : call.wall_us();
}

void keep_imported_metadata(const Call& call, pb::ObjectVersion* object) {
    if (!is_import(call)) return;
    for (pb::NamedValue& header : *object->mutable_headers()) {
        const std::string_view sent = call.request.header(header.name());
        if (header.name().starts_with("x-amz-meta-") && is_header_value(sent)) header.set_value(std::string(sent));
    }
}

}  // namespace sandstore::s3
