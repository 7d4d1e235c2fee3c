// What makes and removes versions. Content is durable before the one entry that makes it visible.
#include "runtime/check.h"
#include "services/s3/content.h"
#include "services/s3/copy_content.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/forced_delete.h"
#include "services/s3/import_operations.h"
#include "services/s3/long_operation.h"
#include "services/s3/minio_requests.h"
#include "services/s3/operations.h"
#include "services/s3/pair_operations.h"
#include "services/s3/protocol/conditions.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/form.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/website_settings.h"
#include "services/s3/request_checks.h"

namespace sandstore::s3 {
namespace {

constexpr int kCreated = 201, kSeeOther = 303;
constexpr size_t kDeletedMax = 1000;
constexpr ptrdiff_t kDeleteTagsMax = 20 * kDeletedMax;
constexpr size_t kDeletedAtOnce = 125;

Task<> commit_put(Call& call, Intake& intake, pb::ChangeObject* step) {
    const pb::ObjectChanged changed = co_await intake.commit(step);
    pb::ObjectVersion* object = step->mutable_put()->mutable_object();
    add_headers_of_new(call, object, changed);
    call.add_header("ETag", in_quotes(etag_of(*object)));
    call.add_header(names_of(object->checksum_kind()).header, checksum_text(*object));
    call.add_header("x-amz-checksum-type", checksum_type(*object));
}

bool replaces(const Request& request, std::string_view directive) {
    const std::string_view word = request.header(directive);
    if (!word.empty() && word != "COPY" && word != "REPLACE")
        fail(kInvalidArgument, str_cat(directive, " must be COPY or REPLACE."));
    return word == "REPLACE";
}

// From here on the form is a PUT whose headers are its fields.
void take_fields(Fields fields, Request* request) {
    check_key(request->key = fields["key"]);
    if (fields.contains("acl")) fields["x-amz-acl"] = fields["acl"];
    if (fields.contains("tagging"))
        fields["x-amz-tagging"] =
            tags_header(tags_in(parse_request_document(fields["tagging"], "Tagging"), kObjectTagsMax));
    for (const char* name : {"host", "referer", "user-agent"}) {
        fields.erase(name);
        fields.insert(request->headers.extract(name));
    }
    if (fields.contains("redirect")) fields.emplace("success_action_redirect", fields["redirect"]);
    check_header_value(value_in(fields, "success_action_redirect"));
    request->headers = std::move(fields);
}

Task<> answer_form(Call& call, const std::string& etag) {
    const Request& request = call.request;
    if (const std::string_view to = request.header("success_action_redirect"); !to.empty()) {
        call.add_header("Location",
                        str_cat(to, to.find('?') == std::string_view::npos ? "?" : "&", "bucket=", request.bucket,
                                "&key=", url_encode(request.key), "&etag=", url_encode(etag)));
        return call.answer(kSeeOther);
    }
    call.add_header("Location", location_of(call));
    const std::string_view status = request.header("success_action_status");
    if (status != "201") return call.answer(status == "200" ? kOk : kNoContent);
    XmlWriter xml("PostResponse");
    xml.add("Location", location_of(call)).add("Bucket", request.bucket).add("Key", request.key).add("ETag", etag);
    return call.answer_document(xml.finish(), "application/xml", kCreated);
}

Task<pb::ObjectChanged> remove_version(Call& call, std::string key, uint64_t version,
                                       std::optional<std::string> if_match) {
    pb::ChangeObject step;
    step.mutable_remove()->set_version(version);
    step.mutable_remove()->set_moved(call.bucket->is_directory() && call.request.header(kMovedHeader) == "true");
    step.set_bypass_governance(call.bypasses_governance(key));
    add_import(call, &step);
    add_arrival(call, &step);
    if (if_match) step.set_if_match(std::string(unquoted(*if_match)));
    if (!call.has_right(version == kCurrentVersion ? "s3:DeleteObject" : "s3:DeleteObjectVersion", call.bucket.get(),
                        key))
        call.deny();
    SANDSTORE_CHECK(!call.bucket.guard().expired(), "deleting ", key, " without a second permission check");
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, std::move(key), std::move(step));
    demand(changed.refusal());
    call.gateway().traffic().count_delete(*call.bucket);
    co_return changed;
}

// Its element of the answer.
Task<std::string> remove_one_of_many(Call& call, const Element& named, bool is_quiet) {
    const std::string key = key_in(*call.bucket, named["Key"].text);
    const std::string& id = named["VersionId"].text;
    const std::string_view action = id.empty() ? "s3:DeleteObject" : "s3:DeleteObjectVersion";
    XmlWriter xml;
    try {
        check_key(key);
        const uint64_t version = id.empty() ? kCurrentVersion : version_argument_in(call.bucket->settings, id);
        call.request.query.erase("versionId");  // Policies are to see this one's.
        if (!id.empty()) call.request.query["versionId"] = id;
        std::optional<std::string> if_match;
        if (named["ETag"]) if_match = named["ETag"].text;
        call.request.headers["if-match"] = if_match.value_or("");  // Likewise.
        const pb::ObjectChanged changed = co_await remove_version(call, key, version, if_match);
        call.audit_key(key, id, action, nullptr);
        if (is_quiet) co_return "";
        xml.open("Deleted");
        if (changed.marker()) xml.add("DeleteMarker", true).add("DeleteMarkerVersionId", version_id_of(changed));
    } catch (const Error& error) {
        call.audit_key(key.substr(0, kObjectKeyBytesMax), id, action, &error);
        xml.open("Error").add("Code", error.code.name).add("Message", error.what());
    }
    xml.add("Key", key);
    if (!id.empty()) xml.add("VersionId", id);
    co_return xml.finish();
}

std::vector<const Element*> objects_in(const Element& list) {
    list.allow_only({"Object", "Quiet"});
    const std::vector<const Element*> objects = list.all("Object");
    if (objects.empty() || objects.size() > kDeletedMax)
        fail(kMalformedXml, "A Delete request must list 1 to 1000 objects.");
    for (const Element* object : objects) {
        object->allow_only({"Key", "VersionId", "ETag"});
        for (const Element& child : object->children) object->needed(child.name);  // Each once.
        object->needed("Key");
    }
    return objects;
}

Task<std::string> remove_many(Call& call, const std::vector<const Element*>& objects, bool is_quiet) {
    XmlWriter xml("DeleteResult");
    for (size_t next = 0; next < objects.size();) {
        if (next != 0) co_await call.store.router().world().sleep(0);  // Refusals wait for nothing.
        std::vector<Task<std::string>> removals;
        while (next < objects.size() && removals.size() < kDeletedAtOnce)
            removals.push_back(remove_one_of_many(call, *objects[next++], is_quiet));
        for (const Task<std::string>& removal : removals) {
            const std::string element = co_await removal;
            xml.add_raw(element);
        }
    }
    co_return xml.finish();
}

Task<std::string> make_copy(Call& call, const CopySource& source, pb::ChecksumKind kind, pb::ChangeObject* step) {
    pb::ObjectVersion& object = *step->mutable_put()->mutable_object();
    object.set_size(source.object.size());  // An early x-amz-expiration header depends on it.
    const CopyRange whole{0, source.object.size()};
    const bool is_in_place = co_await is_copy_in_place(call, source);
    const bool needs_content = !is_in_place || kind != source.object.checksum_kind();
    if (is_in_place) step->mutable_put()->set_kept_inode(source.object.file().inode());
    if (is_in_place && needs_content)
        step->mutable_put()->set_kept_change_time_us(source.object.file().change_time_us());
    const Task<pb::ObjectChanged> copying =
        needs_content ? copy_content(call, source, whole, kind, step) : commit_long_operation(call, step);
    const pb::ObjectChanged changed = co_await copying;
    demand(changed.refusal());
    if (changed.has_leased()) object = changed.leased();
    add_headers_of_new(call, &object, changed);
    XmlWriter xml("CopyObjectResult");
    xml.add("LastModified", xml_time(whole_seconds(changed.modified_us()))).add("ETag", in_quotes(etag_of(object)));
    if (!object.checksum().empty()) add_checksum(object, &xml);
    co_return xml.finish();
}

}  // namespace

