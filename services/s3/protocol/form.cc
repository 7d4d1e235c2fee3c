#include "services/s3/protocol/form.h"

#include <set>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr ErrorCode kBadForm{400, "MalformedPOSTRequest"};
constexpr ErrorCode kBadPolicy{400, "InvalidPolicyDocument"};
constexpr size_t kBoundaryBytesMax = 70;

// Of `; name="value"` or `; name=value`.
std::string_view attribute_in(std::string_view head, std::string_view wanted) {
    for (take_until(&head, ";"); !head.empty();) {
        const bool is_wanted = lower_case(trimmed(take_until(&head, "="))) == wanted;
        const bool is_quoted = head.starts_with('"');
        head.remove_prefix(is_quoted);
        const std::string_view value = take_until(&head, is_quoted ? "\"" : ";");
        if (is_wanted) return value;
        if (is_quoted) take_until(&head, ";");
    }
    return {};
}

uint64_t length_in(const Json::Value& value) {
    const auto length = value.isUInt64()   ? value.asUInt64()
                        : value.isString() ? whole_number(value.asString())
                                           : std::nullopt;
    if (!length) fail(kBadPolicy, "content-length-range requires two non-negative integers.");
    return *length;
}

}  // namespace

FormReader::FormReader(std::string_view content_type) {
    const std::string_view boundary = attribute_in(content_type, "boundary");
    if (!lower_case(content_type).starts_with("multipart/form-data") || boundary.empty() ||
        boundary.size() > kBoundaryBytesMax) {
        fail(kBadForm, "A POST to a bucket must be multipart/form-data, with a boundary.");
    }
    boundary_ = str_cat("\r\n--", boundary);
}

std::string FormReader::feed(std::string_view bytes) {
    if (bytes.empty() && !has_fields_) fail(kInvalidArgument, "POST requires exactly one file upload per request.");
    if (bytes.empty()) fail(kBadForm, "The form data ends before the end of the file.");
    input_ += bytes;
    while (!has_fields_ && read_field()) {
    }
    if (!has_fields_) {
        if (input_.size() < kFieldsBytesMax) return "";
        fail({400, "MaxPostPreDataLengthExceededError"}, "The form fields before the file exceed 20 KiB.");
    }
    const size_t end = input_.find(boundary_);
    is_done_ = end != std::string::npos;
    std::string file = input_.substr(0, is_done_ ? end : input_.size() - std::min(input_.size(), boundary_.size()));
    input_.erase(0, file.size());
    return file;
}

bool FormReader::read_field() {
    const std::string_view input = std::string_view(input_).substr(0, kFieldsBytesMax);
    const size_t begin = input.find(boundary_, at_);
    const size_t blank = input.find("\r\n\r\n", begin);
    if (blank == std::string_view::npos) return false;
    std::string_view disposition;
    for (const std::string_view line : list_in(input.substr(begin, blank - begin), "\r\n")) {
        if (lower_case(line).starts_with("content-disposition:")) disposition = line;
    }
    const std::string name = lower_case(attribute_in(disposition, "name"));
    const size_t value = blank + 4;
    if (name == "file") {
        constexpr std::string_view kFileName = "${filename}";
        const std::string_view path = attribute_in(disposition, "filename");
        std::string& key = fields_["key"];
        if (const size_t at = key.find(kFileName); at != std::string::npos) {
            key.replace(at, kFileName.size(), path.substr(path.find_last_of("/\\") + 1));
        }
        input_.erase(0, value);
        return has_fields_ = true;
    }
    const size_t end = input.find(boundary_, value);
    if (end == std::string_view::npos) return false;
    if (name.empty() || !fields_.emplace(name, input.substr(value, end - value)).second)
        fail(kBadForm, "A form field is unnamed or duplicated.");
    at_ = end;
    return true;
}

LengthRange check_form_policy(const Fields& fields, uint64_t wall_us) {
    std::string error;
    const Json::Value policy =
        parse_json(base64_decode(value_in(fields, "policy")).value_or(""), &error).value_or(Json::Value());
    const auto expires_us =
        policy.isObject() ? parse_xml_time(json_string(policy, "expiration").value_or("")) : std::nullopt;
    if (!expires_us || !policy["conditions"].isArray())
        fail(kBadPolicy, "The policy must be base64-encoded JSON with expiration and conditions.");
    if (*expires_us < wall_us) fail(kAccessDenied, "Invalid according to Policy: Policy expired.");
    std::set<std::string> covered = {"policy", "x-amz-signature", "signature", "awsaccesskeyid"};
    const auto check = [&](const std::string& field, const Json::Value& wanted, bool is_prefix) {
        if (!wanted.isString()) fail(kBadPolicy, "The value in a policy condition must be a string.");
        const std::string_view value = value_in(fields, *covered.insert(lower_case(field)).first);
        // Browsers go by the last of several types.
        const bool is_list = is_prefix && lower_case(field) == "content-type" &&
                             value.find(',') != std::string_view::npos && !wanted.asString().empty();
        if (!is_list && (is_prefix ? value.starts_with(wanted.asString()) : value == wanted.asString())) return;
        fail(kAccessDenied, str_cat("Invalid according to Policy: Policy Condition failed: ", url_encode(field)));
    };
    LengthRange range;
    for (const Json::Value& condition : policy["conditions"]) {
        const bool is_triple = condition.isArray() && condition.size() == 3 && condition[0].isString();
        const std::string how = is_triple ? lower_case(condition[0].asString()) : "";
        if (condition.isObject() && condition.size() == 1) {
            check(condition.begin().name(), *condition.begin(), false);
        } else if (how == "content-length-range") {
            range = {std::max(range.least, length_in(condition[1])), std::min(range.most, length_in(condition[2]))};
        } else if ((how == "eq" || how == "starts-with") && condition[1].isString() &&
                   condition[1].asString().starts_with('$')) {
            check(condition[1].asString().substr(1), condition[2], how != "eq");
        } else {
            fail(kBadPolicy, "A condition must be eq, starts-with or content-length-range.");
        }
    }
    for (const auto& [name, value] : fields) {
        if (covered.contains(name) || name.starts_with("x-ignore-")) continue;
        fail(kAccessDenied, str_cat("Invalid according to Policy: Extra input fields: ", url_encode(name)));
    }
    return range;
}

}  // namespace sandstore::s3
