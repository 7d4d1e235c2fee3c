// What each S3 operation accepts: its x-amz- headers, query parameters and XML elements. A request that changes
// anything is refused if it has more than its operation's row lists (request_rules.h), so that a feature which AWS adds
// later is never ignored. Conditional headers are in conditions.h. tests/s3/model_test.py compares the result with
// AWS's API model.
#pragma once

#include <array>
#include <string_view>

namespace sandstore::s3 {

// Lists are words separated by spaces. Header names lack the "x-amz-" prefix, and a final * matches any rest.
struct OperationRules {
    std::string_view operation;
    std::array<std::string_view, 4> headers = {};  // Lists of headers that the operation honours.
    std::string_view parameters = {};              // Query parameters that it honours, besides its subresource.
};

// Returns the row of `operation` ("PutObject"). An operation without a row honours only the common headers.
const OperationRules& rules_of(std::string_view operation);

// Returns true if every operation accepts the header `name`, which lacks the "x-amz-" prefix.
bool is_common_header(std::string_view name);
// Returns true if the operation of `rules` honours the header `name`, which lacks the "x-amz-" prefix.
bool honours_header(const OperationRules& rules, std::string_view name);
// Returns true if the header has a value that asks for the default behaviour, so that any operation can accept it.
bool is_default_value(std::string_view name, std::string_view value);
// Returns the list of values that the header may have, or an empty list if its operation checks the value.
std::string_view values_of_header(std::string_view name);

// Returns the elements of the request document whose root is `root` ("Tagging"), or none if there is no such document.
// `A(B C)` is an element with children. `!A` is a feature of AWS that is not implemented, and `!A=X` one that is
// accepted only with the text X.
std::string_view schema_of(std::string_view root);

}  // namespace sandstore::s3