Task<> put_object(Call& call) {
    pb::ChangeObject step = put_step(call, describe_new(call));
    Intake intake(call, call.request.headers, pb::CHECKSUM_NONE);
    co_await intake.add_body();
    co_await commit_put(call, intake, &step);
    co_await call.answer(kOk);
}

Task<> copy_object(Call& call) {
    const Request& request = call.request;
    const CopySource source = co_await open_copy_source(call);
    if (!replaces(request, "x-amz-tagging-directive")) {
        const char* reading = source.version == kCurrentVersion ? "s3:GetObjectTagging" : "s3:GetObjectVersionTagging";
        if (!source.object.tags().empty() && !follows_minio(*source.bucket) &&
            !call.has_right(reading, source.bucket.get(), source.key, &source.object))
            call.deny();
        call.request.headers["x-amz-tagging"] = tags_header(source.object.tags());
    }
    call.demand_right("s3:PutObject");  // With the tags that it really gets.
    pb::ChangeObject step = put_step(call, describe_new(call));
    pb::ObjectVersion& object = *step.mutable_put()->mutable_object();
    const pb::ChecksumKind wanted = checksum_called(request.header("x-amz-checksum-algorithm"));
    if (!replaces(request, "x-amz-metadata-directive")) {
        // As in AWS, a redirect is not copied, but taken from the request.
        auto& headers = *object.mutable_headers();
        const auto is_copied = [](const pb::NamedValue& header) { return header.name() != kRedirectHeader; };
        headers.erase(std::remove_if(headers.begin(), headers.end(), is_copied), headers.end());
        for (const pb::NamedValue& header : source.object.headers()) {
            if (is_copied(header)) *headers.Add() = header;
        }
        const bool is_itself = source.bucket->settings.name() == request.bucket && source.key == request.key &&
                               source.version == kCurrentVersion;
        const bool changes = wanted != pb::CHECKSUM_NONE || object.key_check() != source.object.key_check() ||
                             request.headers.contains("x-amz-storage-class") ||
                             request.headers.contains(kRedirectHeader) ||
                             request.headers.contains("x-amz-server-side-encryption");
        if (is_itself && !changes)
            fail(kInvalidRequest,
                 "An object cannot be copied to itself without changing its metadata, storage class or encryption.");
    }
    const pb::ChecksumKind kind = wanted != pb::CHECKSUM_NONE ? wanted : source.object.checksum_kind();
    co_await answer_when_done(call, make_copy(call, source, kind, &step), &step);
}

