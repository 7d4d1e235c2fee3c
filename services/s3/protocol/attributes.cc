#include "services/s3/protocol/attributes.h"

#include <algorithm>
#include <set>

#include "runtime/text/base64.h"
#include "runtime/text/utf8.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/website_settings.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr std::string_view kMeta = "x-amz-meta-";
constexpr size_t kMetadataBytesMax = 2048;
constexpr ptrdiff_t kTagNameMax = 128, kTagValueMax = 256;
constexpr ErrorCode kInvalidTag{400, "InvalidTag"};
constexpr std::string_view kOnlyCanned =
    "Only canned ACLs are implemented. Use a policy to grant permissions to users.";
constexpr std::string_view kEverybody = "http://acs.amazonaws.com/groups/global/AllUsers";
constexpr std::string_view kUsers = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers";

using Grants = std::set<std::pair<std::string_view, std::string_view>>;  // Group and permission.
Grants grants_of(pb::CannedAcl acl) {
    Grants grants;
    if (acl != pb::ACL_PRIVATE) grants.emplace(acl == pb::ACL_AUTHENTICATED_READ ? kUsers : kEverybody, "READ");
    if (acl == pb::ACL_PUBLIC_READ_WRITE) grants.emplace(kEverybody, "WRITE");
    return grants;
}

std::string without_framing(std::string_view encoding) {
    if (encoding.find("aws-chunked") == std::string_view::npos) return std::string(encoding);
    std::string rest;
    for (const std::string_view each : list_in(encoding, ",")) {
        if (each != "aws-chunked") str_append(&rest, rest.empty() ? "" : ", ", each);
    }
    return rest;
}

NamedValues checked(NamedValues tags, int most) {
    if (tags.size() > most) fail(kInvalidTag, str_cat("At most ", most, " tags are allowed."));
    const auto fits = [](const std::string& text, ptrdiff_t letters) {
        return is_utf8(text) && std::ranges::none_of(text, [](unsigned char c) { return c < ' '; }) &&
               std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }) <= letters;
    };
    Fields by_name;
    for (const pb::NamedValue& tag : tags) {
        if (tag.name().empty() || !fits(tag.name(), kTagNameMax) || !fits(tag.value(), kTagValueMax)) {
            fail(kInvalidTag, "A tag key must have 1 to 128 characters, and a tag value at most 256.",
                 error_field("TagKey", tag.name()));
        }
        if (!by_name.emplace(tag.name(), tag.value()).second)
            fail(kInvalidTag, "Cannot provide multiple Tags with the same key", error_field("TagKey", tag.name()));
    }
    tags.Clear();
    for (const auto& [name, value] : by_name) tags.Add(named_value(name, value));
    return tags;
}

}  // namespace

pb::NamedValue named_value(std::string_view name, std::string_view value) {
    pb::NamedValue pair;
    pair.set_name(std::string(name));
    pair.set_value(std::string(value));
    return pair;
}

void check_header_value(std::string_view value) {
    if (!is_header_value(value)) {
        fail(kInvalidArgument, "A header must not contain control characters.");
    }
}

NamedValues metadata_in(const Fields& headers) {
    NamedValues kept;
    size_t bytes = 0;
    for (const auto& [name, value] : headers) {
        if (name.starts_with(kMeta)) {
            if (!is_stored_header(name)) {
                fail(kInvalidArgument, "A metadata name must be a valid HTTP header name.");
            }
            bytes += name.size() - kMeta.size() + value.size();
            const bool is_plain =
                std::ranges::all_of(value, [](unsigned char c) { return c == '\t' || (c >= ' ' && c < 0x7f); });
            kept.Add(
                named_value(name, is_plain ? value : str_cat("=?UTF-8?B?", base64_encode(value), "?=")));  // RFC 2047
        } else if (name == kRedirectHeader && !value.empty()) {
            check_redirect_location(value);
            kept.Add(named_value(name, value));
        } else if (std::ranges::count(kContentHeaders, name) > 0) {
            check_header_value(value);
            const std::string meant = name == "content-encoding" ? without_framing(value) : value;
            if (!meant.empty()) kept.Add(named_value(name, meant));
        }
    }
    if (bytes > kMetadataBytesMax)
        fail({400, "MetadataTooLarge"}, "Your metadata headers exceed the maximum allowed size of 2 KiB.",
             error_field("Size", bytes) + error_field("MaxSizeAllowed", kMetadataBytesMax));
    return kept;
}

// A label: all are stored alike, and none needs to be restored.
std::string storage_class_in(const Fields& headers) {
    constexpr std::string_view kOthers[] = {"REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING",
                                            "GLACIER_IR"};
    const std::string_view wanted = value_in(headers, "x-amz-storage-class");
    if (wanted.empty() || wanted == "STANDARD") return "";
    if (std::ranges::count(kOthers, wanted) == 0)
        fail({400, "InvalidStorageClass"}, "The storage class you specified is not valid",
             error_field("StorageClassRequested", wanted));
    return std::string(wanted);
}

std::string_view storage_class_of(const pb::ObjectVersion& object) {
    return object.storage_class().empty() ? std::string_view("STANDARD") : object.storage_class();
}

