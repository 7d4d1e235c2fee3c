// Names of resources and principals, as AWS has them: arn:PARTITION:SERVICE:REGION:ACCOUNT:NAME.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace sandstore {

inline constexpr size_t kArnParts = 6;

// "arn:aws:s3:::photos/a:b" as {"arn", "aws", "s3", "", "", "photos/a:b"}; fewer when there are fewer. With `variables`
// the colons in ${...} do not count.
std::vector<std::string_view> arn_parts(std::string_view arn, bool variables);

}  // namespace sandstore
