// --s3-listen and its like, after parse_flags(), and the S3 service that a node makes of them.
#pragma once

#include "apps/common/modules.h"

namespace sandstore {

std::vector<std::string_view> s3_flags();
void read_s3_flags(NodeOptions* options);
std::string problem_with_s3_flags();  // Empty, or a sentence.
// The cluster API, and with --s3-listen S3, for as long as this lives. Throws std::runtime_error when it cannot listen.
std::shared_ptr<void> open_doors(const NodeDoors& node);

}  // namespace sandstore
