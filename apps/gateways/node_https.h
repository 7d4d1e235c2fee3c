// --certs-dir, after parse_flags(): the certificates of a node's HTTP, S3, search and website ports.
#pragma once

#include "apps/common/modules.h"

namespace sandstore {

void read_https_flags(NodeOptions* options);
std::string problem_with_https_flags();  // Empty, or a sentence.
// Reloads changed certificates, and reports unusable and expiring ones to health, until the task is destroyed.
Task<> watch_public_certificates(EventRuntime& runtime, std::shared_ptr<Security> https);

}  // namespace sandstore
