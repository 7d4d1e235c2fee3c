#include "services/s3/protocol/request_rules.h"

#include <algorithm>

#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/api_table.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/customer_key.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr std::string_view kAmzPrefix = "x-amz-";

// --- Headers

std::string_view advice_for_header(std::string_view name) {
    if (name.starts_with("grant-")) return " Use a canned ACL or a bucket policy.";
    if (name.starts_with("checksum-xxhash")) return " Use CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256 or SHA512.";
    if (name.starts_with("object-lock-event-hold")) return " Use a retention date or a legal hold.";
    if (is_among("server-side-encryption-aws-kms-key-id server-side-encryption-context "
                 "server-side-encryption-bucket-key-enabled",
                 name)) {
        return " SSE-KMS is not implemented: use SSE-S3 or SSE-C.";
    }
    return "";
}

void normalize_header_value(std::string_view header, std::string* value) {
    const std::string_view allowed = values_of_header(header.substr(kAmzPrefix.size()));
    if (allowed.empty() || value->empty()) return;
    for (const std::string_view word : list_in(allowed, " ")) {
        if (lower_case(word) != lower_case(*value)) continue;
        *value = word;
        return;
    }
    fail(kInvalidArgument, str_cat(header, " must be one of: ", allowed), argument_fields(header, *value));
}

// The header only names the algorithm. Without a value, the client would trust a comparison that never took place.
void check_sdk_checksum(const Request& request, const OperationRules& rules) {
    const std::string_view algorithm = request.header("x-amz-sdk-checksum-algorithm");
    if (algorithm.empty() || !honours_header(rules, "trailer")) return;
    const ChecksumNames& names = names_of(checksum_called(algorithm));
    if (rules.operation == "CompleteMultipartUpload" || request.headers.contains(names.header) ||
        lower_case(request.header("x-amz-trailer")) == names.header) {
        return;
    }
    fail(kInvalidRequest, str_cat("x-amz-sdk-checksum-algorithm is ", names.algorithm, ", but the request has no ",
                                  names.header, " header or trailer."));
}

// --- Documents

struct SchemaItem {
    std::string_view name;
    bool is_implemented = true;
    std::string_view accepted_text;  // Of an element that is not implemented.
    std::string_view children;
};

SchemaItem take_schema_item(std::string_view* schema) {
    size_t end = 0;
    for (int depth = 0; end < schema->size() && (depth > 0 || (*schema)[end] != ' '); ++end) {
        if ((*schema)[end] == '(') ++depth;
        if ((*schema)[end] == ')') --depth;
    }
    std::string_view text = schema->substr(0, end);
    schema->remove_prefix(std::min(end + 1, schema->size()));
    SchemaItem item;
    item.is_implemented = !text.starts_with('!');
    if (item.is_implemented) {
        item.name = take_until(&text, "(");
        item.children = text.substr(0, text.rfind(')'));
    } else {
        text.remove_prefix(1);
        item.name = take_until(&text, "=");
        item.accepted_text = text;
    }
    return item;
}

// Checks all `parents`, which are at the same position, together: a list of 10,000 parts reads its schema once.
void check_children(const std::vector<const Element*>& parents, std::string_view schema) {
    std::vector<SchemaItem> items;
    while (!schema.empty()) items.push_back(take_schema_item(&schema));
    std::vector<std::vector<const Element*>> found(items.size());
    for (const Element* parent : parents) {
        if (!items.empty() && !trimmed(parent->text).empty())
            fail(kMalformedXml, str_cat(parent->name, " has text outside of its elements"));
        for (const Element& child : parent->children) {
            const auto item = std::ranges::find(items, child.name, &SchemaItem::name);
            if (item == items.end())
                fail(kMalformedXml, str_cat(parent->name, " must not contain ", url_encode(child.name)));
            const std::string_view text = trimmed(child.text);
            if (item->is_implemented) {
                found[static_cast<size_t>(item - items.begin())].push_back(&child);
            } else if (!child.children.empty() || (!text.empty() && text != item->accepted_text)) {
                fail(kNotImplemented, str_cat(child.name, " in ", parent->name, " is not implemented."));
            }
        }
    }
    for (size_t i = 0; i < items.size(); ++i) {
        if (!found[i].empty()) check_children(found[i], items[i].children);
    }
}

}  // namespace

void check_expected_owner(const Request& request) {
    for (const std::string_view name : {"x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner"}) {
        const std::string_view owner = request.header(name);
        if (owner.empty() || owner == kOwnerId) continue;
        fail(kAccessDenied,
             str_cat(name, " is ", url_encode(owner), ", but all buckets of this cluster belong to ", kOwnerId, "."));
    }
}

void check_request(Request* request, std::string_view operation) {
    check_expected_owner(*request);
    const OperationRules& rules = rules_of(operation);
    const bool is_read = request->is_read();
    for (auto each = request->headers.lower_bound(kAmzPrefix);
         each != request->headers.end() && each->first.starts_with(kAmzPrefix); ++each) {
        auto& [header, value] = *each;
        const std::string_view name = std::string_view(header).substr(kAmzPrefix.size());
        if (is_common_header(name) || honours_header(rules, name)) {
            normalize_header_value(header, &value);
        } else if (!is_read && !is_default_value(name, value)) {
            fail(kNotImplemented,
                 str_cat(operation, " does not support the header ", url_encode(header), ".", advice_for_header(name)),
                 error_field("Header", header));
        }
    }
    if (is_read) return;
    check_sdk_checksum(*request, rules);
    // A version, part or prefix that was ignored would make the request change more than the client meant.
    for (const auto& [name, value] : request->query) {
        if (!is_among("versionId partNumber prefix", name) || is_among(rules.parameters, name)) continue;
        fail(kInvalidArgument, str_cat(operation, " does not accept ", name, "."), argument_fields(name, value));
    }
}

void check_repeated_headers(const Fields& headers, const pb::ObjectVersion& upload, bool has_default_encryption) {
    if (const CustomerKey key(headers, CustomerKey::kOwn); key) key.demand_fits(upload);
    Fields created;
    for (const pb::NamedValue& header : upload.headers()) created[header.name()] = header.value();
    if (has_default_encryption && upload.key_check().empty()) created["x-amz-server-side-encryption"] = "AES256";
    for (const std::string_view name :
         list_in("acl tagging storage-class server-side-encryption object-lock-mode object-lock-retain-until-date "
                 "object-lock-legal-hold website-redirect-location",
                 " ")) {
        const std::string header = str_cat(kAmzPrefix, name);
        const std::string_view value = value_in(headers, header);
        if (value.empty() || (created.contains(header) ? value == created[header] : is_default_value(name, value)))
            continue;
        fail(kInvalidRequest, str_cat(header, " differs from the upload's. Set it in CreateMultipartUpload."),
             argument_fields(header, value));
    }
}

Element parse_request_document(std::string_view document, std::string_view root) {
    Element element = Element::parse(document, root);
    check_children({&element}, schema_of(root));
    return element;
}

}  // namespace sandstore::s3
