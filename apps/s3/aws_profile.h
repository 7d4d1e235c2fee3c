// A profile of the AWS tools, from ~/.aws/config and ~/.aws/credentials, or AWS_CONFIG_FILE and
// AWS_SHARED_CREDENTIALS_FILE.
#pragma once

#include <map>
#include <string>

namespace sandstore::s3 {

using AwsProfile = std::map<std::string, std::string>;

// Reads the settings of the profile that AWS_PROFILE names, or of "default". Empty if there is no such profile.
AwsProfile read_aws_profile();

}  // namespace sandstore::s3
