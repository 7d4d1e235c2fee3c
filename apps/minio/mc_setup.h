// The commands of `mc` with which start scripts create users and seed buckets. Each takes the words after its name, and
// throws a std::exception with the message. A flag that is not supported is refused before anything changes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "apps/s3/event_rules.h"

namespace sandstore {

using McAliases = s3::Endpoint::Options (*)(std::string_view alias);  // Throws for an unknown one.

void mc_admin(const std::vector<std::string>& words, McAliases aliases);  // mc_admin.cc
void mc_copy(std::vector<std::string> words, McAliases aliases);          // mc_objects.cc
void mc_remove(std::vector<std::string> words, McAliases aliases);        // mc_objects.cc
void mc_mirror(std::vector<std::string> words, McAliases aliases);        // mc_objects.cc
void mc_stat(std::vector<std::string> words, McAliases aliases);          // mc_objects.cc
// mc_lifecycle.cc. `open` returns the bucket that ALIAS/BUCKET names.
void mc_add_lifecycle_rule(std::vector<std::string> words,
                           const std::function<s3::BucketCall(const std::string&)>& open);

// Removes the flag `name` and its value from `words`, and returns that value, or else `value`.
std::string take_mc_option(std::vector<std::string>* words, const std::string& name, std::string value = "");

}  // namespace sandstore
