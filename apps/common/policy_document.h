// A policy document from a file, for the commands that check or store one.
#pragma once

#include <optional>
#include <string>

#include "services/policy/policy.h"

namespace sandstore {

// "-" is standard input. Longer ones than kPolicyBytesMax are cut: they are refused all the same. Nothing when the file
// cannot be read.
std::optional<std::string> read_policy_document(const std::string& path);

}  // namespace sandstore