pb::NamedValue tag_in(const Element& tag) {
    tag.allow_only({"Key", "Value"});
    return named_value(tag.needed("Key").text, tag["Value"].text);
}

NamedValues tags_in(const Element& tagging, int most) {
    NamedValues tags;
    tagging.needed("TagSet").allow_only({"Tag"});
    for (const Element& tag : tagging["TagSet"].children) tags.Add(tag_in(tag));
    return checked(std::move(tags), most);
}

NamedValues tags_in(std::string_view header) {
    NamedValues tags;
    for (std::string_view rest = header; !rest.empty();) {
        std::string_view pair = take_until(&rest, "&");
        const std::string name = form_decode(take_until(&pair, "="));
        tags.Add(named_value(name, form_decode(pair)));
    }
    return checked(std::move(tags), kObjectTagsMax);
}

std::string tags_header(const NamedValues& tags) {
    std::string text;
    for (const pb::NamedValue& tag : tags)
        str_append(&text, text.empty() ? "" : "&", url_encode(tag.name()), "=", url_encode(tag.value()));
    return text;
}

void add_owner(XmlWriter* xml, std::string_view element) {
    xml->open(element).add("ID", kOwnerId).add("DisplayName", kOwnerId).close();
}

pb::CannedAcl acl_in(const Fields& headers) {
    const auto grant = headers.lower_bound("x-amz-grant-");
    if (grant != headers.end() && grant->first.starts_with("x-amz-grant-")) fail(kNotImplemented, kOnlyCanned);
    const std::string_view name = value_in(headers, "x-amz-acl");
    const auto* found = std::ranges::find(kAclNames, name);
    if (found != std::end(kAclNames)) return static_cast<pb::CannedAcl>(found - kAclNames);
    if (name.empty() || name == "bucket-owner-read" || name == "bucket-owner-full-control") return pb::ACL_PRIVATE;
    fail(kInvalidArgument, "The canned ACL is not valid.", argument_fields("x-amz-acl", name));
}

pb::CannedAcl acl_in(const Element& policy) {
    if (const std::string& owner = policy["Owner"]["ID"].text; !owner.empty() && owner != kOwnerId)
        fail(kAccessDenied, str_cat("An ACL cannot change the owner, which is ", kOwnerId, "."));
    Grants grants;
    std::set<size_t> own_permissions;
    for (const Element* grant : policy.needed("AccessControlList").all("Grant")) {
        const Element& who = grant->needed("Grantee");
        const Element& permission = grant->needed("Permission");
        const size_t index = permission.choice({"FULL_CONTROL", "READ", "WRITE", "READ_ACP", "WRITE_ACP"});
        if (!who["ID"].text.empty() && !who["URI"].text.empty())
            fail(kMalformedXml, "A Grantee must have only one of ID and URI.");
        if (who["ID"].text == kOwnerId) {
            own_permissions.insert(index);
        } else {
            grants.emplace(who["URI"].text, permission.text);
        }
    }
    // The owner always has full control, so an ACL that gives it less would not be honoured.
    if (!own_permissions.empty() && !own_permissions.contains(0)) fail(kNotImplemented, kOnlyCanned);
    for (int acl = pb::CannedAcl_MIN; acl <= pb::CannedAcl_MAX; ++acl) {
        if (grants == grants_of(static_cast<pb::CannedAcl>(acl))) return static_cast<pb::CannedAcl>(acl);
    }
    fail(kNotImplemented, kOnlyCanned);
}

std::string acl_document(pb::CannedAcl acl) {
    XmlWriter xml("AccessControlPolicy");
    const auto grant = [&xml](std::string_view type) -> XmlWriter& {
        return xml.open("Grant").open(
            "Grantee", str_cat(R"( xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type=")", type, '"'));
    };
    add_owner(&xml);
    xml.open("AccessControlList");
    grant("CanonicalUser")
        .add("ID", kOwnerId)
        .add("DisplayName", kOwnerId)
        .close()
        .add("Permission", "FULL_CONTROL")
        .close();
    for (const auto& [group, permission] : grants_of(acl))
        grant("Group").add("URI", group).close().add("Permission", permission).close();
    return xml.finish();
}

pb::Retention::Mode retention_mode_in(const Element& parent) {
    return parent.needed("Mode").choice({"GOVERNANCE", "COMPLIANCE"}) == 0 ? pb::Retention::GOVERNANCE
                                                                           : pb::Retention::COMPLIANCE;
}

pb::Retention retention_of(std::string_view mode, std::string_view until, uint64_t wall_us) {
    if (mode != "GOVERNANCE" && mode != "COMPLIANCE")
        fail(kInvalidArgument, "The Object Lock mode must be GOVERNANCE or COMPLIANCE.");
    pb::Retention retention;
    retention.set_mode(mode == "GOVERNANCE" ? pb::Retention::GOVERNANCE : pb::Retention::COMPLIANCE);
    retention.set_until_us(parse_xml_time(until).value_or(0) / 1000 * 1000);  // As it is told back.
    if (retention.until_us() <= wall_us)
        fail(kInvalidArgument, "The retain until date must be ISO 8601, and in the future.");
    return retention;
}

}  // namespace sandstore::s3
