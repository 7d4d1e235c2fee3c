#include "services/policy/arn.h"

#include <algorithm>

#include "services/policy/text_pattern.h"

namespace sandstore {

std::vector<std::string_view> arn_parts(std::string_view arn, bool variables) {
    std::vector<std::string_view> parts;
    size_t end = 0;
    while (end < arn.size() && parts.size() + 1 < kArnParts) {
        const bool is_variable = variables && arn.substr(end).starts_with("${");
        if (arn[end] == ':') {
            parts.push_back(arn.substr(0, end));
            arn.remove_prefix(end + 1);
            end = 0;
        } else {
            end += is_variable ? std::max<size_t>(variable_length(arn.substr(end)), 1) : 1;
        }
    }
    parts.push_back(arn);
    return parts;
}

}  // namespace sandstore