Task<> post_object(Call& call) {
    if (!call.user().empty()) fail(kInvalidArgument, "A POST upload must be signed only in its form fields.");
    FormReader form(call.request.header("content-type"));
    call.expect_body(kPutBytesMax, kEntityTooLarge);
    std::string file;
    while (!form.has_fields()) {
        const std::string bytes = co_await call.read();
        file = form.feed(bytes);
    }
    form.fields()["bucket"] = call.request.bucket;
    if (value_in(form.fields(), "x-amz-credential").find(call.options.region) == std::string_view::npos)
        co_await call.gateway().dialect().refresh();
    std::optional<Claim> claim = claim_of_form(form.fields(), call.gateway().signing_region(call.request));
    LengthRange range;
    if (claim) {
        co_await call.log_in(std::move(claim));
        range = check_form_policy(form.fields(), call.wall_us());
    }
    call.bucket = co_await call.store.buckets().renew(call.bucket);
    take_fields(std::move(form.fields()), &call.request);
    apply_dialect(call);
    check_conditions(call.request, "PutObject");
    call.demand_right("s3:PutObject");
    check_request(&call.request, "PostObject");
    check_directory_request(call);
    if (stores_new_checksum(call.request)) co_await demand_api_level(call, "A SHA512 or MD5 checksum");
    pb::ChangeObject step = put_step(call, describe_new(call));
    Intake intake(call, call.request.headers, pb::CHECKSUM_NONE);
    while (true) {
        if (intake.size() + file.size() > range.most)
            fail(kEntityTooLarge, "Your proposed upload exceeds the maximum allowed size");
        co_await intake.add(std::move(file));
        if (form.is_done()) break;
        const std::string bytes = co_await call.read();
        file = form.feed(bytes);
    }
    if (intake.size() < range.least)
        fail(kEntityTooSmall, "Your proposed upload is smaller than the minimum allowed size");
    co_await commit_put(call, intake, &step);
    co_await answer_form(call, in_quotes(etag_of(step.put().object())));
}

Task<> delete_object(Call& call) {
    if (is_forced_delete(call)) {
        co_await delete_by_force(call);
        co_return co_await call.answer(kNoContent);
    }
    std::optional<std::string> if_match;
    if (call.request.headers.contains("if-match")) if_match = call.request.header("if-match");
    const pb::ObjectChanged changed = co_await remove_version(call, call.request.key, call.version(), if_match);
    if (call.bucket->is_directory() && call.request.header(kMovedHeader) == "true") {
        const bool is_supported = co_await call.store.directories().has_level(feature::kMovedFiles);
        if (is_supported) call.add_header(kMovedHeader, "true");
    }
    if (changed.marker()) call.add_header("x-amz-delete-marker", "true");
    // The range does not know the imported ID of a version that is already gone.
    const std::string_view named = call.request.parameter("versionId");
    call.add_version(changed.version(), named.empty() ? std::string_view(changed.imported_id()) : named);
    co_await call.answer(kNoContent);
}

Task<> delete_objects(Call& call) {
    const bool is_stranger = call.user().empty();
    if (is_stranger && !call.bucket->policy && call.bucket->settings.acl() != pb::ACL_PUBLIC_READ_WRITE) call.deny();
    const bool needs_checksum = call.exchange.console_caller() == nullptr;
    if (needs_checksum && !ContentCheck(call.request.headers, pb::CHECKSUM_NONE).claims_anything()) {
        fail(kInvalidRequest, "Missing required header for this request: Content-MD5 or x-amz-checksum-*");
    }
    const uint64_t bytes_max = is_stranger ? kDocumentBytesMax : kListBytesMax;
    const std::string document = co_await call.read_document(bytes_max);
    // No key is authorized yet, so the parser gets no more than a valid list can have.
    if (std::ranges::count(document, '<') > kDeleteTagsMax)
        fail(kMalformedXml, "A Delete request must list 1 to 1000 objects.");
    const Element list = parse_request_document(document, "Delete");
    const std::vector<const Element*> objects = objects_in(list);
    co_await answer_when_done(call, remove_many(call, objects, list["Quiet"].is_true()));
}

}  // namespace sandstore::s3
